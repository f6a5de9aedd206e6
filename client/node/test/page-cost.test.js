// The short cuts of an ordinary page must not show: values that are parsed late, and a session that
// express-session does not hash. Most cases compare the store with express-session's own.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { inspect } = require('node:util');
const { setFlagsFromString } = require('node:v8');
const { runInNewContext } = require('node:vm');
const { DropInStore } = require('cloakroom-session');
const { Sessions } = require('cloakroom-session/core');
const { MemoryStore } = require('express-session');
const { newId, slotOf } = require('../lib/ids');
const { record } = require('../lib/link');
const { FaultProxy } = require('./proxy');
const { connect } = require('./server');
const { call, inTurn, put, read, site, user } = require('./site');

const cart = () => Array.from({ length: 100 }, (_, id) => ({ id, name: `article ${id}` }));
const fill = (req) => put({ userId: 'ana', cart: cart(), note: 'a\\nb' })(req);
const dataOf = (session) => ({ ...session, cookie: undefined });

/** What a page may do with a session whose cart it has not used yet. */
const USES = {
  nothing() {},
  spread: dataOf,
  json: (data) => dataOf(JSON.parse(JSON.stringify(data))),
  clone: (data) => dataOf(structuredClone(data)),
  keys: (data) => Object.keys(data).sort(),
  log: (data) => inspect(data).includes('article 7') || inspect(data).includes('[Object]'),
  identity: (data) => Object.is(data.cart, data.cart),
  nested: (data) => void data.cart[3].id++,
  throughCopy: (data) => ({ ...data }).cart.push(1),
  replace: (data) => void (data.cart = [1]),
  unset: (data) => void (data.cart = undefined),
  remove: (data) => delete data.cart,
  removeAndSet: (data) => delete data.cart && (data.cart = 'none'),
  swap: (data) => delete data.cart && (data.other = 1),
  define: (data) => void Object.defineProperty(data, 'cart', { value: 2 }),
  heir: (data) => void (Object.create(data).cart = 3),
  sealed: (data) => Object.seal(data).cart.push(1),
  small: (data) => void (data.count = 1),
  escape: (data) => void (data.note = 'a\\\\nb'),
};

const SETTINGS = {
  'a cookie with a lifetime': undefined,
  'rolling': { rolling: true },
  'a browser session': { cookie: {} },
  'resave': { resave: true, saveUninitialized: true },
};

for (const [name, middleware] of Object.entries(SETTINGS)) {
  test(`with ${name}, pages give the results and cookies of the usual store`, async (t) => {
    const sites = [await site(t, { user, middleware }),
      await site(t, { Store: MemoryStore, middleware })];
    const endings = [() => {}, (req, res) => void res.write(' '),
      (req) => call(req.session, 'save')];
    const { nothing, nested } = USES;
    for (const [what, use] of Object.entries(middleware ? { nothing, nested } : USES)) {
      for (const [at, ending] of endings.entries()) {
        const outcomes = [];
        for (const { after } of sites) {
          const ana = await after(fill);
          const result = await ana.run(async (req, res) => {
            const value = use(req.session);
            await ending(req, res);
            return value;
          });
          const cookie = ana.headers.get('set-cookie')?.replace(/=[^;]*/g, '');
          outcomes.push([result, cookie, await ana.run(read)]);
        }
        assert.deepEqual(outcomes[0], outcomes[1], `${what}, ending ${at}`);
      }
    }
  });
}

test('the core saves what a page does to a value that is parsed late', async (t) => {
  const sessions = new Sessions({ client: await connect(t), namespace: 'shop' });
  for (const [what, use] of Object.entries(USES)) {
    const plain = { cart: cart(), note: 'a\\nb' };
    const first = await sessions.open('');
    Object.assign(first.data, structuredClone(plain));
    const { value } = await first.commit();
    const second = await sessions.open(value);
    assert.deepEqual(use(second.data), use(plain), what);
    await second.commit();
    assert.deepEqual((await sessions.open(value)).data, JSON.parse(JSON.stringify(plain)), what);
  }
});

test('a page neither parses nor serializes a large value that it does not use', async (t) => {
  const ana = await (await site(t, { user })).after(fill);
  const parse = t.mock.method(JSON, 'parse');
  const stringify = t.mock.method(JSON, 'stringify');
  await ana.run((req) => req.session.userId);
  await ana.run(put({ count: 1 }));
  const texts = [...parse.mock.calls.map((each) => each.arguments[0]),
    ...stringify.mock.calls.map((each) => each.result)];
  assert.deepEqual(texts.filter((text) => String(text).includes('article')), []);
});

