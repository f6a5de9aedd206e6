// Runs the code examples of docs/sockets.md unmodified. An uncaught exception fails the test.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import net from 'node:net';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve, upgradeWebSocket } from '@hono/node-server';
import { cloakroom } from 'cloakroom-session/hono';
import express from 'express';
import { buildSchema } from 'graphql';
import { createClient } from 'graphql-ws';
import { useServer } from 'graphql-ws/use/ws';
import { Hono } from 'hono';
import { Server } from 'socket.io';
import { io as connectIo } from 'socket.io-client';
import { WebSocket, WebSocketServer } from 'ws';
import { FaultProxy } from './proxy.js';
import { call, login, read, renew, site } from './site.js';

const MANUAL = readFileSync(new URL('../../../docs/sockets.md', import.meta.url), 'utf8');
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n'
  + `Sec-WebSocket-Key: ${Buffer.alloc(16).toString('base64')}\r\n`;
const next = (emitter, event) => new Promise((resolve) => emitter.once(event, resolve));

function run(heading, names) {
  const [, code] = MANUAL.match(new RegExp(`### ${heading}\n.*?\`\`\`js\n(.*?)\`\`\``, 's'));
  new Function(...Object.keys(names), code)(...Object.values(names));
}

async function until(condition) {
  while (!await condition()) await sleep(5);
}

/** Starts a site where Ana is logged in and token reuse would end her session. */
async function start(t, options) {
  const proxy = new FaultProxy();
  const made = await site(t, { link: { proxy }, ...options });
  await made.send('SESSION.POLICY', 'shop', 'SET', 'on-reuse', 'revoke', 'quantum-ms', 0);
  const names = { store: made.store, server: made.server, sessionMiddleware: made.stack[0] };
  const deadline = async () => Number((await made.store.devices('ana'))[0].deadline);
  return { ...made, proxy, names, deadline, ana: await made.after(login('ana')) };
}

/** Sends a request on a connection that reads only the start of the response. */
function stalled(t, server, path, cookie, headers = UPGRADE) {
  const link = net.connect(server.address().port, '127.0.0.1').on('error', () => {});
  t.after(() => link.destroy());
  link.write(`GET ${path} HTTP/1.1\r\nHost: shop\r\nCookie: ${cookie}\r\n${headers}\r\n`);
  return Object.assign(link, { started: once(link, 'readable').catch(() => {}) });
}

/**
 * Simulates misbehaving clients: one resets its connection while its session is being read, and
 * others send an invalid frame and an invalid URL.
 */
async function misbehave(t, { server, proxy }, path, cookie) {
  const first = stalled(t, server, path, cookie);
  const closed = once(server, 'upgrade').then(([, tcp]) => {
    first.resetAndDestroy();
    return next(tcp, 'close');
  });
  proxy.spoil('SESSION.GET', (socket, reply) => closed.then(() => socket.write(reply)));
  await closed;
  const second = stalled(t, server, path, cookie);
  await second.started;
  await next(second.resume().end(Buffer.from([0xff, 0xff, 0xff, 0xff])), 'close');
  const third = stalled(t, server, `http://[x${path}`, cookie);
  await third.started;
  third.destroy();
}

/** Reauthenticates. The browser gets the new cookie only after `meanwhile` has run. */
const reauth = ({ store, ana }, meanwhile) => ana.run(async (req) => {
  await store.reauth(req);
  await meanwhile();
});

test('ws: the recipe handles clients that reset, stall and reconnect', async (t) => {
  const made = await start(t);
  const { ana, server, url, store, deadline } = made;
  const wss = new WebSocketServer({ noServer: true });
  run('ws', { ...made.names, wss });
  const before = await deadline();
  await misbehave(t, made, '/', ana.cookie);
  const open = (cookie = ana.cookie) => new WebSocket(url, 'chat', { headers: { cookie } });
  assert.equal(await next(open(''), 'close'), 4401);
  const first = open();
  await Promise.all([once(first, 'open'), stalled(t, server, '/', ana.cookie).started]);
  assert.equal(await deadline(), before);

  const closed = next(first, 'close');
  await reauth(made, async () => (
    assert.deepEqual([await closed, await next(open(), 'close')], [4409, 4409])));
  const second = open();
  await once(second, 'open');
  assert.deepEqual(await Promise.all([next(second, 'close'), store.endAllDevices('ana')]),
    [4401, 1]);
  await until(() => !wss.clients.size);
});

