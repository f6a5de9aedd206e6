// Tests the peer ranges, and the errors for libraries that are older.
'use strict';
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { createRequire } = require('node:module');
const { tmpdir } = require('node:os');
const { dirname, join } = require('node:path');
const { test } = require('node:test');
const { devDependencies, files, peerDependencies } = require('../package.json');

const PACKAGE = join(__dirname, '..');
const options = { client: { sendCommand() {}, on() {} }, namespace: 'shop' };
const managed = (load) => new (load('').CloakroomStore)(options);
const dropIn = (load) => new (load('').DropInStore)(options);
const core = (load, client = options.client) => (
  new (load('/core').Sessions)({ ...options, client }));

/** The first use of each library. It gets the package's loader and the library's version. */
const SET_UPS = {
  '@fastify/session': [dropIn],
  'better-auth': [(load, version) => load('/better-auth')(options).init({ version })],
  'express': [managed, dropIn],
  'express-session': [managed, dropIn],
  'fastify': [(load, version) => load('/fastify')({ version }, options)],
  'hono': [(load) => load('/hono')],
  'ioredis': [(load) => core(load, { ...options.client, call() {} })],
  'next': [(load) => load('/next')],
  'redis': [(load) => core(load, { ...options.client })],
  'socket.io': [(load) => core(load).guard({ of() {} })],
};

/** Installs the package beside empty libraries. Returns its loader, and a setter of versions. */
function project(t) {
  const root = fs.mkdtempSync(join(tmpdir(), 'cloakroom-node-'));
  t.after(() => fs.rmSync(root, { recursive: true }));
  const write = (path, text) => {
    fs.mkdirSync(dirname(join(root, 'node_modules', path)), { recursive: true });
    fs.writeFileSync(join(root, 'node_modules', path), text);
  };
  for (const name of ['package.json', ...files.filter((each) => !each.includes('*'))]) {
    fs.cpSync(join(PACKAGE, name), join(root, 'node_modules/cloakroom-session', name),
      { recursive: true });
  }
  for (const name of ['cache', 'headers', 'server']) write(`next/${name}.js`, '');
  write('express-session/index.js', 'exports.Store = exports.Session = class {};');
  const load = createRequire(join(root, 'app.js'));
  return [(entry) => load(`cloakroom-session${entry}`),
    (name, version) => write(`${name}/package.json`, JSON.stringify({ version }))];
}

test('each library that is too old gets an error with both versions', async (t) => {
  const [load, install] = project(t);
  const libraries = Object.keys(peerDependencies).filter((name) => !name.startsWith('@types/'));
  for (const name of libraries) {
    const [major, minor] = peerDependencies[name].match(/\d+/g).map(Number);
    const old = minor ? `${major}.${minor - 1}.9` : `${major - 1}.99.0`;
    install(name, old);
    for (const setUp of SET_UPS[name]) {
      await assert.rejects(async () => setUp(load, old),
        RegExp(`needs .* ${major}.${minor} or later, but version ${old} is .* package ${name}$`));
    }
    install(name, `${major}.${minor}.0`);
  }
  for (const accepted of [managed, dropIn, ...SET_UPS.hono]) accepted(load);
  install('express', '100.0.0-beta.1');
  managed(load);
});

test('the peer ranges include the major version of each library that is tested', () => {
  for (const folder of Object.keys(devDependencies)) {
    const manifest = join(PACKAGE, 'node_modules', folder, 'package.json');
    if (!fs.existsSync(manifest)) continue; // The platform `newest` has no linters or types.
    const { name, version } = JSON.parse(fs.readFileSync(manifest));
    assert.ok(peerDependencies[name]?.includes(`^${parseInt(version)}.`) ?? true,
      `${name} ${version} is outside ${peerDependencies[name]}`);
  }
});