test('large fields that another language wrote keep their bytes', async (t) => {
  const { after, send } = await site(t, { user });
  const ana = await after(fill);
  const items = '1.0, '.repeat(300);
  const fields = { spaced: `[${items}1]`, python: `[${items}NaN]`, damaged: `[${items}` };
  await send('SESSION.SET', ana.id, 'FIELDS', 3, ...Object.entries(fields).flat(), 'NS', 'shop');
  await ana.run(put({ count: 1 }));
  const shown = await ana.run(inTurn(put({ count: 2 }), read));
  assert.deepEqual(Object.keys(shown).sort(), ['cart', 'count', 'note', 'spaced', 'userId']);
  const { spaced, python, damaged } = record(
    record(await send('SESSION.GET', ana.id, 'NS', 'shop')).fields);
  assert.deepEqual({ spaced, python, damaged }, fields);
});

test('a logger in front of express-session sees the real session', async (t) => {
  for (const rolling of [false, true]) {
    const { after, server } = await site(t, { user, middleware: { rolling } });
    const ana = await after(fill);
    const seen = [];
    server.prependListener('request', (req, res) => {
      for (const method of ['writeHead', 'end']) {
        const original = res[method];
        res[method] = (...args) => {
          seen.push([req.sessionID, req.session.cookie.expires instanceof Date,
            JSON.parse(JSON.stringify(req.session)).userId]);
          return original.apply(res, args);
        };
      }
    });
    await ana.run(() => {});
    assert.deepEqual(seen, Array(2).fill([ana.id, true, 'ana']));
  }
});

test('a store with another `touch` gets the calls that it would get with hashing', async (t) => {
  for (const resave of [false, true]) {
    const { after, store } = await site(t, { user, middleware: { resave } });
    const ana = await after(fill);
    const touch = t.mock.method(store, 'touch');
    await ana.run(() => {});
    assert.equal(touch.mock.callCount(), resave ? 0 : 1);
  }
});

test('the drop-in store reads a session whose names use every ASCII character', async (t) => {
  const { after } = await site(t, { Store: DropInStore, user });
  const name = String.fromCharCode(...Array(128).keys());
  const ana = await after(put({ userId: 'ana', [name]: 'é' }));
  assert.deepEqual(await ana.run(read), { userId: 'ana', [name]: 'é' });
});

test('a drop-in page that sends nothing ends in one write, with the usual headers', async (t) => {
  const ana = await (await site(t, { Store: DropInStore, user })).after(fill, read);
  let hasEnded;
  await ana.run((req, res) => void (hasEnded = res.json(1).writableEnded));
  assert.equal(hasEnded, true);
  await ana.run((req, res) => void res.end('1'));
  assert.equal(ana.headers.get('transfer-encoding'), 'chunked');
});

test('a drop-in save finds the user in what it stores, not in the live object', async (t) => {
  const { after, store } = await site(t, { Store: DropInStore, user: (data) => data.who?.id });
  await after(put({ who: { id: 'ana' } }), put({ who: { id: 'ana', toJSON: () => ({}) } }));
  assert.deepEqual(await store.devices('ana'), []);
});

test("the drop-in store reads a visitor's session once for her login", async (t) => {
  const proxy = new FaultProxy();
  const { after } = await site(t, { Store: DropInStore, user, link: { proxy } });
  const ana = await after(put({ csrf: 1 }));
  proxy.commands.length = 0;
  await ana.run(inTurn((req) => call(req.session, 'regenerate'), put({ userId: 'ana' })));
  assert.deepEqual(proxy.commands, ['SESSION.LOAD', 'SESSION.DESTROY', 'SESSION.SAVE']);
});

test("new ids differ, and hash to their user's slot", () => {
  const users = Array.from({ length: 1000 }, (_, number) => `user ${number}`);
  for (const name of users) assert.equal(slotOf(newId(name)), slotOf(name));
  assert.equal(new Set(users.map(() => newId())).size, users.length);
});

// lib/README.md lists what makes a request survive. Its garbage then costs more than its session.
test("Fastify's requests do not survive the collection of young objects", async (t) => {
  const app = require('fastify')();
  t.after(() => app.close());
  app.register(require('cloakroom-session/fastify'),
    { client: await connect(t), namespace: 'shop' });
  const [count, bytes] = [200, 120000];
  app.get('/', async (request) => {
    request.raw.ballast = new Array(bytes / 8).fill(0);
    request.session.count = (request.session.count ?? 0) + 1;
    return '';
  });
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const cookie = (await fetch(url)).headers.get('set-cookie').split(';')[0];
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc');
  gc();
  const before = process.memoryUsage().heapUsed;
  for (let i = 0; i < count; i++) await (await fetch(url, { headers: { cookie } })).text();
  gc({ type: 'minor' });
  assert.ok(process.memoryUsage().heapUsed - before < count * bytes / 2);
});
