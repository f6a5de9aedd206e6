// Tests the cases of updateAllDevices that tests/stores/contract/updates.py cannot reach.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { connect } = require('./server');
const { call, login, put, read, renew, site, user } = require('./site');

const ADMIN = { role: 'admin', canRefund: true };
const GUEST = { role: 'guest', limits: { daily: 1 } };
const passport = { user: 'ana' };
const ofPassport = (data) => data.passport?.user;
const demote = (store, who = 'ana') => store.updateAllDevices(who, GUEST, ['canRefund']);

for (const Store of [CloakroomStore, DropInStore]) {
  test(`updateAllDevices of ${Store.name} lets its caller write the keys again`, async (t) => {
    const { client, store, after } = await site(t, { Store, user: ofPassport });
    const worker = new Store({ client, namespace: 'shop', user: ofPassport });
    for (const isById of [false, true]) {
      const ana = await after(login('ana'), put({ ...ADMIN, plan: 'gold' }));
      assert.deepEqual(await ana.run(async (req) => {
        req.session.role = 'unsaved';
        await worker.updateAllDevices('ana', { plan: 'free' });
        await demote(store, isById ? 'ana' : req);
        const shown = read(req);
        await call(Object.assign(req.session, { role: 'cook', plan: 'silver' }), 'save');
        return shown;
      }), { passport, ...GUEST, plan: 'gold' });
      assert.deepEqual(await ana.run(read), { passport, ...GUEST, role: 'cook', plan: 'free' });
    }
  });

  test(`updateAllDevices of ${Store.name} is not undone by a running request`, async (t) => {
    const { client, store, after, browser } = await site(t, { Store, user: ofPassport });
    const worker = new Store({ client, namespace: 'shop', user: ofPassport });
    const steps = [read, renew, login('ana'), (req) => renew(req).then(() => renew(req)),
      async (req) => {
        const before = req.session;
        await call(before, 'regenerate');
        await call(Object.assign(req.session, { passport }), 'save');
        Object.assign(req.session, before);
      },
      async (req) => {
        const before = req.session;
        await call(before, 'regenerate');
        await call(req.session, 'save');
        Object.assign(req.session, before);
      },
      Store === DropInStore ? (req) => store.endAllDevices(req).then(() => renew(req))
        : (req) => browser(req.headers.cookie).run(renew).then(() => login('ana')(req))];
    for (const step of steps) {
      const ana = await after(login('ana'), put({ ...ADMIN, limits: { daily: 9 } }));
      await ana.run(async (req) => {
        await demote(worker);
        req.session.limits.seen = true;
        await step(req);
        await call(req.session, 'save');
        req.session.cart = 1;
      });
      assert.deepEqual(await ana.run(read), { passport, ...GUEST, cart: 1 }, String(step));
    }
  });

  test(`updateAllDevices of ${Store.name} refuses the user and reserved keys`, async (t) => {
    const { store, after } = await site(t, { Store, user: (data) => data.account.id });
    const account = { id: 'ana', role: 'admin' };
    const ana = await after(put({ account }));
    for (const key of ['account', 'cookie', '.newest', '.text', '__proto__']) {
      const error = { name: 'TypeError', message: new RegExp(`'${key}'`) };
      for (const who of ['ana', 'nobody']) {
        await assert.rejects(store.updateAllDevices(who, { a: 1, [key]: { id: 'bob' } }), error);
        await assert.rejects(store.updateAllDevices(who, { a: 1 }, [key]), error);
      }
    }
    await assert.rejects(store.updateAllDevices('ana', { passport }), /'passport'/);
    await assert.rejects(store.updateAllDevices('ana', {}, 'role'), /array of keys/);
    await assert.rejects(store.updateAllDevices('ana', { a: 1 }, ['a']), /both set and removed/);
    assert.deepEqual(await ana.run(read), { account });
    await store.updateAllDevices('ana', { account: { id: 'ana' } });
    assert.deepEqual(await ana.run(read), { account: { id: 'ana' } });
  });
}

