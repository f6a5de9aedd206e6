// Builds the application of docs/testing-node.md from the text of that page, and runs it.
//
//     node manual.mjs create PROJECT PACKAGES    needs npm, its registry and the built packages
//     node PROJECT/manual.mjs run PROJECT        needs only Node
import assert from 'node:assert/strict';
import { execSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const SCRIPT = fileURLToPath(import.meta.url);
const readPage = () => fs.readFileSync(join(SCRIPT, '../../../../docs/testing-node.md'), 'utf8');

const importing = (runner) => (code) => (
  code.replace('node:test', runner).replace(/\bafter(?=[,(])/g, 'afterAll'));
const toCommonJs = (code) => code.replace(/^import (.*) from (.*);/gm, 'const $1 = require($2);')
  .replace(/^export (default )?/m, 'module.exports = ');

const NODE = { command: /^node --import.*/m, edit: String, fake: 'mock.timers.enable' };
// The default timeouts of Vitest and Jest are too short for a busy machine.
const TIMEOUT = ' --testTimeout=120000';
const VITEST = { command: /^npx vitest.*/m, edit: importing('vitest'), fake: 'vi.useFakeTimers',
  flags: `${TIMEOUT} --hookTimeout=120000` };
const JEST = { edit: importing('@jest/globals'), fake: 'jest.useFakeTimers', flags: TIMEOUT };
const VARIANTS = {
  'node': NODE,
  'node-commonjs': { ...NODE, type: 'commonjs' },
  'vitest': VITEST,
  'vitest-threads': { ...VITEST, flags: `${VITEST.flags} --pool=threads` },
  'jest': { ...JEST, command: /^NODE_OPTIONS.*/m },
  'jest-commonjs': { ...JEST, command: /npx jest.*/, type: 'commonjs' },
};

/**
 * Writes the guide's example files. Its three tests are repeated to make 60 in five files, so that
 * workers are reused. The last file fakes all timers, with a clock in the past.
 */
export function write(project, variant) {
  const { command, edit, fake, flags = '', type = 'module' } = VARIANTS[variant];
  const page = readPage();
  const { 'login.test.js': example, ...files } = Object.fromEntries(
    [...page.matchAll(/^```js\n\/\/ (\S+)\n(.*?)^```/gms)].map((match) => match.slice(1)));
  const tests = example + example.slice(example.indexOf('\ntest(')).repeat(3);
  for (const n of [1, 2, 3, 4]) files[`login${n}.test.js`] = tests;
  const [faker, ...method] = fake.split('.');
  files['timers.test.js'] = tests
    .replace('test }', `test, ${faker}${type === 'module' ? ' as' : ':'} faker }`)
    .replace('async () => {', `$& faker.${method.join('.')}({ now: 1e12 });`);
  const folder = join(project, variant);
  fs.mkdirSync(folder);
  for (const [name, code] of Object.entries(files)) {
    fs.writeFileSync(join(folder, name), type === 'module' ? edit(code) : toCommonJs(edit(code)));
  }
  const test = command.exec(page)[0].replace('npx ', 'node ../node_modules/.bin/') + flags;
  fs.writeFileSync(join(folder, 'package.json'), JSON.stringify({ type, scripts: { test } }));
}

export function passTests(project, variant, variables) {
  const cwd = join(project, variant);
  const { test } = JSON.parse(fs.readFileSync(join(cwd, 'package.json'))).scripts;
  const env = { PATH: dirname(process.execPath), NO_COLOR: '1', ...variables };
  const { status, output } = spawnSync(test, { cwd, env, shell: true, timeout: 300000 });
  assert.equal(status, 0, output.join(''));
  assert.match(output.join(''), /pass 60\b|\b60 passed/);
}

async function freePort() {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address();
  await once(probe.close(), 'close');
  return port;
}

export async function serveLogin(project, program, findPort = freePort) {
  const [port, PORT] = [await findPort(), await findPort()];
  const cwd = fs.mkdtempSync(join(tmpdir(), 'cloakroom-node-'));
  const env = { PORT, SECRET: 'made up', CLOAKROOM_URL: `redis://127.0.0.1:${port}` };
  const stdio = ['ignore', 'ignore', 'inherit'];
  const children = [spawn(program, ['--port', port], { cwd, stdio }),
    spawn(process.execPath, [join(project, 'node/server.js')], { env, stdio })];
  const exits = children.map((child) => once(child, 'exit'));
  try {
    let response;
    for (const giveUp = Date.now() + 60000; !response?.ok; await sleep(50)) {
      assert.ok(Date.now() < giveUp, 'the application serves no login');
      response = await fetch(`http://127.0.0.1:${PORT}/login`, { method: 'POST' }).catch(() => {});
    }
    const headers = { cookie: response.headers.get('set-cookie').split(';')[0] };
    assert.equal(await (await fetch(`http://127.0.0.1:${PORT}/me`, { headers })).text(), 'ana');
  } finally {
    for (const child of children.reverse()) child.kill('SIGKILL');
    await Promise.all(exits);
    fs.rmSync(cwd, { recursive: true });
  }
}

const STEPS = {
  create(project, PACKAGES) {
    fs.mkdirSync(project, { recursive: true });
    const env = { ...process.env, PACKAGES, npm_config_audit: 'false' };
    for (const line of readPage().match(/^npm .*/gm)) execSync(line, { cwd: project, env });
    for (const variant of Object.keys(VARIANTS)) write(project, variant);
    fs.copyFileSync(SCRIPT, join(project, 'manual.mjs'));
  },
  async run(project) {
    await serveLogin(project, join(project, 'node_modules/.bin/cloakroom-server'));
    for (const variant of Object.keys(VARIANTS)) {
      passTests(project, variant);
      console.log(`${variant}: 60 tests have passed`);
    }
  },
};

const [, main, step, ...paths] = process.argv;
if (main && fs.realpathSync(main) === SCRIPT) {
  assert.equal(STEPS[step]?.length, paths.length, 'usage: create PROJECT PACKAGES | run PROJECT');
  await STEPS[step](...paths.map((path) => resolve(path)));
}
