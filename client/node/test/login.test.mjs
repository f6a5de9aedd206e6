// Tests the login of cloakroom-session/testing with each store, and the stores under fake timers.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import fastifyCookie from '@fastify/cookie';
import fastifySession from '@fastify/session';
import { betterAuth } from 'better-auth';
import { memoryAdapter } from 'better-auth/adapters/memory';
import { CloakroomStore, DropInStore } from 'cloakroom-session';
import authPlugin from 'cloakroom-session/better-auth';
import fastifyPlugin from 'cloakroom-session/fastify';
import wrapper from 'cloakroom-session/fetch';
import honoMiddleware from 'cloakroom-session/hono';
import { advance, login, reset, start } from 'cloakroom-session/testing';
import express from 'express';
import express4 from 'express-4';
import session from 'express-session';
import Fastify from 'fastify';
import { Hono } from 'hono';
import { createClient } from 'redis-5';
import request from 'supertest';
import { PROGRAM } from './server.js';

Object.assign(process.env, { CLOAKROOM_SERVER: PROGRAM, CLOAKROOM_TEST_URLS: '' });
const client = await createClient({ url: start() }).connect();
after(() => client.destroy());

const DAY_MS = 86400000;
const PAST = Date.UTC(2001, 0);
const secret = 'made up for the tests, and long enough';
const common = { client, namespace: 'shop' };
const forStores = { ...common, user: (data) => data.userId, meta: (req) => ({ ip: req.ip }) };
const forAdapters = { ...common, maxAge: 100 * 86400, cookie: { name: 'own' } };
const settings = {
  secret, name: 'own', resave: false, saveUninitialized: false,
  cookie: { maxAge: 100 * DAY_MS, secure: true },
};
const ANA = { userId: 'ana' };

function expressSite(framework, middleware) {
  const app = framework().use(framework.Router().use(middleware)
    .get('/', (req, res) => res.send(req.session.userId)));
  return [app, ANA, async (headers) => (await request(app).get('/').set(headers)).text];
}

async function fastifySite(app, user, key) {
  await app.get('/', async (req) => req.session[key] ?? '').ready();
  return [app, user, async (headers) => (await app.inject({ url: '/', headers })).body];
}

/**
 * Each site returns the arguments of `login` and a page that shows the user. Sessions last 100
 * days.
 */
const SITES = {
  'the managed store': () => expressSite(express,
    session({ ...settings, store: new CloakroomStore(forStores) })),
  'device binding in Express 4': () => expressSite(express4,
    new CloakroomStore({ ...forStores, bindToDevice: true }).middleware(settings)),
  'the drop-in store': () => expressSite(express,
    session({ ...settings, store: new DropInStore(forStores) })),
  '@fastify/session': () => fastifySite(Fastify().register(fastifyCookie)
    .register(fastifySession, { ...settings, store: new DropInStore(forStores) }), ANA, 'userId'),
  'Fastify': () => fastifySite(Fastify().register(fastifyPlugin, forAdapters), 'ana', 'user'),
  'Hono'() {
    const app = new Hono().use(honoMiddleware(forAdapters))
      .get('/', (c) => c.text(c.var.session.user ?? ''));
    return [app, 'ana', async (headers) => (await app.request('/', { headers })).text()];
  },
  'Fetch'() {
    const withSession = wrapper({ ...forAdapters, user: forStores.user });
    return [withSession, ANA, async (headers) => (await withSession(
      new Request('http://127.0.0.1', { headers }), ({ user }) => new Response(user))).text()];
  },
  'Better Auth'() {
    const auth = betterAuth({
      baseURL: 'http://127.0.0.1', secret, telemetry: { enabled: false },
      database: memoryAdapter({ user: [{ id: 'ana', createdAt: new Date() }], session: [] }),
      session: { expiresIn: 100 * 86400 }, plugins: [authPlugin(common)],
    });
    const page = async (headers) => (await auth.api.getSession({ headers }))?.user.id ?? '';
    return [auth, 'ana', page];
  },
};

for (const [name, make] of Object.entries(SITES)) {
  test(`login obeys a block, and reset ends blocks and logins with ${name}`, async () => {
    await reset();
    const [app, user, page] = await make();
    await client.sendCommand(['SESSION.BLOCK', 'shop', 'ana']);
    await assert.rejects(login(app, user), /blocked/i);
    await reset();
    const cookie = await login(app, user);
    assert.equal(await page({ cookie }), 'ana');
    await reset();
    assert.equal(await page({ cookie }), '');
  });

  test(`fake timers set in the past break neither logins nor sessions with ${name}`, async (t) => {
    await reset();
    const [app, user, page] = await make();
    await login(app, user);
    await client.sendCommand(['SESSION.REVOKE', 'shop', 'ana', 'ALL']);
    await advance(1000);
    // Fastify's `inject` needs setImmediate.
    t.mock.timers.enable({ now: PAST, ...(app.inject && { apis: ['Date', 'setTimeout'] }) });
    const cookie = await login(app, user);
    for (const [days, wanted] of [[2, 'ana'], [97, 'ana'], [102, '']]) {
      await advance(days * DAY_MS);
      if (wanted) t.mock.timers.tick(days * DAY_MS); // Better Auth refreshes a session after a day.
      assert.deepEqual(await Promise.all([page({ cookie }), page({ cookie })]), [wanted, wanted]);
    }
  });
}

test('login accepts session data, a cookie name and request properties', async () => {
  await reset();
  const { sessions } = wrapper(common);
  const [name, id] = (await login(sessions, 7, { name: 'n', data: { cart: 1 } })).split('=');
  const { user, data } = await sessions.open(id);
  assert.deepEqual([name, user, data], ['n', '7', { cart: 1 }]);
  const store = new CloakroomStore(forStores);
  const middleware = session({ ...settings, store, cookie: { path: '/shop' } });
  await assert.rejects(login(middleware, ANA), /request.url/);
  await login(middleware, ANA, { request: { url: '/shop', ip: '::1' } });
  assert.equal((await store.devices('ana'))[0].ip, '::1');
});

test('login explains wrong arguments', async () => {
  for (const app of [undefined, express(), express4(), new Hono(), new DropInStore(common)]) {
    await assert.rejects(login(app, 'ana'), /finds no sessions/);
  }
  for (const [name, user, error] of [['the managed store', 'ana', /in place of an id/],
    ['Hono', ANA, /name no user/], ['Hono', null, /needs a user/], ['Better Auth', 'x', /got x/]]) {
    await assert.rejects(login(SITES[name]()[0], user), error);
  }
});
