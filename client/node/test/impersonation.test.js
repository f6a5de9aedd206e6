// Impersonation, labels and reasons beyond the contract in tests/stores: other ways to enter,
// overlapping requests, and sessions of other workers.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { promisify } = require('node:util');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { Passport } = require('passport');
const { record } = require('../lib/link');
const { connect } = require('./server');
const { call, codeOf, inTurn, login, put, read, renew, site, user } = require('./site');

const HISTORY = ['SESSION.POLICY', 'shop', 'SET', 'history', '1d'];
const SAM = { userId: 7, email: 'sam@example.org' };
const label = (data) => data.email;
const regenerate = (req) => call(req.session, 'regenerate');
const save = (req) => codeOf(call(req.session, 'save'));
const enter = put({ userId: 'ana', employee: 7 });
const summary = (devices) => devices.map(({ actingAs, meta }) => [actingAs, meta.user_label]);

for (const Store of [CloakroomStore, DropInStore]) {
  const start = (t, options) => (
    site(t, { Store, user, label, impersonator: 'employee', ...options }));

  test(`${Store.name}: entering and leaving, with and without regenerate`, async (t) => {
    const { after, store } = await start(t);
    for (const first of [() => {}, regenerate]) {
      const sam = await after(put(SAM), inTurn(first, enter, save));
      assert.deepEqual(summary(await store.devices(7)), [['ana', SAM.email]]);
      await sam.run(inTurn(first, put({ userId: 7, employee: undefined }), save));
      assert.deepEqual(summary(await store.devices(7)), [[null, SAM.email]]);
      assert.deepEqual([await store.devices('ana'), await store.endAllDevices(7)], [[], 1]);
    }
  });

  test(`${Store.name}: a nested impersonation keeps the first employee`, async (t) => {
    const { after, store } = await start(t);
    const sam = await after(put(SAM), enter, put({ userId: 'bob', employee: 'ana' }));
    assert.deepEqual(await sam.run(read), { ...SAM, userId: 'bob', employee: 7 });
    assert.deepEqual(summary(await store.devices(7)), [['bob', SAM.email]]);
  });

  test(`${Store.name}: Passport's switches keep the employee's device and times`, async (t) => {
    const { after, browser, send, store } = await start(t, { user: (data) => data.passport?.user });
    const loginOfSam = async () => {
      const [, [device]] = await send('SESSION.LIST', 'shop', 'sam');
      const { handle, auth_at: authAt, abs } = record(device);
      return { handle, authAt, abs };
    };
    const actAs = (id) => (req) => {
      req.session.employee = req.session.passport.user;
      return call(req, 'login', id, { keepSessionInfo: true });
    };
    const leave = inTurn((req) => { delete req.session.employee; }, login('sam'));
    const sam = await after(login('sam'));
    const first = await loginOfSam();
    for (const [step, shown] of [[actAs('ana'), 'ana'], [actAs('bob'), 'bob'], [leave, 'sam']]) {
      const copy = browser(sam.cookie);
      await sam.run(step);
      assert.deepEqual([await sam.run((req) => req.user), await copy.run(read)], [shown, {}]);
      assert.deepEqual(await loginOfSam(), first);
    }
    assert.equal(await store.endAllDevices('sam'), 1);
  });

  for (const impersonator of ['employee', { key: 'employee', id: String }]) {
    const name = `${Store.name}, ${typeof impersonator} option`;
    const ofPassport = { impersonator, user: (data) => data.passport?.user };
    const keepEmployee = (req) => { req.session.employee ??= req.user; };
    const acting = [login('sam'), inTurn(keepEmployee, login('ana'))];

    test(`${name}: a login that has read the key goes on to the next customer`, async (t) => {
      const { after, send, store } = await start(t, ofPassport);
      const sam = await after(...acting);
      const handleOfSam = async () => (await store.devices('sam'))[0]?.handle;
      const first = await handleOfSam();
      await sam.run(inTurn(keepEmployee, login('bob')));
      assert.deepEqual(await sam.run(read), { employee: 'sam', passport: { user: 'bob' } });
      assert.deepEqual([await handleOfSam(), await store.devices('bob')], [first, []]);
      if (impersonator.id) {
        await sam.run(inTurn(keepEmployee, login('eva'), put({ employee: 'bob' })));
        assert.deepEqual(await sam.run(read), { employee: 'sam', passport: { user: 'eva' } });
      }
      await send('SESSION.BLOCK', 'shop', 'sam');
      assert.deepEqual(await sam.run(read), {});
    });

    test(`${name}: a login is hers if it is announced, or only a middleware reads`, async (t) => {
      const showBanner = (req, res, next) => {
        res.locals.employee = req.session.employee;
        next();
      };
      const { after, store } = await start(t, { ...ofPassport, beforeRoutes: showBanner });
      const passport = new Passport();
      passport.serializeUser((who, done) => done(null, who));
      const strategy = { authenticate() { this.success('bob'); } };
      const byStrategy = promisify(passport.authenticate(strategy, { keepSessionInfo: true }));
      for (const page of [inTurn(keepEmployee, byStrategy),
        inTurn(keepEmployee, (req) => store.beginLogin(req), login('bob')),
        inTurn((req) => req.sessionID, login('bob'))]) {
        const bob = await after(...acting, page);
        assert.deepEqual(await bob.run(read), { passport: { user: 'bob' } });
        assert.deepEqual(await store.devices('sam'), []);
      }
    });
  }

  test(`${Store.name}: a revocation wins over a request that is about to enter`, async (t) => {
    const { after, send, store } = await start(t);
    const sam = await after(put(SAM));
    const revoke = () => send('SESSION.REVOKE', 'shop', '7', 'ALL');
    await sam.run(inTurn(revoke, put({ employee: 7 }), regenerate, enter, save));
    assert.deepEqual([await store.devices(7), await store.devices('ana')], [[], []]);
  });

  test(`${Store.name}: deleting the key before a logout by regenerate logs out`, async (t) => {
    const { after, store } = await start(t);
    await after(put(SAM), enter, inTurn(put({ employee: undefined }), regenerate));
    assert.deepEqual(await store.devices(7), []);
  });

  test(`${Store.name}: naming the employee after her login fails and logs out`, async (t) => {
    const { after, store } = await start(t, { user: (data) => data.passport?.user });
    const sam = await after(login('sam'));
    assert.equal(await sam.run(inTurn(login('ana'), put({ employee: 'sam' }), save)),
      'USERMISMATCH');
    assert.equal(await sam.run((req) => req.user), null);
    assert.deepEqual(await store.devices('ana'), []);
  });

  test(`${Store.name}: beginLogin alone does not end an impersonation`, async (t) => {
    const { after, store } = await start(t);
    await after(put(SAM), enter, inTurn((req) => store.beginLogin(req), put({ tries: 1 })));
    assert.deepEqual(summary(await store.devices(7)), [['ana', SAM.email]]);
  });

  test(`${Store.name}: after beginLogin, another user gets no way back`, async (t) => {
    const { after, store } = await start(t);
    const bob = await after(put(SAM), enter,
      inTurn((req) => store.beginLogin(req), put({ userId: 'bob' })));
    assert.deepEqual(await bob.run(read), { userId: 'bob', email: SAM.email });
    assert.deepEqual([await store.devices(7), (await store.devices('bob')).length], [[], 1]);
  });

  test(`${Store.name}: an impersonation that was stored without the option ends`, async (t) => {
    const older = await site(t, { Store, user });
    const { browser, send, store } = await start(t, { client: older.client });
    await send(...HISTORY);
    const sam = await older.after(put(SAM), enter);
    assert.deepEqual(await browser(sam.cookie).run(read), {});
    assert.match((await store.endedDevices('ana'))[0].detail, /impersonator does not own/);
  });

  test(`${Store.name}: a session of connect-redis migrates to the employee`, async (t) => {
    const { client, store } = await start(t, { takeOver: { since: 1 } });
    const id = 'an-id-of-the-framework-0123456789';
    await client.set(`sess:${id}`, JSON.stringify({ cookie: {}, userId: 'ana', employee: 7 }));
    assert.equal((await store.get(id)).userId, 'ana');
    assert.deepEqual(summary(await store.devices(7)), [['ana', undefined]]);
  });

  test(`${Store.name}: an update leaves the keys that hold a user on her pages`, async (t) => {
    const { after, store } = await start(t, { user: (data) => data.who?.id });
    const own = await after(put({ who: { id: 7 } }));
    const acting = await after(put({ who: { id: 7 }, role: 'staff' }),
      put({ who: { id: 'ana' }, employee: 7 }));
    const admin = { who: { id: 7, isAdmin: true }, role: 'admin' };
    assert.equal(await store.updateAllDevices(7, admin), 2);
    assert.deepEqual([await own.run(read), await acting.run(read)],
      [admin, { who: { id: 'ana' }, employee: 7 }]);
    await assert.rejects(store.updateAllDevices(7, { employee: 8 }), /reserved/);
  });

  test(`${Store.name}: a label is cut, and a failing one does not stop the login`, async (t) => {
    const warnings = [];
    const { after, store } = await start(t,
      { label: async (data) => data.profile.email, warn: (text) => warnings.push(text) });
    await after(put({ userId: 'ana', profile: { email: `a${'é'.repeat(200)}` } }), renew);
    await after(put({ userId: 'bob' }));
    assert.deepEqual(summary(await store.devices('ana')), [[null, `a${'é'.repeat(99)}`]]);
    assert.deepEqual(summary(await store.devices('bob')), [[null, undefined]]);
    assert.match(warnings.join('\n'), /^[^\n]*the option `label` has failed[^\n]*$/);
  });

  test(`${Store.name}: the history tells that another login has replaced a session`, async (t) => {
    const { after, send, store } = await start(t);
    await send(...HISTORY);
    await after(put(SAM), inTurn(regenerate, put({ userId: 'bob' })));
    assert.equal((await store.endedDevices(7))[0].detail, 'replaced by a login');
  });

  test(`${Store.name} rejects invalid options, keys and reasons`, async (t) => {
    const { after, client, store } = await start(t);
    const make = (options) => () => new Store({ client, namespace: 'shop', user, ...options });
    assert.throws(make({ impersonator: user }), /`impersonator` must be the name/);
    assert.throws(make({ label: 'email' }), /`label` must be a function/);
    await assert.rejects(store.endAllDevices(7, { reason: 1 }), /reason must be a string/);
    const sam = await after(put(SAM));
    const withObject = put({ userId: 'ana', employee: { id: 7 } });
    const saveAndDrop = (req) => save(req).finally(() => { req.session = null; });
    assert.match(await sam.run(inTurn(withObject, saveAndDrop)),
      /'employee' must hold the impersonator's id/);
  });
}

test('CloakroomStore: both requests of a double click enter, as one device', async (t) => {
  const { after, browser, store } = await site(t, { user, impersonator: 'employee' });
  const first = Object.assign(await after(put(SAM)), { path: 'enter' });
  const second = Object.assign(browser(first.cookie), { path: 'enter' });
  await second.run(inTurn(() => first.run(enter), enter));
  assert.deepEqual([second.status, second.cookie], [200, first.cookie]);
  assert.deepEqual(summary(await store.devices(7)), [['ana', undefined]]);
});

test('Fastify with DropInStore: the session stays the employee\'s across regenerate', async (t) => {
  const client = await connect(t);
  await client.sendCommand(HISTORY);
  const store = new DropInStore(
    { client, namespace: 'shop', user, label, impersonator: 'employee' });
  const app = require('fastify')().register(require('@fastify/cookie')).register(
    require('@fastify/session'), { store, secret: 's'.repeat(32), cookie: { secure: false } });
  app.post('/', async (request) => {
    await request.session.regenerate();
    return Object.assign(request.session, request.body).userId;
  });
  let cookies = {};
  for (const [body, actingAs] of [[{ ...SAM, userId: '7' }, null],
    [{ userId: 'ana', employee: '7' }, 'ana'], [{ userId: '7' }, null]]) {
    const response = await app.inject({ method: 'POST', url: '/', body, cookies });
    const [{ name, value }] = response.cookies;
    cookies = { [name]: value };
    assert.deepEqual(summary(await store.devices(7)), [[actingAs, SAM.email]]);
  }
  assert.deepEqual((await store.endedDevices(7)).map(({ detail }) => detail),
    ['session id replaced', 'session id replaced']);
});

test("Fastify with DropInStore: Passport's way back is no login of the customer", async (t) => {
  const client = await connect(t);
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '1']);
  const store = new DropInStore(
    { client, namespace: 'shop', user: (data) => data.passport, impersonator: 'employee' });
  const passport = new (require('@fastify/passport').Authenticator)();
  passport.registerUserSerializer(async (id) => id);
  const app = require('fastify')().register(require('@fastify/cookie')).register(
    require('@fastify/session'), { store, secret: 's'.repeat(32), cookie: { secure: false } });
  app.register(passport.initialize()).post('/:id', async (request) => {
    const { params: { id }, query: { employee } } = request;
    if (employee) Object.assign(request.session, { employee, passport: id });
    else await request.logIn(id);
    return '';
  });
  let cookies = {};
  const actors = async (url) => {
    const response = await app.inject({ method: 'POST', url, cookies });
    cookies = Object.fromEntries(response.cookies.map(({ name, value }) => [name, value]));
    return (await store.devices('sam')).map(({ actingAs }) => actingAs);
  };
  await app.inject({ method: 'POST', url: '/ana' });
  const hers = await store.devices('ana');
  assert.deepEqual([await actors('/sam'), await actors('/ana?employee=sam'), await actors('/sam')],
    [[null], ['ana'], [null]]);
  assert.deepEqual([hers.length, await store.devices('ana')], [1, hers]);
  await actors('/ana?employee=sam');
  assert.deepEqual(await actors('/ana'), []);
  assert.notEqual((await store.devices('ana'))[0].handle, hers[0].handle);
});