test("store calls by id still find a socket's session after renewals", async (t) => {
  const { names, url, store, ana } = await start(t, { graceMs: 1 });
  const wss = new WebSocketServer({ noServer: true });
  run('ws', { ...names, wss });
  const socket = new WebSocket(url, { headers: { cookie: ana.cookie } });
  const [[req], id] = [await once(names.server, 'upgrade'), ana.id, await once(socket, 'open')];
  for (let i = 0; i < 9; i++) await ana.run(renew);
  await Promise.all([store.get(id), call(store, 'get', id), store.touch(id, req.session)]);
  assert.equal((await store.devices('ana')).length, 1);
  await Promise.all([next(socket, 'close'), store.destroy(id)]);
  assert.deepEqual(await store.devices('ana'), []);
});

test("logout from a stream works after a renewal, and cookies are never cached", async (t) => {
  const { store, ana, browser } = await start(t, { graceMs: 1 });
  await ana.run((req, res) => renew(req).then(() => void res.set('cache-control', 'public')));
  assert.equal(ana.headers.get('cache-control'), 'private');
  await ana.run(async (req, res) => {
    res.flushHeaders();
    const copy = browser(ana.cookie);
    for (let i = 0; i < 2; i++) await copy.run(renew);
    await call(req.session, 'destroy');
  });
  assert.deepEqual(await store.devices('ana'), []);
});

test('closeCodes replaces a code, and refuses invalid ones', async (t) => {
  const { names, url } = await start(t, { closeCodes: { unavailable: 4000 }, warn() {} });
  const wss = new WebSocketServer({ server: names.server });
  wss.on('connection', (socket, req) => names.store.closeWith(socket, req));
  assert.equal(await next(new WebSocket(url), 'close'), 4000);
  for (const closeCodes of [{ ended: 1006 }, { logout: 4000 }]) {
    await assert.rejects(start(t, { closeCodes }), RangeError);
  }
});

async function startSocketIo(t, transport, options) {
  const made = await start(t, { middleware: { rolling: true } });
  const io = new Server(made.server, options);
  io.engine.on('connection', ({ transport: each }) => { each.closeTimeout = 1000; });
  run('Socket.IO', { ...made.names, io });
  const extraHeaders = { cookie: made.ana.cookie };
  const open = (more) => {
    const socket = connectIo(made.url, {
      transports: [transport], extraHeaders, forceNew: true, reconnectionDelay: 10, ...more,
    });
    t.after(() => socket.close());
    return socket;
  };
  t.after(() => io.close());
  return { ...made, io, extraHeaders, open };
}

for (const transport of ['websocket', 'polling']) {
  test(`Socket.IO with ${transport} handles clients that reset, idle and reconnect`, async (t) => {
    const made = await startSocketIo(t, transport, { pingInterval: 5 });
    const { ana, io, deadline, extraHeaders } = made;
    const before = await deadline();
    await misbehave(t, made, '/socket.io/?EIO=4&transport=websocket', ana.cookie);
    const socket = made.open();
    await next(socket, 'connect');
    io.engine.on('headers', (_, { res, _query }) => (
      assert.ok(!_query.sid || !res?.getHeader('set-cookie'))));
    for (let i = 0; i < 3; i++) await next(socket.io, 'ping');
    assert.equal(await deadline(), before);

    const refused = next(socket, 'connect_error');
    await reauth(made, () => refused);
    extraHeaders.cookie = ana.cookie;
    const [{ request }] = await once(io, 'connection');
    assert.equal(request.session.passport.user, 'ana');
  });
}

test('Socket.IO recovers missed events only while the login lasts', async (t) => {
  const { io, open, store, after, extraHeaders } =
    await startSocketIo(t, 'websocket', { connectionStateRecovery: {} });
  // The `/chat` namespace does not call closeWith.
  const [main, chat] = [open({ reconnection: false }), io.of('/chat')];
  const [socket, heard] = [main.io.socket('/chat').on('news', (text) => heard.push(text)), []];
  const [served] = await once(chat, 'connection');
  served.data = {};
  served.join('ana');
  chat.to('ana').emit('news', 'first');
  await until(() => heard.length);
  const missNews = async (meanwhile) => {
    const [current] = chat.sockets.values();
    await until(() => main.connected);
    socket.io.engine.close();
    await once(current, 'disconnect');
    await meanwhile();
    chat.to('ana').emit('news', 'missed');
    await Promise.all([main, socket].map((each) => next(each.connect(), 'connect')));
    return socket.recovered;
  };
  assert.equal(await missNews(() => {}), true);
  assert.equal(await missNews(async () => {
    await store.endAllDevices('ana');
    extraHeaders.cookie = (await after(login('ana'))).cookie;
  }), false);
  assert.deepEqual(heard, ['first', 'missed']);
});

