// Tests what tests/stores leaves out: other clients, Passport 0.5, and edge cases.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { CloakroomStore } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { newId, slotOf } = require('../lib/ids');
const { record } = require('../lib/link');
const { ALL_CLIENTS, connect } = require('./server');
const { call, codeOf, login, put, read, renew, site, user } = require('./site');

for (const kind of Object.keys(ALL_CLIENTS)) {
  test(`login, device listing and logout work with ${kind}`, async (t) => {
    const { store, browser, send } = await site(t, { kind });
    await send('SESSION.POLICY', 'shop', 'SET', 'history', 60, 'anon-abs', 5);
    const [phone, tablet] = [browser(), browser()];
    await phone.run(put({ cart: ['pão'] }));
    for (const each of [phone, tablet]) {
      await each.run((req) => call(req, 'login', { id: 7 }, { keepSessionInfo: true }));
    }
    assert.deepEqual(await phone.run(read), { cart: ['pão'], passport: { user: { id: 7 } } });
    assert.equal(await phone.run((req) => store.increment(req, 'n', 2)), 2);
    const devices = await phone.run((req) => store.devices(req));
    assert.deepEqual(devices.map((each) => [each.current, each.ip]).sort(),
      [[false, '127.0.0.1'], [true, '127.0.0.1']]);
    assert.equal(await store.endDevice(7, devices.find((each) => !each.current).handle), true);
    assert.equal((await tablet.run((req) => store.whyEnded(req))).reason, 'revoked');
    await phone.run((req) => call(req, 'logout'));
    assert.equal((await phone.run((req) => store.whyEnded(req))).reason, 'logout');
    assert.deepEqual((await store.endedDevices(7)).map((each) => each.user), ['7', '7']);
    assert.equal(await call(store, 'length'), 0);
  });

  test(`handshakes with a superseded id see no newer data with ${kind}`, async (t) => {
    const client = await connect(t, kind);
    const sessions = new Sessions({ client, namespace: 'shop', graceMs: 600000 });
    const ana = await sessions.open();
    await ana.login('ana');
    const old = ana.id;
    ana.factor = 1;
    await ana.renew();
    assert.deepEqual({ ...await sessions.open(old, { socket: true }) }, { user: 'ana' });
  });

  test(`takeOver with keep migrates a session and keeps its key with ${kind}`, async (t) => {
    const takeOver = { since: Date.now(), keep: true, prefix: 'old:' };
    const { store, send } = await site(t, { kind, takeOver, user });
    const old = { cookie: { originalMaxAge: 5000 }, userId: 1 };
    await send('SET', 'old:short', JSON.stringify(old), 'EX', 100);
    assert.equal((await call(store, 'get', 'short')).userId, 1);
    assert.ok(await send('TTL', 'old:short') > 0);
    assert.equal(await store.endAllDevices(1), 1);
    assert.equal(await call(store, 'get', 'short'), null);
    assert.equal(await send('GET', 'old:short'), null);
    const [mark] = await send('KEYS', 'cloakroom:moved:*');
    assert.ok(await send('TTL', mark) > 86400);
  });
}

test("takeOver respects the client's keyPrefix", async (t) => {
  for (const kind of ['ioredis 5', 'node-redis 6'].filter((each) => each in ALL_CLIENTS)) {
    const client = (await connect(t, kind)).duplicate({ keyPrefix: 'app:', lazyConnect: true });
    await client.connect();
    const store = new CloakroomStore({ client, namespace: 'shop', takeOver: { since: 1 } });
    await client.set('sess:id', '{"cart":1}');
    assert.equal((await store.get('id').finally(() => client.disconnect()))?.cart, 1);
  }
});

test('login replaces the id with Passport 0.5, which neither renews nor saves', async (t) => {
  const { store, browser, send } = await site(t, { passport: 'passport-0.5' });
  await send('SESSION.POLICY', 'shop', 'SET', 'strict-login', 'yes');
  const ana = browser();
  await ana.run(put({ cart: 1 }));
  const planted = browser(ana.cookie);
  await ana.run((req) => call(req, 'login', 'ana'));
  assert.deepEqual(await ana.run(read), { cart: 1, passport: { user: 'ana' } });
  assert.deepEqual(await planted.run(read), {});
  await browser(ana.cookie).run(async (slow) => {
    await ana.run((req) => {
      req.logout();
      req.session.flash = 'bye';
    });
    slow.session.passport.seen = true;
  });
  await ana.run(put({ cart: 2 }));
  assert.deepEqual(await ana.run(read), { cart: 2, passport: {}, flash: 'bye' });
  assert.deepEqual(await store.devices('ana'), []);
  await ana.run((req) => call(req, 'login', 'ana'));
  assert.equal((await store.devices('ana')).length, 1);
});

