// Tests sessions of connect-redis that cannot or must not migrate, and the migration in Fastify.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { FaultProxy, refuse } = require('./proxy');
const { connect } = require('./server');
const { site, user } = require('./site');

const ANA = '{"cookie":{},"userId":"ana"}';

for (const [Store, write] of [[CloakroomStore, 'SESSION.PUT'], [DropInStore, 'SESSION.SAVE']]) {
  test(`takeOver of ${Store.name} warns about a session that cannot migrate`, async (t) => {
    const [proxy, warnings] = [new FaultProxy(), []];
    const { store, send } = await site(t,
      { Store, user, takeOver: { since: 1 }, link: { proxy }, warn: (m) => warnings.push(m) });
    await send('SESSION.BLOCK', 'shop', 'eve');
    const manyKeys = Object.fromEntries(Array.from({ length: 150000 }, (_, n) => [`key${n}`, n]));
    const texts = [{ big: 'x'.repeat(1200000) }, manyKeys, { userId: {} }, { userId: 'eve' },
      { userId: 'x'.repeat(2000) }].map((data) => JSON.stringify(data));
    for (const [at, text] of [...texts, 'a secret'].entries()) {
      await send('SET', `sess:${at}`, text);
      assert.equal(await store.get(String(at)), null);
      assert.match(warnings.pop(), /cannot migrate(?!.*secret)/);
    }
    await send('SET', 'sess:id', ANA);
    proxy.spoil(write, refuse('ERR out of order'));
    await assert.rejects(store.get('id'), /out of order/);
    assert.equal(await send('GET', 'sess:id'), ANA);
  });

  test(`takeOver of ${Store.name} revives no login after FLUSHDB or REVOKEALL`, async (t) => {
    const { store, send } = await site(t, { Store, user, takeOver: { since: 1, keep: true } });
    await send('SESSION.POLICY', 'shop', 'SET', 'tombstone', 0);
    await send('SET', 'sess:id', ANA);
    assert.equal((await store.get('id')).userId, 'ana');
    await store.endDevice('ana', (await store.devices('ana'))[0].handle);
    for (const command of [['FLUSHDB'], ['SESSION.REVOKEALL', 'shop']]) {
      await send(...command);
      await send('SET', 'sess:id', ANA); // Simulate a write by a connect-redis worker.
      assert.equal(await store.get('id'), null, command[0]);
    }
  });
}

test('Fastify: a login that migrates has its browser and address at once', async (t) => {
  const client = await connect(t);
  const store = new DropInStore({ client, namespace: 'shop', user, takeOver: { since: 1 } });
  const secret = 's'.repeat(32);
  const app = require('fastify')();
  app.register(require('@fastify/cookie'), { secret });
  app.register(require('@fastify/session'), { store, secret, cookie: { secure: false } });
  app.get('/', (request) => store.devices(request));
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  t.after(() => app.close());
  // The cookie has the id in base64, whose end depends on the id's length.
  for (const length of [32, 33, 34]) {
    const id = 'i'.repeat(length);
    await client.set(`sess:${id}`, JSON.stringify({ cookie: {}, userId: length }));
    const list = Buffer.from(JSON.stringify([id, id])).toString('base64url');
    const value = app.signCookie(`@fastify/session:v1.${list}`);
    const cookie = `sessionId=${encodeURIComponent(value)}`;
    const response = await fetch(url, { headers: { cookie, 'user-agent': 'Tablet' } });
    assert.deepEqual((await response.json()).map(({ agent, ip }) => [agent, ip]),
      [['Tablet', '127.0.0.1']]);
  }
});
