// Tests forms that are sent twice, in the ways of logging in that tests/stores does not use.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Sessions } from 'cloakroom-session/core';
import cloakroom from 'cloakroom-session/fastify';
import { connect } from './server.js';
import { call, codeOf, inTurn, login, put, read, renew, site } from './site.js';

const ANA = { passport: { user: 'ana' } };
const save = (req) => call(req.session, 'save');
const regenerate = (req) => call(req.session, 'regenerate');

/** Returns the browser as it is after each reply. The second request goes to `worker`. */
async function sendTwice({ browser }, worker, { cookie }, page, overlaps) {
  const [first, second] = [browser(cookie), worker.browser(cookie)];
  first.path = second.path = 'form';
  if (!overlaps) await first.run(page);
  await second.run(overlaps ? inTurn(() => first.run(page), page) : page);
  return [first, second];
}

const LOGINS = {
  "Passport's login": login('ana'),
  'an assignment': put(ANA),
  'an assignment and a save': inTurn(put(ANA), save),
  'regenerate': inTurn(regenerate, put(ANA)),
  'regenerate and two saves': inTurn(regenerate, save, put(ANA), save),
  'a login after a log line': inTurn((req) => req.sessionID, put(ANA)),
};

for (const express of ['express-4', 'express']) {
  test(`each kind of login can be sent twice, to different workers (${express})`, async (t) => {
    const one = await site(t, { express });
    const other = await site(t, { express, client: one.client });
    for (const [name, page] of Object.entries(LOGINS)) {
      for (const [start, overlaps] of [[put({ cart: 1 }), true], [put({ cart: 1 }), false],
        [login('bob'), true]]) {
        await one.store.clear();
        const [first, second] = await sendTwice(one, other, await one.after(start), page, overlaps);
        const seen = [second.id, (await second.run(read)).passport, await one.store.length()];
        assert.deepEqual(seen, [first.id, ANA.passport, 1], name);
      }
    }
  });
}

test('the derived id depends on the secret of express-session', async (t) => {
  const ids = [];
  for (const secret of ['one', 'one', ['one', 'older'], 'other']) {
    const { store, browser } = await site(t, { middleware: { secret } });
    const signature = createHmac('sha256', [secret].flat()[0]).update('visitor').digest('base64');
    const ana = browser(`connect.sid=s%3Avisitor.${encodeURIComponent(signature.slice(0, -1))}`);
    await store.set('visitor', { cookie: {}, cart: 1 });
    await ana.run(login('ana'));
    ids.push(ana.id);
  }
  assert.deepEqual(ids.map((id) => id === ids[0]), [true, true, true, false]);
});

test('a login keeps the id that the page has seen or sent, and then derives none', async (t) => {
  const made = await site(t);
  let seen;
  const readId = (req) => { seen = req.sessionID; };
  for (const page of [inTurn(put(ANA), readId, save),
    inTurn(put(ANA), (req) => Promise.all([save(req), readId(req)])),
    inTurn(put(ANA), readId, (req, res) => void res.writeHead(200))]) {
    const [first, second] = await sendTwice(made, made, await made.after(put({ a: 1 })), page);
    assert.deepEqual([second.id, first.id === seen], [seen, false]);
    for (const each of [first, second]) assert.equal((await each.run(read)).passport.user, 'ana');
  }
});

test('a renewal derives no id, and a login does not join a second factor', async (t) => {
  const made = await site(t);
  const ana = await made.after(login('ana'));
  const [, second] = await sendTwice(made, made, ana, renew, true);
  assert.equal(second.cookie, ana.cookie);
  const owner = Object.assign(await made.after(login('ana')), { path: 'graphql' });
  const thief = Object.assign(made.browser(owner.cookie), { path: 'graphql' });
  await owner.run(inTurn((req) => made.store.reauth(req), put({ factor: true })));
  await thief.run(login('ana'));
  assert.deepEqual([await owner.run(read), await thief.run(read)], [{ ...ANA, factor: true }, ANA]);
});

test("a duplicate login is refused by a revocation, but not by the other request's", async (t) => {
  const made = await site(t, { warn() {} });
  const endOthers = inTurn(login('ana'), (req) => made.store.endOtherDevices(req));
  const twice = async (page, meanwhile) => {
    const first = Object.assign(await made.after(put({ cart: 1 })), { path: 'login' });
    const second = Object.assign(made.browser(first.cookie), { path: 'login' });
    await second.run(inTurn(meanwhile, () => first.run(page), page));
    return [(await first.run(read)).passport, (await second.run(read)).passport];
  };
  assert.deepEqual(await twice(endOthers, read), [ANA.passport, ANA.passport]);
  // Retry with a longer overlap on a slow machine, because AUTHAGE excludes network delays.
  let ms = 20;
  const revoke = inTurn(() => sleep(ms), () => made.send('SESSION.REVOKE', 'shop', 'ana', 'ALL'));
  while ((await twice(login('ana'), revoke))[1]) assert.ok((ms *= 4) < 6000, 'the login stands');
});

