// Passive requests beyond the contract in tests/stores: the ways that work with connect-redis,
// cookies, and Fastify.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { RedisStore } = require('connect-redis');
const { connect } = require('./server');
const { call, inTurn, login, put, site, user } = require('./site');

const DAY_MS = 86400000;
const link = { args: ['--test-mode', 'yes'] };
const cookie = { maxAge: 8 * DAY_MS };

/** Lets days pass for the server and for the application. */
function clock(t, client) {
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  return async (days) => {
    t.mock.timers.tick(days * DAY_MS);
    await client.sendCommand(['TEST.ADVANCE', String(days * DAY_MS)]);
  };
}

/** Each way gets the request of a poll. The last one is none, and shows that the test can tell. */
const WAYS = {
  'drops req.session': (req) => { req.session = null; },
  'replaces req.session.touch': (req) => { req.session.touch = () => {}; },
  "replaces the store's touch": ({ sessionStore: store }) => {
    store.touch = (id, session, done) => {
      delete store.touch;
      done();
    };
  },
  'only reads': () => {},
};

for (const [name, way] of Object.entries(WAYS)) {
  test(`a poll that ${name} extends the session only if it does with connect-redis`, async (t) => {
    const client = await connect(t, undefined, link);
    const pass = clock(t, client);
    for (const Store of [RedisStore, CloakroomStore, DropInStore]) {
      const { after } = await site(t, { Store, client, user, middleware: { cookie } });
      const ana = await after(put({ userId: 'ana' }));
      await pass(5);
      await ana.run(way);
      await pass(5);
      const expected = name === 'only reads' ? 'ana' : null;
      assert.equal(await ana.run((req) => user(req.session)), expected, Store.name);
    }
  });
}

const EAGER = { cookie, rolling: true, resave: true, saveUninitialized: true };
const daysLeft = async (store, req) => Math.round(await store.endsIn(req) / 86400);

for (const Store of [CloakroomStore, DropInStore]) {
  test(`${Store.name}: only a change makes a passive request save or set a cookie`, async (t) => {
    const { after, client, server, store } = await site(t,
      { Store, user, link, middleware: EAGER });
    const pass = clock(t, client);
    const { passive } = store;
    const hasCookie = (browser) => browser.headers.has('set-cookie');
    assert.deepEqual([hasCookie(await after((req) => passive(req))), await store.length()],
      [false, 0]);
    const ana = await after(put({ userId: 'ana' }));
    const left = () => ana.run(inTurn((req) => passive(req), (req) => daysLeft(store, req)));
    await pass(3);
    for (const page of [() => {}, (req, res) => void res.writeHead(200),
      (req) => call(req.session, 'save'), (req) => call(req.session, 'reload')]) {
      await ana.run(inTurn((req) => passive(req), page));
      assert.deepEqual([hasCookie(ana), await left()], [false, 5], String(page));
    }
    server.prependOnceListener('request', (req) => passive(req));
    await ana.run(() => {});
    assert.deepEqual([hasCookie(ana), await left()], [false, 5], 'marked before the read');
    await ana.run(inTurn((req) => passive(req), put({ cart: 1 })));
    assert.deepEqual([hasCookie(ana), await left()], [true, 8]);
    await pass(3);
    assert.deepEqual([await ana.run((req) => daysLeft(store, req)), await left()], [8, 8]);
    await ana.run(inTurn((req) => passive(req), (req) => { req.session.cookie.maxAge = -1; }));
    assert.equal(await store.length(), 0, 'an expired cookie logs out');
  });
}

for (const Store of [CloakroomStore, DropInStore]) {
  test(`${Store.name}: a page extends the session without a right to SESSION.TOUCH`, async (t) => {
    const { after, client, send } = await site(t, { Store, user, link, middleware: { cookie } });
    await send('ACL', 'SETUSER', 'default', '-session.touch');
    const pass = clock(t, client);
    const ana = await after(put({ userId: 'ana' }));
    for (let page = 0; page < 2; page++) {
      await pass(5);
      assert.equal(await ana.run((req) => user(req.session)), 'ana');
    }
  });
}

