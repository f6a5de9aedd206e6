// Tests which saves of the drop-in store fail after "log out everywhere", and which are dropped.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { DropInStore } = require('cloakroom-session');
const { connect } = require('./server');
const { call, put, site, user } = require('./site');

const options = { Store: DropInStore, user, warn() {} };

/** Another service revokes the user. The pause outlasts a login's way to the server. */
async function revoke(send) {
  await sleep(200);
  await send('SESSION.REVOKE', 'shop', 'ana', 'ALL');
}

test('a revocation fails a login, but drops the save after a renewal', async (t) => {
  const { store, after, send } = await site(t, options);
  for (const [before, expected] of [[{ cart: 3 }, 'REVOKED'], [{ userId: 'ana' }, null]]) {
    const browser = await after(put(before));
    assert.equal(await browser.run(async (req) => {
      await call(req.session, 'regenerate');
      await revoke(send);
      req.session.userId = 'ana';
    }), expected);
    assert.deepEqual(await store.devices('ana'), []);
  }
});

test('Fastify: a revoked login gets status 403 and no cookie', async (t) => {
  const { store, send } = await site(t, options);
  const app = require('fastify')();
  app.register(require('@fastify/cookie'));
  app.register(require('@fastify/session'),
    { store, secret: 's'.repeat(32), cookie: { secure: false } });
  app.get('/', async ({ session }) => {
    await revoke(send);
    session.userId = 'ana';
    return 'welcome';
  });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  t.after(() => app.close());
  const { status, headers } = await fetch(url);
  assert.deepEqual([status, headers.get('set-cookie')], [403, null]);
});

test("Fastify: Passport's refused login leaves no device of the previous user", async (t) => {
  const client = await connect(t);
  const store = new DropInStore({ client, namespace: 'shop', user: (data) => data.passport });
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '1', 'on-limit', 'reject']);
  const passport = new (require('@fastify/passport').Authenticator)();
  passport.registerUserSerializer(async (id) => id);
  const app = require('fastify')().register(require('@fastify/cookie')).register(
    require('@fastify/session'), { store, secret: 's'.repeat(32), cookie: { secure: false } });
  app.get('/', async (request) => request.session.passport ?? '');
  app.register(passport.initialize()).post('/:id', async (request) => {
    await request.logIn(request.params.id);
    if (request.query.retry) await request.session.save().catch(() => store.endAllDevices('ana'));
    return '';
  });
  const post = (url, cookies) => app.inject({ method: 'POST', url, cookies });
  const jar = ({ cookies }) => Object.fromEntries(cookies.map(({ name, value }) => [name, value]));
  await post('/ana');
  const refused = await post('/ana', jar(await post('/sam')));
  assert.deepEqual([refused.statusCode, await store.devices('sam')], [403, []]);
  const retried = await post('/ana?retry=1', jar(await post('/sam')));
  const page = await app.inject({ url: '/', cookies: jar(retried) });
  assert.deepEqual([page.body, await store.devices('sam')], ['ana', []]);
});
