// Tests the session of a WebSocket, which can set no cookie.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const { WebSocket, WebSocketServer } = require('ws');
const { UNDO } = require('../lib/core/fields');
const { call, codeOf, login, put, read, renew, site } = require('./site');

function ws(t, { server, stack, url }) {
  const sockets = new WebSocketServer({ noServer: true });
  return async ({ cookie }) => {
    const client = new WebSocket(url, { headers: { cookie } });
    t.after(() => client.on('error', () => {}).terminate());
    const [req, socket, head] = await once(server, 'upgrade');
    for (const middleware of stack) await promisify(middleware)(req, {});
    sockets.handleUpgrade(req, socket, head, () => {});
    await once(client, 'open');
    return req;
  };
}

const socketIo = (transport) => (t, { server, stack, url }) => {
  const sockets = new Server(server);
  for (const middleware of stack) sockets.engine.use(middleware);
  t.after(() => sockets.close());
  return async ({ cookie }) => {
    const client = io(url, { transports: [transport], extraHeaders: { cookie }, forceNew: true });
    t.after(() => client.close());
    return (await once(sockets, 'connection'))[0].request;
  };
};

/** express-socket.io-session gives the middleware a handshake in place of a request. */
const handshake = (t, { stack }) => async ({ cookie }) => {
  const req = { headers: { cookie }, url: '/' };
  for (const middleware of stack) await promisify(middleware)(req, {});
  return req;
};

// One setup per socket library. Each returns a function that connects a browser, and resolves to
// the socket's request.
const LIBRARIES = {
  ws, 'Socket.IO': socketIo('websocket'), 'Socket.IO with polling': socketIo('polling'),
  'a handshake': handshake,
};

for (const [name, serve] of Object.entries(LIBRARIES)) {
  const socketSite = async (t, options) => {
    const made = await site(t, options);
    return { ...made, connect: serve(t, made) };
  };

  test(`a socket reads and writes until its session ends, with ${name}`, async (t) => {
    const { store, after, connect } = await socketSite(t);
    const ana = await after(login('ana'));
    const req = await connect(ana);
    const first = req.session;
    await ana.run(put({ cart: 1 }));
    await call(req.session, 'reload');
    req.session.cart++;
    await call(req.session, 'save');
    await call(Object.assign(first, { lang: 'pt' }), 'save');
    await store.increment(req, 'n');
    assert.deepEqual(await ana.run(read), { passport: { user: 'ana' }, cart: 2, lang: 'pt', n: 1 });
    assert.equal(await codeOf(store.reauth(req)), 'NOCOOKIE');
    await store.endAllDevices('ana');
    assert.equal(await codeOf(call(req.session, 'save')), 'NOSESSION');
    assert.equal(await codeOf(store.increment(req, 'n')), 'NOSESSION');
    await assert.rejects(call(req.session, 'reload'));
  });

  test(`only a socket from before a renewal gets to see its changes, with ${name}`, async (t) => {
    const { after, connect, send } = await socketSite(t, { graceMs: 600000 });
    const ana = await after(put({ passport: { user: 'ana' }, role: 'admin' }));
    const req = await connect(ana);
    const { cookie } = ana;
    await ana.run((page) => renew(page).then(() => put({ role: 'guest' })(page)));
    const late = await connect({ cookie });
    const undo = (await send('SESSION.GET', ana.id, 'FIELDS', 1, UNDO, 'BRIEF'))[3];
    await send('SESSION.SET', ana.id, 'FIELDS', 1, UNDO, undo.replace(/"until":\d+/, '"until":1'));
    for (const each of [req, late, req, late]) await call(each.session, 'reload');
    assert.deepEqual([req.session.role, late.session.role], ['guest', 'admin']);
  });

  test(`a socket with a superseded id ends with that id, with ${name}`, async (t) => {
    const options = { graceMs: 600000, checkEvery: 20, link: { args: ['--test-mode', 'yes'] } };
    const { store, after, connect, send } = await socketSite(t, options);
    await send('SESSION.POLICY', 'shop', 'SET', 'on-reuse', 'revoke');
    const ana = await after(login('ana'), (req) => { req.session.cookie.maxAge = 3600000; });
    const { cookie } = ana;
    await ana.run(renew);
    const req = await connect({ cookie });
    const closed = new Promise((resolve) => store.watch(req, resolve));
    const write = (cart) => codeOf(call(Object.assign(req.session, { cart }), 'save'));
    assert.equal(await write(1), 'ok');
    await send('TEST.ADVANCE', 600000);
    assert.deepEqual([await codeOf(store.increment(req, 'n')), await write(2), await closed],
      ['NOSESSION', 'NOSESSION', 'reauth']);
    assert.deepEqual(await ana.run(read), { passport: { user: 'ana' }, cart: 1 });
  });

  test(`socket calls that need a cookie fail without losing data, with ${name}`, async (t) => {
    const { store, browser, after, connect } = await socketSite(t);
    const anonymous = await after(put({ cart: 1 }));
    const save = (data) => (req) => call(Object.assign(req.session, data), 'save');
    for (const step of [login('ana'), save({ passport: { user: 'ana' } }),
      (req) => call(req.session, 'regenerate')]) {
      const req = await connect(anonymous);
      assert.deepEqual([await codeOf(step(req)), req.sessionID], ['NOCOOKIE', anonymous.id]);
      assert.deepEqual(await anonymous.run(read), { cart: 1 });
    }
    assert.equal(await codeOf(save({ cart: 1 })(await connect(browser()))), 'NOCOOKIE');
    assert.equal(await store.length(), 1);
  });

  test(`logout from a socket takes effect before it returns, with ${name}`, async (t) => {
    const { store, after, connect } = await socketSite(t);
    for (const logout of [(req) => call(req.session, 'regenerate'), (req) => call(req, 'logout'),
      (req) => call(req.session, 'destroy'), (req) => store.endAllDevices(req)]) {
      const ana = await after(login('ana'));
      await logout(await connect(ana));
      assert.deepEqual([await ana.run(read), await store.length()], [{}, 0]);
    }
  });

  if (serve === ws || serve === handshake) continue;
  test(`a handshake that sets the cookie begins a session, with ${name}`, async (t) => {
    const middleware = { saveUninitialized: true };
    const { store, browser, connect } = await socketSite(t, { middleware });
    const req = await connect(browser());
    await call(Object.assign(req.session, { cart: 1 }), 'save');
    assert.equal((await store.get(req.sessionID)).cart, 1);
  });
}

test('a stream reloads its session after the grace period of a renewal', async (t) => {
  const { after, send } = await site(t, { graceMs: 1 });
  const ana = await after(login('ana'));
  let req;
  const stream = await ana.open((request, res) => {
    req = request;
    res.flushHeaders();
    return new Promise(() => {});
  });
  const old = ana.id;
  await ana.run(renew);
  await ana.run(put({ cart: 1 }));
  while (await codeOf(send('SESSION.GET', old, 'NOREUSE')) === 'ok');
  await call(req.session, 'reload');
  assert.equal(req.session.cart, 1);
  await stream.body.cancel();
});
