// Tests the servers of cloakroom-session/testing, and the application of its guide.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, mkdirSync, symlinkSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { advance, reset } from 'cloakroom-session/testing';
import { passTests, serveLogin, write } from './manual.mjs';
import { PROGRAM, connect, freePort, serve } from './server.js';

const PACKAGE = fileURLToPath(new URL('..', import.meta.url));
const TEST_MODE = ['--test-mode', 'yes'];
const WORKER = `
  const { start } = require(${JSON.stringify(join(PACKAGE, 'testing.js'))});
  try { start(); console.log(start()); } catch (error) { console.log(error.message); }
  setInterval(() => {}, 1000);`;

const firstLine = async ({ stdout }) => String(await once(stdout, 'data')).trim();

/** Starts a worker for the duration of the test, and resolves to its server URL or error. */
function startWorker(t, env) {
  const worker = new Worker(WORKER, { eval: true, stdout: true, env });
  t.after(() => worker.terminate());
  return Object.assign(firstLine(worker), { worker });
}

async function assertEndsServer(url, end) {
  const socket = net.connect(new URL(url).port, '127.0.0.1').resume();
  await once(socket, 'connect');
  end();
  await new Promise((resolve) => socket.on('error', () => {}).on('close', resolve));
}

test('start: the server ends with a killed process or thread', { timeout: 60000 }, async (t) => {
  const child = spawn(process.execPath, ['-e', WORKER], { env: { PATH: join(PROGRAM, '..') } });
  t.after(() => child.kill());
  await assertEndsServer(await firstLine(child), () => child.kill('SIGKILL'));
  const started = startWorker(t, { CLOAKROOM_SERVER: PROGRAM });
  await assertEndsServer(await started, () => started.worker.terminate());
});

test('start explains a missing or failing server binary', async (t) => {
  assert.match(await startWorker(t, { PATH: PACKAGE }), /Install the package cloakroom-server/);
  assert.match(await startWorker(t, { CLOAKROOM_SERVER: process.execPath }),
    /has not started in test mode.*bad option/);
});

test('start never empties a server that is not in test mode', async (t) => {
  for (const [program, error] of [[PROGRAM, /not in test mode/], ['redis-server', /not a Cloak/]]) {
    const client = await connect(t, undefined, { program });
    await client.set('kept', '1');
    const CLOAKROOM_TEST_URLS = `redis://127.0.0.1:${client.options.socket.port}`;
    assert.match(await startWorker(t, { CLOAKROOM_TEST_URLS }), error);
    assert.equal(await client.get('kept'), '1');
  }
});

test('start gives each URL to one worker, and explains bad URLs', async (t) => {
  const { url: a } = await serve(t, { args: TEST_MODE });
  const { port } = await serve(t, { args: [...TEST_MODE, '--requirepass', 'p@ss'] });
  const b = `redis://:p%40ss@127.0.0.1:${port}`;
  const claim = (urls, env) => startWorker(t, { CLOAKROOM_TEST_URLS: urls, ...env });
  const both = `${a}, ${b}`;
  const claims = [claim(both), claim(both)];
  assert.deepEqual((await Promise.all(claims)).sort(), [a, b]);
  for (const [urls, error, env] of [
    [both, /in use by another worker or test run/],
    [both, /too few URLs/, { JEST_WORKER_ID: '3' }],
    [`${a}/1 ${a}/2`, /same server twice/],
    [b.replace('ss@', 'ssword@'), /WRONGPASS/],
    [b.replace('redis://', ''), /must hold URLs/],
    [b.replace(port, await freePort()), /cannot reach.*ECONNREFUSED/],
  ]) {
    const message = await claim(urls, env);
    assert.match(message, error);
    assert.doesNotMatch(message, /p(@|%40)ss/);
  }
  await Promise.all(claims.map(({ worker }) => worker.terminate()));
  assert.equal(await claim(both, { VITEST_POOL_ID: '2' }), b);
});

test('reset and advance explain incorrect use', async () => {
  await assert.rejects(reset(), /call start\(\) first/);
  for (const wrong of [-1, '5', NaN]) await assert.rejects(advance(wrong), /milliseconds/);
});

test('advance makes a cookie due for its extension, also in another copy of the package', () => {
  const script = `
    const { advance, login, reset, start } = require('./testing');
    for (const file in require.cache) delete require.cache[file];
    (async () => {
      const client = await require('redis-5').createClient({ url: start() }).connect();
      const { Sessions } = require('./core');
      const sessions = new Sessions({ client, namespace: 'shop', maxAge: 86400 });
      for (const ms of [0, 2 * 3600000, 0]) {
        const id = (await login(sessions, 'ana')).slice('sid='.length);
        await advance(ms);
        for (const _ of [1, 2]) console.log(Boolean(await (await sessions.open(id)).commit()));
        await reset();
      }
      client.destroy();
    })();`;
  const output = execFileSync(process.execPath, ['-e', script],
    { cwd: PACKAGE, env: { CLOAKROOM_SERVER: PROGRAM }, encoding: 'utf8' });
  assert.equal(output.trim().replaceAll('\n', ' '), 'false false true false false false');
});

test("the guide's application serves a login and passes 60 tests", async (t) => {
  const project = mkdtempSync(join(tmpdir(), 'cloakroom-node-'));
  t.after(() => rmSync(project, { recursive: true }));
  symlinkSync(join(PACKAGE, 'node_modules'), join(project, 'node_modules'));
  write(project, 'node');
  mkdirSync(join(project, 'node/node_modules'));
  symlinkSync(PACKAGE, join(project, 'node/node_modules/cloakroom-session'));
  await serveLogin(project, PROGRAM, freePort);
  passTests(project, 'node', { CLOAKROOM_SERVER: PROGRAM });
});
