// Tests the README's setups under a burst of requests, and with a server that is down or hangs.
'use strict';
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const { readFileSync } = require('node:fs');
const { describe, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { freePort, serve } = require('./server');

const blocks = [...readFileSync(`${__dirname}/../README.md`, 'utf8').matchAll(/```js\n(.*?)```/gs)]
  .map((match) => match[1]);
const SET_UPS = {
  'node-redis': blocks[0],
  'ioredis': blocks[0].replace(/^import .*'redis';/m, '')
    .replace(/^const client.*\n.*/m, blocks.find((code) => code.includes("'ioredis'"))),
};

async function application(t, code, storePort) {
  const listening = code.replace('listen(3000)',
    "listen(0, '127.0.0.1', function () { console.log(String(this.address().port)); })");
  const child = spawn(process.execPath, ['--input-type=module', '-e', listening], {
    cwd: __dirname, env: { SECRET: 's', CLOAKROOM_URL: `redis://127.0.0.1:${storePort}` },
  });
  t.after(() => child.kill());
  let log = '';
  child.stderr.on('data', (text) => { log += text; });
  const url = `http://127.0.0.1:${parseInt(await once(child.stdout, 'data'))}`;
  let cookie = '';
  const visit = async (method, path) => {
    const response = await fetch(url + path, { method, headers: { cookie } });
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
    assert.doesNotMatch(await response.text() + log, /cr_[\w-]{32}/);
    return response.status;
  };
  const login = () => visit('POST', '/login');
  return {
    login,
    burst: async (count) => [...new Set(await Promise.all(
      Array.from({ length: count }, () => visit('GET', '/devices'))))],
    async recover() {
      while (await login() !== 200) await sleep(100, undefined, { signal: t.signal });
    },
  };
}

describe("the README's set-up", { concurrency: true, timeout: 180000 }, () => {
  for (const [name, code] of Object.entries(SET_UPS)) {
    test(`the store recovers from an outage at startup or later with ${name}`, async (t) => {
      const port = await freePort();
      const app = await application(t, code, port);
      assert.equal(await app.login(), 500);
      const { server } = await serve(t, { port });
      await app.recover();
      server.kill('SIGKILL');
      await once(server, 'exit');
      assert.deepEqual(await app.burst(20), [500]);
      await serve(t, { port });
      await app.recover();
      assert.deepEqual(await app.burst(200), [200]);
    });

    test(`the store recovers from a hung server at startup or later with ${name}`, async (t) => {
      const { server, port } = await serve(t);
      server.kill('SIGSTOP');
      const app = await application(t, code.replace('5000', '500'), port);
      assert.equal(await app.login(), 500);
      server.kill('SIGCONT');
      await app.recover();
      server.kill('SIGSTOP');
      assert.deepEqual(await app.burst(20), [500]);
      server.kill('SIGCONT');
      await app.recover();
    });

    test(`the store accepts a command before it has connected with ${name}`, async (t) => {
      const { url } = await serve(t);
      const early = code.replace('app.listen(3000)', 'process.exit(await store.length())');
      const child = spawn(process.execPath, ['--input-type=module', '-e', early],
        { cwd: __dirname, env: { SECRET: 's', CLOAKROOM_URL: url }, stdio: 'ignore' });
      assert.deepEqual(await once(child, 'exit'), [0, null]);
    });
  }
});
