// Tests that error messages are clear and contain no secrets.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { test } = require('node:test');
const { inspect } = require('node:util');
const { CloakroomStore, DropInStore, Users } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { FaultProxy, refuse } = require('./proxy');
const { CLIENTS, connect, freePort } = require('./server');
const { login, put, read, site } = require('./site');

const ID = 'SECRET-of-a-live-session-0123456789';
const TOO_OLD = /^(ERR|PARTIAL) .*\. This needs Cloakroom 0\.7\.0 or later on all nodes$/;

const assertFails = (promise, message) => assert.rejects(promise, (error) => {
  assert.match(error.message, message);
  assert.doesNotMatch(inspect(error, { depth: 9, showHidden: true }), /SECRET|cr_[\w-]{8}/);
  return true;
});

for (const kind of Object.keys(CLIENTS)) {
  test(`errors say that Redis is not a Cloakroom server with ${kind}`, async (t) => {
    const client = await connect(t, kind, { program: 'redis-server' });
    const options = { client, namespace: 'shop', user: (data) => data.user };
    const session = await new Sessions(options).open();
    const calls = [new CloakroomStore(options), new DropInStore(options)].flatMap((store) => (
      [store.get(ID), store.set(ID, { cart: 1 }), store.destroy(ID), store.length(),
        store.updateAllDevices(1, { cart: 1 })]));
    await Promise.all([...calls, session.login('ana'), new Users(client, 'shop').get(1)]
      .map((call) => assertFails(call, /is not a Cloakroom server.* proxy /)));
  });

  test(`errors hold no session id with ${kind}`, async (t) => {
    const proxy = new FaultProxy();
    const client = await connect(t, kind, { proxy });
    const store = new DropInStore({ client, namespace: 'shop', takeOver: { since: 1 } });
    for (const [name, reply, message] of [
      ['SESSION.LOAD', 'LOADING the data', /^LOADING the data$/],
      ['SESSION.LOAD', `ERR a proxy quotes ${ID}`, /quotes \(redacted\)/],
      ['SESSION.LOAD', "ERR unknown command 'x', with args beginning with: 'SECRET", /not a Cloak/],
      ['SESSION.LOAD', "ERR unsupported command 'x'", /^ERR unsupported command 'x'\. A proxy/],
      ['SESSION.LOAD', "ERR unknown command 'x', with args beginning with: (redacted)", TOO_OLD],
      ['SESSION.LOAD', "ERR unknown option 'WITHTTL', must be one of: JOINED", TOO_OLD],
      ['SESSION.LOAD', 'ERR SESSION.LOAD needs version 0.4.0 on all nodes: upgrade a:1', TOO_OLD],
      ['get', `NOPERM no permissions to access the 'sess:${ID}' key`, /^NOPERM/],
    ]) {
      proxy.spoil(name, refuse(reply));
      await assertFails(store.get(ID), message);
    }
  });
}

for (const Store of [CloakroomStore, DropInStore]) {
  test(`a page whose res.end throws does not hang with ${Store.name}`, async (t) => {
    const { after } = await site(t, { Store, express: 'express-4' });
    const browser = await after(login('ana'));
    for (const before of [read, put({ cart: 1 })]) {
      assert.equal(await browser.run((req, res) => {
        before(req);
        res.statusCode = undefined;
      }), 'ERR_HTTP_INVALID_STATUS_CODE');
    }
    await assert.rejects(browser.run((req, res) => {
      res.statusMessage = 'two\nlines';
    }), /fetch failed/);
  });
}

/** Starts a server that answers OK to each command, unless `fault` matches it. */
async function pickyServer(t, pattern, fault) {
  const server = net.createServer((socket) => socket.on('error', () => {}).on('data', (bytes) => {
    for (const command of String(bytes).split(/^(?=\*\d+\r\n)/m)) {
      if (pattern.test(command)) return fault(socket);
      socket.write('+OK\r\n');
    }
  })).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  return server.address().port;
}

test('errors name a proxy if the connection closes without a reply, not if it is refused',
  async (t) => {
    const close = (socket) => void socket.end();
    const unsupported = refuse("unsupported command 'SESSION.LOAD'");
    const host = '127.0.0.1';
    const failures = [];
    for (const [port, hints] of [[await pickyServer(t, /SESSION\./, close), 1],
      [await pickyServer(t, /./, close), 1], [await pickyServer(t, /SESSION\./, unsupported), 1],
      [await freePort(), 0]]) {
      const nodeRedis = require('redis-5').createClient({ socket: { host, port } });
      nodeRedis.on('error', () => {}).connect().catch(() => {});
      const ioredis = new (require('ioredis-5'))({ host, port }).on('error', () => {});
      t.after(() => [nodeRedis.destroy(), ioredis.disconnect()]);
      for (const client of [nodeRedis, ioredis]) {
        const reading = new DropInStore({ client, namespace: 'shop' }).get(ID);
        failures.push(assert.rejects(reading, ({ message }) => {
          assert.equal(message.split('A proxy').length - 1, hints, message);
          return true;
        }));
      }
    }
    await Promise.all(failures);
  });

test('a refused option fails the call, which is not repeated without it', async (t) => {
  const proxy = new FaultProxy();
  const sessions = new Sessions({ client: await connect(t, undefined, { proxy }), namespace: 'a' });
  for (const quote of ['', 'PARTIAL Some shards have answered, but shard 1 replied: ']) {
    proxy.spoil('SESSION.REVOKE', refuse(`${quote}ERR unknown option 'REASON', must be ALL`));
    await assertFails(sessions.endAllDevices('ana'), TOO_OLD);
  }
  assert.equal(proxy.commands.filter((name) => name === 'SESSION.REVOKE').length, 2);
});