test("a reauth that the browser's own endOtherDevices refuses leaves it logged in", async (t) => {
  const { store, after } = await site(t);
  const ana = await after(login('ana'));
  const code = await ana.run(async (req) => {
    await sleep(100); // A revocation in a request's first milliseconds can be missed.
    await ana.run((other) => store.endOtherDevices(other));
    return codeOf(store.reauth(req));
  });
  assert.deepEqual([code, await ana.run(read)], ['REVOKED', { passport: { user: 'ana' } }]);
});

for (const [max, onLimit] of [[1, 'reject'], [2, 'evict']]) {
  test(`session limit: a login replaces only its renewed session, with ${onLimit}`, async (t) => {
    const { client, send } = await site(t);
    await send('SESSION.POLICY', 'shop', 'SET', 'max', max, 'on-limit', onLimit);
    const sessions = new Sessions({ client, namespace: 'shop' });
    if (max > 1) await send('SESSION.CREATE', 'shop', 'ana');
    const first = await sessions.open();
    await first.login('ana');
    const slow = await sessions.open(first.id);
    await first.renew();
    await slow.login('ana');
    const found = await Promise.all([first.id, slow.id].map((id) => sessions.open(id)));
    assert.deepEqual(found.map((each) => each.user), [null, 'ana']);
    assert.equal((await slow.devices()).length, max);
  });
}

test('session limit: a rejected login fails the response, even without a save', async (t) => {
  const { browser, send } = await site(t, { user });
  await send('SESSION.POLICY', 'shop', 'SET', 'max', 1, 'on-limit', 'reject');
  await browser().run(put({ userId: 1 }));
  const [fresh, visitor] = [browser(), browser()];
  await visitor.run(put({ cart: 1 }));
  for (const each of [fresh, visitor]) {
    const { cookie } = each;
    const code = await each.run((req, res) => {
      req.session.userId = 1;
      res.redirect('/home');
    });
    assert.deepEqual([each.status, code, each.cookie], [500, 'SESSLIMIT', cookie]);
  }
  await visitor.run(async (req) => {
    req.session.userId = 1;
    await call(req.session, 'save').catch((error) => { req.session.flash = error.code; });
  });
  assert.deepEqual(await visitor.run(read), { cart: 1, flash: 'SESSLIMIT' });
});

test('login fails after the headers are sent', async (t) => {
  const { browser } = await site(t, { user });
  const ana = browser();
  await ana.run(put({ cart: 1 }));
  assert.match(await ana.run(async (req, res) => {
    res.writeHead(200);
    req.session.userId = 1;
    res.end(await call(req.session, 'save').catch((error) => JSON.stringify(error.message)));
  }), /before the headers/);
  await ana.run((req, res) => {
    req.session.userId = 1;
    res.writeHead(200).end('0');
  });
  assert.deepEqual(await ana.run(read), { cart: 1, userId: 1 });
});

test('regenerate ends the old session, whatever follows', async (t) => {
  const { store, browser } = await site(t, { user });
  for (const follow of [() => {}, (req) => call(req.session, 'destroy'), put({ flash: 1 }),
    (req) => { req.session = null; }]) {
    const ana = browser();
    await ana.run(put({ userId: 1, secret: 2 }));
    const old = browser(ana.cookie);
    await ana.run((req) => call(req.session, 'regenerate').then(() => follow(req)));
    assert.deepEqual([await old.run(read), await store.devices(1)], [{}, []]);
    assert.equal((await ana.run(read)).secret, undefined);
  }
});

test('regenerate hides the old data even if req.session is then unset', async (t) => {
  const { store, browser } = await site(t, { user });
  const ana = browser();
  await ana.run(put({ userId: 1, secret: 2 }));
  assert.deepEqual(await ana.run(async (req) => {
    await call(req.session, 'regenerate');
    req.session = null;
    return [await store.get(req.sessionID)];
  }), [null]);
});