test("CloakroomStore: the application's own get extends a session", async (t) => {
  const { after, client, send, store } = await site(t, { user, link, middleware: { cookie } });
  const ana = await after(put({ userId: 'ana' }));
  await clock(t, client)(3);
  await call(store, 'get', ana.id);
  assert.ok((await send('SESSION.LOAD', 'shop', ana.id, 'WITHTTL'))[5] > 7 * DAY_MS);
});

const FASTIFY = {
  'the plugin': (app, client, options) => {
    app.register(require('cloakroom-session/fastify'),
      { client, namespace: 'shop', maxAge: cookie.maxAge / 1000, ...options });
    return { route: { config: { passive: true } }, endsIn: (request) => request.session.endsIn() };
  },
  DropInStore: (app, client, options) => {
    const store = new DropInStore({ client, namespace: 'shop', ...options });
    app.register(require('@fastify/cookie')).register(require('@fastify/session'),
      { store, secret: 's'.repeat(32), cookie: { ...cookie, secure: false } });
    return { route: { onRequest: store.passive }, endsIn: (request) => store.endsIn(request) };
  },
};

for (const [name, setUp] of Object.entries(FASTIFY)) {
  test(`Fastify with ${name}: a passive route extends nothing unless it writes`, async (t) => {
    const client = await connect(t, undefined, link);
    const app = require('fastify')();
    const { route, endsIn } = setUp(app, client);
    app.get('/', route, async (request) => {
      if (request.query.cart) request.session.cart = request.query.cart;
      return Math.round(await endsIn(request) / 86400);
    });
    await app.ready();
    const pass = clock(t, client);
    assert.deepEqual((await app.inject('/')).cookies, []);
    const [{ name: key, value }] = (await app.inject('/?cart=1')).cookies;
    const visit = async (url) => {
      const response = await app.inject({ url, cookies: { [key]: value } });
      return [response.json(), response.cookies.length];
    };
    await pass(3);
    assert.deepEqual([await visit('/'), await visit('/')], [[5, 0], [5, 0]]);
    assert.deepEqual([(await visit('/?cart=2'))[1], await visit('/')], [1, [8, 0]]);
  });
}

/** Collects warnings, as in a process that has given none about passive requests. */
function warningsOf() {
  const forget = () => globalThis[Symbol.for('cloakroom-session passive warnings')].clear();
  const given = [];
  forget();
  const take = () => {
    forget();
    return given.splice(0).map((text) => /passive.*(?:key (.*), so|no effect)/.exec(text))
      .map((found) => found[1] ?? 'no effect');
  };
  return { take, warn: (text) => given.push(text) };
}

for (const Store of [CloakroomStore, DropInStore]) {
  test(`${Store.name}: a passive request's change warns once, and names the key`, async (t) => {
    const { take, warn } = warningsOf();
    const { after, store } = await site(t,
      { Store, user: (data) => data.passport?.user, warn, middleware: EAGER });
    const passive = (req) => store.passive(req);
    const save = (req) => call(req.session, 'save');
    const regenerate = (req) => call(req.session, 'regenerate');
    const ana = () => after(put({ cart: 1 }), login('ana'));
    for (const quiet of [() => {}, save, login('ana'), login('bob'), (req) => call(req, 'logout'),
      inTurn((req) => call(req, 'logout'), put({ flash: 'bye' })), regenerate,
      (req) => call(req.session, 'destroy'), put({ passport: { user: 'bob' }, cart: 2 })]) {
      await (await ana()).run(inTurn(passive, quiet));
      await after(inTurn(passive, save));
      assert.deepEqual(take(), [], String(quiet));
    }
    const seen = put({ seen: 'a value' });
    const changes = [inTurn(passive, seen), inTurn(seen, passive), inTurn(seen, save, passive)];
    if (store.increment) changes.push(inTurn(passive, (req) => store.increment(req, 'seen')));
    for (const change of changes) {
      await (await ana()).run(change);
      await (await ana()).run(inTurn(passive, put({ other: 1 })));
      assert.deepEqual(take(), ["'seen'"]);
    }
    await after(inTurn(passive, seen));
    assert.deepEqual(take(), ["'seen'"], 'a new session');
  });

  test(`${Store.name}: a mark after the response says that it is too late`, async (t) => {
    const { take, warn } = warningsOf();
    const { after, store } = await site(t, { Store, user, warn });
    await after(put({ userId: 'ana' }), (req, res) => {
      res.json(null);
      store.passive(req);
    });
    assert.deepEqual(take(), ['no effect']);
  });
}

