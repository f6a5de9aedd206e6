// Tests cloakroom-session/core, as an application without a framework uses it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Sessions } from 'cloakroom-session/core';
import { FaultProxy, refuse } from './proxy.js';
import { connect } from './server.js';

const DAY = 86400;

async function start(t, options) {
  const proxy = new FaultProxy();
  const client = await connect(t, undefined, { proxy });
  const sessions = new Sessions({ client, namespace: 'shop', ...options });
  const ana = await sessions.open();
  ana.data.cart = [1];
  await ana.login('ana');
  const sees = (id) => sessions.open(id).then(({ user, data }) => [user, data]);
  return { proxy, sessions, ana, sees, cookie: await ana.commit() };
}

test('commit returns a cookie only when it has changed', async (t) => {
  const { ana, cookie, sees } = await start(t);
  assert.deepEqual(cookie, { value: ana.id, maxAge: 14 * DAY });
  ana.data.cart.push(2);
  assert.equal(await ana.commit(), undefined);
  assert.deepEqual(await sees(ana.id), ['ana', { cart: [1, 2] }]);
  await ana.logout();
  assert.deepEqual(await ana.commit(), { value: '', maxAge: 0 });
  assert.deepEqual(await sees(cookie.value), [null, {}]);
});

test('open ignores unknown and malformed cookies', async (t) => {
  const { sessions } = await start(t);
  for (const value of [null, '', 'a', 'a'.repeat(35), 'a'.repeat(5000), 'ã\r\n'.repeat(9)]) {
    const session = await sessions.open(value);
    assert.deepEqual([await session.commit(), await session.whyEnded()], [undefined, null]);
    await session.increment('n');
    assert.match((await session.commit()).value, /^cr_/);
  }
});

test('session methods reject invalid arguments and assignments', async (t) => {
  const { ana } = await start(t);
  for (const user of [undefined, null, '', {}]) await assert.rejects(ana.login(user), TypeError);
  for (const maxAge of [0, 1.5, '60']) await assert.rejects(ana.login(1, { maxAge }), TypeError);
  for (const key of ['id', 'login', 'cookie', 'user']) {
    assert.throws(() => { ana[key] = {}; }, TypeError);
  }
  assert.deepEqual([ana.user, ana.data], ['ana', { cart: [1] }]);
});

test("login inherits neither the data nor the lifetime of another user", async (t) => {
  const { sessions, ana: session, sees } = await start(t);
  for (const leave of [() => {}, () => session.logout(), () => session.endAllDevices()]) {
    await session.login('ana', { maxAge: 60 * DAY });
    session.data.role = 'admin';
    await leave();
    await session.login(7);
    const { value, maxAge } = await session.commit();
    assert.deepEqual([await sees(value), maxAge], [['7', {}], 14 * DAY]);
    assert.deepEqual(await sessions.devices('ana'), []);
  }
});

test('a login lasts as long as its cookie, or else follows the policy', async (t) => {
  const { ana } = await start(t);
  const [usual, short, unsaved] = [
    [undefined, 14 * DAY, 14 * DAY], [600, 600, 600], [null, undefined, DAY]];
  for (const [maxAge, cookieAge, idle] of [usual, short, usual, unsaved, short, unsaved, usual]) {
    await ana.login('ana', { maxAge });
    assert.deepEqual(await ana.commit(), { value: ana.id, maxAge: cookieAge });
    const [{ seen, deadline }] = await ana.devices();
    assert.equal(Math.round((deadline - seen) / 1000), idle);
  }
});

test('renew and reauth give the old cookie no new privileges', async (t) => {
  const { sessions, ana, cookie, sees } = await start(t);
  const socket = await sessions.open(ana.id, { canSetCookie: () => false });
  socket.data.verified = true;
  await assert.rejects(socket.reauth(), { code: 'NOCOOKIE' });
  await socket.commit();
  await ana.renew();
  ana.data.role = 'admin';
  const renewed = await ana.commit();
  assert.deepEqual(await sees(cookie.value), ['ana', { cart: [1] }]);
  await ana.reauth();
  for (const { value } of [cookie, renewed]) assert.deepEqual(await sees(value), [null, {}]);
});

test('writes to an ended session fail, and only a login starts a new session', async (t) => {
  const { sessions, ana, sees } = await start(t);
  assert.equal(await sessions.endAllDevices('ana'), 1);
  for (const call of ['commit', 'renew', 'reauth', 'increment']) {
    ana.data.late = 1;
    await assert.rejects(ana[call]('n'), { code: 'NOSESSION' }, call);
    assert.deepEqual([ana.user, await ana.commit()], [null, undefined]);
  }
  await ana.login('ana');
  assert.equal((await sees((await ana.commit()).value))[0], 'ana');
});

test('concurrent calls on a session run in order', async (t) => {
  const { ana, sees } = await start(t);
  const results = await Promise.all(
    [ana.login('bob'), ana.increment('n'), ana.renew(), ana.increment('n'), ana.commit()]);
  assert.deepEqual(await sees(results.at(-1).value), ['bob', { n: 2 }]);
});

test('commit returns the new cookie if a failed login has replaced the id', async (t) => {
  const { proxy, ana, sees } = await start(t);
  proxy.spoil('SESSION.ROTATE', refuse('NOREPLICAS too few'));
  await assert.rejects(ana.login('ana'), { code: 'NOREPLICAS' });
  assert.equal((await sees((await ana.commit()).value))[0], 'ana');
});

test('commit extends the cookie as precisely as the server extends the session', async (t) => {
  let now = Date.now();
  t.mock.method(Date, 'now', () => now);
  for (const [maxAge, precision] of [[20, 1], [14 * DAY, 60], [undefined, 3600]]) {
    const { proxy, sessions, ana, cookie } = await start(t, { maxAge });
    for (const [share, data, wanted, commands] of [[0.6, {}, undefined, 1], [0.6, {}, cookie, 2],
      [0.6, { a: 1 }, undefined, 2], [0.6, { a: 2 }, cookie, 2]]) {
      now += share * precision * 1000;
      proxy.commands = [];
      assert.deepEqual(await Object.assign(await sessions.open(ana.id), data).commit(), wanted);
      assert.equal(proxy.commands.length, commands);
    }
    now += 2 * precision * 1000;
    const slow = await sessions.open(ana.id);
    await ana.renew();
    assert.equal(await slow.commit(), undefined);
  }
});

test('a logout that ends nothing neither deletes nor replaces the cookie', async (t) => {
  const { sessions, ana } = await start(t);
  for (const call of ['logout', 'regenerate']) {
    const slow = await sessions.open(ana.id);
    await ana.reauth();
    await slow[call]();
    assert.equal(await Object.assign(slow, { flash: 'bye' }).commit(), undefined);
  }
});

test('open reads a session whose metadata hold every ASCII character', async (t) => {
  const { ana, sees } = await start(t);
  const agent = `${String.fromCharCode(...Array(128).keys())}\ufffd\ufffdrole\ufffd1`;
  await ana.login('ana', { meta: { agent } });
  assert.deepEqual(await sees(ana.id), ['ana', { cart: [1] }]);
});