test('grace period: the old id can write, but is never sent to the browser again', async (t) => {
  const { store, browser } = await site(t, { user, middleware: { rolling: true } });
  const ana = browser();
  await ana.run(put({ userId: 1 }));
  const old = ana.cookie;
  await ana.run(renew);
  for (const page of [read, put({ a: 1 }), (req) => store.increment(req, 'n'),
    (req) => renew(req).then(() => put({ b: 1 })(req))]) {
    const late = browser(`${old}; late=1`);
    await late.run(page);
    assert.deepEqual([late.status, late.cookie], [200, `${old}; late=1`]);
  }
  assert.deepEqual(await ana.run(read), { userId: 1, a: 1, n: 1, b: 1 });
  await browser(old).run(put({ userId: undefined }));
  assert.deepEqual(await store.devices(1), []);
});

test('grace period: old ids end at once if anonymous or if graceMs is 0', async (t) => {
  const { browser } = await site(t, { user, graceMs: 0 });
  for (const data of [{ cart: 1 }, { userId: 1 }]) {
    const ana = browser();
    await ana.run(put(data));
    const old = browser(ana.cookie);
    await ana.run(renew);
    assert.deepEqual([await old.run(read), await ana.run(read)], [{}, data]);
  }
});

test('a user id in the session data is ignored unless that user has logged in', async (t) => {
  const { browser, send } = await site(t, { user });
  const ana = browser();
  await ana.run(put({ cart: 1 }));
  await send('SESSION.SET', await ana.run((req) => req.session.id), 'FIELDS', 1, 'userId', 1);
  assert.deepEqual(await ana.run(read), { cart: 1 });
});

test('reauth restarts the login on the same device, and cannot undo a logout', async (t) => {
  const { store, browser, send } = await site(t);
  const device = async () => record((await send('SESSION.LIST', 'shop', 'ana'))[1][0]);
  const ana = browser();
  await ana.run((req) => store.reauth(req));
  assert.equal(ana.cookie, '');
  await ana.run((req) => call(req, 'login', 'ana'));
  const [before, old] = [await device(), browser(ana.cookie)];
  await ana.run((req) => call(req, 'login', 'ana').then(() => store.reauth(req)));
  const after = await device();
  assert.deepEqual([after.handle, after.auth_at > before.auth_at, after.abs > before.abs],
    [before.handle, true, true]);
  assert.deepEqual([await old.run(read), await ana.run(read)], [{}, { passport: { user: 'ana' } }]);
  const code = await ana.run((req) => store.endAllDevices('ana').then(() => store.reauth(req)));
  assert.deepEqual([code, await store.devices('ana')], ['NOSESSION', []]);
});

test('CloakroomStore supports the options and methods of express-session', async (t) => {
  const middleware = { resave: true, saveUninitialized: true, unset: 'destroy' };
  const { store, browser } = await site(t, { user, middleware });
  const ana = browser();
  const id = await ana.run((req) => req.sessionID);
  assert.equal(await ana.run((req) => req.session.id), id);
  assert.equal(await ana.run(async (req) => {
    await call(store, 'set', id, { ...await call(store, 'get', id), cart: 1 });
    await call(req.session, 'reload');
    req.session.save();
    return req.session.cart++;
  }), 1);
  assert.equal((await call(store, 'load', id)).cart, 2);
  await assert.rejects(call(store, 'set', id, { cookie: {}, userId: 1 }), /in a request/);
  await ana.run((req) => { req.session = null; });
  assert.equal(await call(store, 'length'), 0);
  await ana.run(read);
  await call(store, 'clear');
  assert.equal(await call(store, 'length'), 0);
});

test("newId generates an id in the user's slot", async (t) => {
  const client = await connect(t);
  for (const name of ['ana', '7', 'São', 'a{b}c', '{}{b}', 'a{b', '{{b}}']) {
    const { 1: token } = await client.sendCommand(['SESSION.CREATE', 'shop', name]);
    assert.equal(slotOf(newId(name)), slotOf(token), name);
  }
  assert.equal(slotOf('ana'), 14585);
});

test('CloakroomStore rejects invalid options', () => {
  const client = { sendCommand() {} };
  assert.throws(() => new CloakroomStore({ namespace: 'shop' }), /client/);
  assert.throws(() => new CloakroomStore({ client }), /namespace/);
  assert.throws(() => new CloakroomStore({ client, namespace: 'shop', takeOver: {} }), /since/);
});