for (const [name, setUp] of Object.entries(FASTIFY)) {
  test(`Fastify with ${name}: only a passive route's change warns`, async (t) => {
    const { take, warn } = warningsOf();
    const app = require('fastify')();
    const { route } = setUp(app, await connect(t), { warn });
    const pages = {
      read() {},
      write: (session) => { session.seen = Math.random(); },
      logout: (session) => session.regenerate(),
    };
    app.get('/:page', route, async ({ params, session }) => String(
      await pages[params.page](session)));
    app.get('/', async ({ session }) => String(pages.write(session)));
    const [{ name: key, value }] = (await app.inject('/')).cookies;
    for (const page of ['', 'read', 'write', 'logout']) {
      await app.inject({ url: `/${page}`, cookies: { [key]: value } });
      assert.deepEqual(take(), page === 'write' ? ["'seen'"] : [], page);
    }
  });
}

test('Fastify with DropInStore: an early mark works, and the wrong one warns', async (t) => {
  const { take, warn } = warningsOf();
  const store = new DropInStore({ client: await connect(t), namespace: 'shop', warn });
  const app = require('fastify')().addHook('onRequest', async (request) => {
    if (request.url === '/early') store.passive(request);
  }).register(require('@fastify/cookie')).register(require('@fastify/session'),
    { store, secret: 's'.repeat(32), cookie: { ...cookie, secure: false } });
  app.get('/early', async () => '').get('/', { config: { passive: true } }, async () => '');
  const [{ name, value }] = (await app.inject('/')).cookies;
  assert.deepEqual(take(), ['no effect']);
  assert.deepEqual((await app.inject({ url: '/early', cookies: { [name]: value } })).cookies, []);
});

test('the Fetch wrapper takes the mark for one request', async (t) => {
  const { take, warn } = warningsOf();
  const withSession = require('cloakroom-session/fetch')(
    { client: await connect(t), namespace: 'shop', warn });
  const count = async (session) => Response.json(await session.increment('views'));
  const visit = (headers, passive) => (
    withSession(new Request('http://127.0.0.1/', { headers }), count, { passive }));
  const first = await visit({}, false);
  assert.deepEqual(take(), []);
  await visit({ cookie: first.headers.get('set-cookie').split(';')[0] }, true);
  assert.deepEqual(take(), ["'views'"]);
  await assert.rejects(visit({}, () => false), /must be true or false/);
});

test('a store without the option passive says how to mark a request', async (t) => {
  const options = { client: await connect(t), namespace: 'shop', passive: () => true };
  assert.throws(() => new CloakroomStore(options), /store\.passive/);
  assert.throws(() => new Sessions(options), /sessions\.open/);
  assert.throws(() => require('cloakroom-session/better-auth')(options), /disableRefresh/);
});

test('the core: endsIn counts a cookie that ends before its session', async (t) => {
  const client = await connect(t, undefined, link);
  const sessions = new Sessions({ client, namespace: 'shop', maxAge: cookie.maxAge / 1000 });
  const session = await sessions.open();
  await session.login('ana');
  await clock(t, client)(3);
  await sessions.open(session.id); // extends only the session, because nothing commits it
  const poll = await sessions.open(session.id, { passive: true });
  assert.deepEqual([Math.round(await poll.endsIn() / 86400), await poll.commit()], [5, undefined]);
});