test('a password change that is sent twice keeps one device, in any order', async (t) => {
  const sessions = new Sessions({ client: await connect(t), namespace: 'shop', secret: 's' });
  const form = { method: 'POST', url: '/password' };
  for (const calls of [['reauth', 'endOtherDevices'], ['endOtherDevices', 'reauth']]) {
    for (const order of ['aabb', 'abab', 'abba']) {
      const [laptop, phone] = [await sessions.open(), await sessions.open()];
      for (const each of [laptop, phone]) await each.login('ana');
      const requests = {};
      for (const name of 'ab') requests[name] = await sessions.open(laptop.id, { form });
      const left = { a: [...calls], b: [...calls] };
      for (const name of order) await requests[name][left[name].shift()]();
      const [{ value }, other] = [await requests.a.commit(), await requests.b.commit()];
      const devices = await (await sessions.open(value)).devices();
      assert.deepEqual([other.value, devices.map(({ current }) => current)], [value, [true]]);
    }
  }
});

test('without a duplicate, reauth starts a new session unless the login has ended', async (t) => {
  const sessions = new Sessions({ client: await connect(t), namespace: 'shop' });
  for (const [overtake, wanted] of [[(other) => other.reauth(), 'ok'],
    [(other) => other.reauth().then(() => other.logout({ keepData: true })), 'NOSESSION']]) {
    const ana = await sessions.open();
    await ana.login('ana');
    const slow = await sessions.open(ana.id);
    await overtake(ana);
    assert.equal(await codeOf(slow.reauth()), wanted);
  }
});

test('after a login as another user, the old id starts no session', async (t) => {
  const made = await site(t);
  await made.send('SESSION.POLICY', 'shop', 'SET', 'on-reuse', 'revoke');
  const flash = put({ flash: 'Please log in' });
  const owner = await made.after(login('bob'));
  const { cookie } = owner;
  const running = made.browser(cookie);
  await running.run(inTurn(() => owner.run(login('ana')),
    (req) => call(req, 'logout'), flash));
  assert.equal(running.cookie, cookie);
  for (const page of [flash, inTurn(flash, save), inTurn(regenerate, flash),
    inTurn(flash, (req, res) => void res.writeHead(200))]) {
    const late = made.browser(cookie);
    await late.run(page);
    assert.deepEqual([late.status, late.cookie], [200, cookie]);
  }
  assert.deepEqual([await owner.run(read), await made.store.length()], [ANA, 1]);
});

test('a login that begins a new session replaces the old id, and derives one', async (t) => {
  const client = await connect(t);
  const sessions = new Sessions({ client, namespace: 'shop', secret: 's' });
  const open = (id) => sessions.open(id, { form: { method: 'POST', url: '/login' } });
  const startsSession = async (id) => {
    const late = await open(id);
    late.data.flash = 'Please log in';
    return Boolean(await late.commit());
  };
  const logIn = (session) => session.login('ana');
  const logOut = (session) => session.logout();
  for (const [user, logsOut] of [['bob', false], ['bob', true], ['ana', true], ['', true]]) {
    for (const order of ['aabb', 'abab', 'abba', 'together']) {
      const before = await open();
      before.data.cart = 1;
      await (user ? before.login(user) : before.save());
      const requests = { a: await open(before.id), b: await open(before.id) };
      const steps = [logsOut ? logOut : () => {}, logIn];
      const left = { a: [...steps], b: [...steps] };
      if (order === 'together') {
        for (const step of steps) await Promise.all(Object.values(requests).map(step));
      } else {
        for (const name of order) await left[name].shift()(requests[name]);
      }
      const devices = await sessions.devices('ana');
      assert.deepEqual([requests.b.id, devices.length, await startsSession(before.id)],
        [requests.a.id, 1, false], `${user} ${logsOut} ${order}`);
      assert.ok(devices[0].deadline - devices[0].seen > 10000, "the placeholder's timeout is gone");
      await requests.a.logout();
      assert.ok(await startsSession(before.id), 'the login has ended');
      assert.ok(await startsSession(requests.b.id), 'a plain logout replaces no id');
    }
  }
});

test("Fastify: Passport's login and a login after regenerate derive ids", async (t) => {
  const app = (await import('fastify')).default();
  await app.register(cloakroom, { client: await connect(t), namespace: 'shop', secret: 's' });
  const passport = new (await import('@fastify/passport')).Authenticator();
  passport.registerUserSerializer(async (user) => user);
  passport.registerUserDeserializer(async (user) => user);
  await app.register(passport.initialize()).register(passport.secureSession());
  const pages = [];
  app.post('/', async (request) => void await pages[request.query.n](request));
  const post = async (sid, page, headers) => (await app.inject({
    method: 'POST', url: `/?n=${pages.push(page) - 1}`, cookies: sid && { sid }, headers,
  })).cookies[0];
  const logIn = (options) => (request) => request.logIn('ana', options);
  const byHand = inTurn(({ session }) => session.regenerate(), put({ user: 'ana' }));
  for (const [start, page] of [[put({ cart: 1 }), logIn()], [put({ cart: 1 }), byHand],
    [logIn(), logIn()], [logIn(), logIn({ keepSessionInfo: true })]]) {
    await app.sessions.endAllDevices('ana');
    const { value } = await post(undefined, start);
    let first;
    const overtake = async () => { first = await post(value, page); };
    const second = await post(value, inTurn(overtake, page));
    const late = await post(value, page);
    assert.deepEqual([second.value, late.value, (await app.sessions.devices('ana')).length],
      [first.value, first.value, 1]);
    const background = { accept: 'application/json' };
    assert.equal(await post(value, put({ flash: 'Please log in' }), background), undefined);
  }
});
