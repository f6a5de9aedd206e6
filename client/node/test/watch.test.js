// Node-specific tests of closing sockets at logout. tests/stores/sockets.py has the shared ones.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { CloakroomStore } = require('cloakroom-session');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const { WebSocket, WebSocketServer } = require('ws');
const { Sessions } = require('../lib/core/sessions');
const { sender } = require('../lib/link');
const { Watcher } = require('../lib/sockets/watcher');
const { FaultProxy, refuse, swallow } = require('./proxy');
const { CLIENTS, connect, freePort } = require('./server');
const { login, renew, site } = require('./site');
const { measure } = require('./sockets.bench');

const RARELY = 3600000;
const next = (emitter, event) => new Promise((resolve) => emitter.once(event, resolve));

async function until(condition) {
  while (!await condition()) await sleep(5);
}

const subscribers = (send, count) => until(async () => (
  Number((await send('PUBSUB', 'NUMSUB', '__sessions__:shop'))[1]) === count));

function watching(client, more) {
  const options = { client, namespace: 'shop', checkEvery: RARELY, maxOutage: Infinity, ...more };
  const sessions = new Sessions(options);
  const watcher = new Watcher(options);
  async function open(user) {
    const session = sessions.blank();
    await session.login(user);
    let onEnd;
    const reason = new Promise((resolve) => { onEnd = resolve; });
    return { session, reason, watch: await watcher.watch(session, onEnd) };
  }
  return { watcher, open, send: (...words) => sender(client)(undefined, words) };
}

async function assertWatches(client) {
  const { open, send } = watching(client);
  const [ana, bob, eve] = await Promise.all(['ana', 'bob', 'év\ud800'].map(open));
  await subscribers(send, 1);
  await ana.session.logOut();
  assert.equal(await ana.reason, 'ended');
  await bob.session.reauth();
  assert.equal(await bob.reason, 'reauth');
  assert.deepEqual([await bob.watch.touch(), await eve.watch.touch()], [false, true]);
  await send('CLIENT', 'KILL', 'TYPE', 'pubsub');
  await send('FLUSHALL');
  assert.equal(await eve.reason, 'ended');
  await subscribers(send, 1);
}

for (const kind of Object.keys(CLIENTS)) {
  test(`watch detects logouts with ${kind}`, async (t) => assertWatches(await connect(t, kind)));
}

const COMPOSITE_CLIENTS = {
  'a pool': (socket) => require('redis-5').createClientPool({ socket }),
  "node-redis's cluster": (socket) => require('redis-5').createCluster({ rootNodes: [{ socket }] }),
  "ioredis's cluster": (node) => new (require('ioredis-5').Cluster)([node], { lazyConnect: true }),
};

for (const [kind, create] of Object.entries(COMPOSITE_CLIENTS)) {
  test(`watch detects an ended session with ${kind}`, async (t) => {
    const args = ['--cluster-enabled', 'yes', '--cluster-port', await freePort()];
    const node = await connect(t, undefined, { args });
    await node.sendCommand(['CLUSTER', 'CREATE']);
    await until(() => node.set('ready', '').catch(() => false));
    const client = create(node.options.socket).on('error', () => {});
    await client.connect();
    await assertWatches(client)
      .finally(() => (client.destroy ? client.destroy() : client.disconnect()));
  });
}

test('watch handles more sessions than fit in one SESSION.CHECK', async (t) => {
  const { open, send } = watching(await connect(t), { checkEvery: 100 });
  const all = await Promise.all(Array.from({ length: 1100 }, (_, n) => open(`user${n}`)));
  await send('FLUSHALL');
  for (const { reason } of all) assert.equal(await reason, 'ended');
  await subscribers(send, 0);
});

test('watch falls back to polling if the account may not subscribe', async (t) => {
  const warnings = [];
  const warn = (text) => warnings.push(text);
  const { open, send } = watching(await connect(t), { checkEvery: 20, warn });
  await send('ACL', 'SETUSER', 'default', '-subscribe');
  const { session, reason } = await open('ana');
  await until(() => warnings.length);
  await session.logOut();
  assert.equal(await reason, 'ended');
  assert.match(warnings.join(), /NOPERM/);
});

test('watch can start during a failover, but not during an outage', async (t) => {
  const proxy = new FaultProxy();
  const client = await connect(t, undefined, { proxy });
  proxy.spoil('SESSION.GET', refuse('UNCERTAIN the primary is lost'));
  assert.equal(await (await watching(client).open('ana')).watch.touch(), true);
  proxy.spoil('SESSION.GET', swallow);
  assert.equal(await (await watching(client, { maxOutage: 1 }).open('bob')).reason, 'unavailable');
});

test('watch warns about a refused command instead of reporting a logout', async (t) => {
  const [proxy, warnings] = [new FaultProxy(), []];
  const client = await connect(t, undefined, { proxy });
  const { open } = watching(client, { warn: (text) => warnings.push(text) });
  proxy.spoil('SESSION.GET', refuse("ERR unknown option 'MARK', must be one of: NS"));
  assert.equal(await (await open('ana')).reason, 'unavailable');
  assert.match(warnings.join(), /refuses.*needs Cloakroom 0\.7\.0/);
});