test('updateAllDevices is not undone by saving a stale copy to DropInStore', async (t) => {
  const client = await connect(t);
  const store = new DropInStore({ client, namespace: 'shop', user: ofPassport });
  await store.set('id', { passport, ...ADMIN });
  const session = await store.get('id');
  await demote(store);
  await store.set('id', { ...session, cart: 1 });
  assert.deepEqual(await store.get('id'), { passport, ...GUEST, cart: 1 });
});

test('updateAllDevices fails for a session that is stored as a single value', async (t) => {
  const client = await connect(t);
  for (const serializer of [
    { stringify: (data) => btoa(JSON.stringify(data)), parse: (text) => JSON.parse(atob(text)) },
    { stringify: (json) => JSON.stringify({ json }), parse: (text) => JSON.parse(text).json },
  ]) {
    const store = new DropInStore({ client, namespace: 'shop', user, serializer });
    await store.set('id', { userId: 'ana', ...ADMIN });
    await assert.rejects(store.updateAllDevices('ana', GUEST), { code: 'STOREDWHOLE' });
    await assert.rejects(store.updateAllDevices('ana', {}, ['role']), { code: 'STOREDWHOLE' });
  }
});

async function core(t, kind) {
  const client = await connect(t, kind);
  const sessions = new Sessions({ client, namespace: 'shop', graceMs: 600000 });
  const admin = async () => {
    const session = Object.assign(await sessions.open(), ADMIN);
    await session.login('ana');
    return session;
  };
  return { sessions, admin, dataOf: async (id) => (await sessions.open(id)).data };
}

test('updateAllDevices of the core is not undone by requests or sockets', async (t) => {
  const { sessions, admin, dataOf } = await core(t);
  const copyOver = (keys) => async (session) => {
    const before = { ...session };
    await session.regenerate(keys);
    Object.assign(session, before);
  };
  for (const step of [(s) => s.renew(), (s) => s.reauth(), (s) => s.login('ana'), copyOver([]),
    copyOver(['user']), (s) => s.regenerate(['role', 'canRefund']).then(() => s.login('ana'))]) {
    const session = await admin();
    await demote(sessions);
    session.role = 'owner';
    await step(session);
    await session.commit();
    await Object.assign(session, { cart: 1 }).commit();
    assert.deepEqual(await dataOf(session.id), { ...GUEST, cart: 1 }, String(step));
  }
  const session = await admin();
  const socket = await sessions.open(session.id, { socket: true });
  await session.updateAllDevices(GUEST, ['canRefund']);
  assert.deepEqual([session.data, session.isModified()], [GUEST, false]);
  await Object.assign(socket, { cart: 1, role: 'owner' }).commit();
  assert.deepEqual(await dataOf(session.id), { ...GUEST, cart: 1 });
  for (const key of ['user', '.lifetime']) {
    await assert.rejects(session.updateAllDevices({ [key]: 'bob' }), /reserved/);
  }
});

for (const kind of ['node-redis 5', 'node-redis 5 with RESP3', 'ioredis 5']) {
  test(`updateAllDevices shows superseded ids only its own changes, with ${kind}`, async (t) => {
    const { sessions, admin, dataOf } = await core(t, kind);
    const session = await admin();
    const old = session.id;
    await Object.assign(session, { role: 'owner', canRefund: 2, sudo: true }).renew();
    const running = await sessions.open(session.id);
    await demote(sessions);
    assert.deepEqual(await dataOf(old), GUEST);
    await Object.assign(session, { a: 1 }).commit();
    await Object.assign(running, { a: 2 }).commit();
    await Object.assign(running, { b: 1 }).renew();
    assert.deepEqual(await dataOf(old), GUEST);
    assert.deepEqual(await dataOf(running.id), { ...GUEST, sudo: true, a: 2, b: 1 });
  });
}
