// Tests of the option bearer beyond those that tests/stores runs with each framework.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CloakroomStore, DropInStore } from 'cloakroom-session';
import { Sessions } from 'cloakroom-session/core';
import { cloakroom } from 'cloakroom-session/fetch';
import express from 'express';
import session from 'express-session';
import request from 'supertest';
import { connect } from './server.js';

test('bearer', async (t) => {
  const options = { client: await connect(t), namespace: 'shop', bearer: true, warn() {} };

  await t.test('the core returns headers in place of the cookie', async () => {
    const sessions = new Sessions(options);
    const header = (name) => ({ authorization: 'Bearer none' })[name];
    const phone = await sessions.open(undefined, { header });
    await phone.login('ana');
    assert.equal(await phone.commit(), undefined);
    assert.deepEqual(phone.bearerHeaders,
      { 'session-token': phone.id, 'cache-control': 'no-store' });
    const withCookie = await sessions.open(phone.id, { header });
    assert.deepEqual([withCookie.isBearer, withCookie.user], [true, null]);
  });

  await t.test('Fetch sends a new id with public pages and error pages, uncached', async () => {
    const withSession = cloakroom(options);
    let token = 'none';
    const headers = { 'cache-control': 'public, max-age=60', 'cdn-cache-control': 'max-age=60' };
    for (const respond of [() => new Response('', { headers }), () => assert.fail('a bug')]) {
      const sent = new Request('http://localhost/',
        { headers: { authorization: `Bearer ${token}` } });
      const response = await withSession(sent, (phone) => phone.login('ana').then(respond));
      token = response.headers.get('session-token');
      const names = ['cache-control', 'cdn-cache-control', 'set-cookie'];
      assert.deepEqual(names.map((name) => response.headers.get(name)), ['no-store', null, null]);
      assert.equal((await withSession.sessions.open(token)).user, 'ana');
    }
  });

  await t.test('Express keeps other cookies, and repeats no id with `rolling`', async () => {
    const store = new CloakroomStore({ ...options, user: (data) => data.user });
    const app = express().use(store.middleware(
      { secret: ['new', 'old'], rolling: true, resave: false, saveUninitialized: false }));
    app.get('/', (req, res) => {
      res.cookie('lang', 'pt').json([req.session.user, req.isBearer, req.headers.cookie]);
    });
    app.get('/login', (req, res) => {
      req.session.user = 'ana';
      res.write('a stream');
      res.end();
    });
    const visit = (path, token) => request(app).get(path).auth(token, { type: 'bearer' });
    const login = await visit('/login', 'none');
    const { body, headers } = await visit('/', login.get('session-token'));
    assert.deepEqual([body, headers['set-cookie'], headers['session-token']],
      [['ana', true, null], ['lang=pt; Path=/'], undefined]);
  });

  await t.test('Express ignores a cookie that another middleware has parsed', async () => {
    const store = new CloakroomStore({ ...options, user: (data) => data.user });
    const { id } = await new Sessions(options).open().then((s) => s.login('bob').then(() => s));
    const app = express().use((req, res, next) => {
      req.signedCookies = { 'connect.sid': id }; // As cookie-parser leaves it.
      next();
    }, store.middleware({ secret: 'x', resave: false, saveUninitialized: false }));
    app.get('/', (req, res) => res.json(req.sessionID === id));
    assert.equal((await request(app).get('/')).body, true);
    assert.equal((await request(app).get('/').auth('none', { type: 'bearer' })).body, false);
  });

  await t.test('a store that sees no request refuses the option', () => {
    assert.throws(() => new DropInStore(options), /does not support the option bearer/);
    assert.throws(() => session({
      store: new CloakroomStore(options), secret: 'x', resave: false, saveUninitialized: false,
    }), /with bearer, the store must see the request/);
    assert.throws(() => cloakroom({ ...options, bearer: 'no' }), /bearer must be a boolean/);
  });
});