test('watch: a callback that throws does not keep other sockets open', async (t) => {
  const warnings = [];
  const { watcher, open } = watching(await connect(t), { warn: (text) => warnings.push(text) });
  const { session } = await open('ana');
  for (const name of ['first', 'second']) await watcher.watch(session, () => assert.fail(name));
  await session.logOut();
  await until(() => warnings.length === 2);
});

test('watch and closeWith reject invalid arguments', async (t) => {
  const { store, client } = await site(t);
  assert.throws(() => new CloakroomStore({ client, namespace: 'a', checkEvery: 0 }), RangeError);
  assert.throws(() => store.closeWith({}), /request/);
  assert.throws(() => store.closeWith({}, {}), /Socket.IO or ws/);
  await assert.rejects(store.watch({}, () => {}), /no session/);
});

test('watch closes a stream at logout, and stops when the stream closes', async (t) => {
  const { store, after, send } = await site(t, { checkEvery: 20 });
  const stream = async (req, res) => {
    await store.watch(req, (reason) => res.end(reason));
    res.flushHeaders();
    await once(res, 'close');
  };
  const ana = await after(login('ana'));
  const left = await ana.open(stream);
  await subscribers(send, 1);
  await left.body.cancel();
  await subscribers(send, 0);
  const response = await ana.open(stream);
  await store.endAllDevices('ana');
  assert.equal(await response.text(), 'ended');
});

test('closeWith drops messages from a ws client that ignores the close', async (t) => {
  const { store, server, stack, url, after } = await site(t);
  const client = new WebSocket(url, { headers: { cookie: (await after(login('ana'))).cookie } });
  t.after(() => client.terminate());
  const [[socket, req]] = await Promise.all(
    [once(new WebSocketServer({ server }), 'connection'), once(client, 'open')]);
  await new Promise((resolve) => stack[0](req, {}, resolve));
  await store.closeWith(socket.on('message', assert.fail), req);
  client.pause();
  await store.endAllDevices('ana');
  await until(() => socket.readyState !== socket.OPEN);
  client.send('late');
  await once(socket, 'close');
});

/** Starts a Socket.IO echo server with two namespaces, and connects a logged-in browser. */
async function socketIo(t, transport, options) {
  const made = await site(t, { graceMs: 0 });
  const sockets = new Server(made.server, options);
  sockets.engine.use(made.stack[0]);
  // By default, a closed polling transport keeps the process alive for 30 seconds.
  sockets.engine.on('connection', ({ transport: each }) => { each.closeTimeout = 1000; });
  for (const name of ['/', '/chat']) {
    sockets.of(name).on('connection', (socket) => {
      made.store.closeWith(socket);
      socket.on('echo', (answer) => answer());
    });
  }
  const ana = await made.after(login('ana'));
  const extraHeaders = { cookie: ana.cookie };
  const socket = io(made.url,
    { transports: [transport], extraHeaders, forceNew: true, reconnection: false });
  t.after(() => socket.close() && sockets.close());
  await socket.emitWithAck('echo');
  return { ...made, ana, socket, extraHeaders };
}

for (const transport of ['websocket', 'polling']) {
  test(`Socket.IO with ${transport} may reconnect unless the session has ended`, async (t) => {
    const { store, ana, socket, extraHeaders } = await socketIo(t, transport);
    const closedBy = async (page) => (await Promise.all(
      [next(socket, 'session:close'), next(socket, 'disconnect'), ana.run(page)]))[0];
    assert.deepEqual([await closedBy(login('ana')), socket.active], ['reauth', true]);
    extraHeaders.cookie = ana.cookie;
    await socket.connect().emitWithAck('echo');
    assert.deepEqual([await closedBy((req) => store.endAllDevices(req)), socket.active],
      ['ended', false]);
  });
}

test('Socket.IO: joining a namespace after a renewal does not reuse the old token', async (t) => {
  const { store, send, ana, socket } = await socketIo(t, 'websocket');
  await send('SESSION.POLICY', 'shop', 'SET', 'on-reuse', 'revoke');
  await ana.run(renew);
  const chat = socket.io.socket('/chat');
  await chat.emitWithAck('echo');
  socket.disconnect();
  assert.deepEqual(await Promise.all([next(chat, 'session:close'), store.endAllDevices('ana')]),
    ['ended', 1]);
});

test("connection state recovery does not give an old cookie the user's socket", async (t) => {
  const { ana, socket } = await socketIo(t, 'websocket', { connectionStateRecovery: {} });
  await Promise.all([next(socket, 'disconnect'), ana.run(login('ana'))]);
  await next(socket.connect(), 'connect_error');
  assert.deepEqual([socket.connected, socket.recovered], [false, false]);
});

test('the socket benchmark runs with a tiny input', async (t) => {
  assert.equal((await measure(t, { sockets: 4, logouts: 2, seconds: 0 })).delays.length, 2);
});
