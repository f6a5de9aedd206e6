// Tests that routes and plugins written for @fastify/session behave the same with our adapter.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import cloakroom from 'cloakroom-session/fastify';
import { connect } from './server.js';

const load = async (name) => (await import(name)).default;

/** Starts a Fastify app, and returns a factory for test browsers that run given route handlers. */
async function start(t, isUsual) {
  const app = (await load('fastify'))();
  await app.register(await load('@fastify/cookie'));
  await (isUsual
    ? app.register(await load('@fastify/session'),
      { secret: 'made up'.repeat(5), cookie: { secure: false } })
    : app.register(cloakroom, { client: await connect(t), namespace: 'shop' }));
  const passport = new (await import('@fastify/passport')).Authenticator();
  passport.registerUserSerializer(async (user) => user);
  passport.registerUserDeserializer(async (user) => user);
  await app.register(passport.initialize()).register(passport.secureSession());
  await app.register(await load('@fastify/csrf-protection'), { sessionPlugin: '@fastify/session' });
  const routes = [];
  const handler = async (request, reply) => (
    { result: await routes[request.params.n](request, reply) });
  app.get('/:n', handler).post('/:n', { onRequest: app.csrfProtection }, handler);
  const browser = (cookies = {}) => Object.assign(async (route, more) => {
    const response = await app.inject({ url: `/${routes.push(route) - 1}`, cookies, ...more });
    for (const { name, value } of response.cookies) cookies[name] = value;
    return response.statusCode === 200 ? response.json().result : response.statusCode;
  }, { copy: () => browser({ ...cookies }) });
  return { app, browser };
}

const show = ({ session, user }) => (
  [user, session.user ?? null, session.cart ?? null, 'cart' in session]);
const put = (data) => ({ session }) => void Object.assign(session, structuredClone(data));

const ROUTES = [
  put({ cart: ['tea'] }),
  ({ session }) => void session.cart.push('milk'),
  ({ session }) => [session.get('cart'), session.isModified(), session.set('cart', 1)],
  put({ user: 'ana' }),
  ({ session }) => session.regenerate(['user', 'cart']),
  put({ user: null }),
  put({ user: 'bob' }),
  ({ session }) => delete session.user,
  put({ user: 'ana' }),
  ({ session }) => new Promise((resolve) => session.regenerate(resolve)).then(Boolean),
  put({ cart: 2 }),
  async (request) => {
    request.session.cart = 3;
    await request.session.reload();
    return request.session.cart;
  },
  ({ session }) => new Promise((resolve) => session.destroy(resolve)).then(Boolean),
  (request) => request.flash('info', 'saved'),
  (request, reply) => reply.flash('info'),
  (request, reply) => reply.flash('info'),
];

test('Fastify adapter: the session behaves like @fastify/session', async (t) => {
  const [usual, ours] = await Promise.all([true, false].map(async (isUsual) => {
    const visit = (await start(t, isUsual)).browser();
    const results = [];
    for (const route of ROUTES) results.push(await visit(route), await visit(show));
    return results;
  }));
  assert.deepEqual(ours, usual);
});

test("Passport: logins appear in the device list, and logouts are final", async (t) => {
  const { app, browser } = await start(t);
  const visit = browser();
  await visit(put({ cart: 1 }));
  const earlier = visit.copy();
  await visit((request) => request.logIn('ana', { keepSessionInfo: true }));
  assert.deepEqual([await visit(show), await earlier(show)],
    [['ana', 'ana', 1, true], [null, null, null, false]]);
  const beforeSecondLogin = visit.copy();
  await visit((request) => request.logIn('ana'));
  assert.equal((await beforeSecondLogin(show))[0], null);
  assert.equal((await app.sessions.devices('ana')).length, 1);
  await visit.copy()(async (request) => {
    await visit((other) => other.logOut());
    await request.session.regenerate();
    request.session.set('passport', 'ana');
  });
  assert.deepEqual(await app.sessions.devices('ana'), []);
  await visit((request) => request.logIn('bob'));
  await visit(({ session }) => session.logout({ keepData: true }));
  assert.deepEqual(await visit(show), [null, null, null, false]);
});

for (const keepSessionInfo of [false, true]) {
  test(`Passport: a login replaces the user, keepSessionInfo ${keepSessionInfo}`,
    async (t) => {
      const { app, browser } = await start(t);
      const visit = browser();
      const logIn = async (user) => {
        await visit((request) => request.logIn(user, { keepSessionInfo }));
        assert.deepEqual((await visit(show)).slice(0, 2), [user, user]);
        const devices = await Promise.all(['sam', 'ana'].map((each) => app.sessions.devices(each)));
        assert.deepEqual(devices.map((list) => list.map(({ actingAs }) => actingAs)),
          user === 'sam' ? [[null], []] : [[], [null]]);
      };
      await logIn('ana');
      await logIn('sam');
      await visit(({ session }) => {
        session.set('passport', 'ana');
        return session.impersonate('ana');
      });
      await logIn('sam');
    });
}

test('Passport: a logout from an impersonation can leave a flash message', async (t) => {
  const { app, browser } = await start(t);
  const visit = browser();
  await visit((request) => request.logIn('sam'));
  await visit(({ session }) => {
    Object.assign(session, { passport: 'ana', cart: 1 });
    return session.impersonate('ana');
  });
  await visit(async (request) => {
    await request.logOut();
    request.flash('info', 'bye');
  });
  assert.deepEqual(await visit((request, reply) => reply.flash('info')), ['bye']);
  assert.deepEqual([await visit(show), await app.sessions.devices('sam')],
    [[null, null, null, false], []]);
});

test('a CSRF token works only with its session', async (t) => {
  const { browser } = await start(t);
  const visit = browser();
  const headers = { 'csrf-token': await visit((request, reply) => reply.generateCsrf()) };
  const post = (each) => each(() => 'done', { method: 'POST', headers });
  assert.deepEqual([await post(visit), await post(browser())], ['done', 403]);
});

test('sessionId returns the id that is later sent in the cookie', async (t) => {
  const visit = (await start(t)).browser();
  const id = await visit(({ session }) => session.sessionId);
  assert.equal(await visit(({ session }) => session.id), id);
});