test('the core: no renewal turns an impersonation into her login', async (t) => {
  const sessions = new Sessions({ client: await connect(t), namespace: 'shop', user });
  let session = await sessions.open();
  await session.login(7, { label: SAM.email });
  const [{ handle }] = await sessions.devices(7);
  session.userId = 'ana';
  await session.impersonate('ana');
  for (const renewal of [(each) => each.reauth(), (each) => each.regenerate(['userId']),
    (each) => each.regenerate().then(() => each.set('user', 'ana')),
    (each) => each.impersonate('bob').then(() => each.impersonate('ana'))]) {
    const { id } = session;
    session = await sessions.open(id);
    await renewal(session);
    await session.commit();
    session = await sessions.open(session.id);
    assert.deepEqual([session.user, session.impersonator, session.id === id], ['ana', '7', false]);
    const devices = await sessions.devices(7);
    assert.deepEqual([summary(devices), devices[0].handle], [[['ana', SAM.email]], handle]);
  }
  await session.regenerate();
  await session.commit();
  assert.deepEqual(await sessions.devices(7), []);
});

test("the core: the application's meta cannot begin an impersonation", async (t) => {
  const sessions = new Sessions({ client: await connect(t), namespace: 'shop' });
  const session = await sessions.open();
  await session.login('eve', { meta: { acting_as: 'ana' } });
  assert.equal((await sessions.open(session.id)).user, 'eve');
});
