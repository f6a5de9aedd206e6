// Tests which logins "log out everywhere" rejects, in setups that tests/stores does not cover.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import fastifyCookie from '@fastify/cookie';
import fastifySession from '@fastify/session';
import { betterAuth } from 'better-auth';
import { memoryAdapter } from 'better-auth/adapters/memory';
import { CloakroomStore, DropInStore } from 'cloakroom-session';
import authPlugin from 'cloakroom-session/better-auth';
import { Sessions } from 'cloakroom-session/core';
import fastifyPlugin from 'cloakroom-session/fastify';
import honoMiddleware from 'cloakroom-session/hono';
import express from 'express';
import session from 'express-session';
import Fastify from 'fastify';
import { Hono } from 'hono';
import { connect } from './server.js';
import { call, put, read, site, user } from './site.js';

const secret = 'made up for the tests, and long enough';

async function listen(t, server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return async () => (await fetch(`http://127.0.0.1:${server.address().port}`)).text();
}

// The test apps. Each returns a function whose request awaits `check()` and then logs Ana in.
const SITES = {
  'a middleware before the sessions': (options, check, t) => listen(t, createServer(express()
    .set('env', 'test').use((req, res, next) => check().then(() => next()))
    .use(session({ store: new CloakroomStore({ ...options, user }), secret, resave: false,
      saveUninitialized: false }))
    .use((req, res) => res.end(req.session.userId = 'ana')))),
  'the core, opened late'(options, check, t) {
    const sessions = new Sessions(options);
    return listen(t, createServer(async (req, res) => {
      await check();
      res.end(await (await sessions.open()).login('ana').catch(String));
    }));
  },
  async '@fastify/session without a cookie'(options, check, t) {
    const store = new DropInStore({ ...options, user });
    const app = Fastify().register(fastifyCookie)
      .register(fastifySession, { store, secret, cookie: { secure: false } });
    await app.get('/', (request) => check().then(() => (request.session.userId = 'ana'))).ready();
    return listen(t, app.server);
  },
  "Fastify's inject"(options, check) {
    const app = Fastify().register(fastifyPlugin, options)
      .post('/', (request) => check().then(() => (request.session.user = 'ana')));
    return () => app.inject({ method: 'POST', url: '/', body: {} });
  },
  'Hono without node:http'(options, check) {
    const app = new Hono().use(honoMiddleware(options)).onError((error, c) => c.text(error.code))
      .get('/', (c) => check().then(() => c.text(c.var.session.user = 'ana')));
    return () => app.request('/');
  },
  async 'Better Auth'(options, check) {
    const body = { name: 'ana', email: 'ana@example.org', password: 'for the tests' };
    const password = { hash: async (text) => text, verify: async () => true };
    const { api } = betterAuth({
      baseURL: 'http://127.0.0.1', secret, telemetry: { enabled: false },
      database: memoryAdapter({ user: [], session: [], account: [] }),
      emailAndPassword: { enabled: true, autoSignIn: false, password },
      databaseHooks: {
        user: { create: { before: async () => ({ data: { id: 'ana' } }) } },
        session: { create: { before: async () => void await check() } },
      },
      plugins: [authPlugin(options)],
    });
    await api.signUpEmail({ body });
    return () => api.signInEmail({ body }).catch((error) => (
      assert.equal(error.body.code, 'LOGIN_REVOKED')));
  },
};

for (const [name, make] of Object.entries(SITES)) {
  test(`endAllDevices refuses only the logins of other requests, with ${name}`, async (t) => {
    const options = { client: await connect(t), namespace: 'shop', warn() {} };
    const sessions = new Sessions(options);
    let check;
    const logIn = await make(options, () => check(), t);
    const overlap = async (ms, { own, other }) => {
      const waiting = new Promise((begun) => { check = () => new Promise(begun).then(own); });
      const login = logIn();
      const proceed = await waiting;
      await sleep(ms);
      await other?.();
      proceed();
      await login;
      return (await sessions.devices('ana')).length;
    };
    const endAll = () => sessions.endAllDevices('ana');
    // Retry with a longer overlap on a slow machine, because AUTHAGE excludes network delays.
    let ms = 20;
    while (await overlap(ms, { other: endAll })) assert.ok((ms *= 4) < 6000, 'the login stands');
    assert.equal(await overlap(ms, { own: endAll }), 1);
  });
}

// The user is still logged in on the browser that resets her password.
for (const Store of [CloakroomStore, DropInStore]) {
  test(`${Store.name} reports a login after a reset, unless beginLogin allows it`, async (t) => {
    const warnings = [];
    const warn = (line) => warnings.push(line);
    const { store, after, send } = await site(t, { Store, user, warn });
    for (const begins of [true, false]) {
      const ana = await after(put({ userId: 'ana' }));
      const reply = await ana.run(async (req) => {
        await send('SESSION.REVOKE', 'shop', 'ana', 'ALL');
        if (begins) store.beginLogin(req);
        await call(req.session, 'regenerate');
        req.session.userId = 'ana';
      });
      assert.equal((await ana.run(read)).userId, begins ? 'ana' : undefined, reply);
      assert.equal(/beginLogin/.test(warnings.join()), !begins);
    }
  });
}

for (const isDropIn of [false, true]) {
  test(`Fastify logs in after a reset with beginLogin, drop-in: ${isDropIn}`, async (t) => {
    const options = { client: await connect(t), namespace: 'shop', user };
    const store = new DropInStore(options);
    const app = isDropIn ? Fastify().register(fastifyCookie)
      .register(fastifySession, { store, secret, cookie: { secure: false } })
      : Fastify().register(fastifyPlugin, options);
    app.get('/', async (request) => {
      await options.client.sendCommand(['SESSION.REVOKE', 'shop', 'ana', 'ALL']);
      (isDropIn ? store : request.session).beginLogin(request);
      await request.session.regenerate();
      return (request.session.userId = 'ana');
    });
    let cookie = '';
    for (const browser of ['logged out', 'logged in']) {
      cookie = (await app.inject({ url: '/', headers: { cookie } })).headers['set-cookie'];
      assert.equal((await store.devices('ana')).length, 1, browser);
    }
  });
}

test("Better Auth's sign-in counts only revocations after its own start", async (t) => {
  const options = { client: await connect(t), namespace: 'shop' };
  const signIn = await SITES['Better Auth'](options, () => {});
  const request = await listen(t, createServer(async (req, res) => {
    await options.client.sendCommand(['SESSION.REVOKE', 'shop', 'ana', 'ALL']);
    res.end((await signIn())?.user.id);
  }));
  assert.equal(await request(), 'ana');
});
