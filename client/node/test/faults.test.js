// Tests truncated and missing replies, with each client and its default retries.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { Friends, Users } = require('cloakroom-session');
const { sendToNode } = require('../lib/clients');
const { SideConnection } = require('../lib/sockets/side-connection');
const { FaultProxy, cut, refuse, swallow } = require('./proxy');
const { ALL_CLIENTS, CLIENTS } = require('./server');
const { call, login, put, read, renew, site } = require('./site');

const ANA = { cart: 1, passport: { user: 'ana' } };

const patiently = (step) => step().catch((error) => (
  /timed out/.test(error.message) ? patiently(step) : Promise.reject(error)));

/** Sends a command as the application would, bypassing the store. */
const own = (client, ...words) => (client.call ? client.call(...words)
  : (client.options.legacyMode ? client.v4 : client).sendCommand(words));

async function faultySite(t, { timeout, ...options } = {}) {
  const proxy = new FaultProxy();
  return { proxy, ...await site(t, { link: { proxy, timeout }, ...options }) };
}

for (const kind of Object.keys(CLIENTS)) {
  test(`truncated replies: each write takes effect exactly once with ${kind}`, async (t) => {
    const { proxy, store, client, browser, after } = await faultySite(t, { kind });
    const ana = browser();
    const steps = [['PUT', put({ cart: 1 })], ['ROTATE', login('ana')], ['ROTATE', renew],
      ['SET', put({ passport: undefined })], ['ROTATE', login('ana')],
      ['SET', (req) => call(req, 'logout', { keepSessionInfo: true })], ['ROTATE', login('ana')]];
    for (const [name, page] of steps) {
      await Promise.all([proxy.spoil(`SESSION.${name}`, cut), ana.run(page)]);
      assert.deepEqual([ana.status, (await ana.run(read)).cart], [200, 1], name);
    }
    proxy.spoil('SESSION.INCR', cut);
    await ana.run((req) => store.increment(req, 'n'));
    assert.equal(ana.status, 500);
    assert.deepEqual([await ana.run(read), await store.length()], [{ ...ANA, n: 1 }, 1]);

    await after(login('bob'));
    const [{ handle }] = await store.devices('bob');
    const [users, friends] = [new Users(client, 'shop'), new Friends(client, 'shop')];
    for (const [name, write] of Object.entries({
      'SESSION.REVOKE': () => store.endDevice('bob', handle),
      'USER.CREATE': () => users.create(1, { a: 1 }),
      'USER.SET': () => users.set(1, { a: 2 }, { ifVersion: 1 }),
      'USER.DELETE': () => users.delete(1),
      'FRIEND.ADD': () => friends.add(1, 2),
      'FRIEND.REMOVE': () => friends.remove(1, 2),
    })) {
      proxy.spoil(name, cut);
      await assert.rejects(write, /closed/);
      await store.length();
      assert.equal(proxy.commands.filter((each) => each === name).length, 1, name);
    }
  });

  test(`truncated replies never leak into the next request with ${kind}`, async (t) => {
    const { proxy, after } = await faultySite(t, { kind });
    const [ana, bob] = [await after(put({ cart: 1 }), login('ana')), await after(login('bob'))];
    for (const length of [-3, -12, 15]) {
      proxy.spoil('SESSION.GET', (socket, reply) => socket.end(reply.subarray(0, length)));
      assert.deepEqual(await bob.run(read), { passport: { user: 'bob' } });
      assert.deepEqual(await ana.run(read), ANA);
    }
  });

  test(`lost replies never give a request another's reply with ${kind}`, async (t) => {
    const { proxy, client, after } = await faultySite(t, { kind });
    const reconnected = new Promise((resolve) => client.once('ready', resolve));
    const ana = await after(put({ cart: 1 }), login('ana'));
    const gone = await after(login('cy'), (req) => call(req.session, 'destroy'));
    const bob = await after(login('bob'));
    for (const [next, data] of [[bob, { passport: { user: 'bob' } }], [gone, {}]]) {
      const swallowed = proxy.spoil('SESSION.GET', swallow);
      const seen = await Promise.all([ana.run(read), swallowed.then(() => next.run(read))]);
      assert.deepEqual(seen, [ANA, data]);
      await reconnected;
      assert.equal(await own(client, 'ECHO', 'mine'), 'mine');
      assert.deepEqual(await ana.run(read), ANA);
    }
  });

  test(`a timeout replaces the connection with ${kind}`, async (t) => {
    const { proxy, store, send } = await faultySite(t, { kind, timeout: 300 });
    await patiently(() => store.set('id', ANA));
    const before = await patiently(() => send('CLIENT', 'ID'));
    proxy.spoil('SESSION.GET', (socket, reply) => socket.write(reply.subarray(0, 9)));
    await assert.rejects(store.get('id'), /timed out/);
    assert.equal((await patiently(() => store.get('id'))).cart, 1);
    assert.notEqual(await patiently(() => send('CLIENT', 'ID')), before);
  });

  test(`a timeout leaves the application's connection alone with ${kind}`, async (t) => {
    const { proxy, store, client, send } = await faultySite(t, { kind, timeout: 300 });
    const ownId = () => own(client, 'CLIENT', 'ID');
    const before = await patiently(ownId);
    const held = proxy.spoil('SESSION.GET', (socket, reply) => () => socket.write(reply));
    await assert.rejects(store.get('id'), /timed out/);
    (await held)();
    assert.equal(await patiently(ownId), before);
    // The store's own connection is replaced when it breaks.
    await patiently(() => send('PING'));
    proxy.spoil('SESSION.PUT', cut);
    await patiently(() => store.set('id', ANA));
  });
}