test('Socket.IO sends nothing to a client that joins after its logout', async (t) => {
  const { io, open, store } = await startSocketIo(t, 'websocket');
  io.on('connection', (socket) => socket.emit('news', 'secret'));
  const socket = open({ auth: (join) => store.endAllDevices('ana').then(() => join({})) });
  assert.equal(await Promise.race([next(socket, 'news'), next(socket, 'session:close')]), 'ended');
});

test('graphql-ws: a subscription resumes after reauthentication', async (t) => {
  const made = await start(t);
  const { ana, store } = made;
  const [ticks, closes] = [new EventEmitter(), []];
  const schema = buildSchema('type Query { a: Int } type Subscription { user: String }');
  schema.getSubscriptionType().getFields().user.subscribe = async function* () {
    yield { user: 'ana' };
    await once(ticks, 'never');
  };
  t.mock.method(console, 'error', () => {}); // Silence graphql-ws's report of the invalid frame.
  run('graphql-ws', { ...made.names, useServer, schema, WebSocketServer });
  await misbehave(t, made, '/', ana.cookie);
  const client = createClient({
    url: made.url, retryAttempts: Infinity, retryWait: async () => {},
    on: { closed: ({ code }) => closes.push(code) },
    webSocketImpl: class extends WebSocket {
      constructor(url, protocol) {
        super(url, protocol, { headers: { cookie: ana.cookie } });
      }
    },
  });
  client.subscribe({ query: 'subscription { user }' }, {
    next: () => ticks.emit('tick'), error: ({ code }) => ticks.emit('end', code), complete() {},
  });
  await once(ticks, 'tick');
  await Promise.all([once(ticks, 'tick'), reauth(made, () => until(() => closes.length > 1))]);
  assert.deepEqual(await Promise.all([next(ticks, 'end'), store.endAllDevices('ana')]), [4401, 1]);
  assert.deepEqual([...new Set(closes)], [4403, 4401]);
});

test('server-sent events: stalled streams end, and reconnecting is not token reuse', async (t) => {
  const made = await start(t);
  const { ana, deadline } = made;
  const [app, news] = [express(), new EventEmitter()];
  run('Server-sent events', { ...made.names, app, news });
  const server = app.listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const before = await deadline();
  const open = () => stalled(t, server, '/events', ana.cookie, 'Accept: text/event-stream\r\n');
  const [reset, stalling] = [open(), open()];
  await until(() => news.listenerCount('item') === 2);
  assert.equal(await deadline(), before);
  reset.resetAndDestroy();
  await stalling.started;
  await reauth(made, async () => {
    await until(() => !news.emit('item', 'x'.repeat(2 ** 20)));
    await next(open().resume(), 'close');
  });
  assert.deepEqual(await ana.run(read), { passport: { user: 'ana' } });
  const [refusal] = await once(get({ port: server.address().port, path: '/events' }), 'response');
  assert.equal(refusal.resume().statusCode, 401);
});

test("Hono: clients reset and reconnect, and a logout closes Hono's socket", async (t) => {
  const { client, proxy } = await start(t);
  const app = new Hono().use(cloakroom({ client, namespace: 'shop' }));
  app.get('/login', (c) => c.var.session.login('bob').then(() => c.body(null)));
  app.get('/logout', (c) => c.var.session.logout().then(() => c.body(null)));
  run('Without Express', { app, upgradeWebSocket });
  const server = serve({
    fetch: app.fetch, hostname: '127.0.0.1', port: 0, overrideGlobalObjects: false,
    websocket: { server: new WebSocketServer({ noServer: true }) },
  });
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  const visit = async (path, cookie = '') => (
    (await fetch(url + path, { headers: { cookie } })).headers.get('set-cookie').split(';')[0]);
  const open = (cookie) => new WebSocket(`${url}/socket`, { headers: { cookie } });
  const old = await visit('/login');
  await misbehave(t, { server, proxy }, '/socket', old);
  const cookie = await visit('/login', old);
  assert.deepEqual([await next(open(old), 'close'), await next(open(''), 'close')], [4409, 4401]);
  const socket = open(cookie);
  await once(socket, 'open');
  assert.deepEqual(await Promise.all([next(socket, 'close'), visit('/logout', cookie)]),
    [4401, 'sid=']);
});