for (const kind of Object.keys(ALL_CLIENTS)) {
  test(`the store's own connections keep the selected database with ${kind}`, async (t) => {
    const { proxy, store, client, send } = await faultySite(t, { kind, timeout: 300 });
    const promising = client.options.legacyMode ? client.v4 : client;
    await patiently(() => promising.select(1));
    await patiently(() => send('SESSION.DATABASE', 'shop', 1));
    await patiently(() => store.set('id', ANA));
    proxy.spoil('SESSION.GET', swallow);
    await assert.rejects(store.get('id'), /timed out/);
    assert.equal((await patiently(() => store.get('id'))).cart, 1);
    const side = new SideConnection(client, 10000);
    t.after(() => side.close());
    assert.match(String(await side.run((copy) => sendToNode(copy, ['CLIENT', 'INFO']))), / db=1 /);
  });
}

test('concurrent read-only requests send one command each', async (t) => {
  const { proxy, after } = await faultySite(t, { middleware: { resave: true, rolling: true } });
  const all = await Promise.all([...'abcdefgh'].map((name) => after(login(name))));
  await all[0].run(read);
  proxy.commands = [];
  await Promise.all(all.map((each) => each.run(read)));
  assert.deepEqual(proxy.commands, all.map(() => 'SESSION.GET'));
});

test('login sends its cookie if it took effect despite an error', async (t) => {
  const { proxy, after } = await faultySite(t);
  const ana = await after(put({ cart: 1 }));
  proxy.spoil('SESSION.ROTATE', refuse('NOREPLICAS too few'));
  assert.equal(await ana.run(login('ana')), 'NOREPLICAS');
  assert.deepEqual(await ana.run(read), ANA);
});

test("unset: 'destroy' does not treat a failed read as a logout", async (t) => {
  const proxy = new FaultProxy();
  const { after } = await site(t, { link: { proxy }, middleware: { unset: 'destroy' } });
  const ana = await after(put({ cart: 1 }));
  proxy.spoil('SESSION.GET', refuse('LOADING wait'));
  assert.deepEqual([await ana.run(read), await ana.run(read)], ['LOADING', { cart: 1 }]);
});

test('save and destroy without a callback fail the response on errors', async (t) => {
  const { proxy, after } = await faultySite(t, { middleware: { unset: 'destroy' } });
  for (const [name, method] of [['DESTROY', 'destroy'], ['SET', 'save']]) {
    const ana = await after(login('ana'));
    proxy.spoil(`SESSION.${name}`, refuse('ERR broken'));
    assert.equal(await ana.run((req) => void Object.assign(req.session, ANA)[method]()), 'ERR');
  }
  const ana = await after(login('ana'));
  proxy.spoil('SESSION.DESTROY', refuse('ERR broken'));
  await assert.rejects(ana.open((req) => { req.session = null; }));
});

test('login and renewal keep a valid cookie through an outage', { concurrency: true }, (t) => (
  Promise.all([[false, true], [false, false], [true, true]].map(([isRenewal, hasRun]) => (
    t.test(`${isRenewal ? 'renewal' : 'login'}, ${hasRun ? 'run' : 'not run'}`, async (sub) => {
      const { client, browser, after } = await site(sub, { graceMs: 0 });
      const before = isRenewal ? ANA : { cart: 1 };
      const ana = await after(put(before));
      const old = browser(ana.cookie);
      const { sendCommand } = client;
      let isDown = false;
      client.sendCommand = async (words) => {
        if (words[0] === 'SESSION.ROTATE') isDown = true;
        const reply = (hasRun || !isDown) && await sendCommand.call(client, words);
        return isDown ? Promise.reject(new Error('down')) : reply;
      };
      assert.equal(await ana.run(isRenewal ? renew : login('ana')), 'down');
      delete client.sendCommand;
      assert.equal(await ana.run((req) => req.sessionID), ana.id);
      assert.deepEqual([await ana.run(read), await old.run(read)],
        hasRun ? [ANA, {}] : [before, before]);
    }))))));
