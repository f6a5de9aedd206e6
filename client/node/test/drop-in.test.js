// Drop-in store tests beyond those in tests/stores: calls by id, lifetimes, and Fastify.
'use strict';
const assert = require('node:assert/strict');
const { AsyncResource } = require('node:async_hooks');
const { readFileSync } = require('node:fs');
const { test } = require('node:test');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { RedisStore } = require('connect-redis');
const { record, sender } = require('../lib/link');
const { FaultProxy } = require('./proxy');
const { CLIENTS, connect, connectWithLog } = require('./server');
const { call, codeOf, login, put, read, renew, site, user } = require('./site');

const LONG_ID = 'an-id-of-the-framework-0123456789';
const dropIn = (client, options) => new DropInStore({ client, namespace: 'shop', ...options });

/** Returns a seeded function that picks one of its arguments at random. */
function chooser(seed) {
  return (...items) => {
    seed = (seed * 1103515245 + 12345) % 2 ** 31;
    return items[Math.floor(seed / 2 ** 16) % items.length];
  };
}

test('DropInStore: calls by id match connect-redis in two namespaces', async (t) => {
  const client = await connect(t);
  const pairs = ['shop', 'wiki'].map((namespace) => [dropIn(client, { namespace, user }),
    new RedisStore({ client, prefix: `${namespace}:` })]);
  const any = chooser(1);
  for (let turn = 0; turn < 1500; turn++) {
    const id = any('', 'a', 'a.', 'a'.padEnd(22, '.'), 7, LONG_ID, 'é{x}'.repeat(500));
    const value = any({}, { b: 1, a: [2] }, { a: 1, userId: 'ana', b: null }, { userId: 7, 3: '' },
      [1], 'text', 0, JSON.parse('{"__proto__":1}'), { '.text': '"x"' }, { '.newest': 1 },
      { '\ud800': 1 }, { cookie: { expires: new Date(0) } }, { cookie: { originalMaxAge: 5 } });
    const key = any('a', 'b', 'userId');
    const edit = async (store) => {
      const session = await store.get(id);
      if (session?.constructor !== Object) return null;
      delete session[key];
      return store.set(id, Object.assign(session, turn % 2 && { [key]: 'new' }));
    };
    const step = any((store) => store.set(id, value), (store) => call(store, 'set', id, value),
      edit, edit, (store) => store.touch(id, value), (store) => store.destroy(id),
      (store) => (turn % 9 ? store.length() : store.clear()));
    const outcomes = [];
    for (const store of any(...pairs)) {
      outcomes.push(JSON.stringify([await step(store), await call(store, 'get', id)]));
    }
    assert.equal(outcomes[0], outcomes[1], `turn ${turn}`);
  }
});

test('DropInStore: lifetimes and serializers match connect-redis', async (t) => {
  const client = await connect(t);
  const send = (...words) => sender(client)(undefined, words);
  const ending = (days) => ({ cookie: { expires: new Date(Date.now() + days * 86400e3) } });
  const serializer = { stringify: (data) => btoa(JSON.stringify(data)),
    parse: async (text) => JSON.parse(atob(text)) };
  for (const options of [{}, { ttl: 3600 }, { ttl: (data) => (data.cookie ? 7200 : 10800) },
    { disableTouch: true }, { disableTTL: true }, { serializer }]) {
    const stores = [dropIn(client, options), new RedisStore({ client, ...options })];
    for (const [name, data] of [['set', {}], ['touch', ending(90)], ['set', ending(2)],
      ['touch', {}]]) {
      for (const store of stores) await store[name](LONG_ID, data);
      const { deadline } = record(await send('SESSION.GET', LONG_ID, 'NOTOUCH'));
      const usual = await send('PEXPIRETIME', `sess:${LONG_ID}`);
      const wanted = usual < 0 ? Date.now() + 3650 * 86400e3 : usual;
      assert.ok(Math.abs(deadline - wanted) < 600e3, `${name} with ${Object.keys(options)}`);
      assert.deepEqual(await stores[0].get(LONG_ID), await stores[1].get(LONG_ID));
    }
  }
});

for (const kind of Object.keys(CLIENTS)) {
  test(`DropInStore merges writes and drops those to an ended session with ${kind}`, async (t) => {
    const store = dropIn(await connect(t, kind), { user });
    await store.set('id', { userId: 'ana' });
    const [one, other, late] = await Promise.all([1, 2, 3].map(() => store.get('id')));
    await Promise.all([store.set('id', Object.assign(one, { a: 1 })),
      store.set('id', Object.assign(other, { b: 2 }))]);
    assert.deepEqual(await store.get('id'), { userId: 'ana', a: 1, b: 2 });
    assert.equal(await store.endDevice('ana', (await store.devices('ana'))[0].handle), true);
    await store.set('id', { next: 1 });
    await store.set('id', Object.assign(late, { c: 3 }));
    await store.set('new id', late);
    assert.deepEqual([await store.get('id'), await store.get('new id')], [{ next: 1 }, null]);
  });
}

test('DropInStore: saving a copy replaces the session, but cannot undo a logout', async (t) => {
  const store = dropIn(await connect(t), { user: (session) => session.data.sub });
  await store.set('id', { data: { sub: 'ana' }, gone: 1 });
  const { data } = await store.get('id');
  await store.set('id', { data });
  assert.deepEqual(await store.get('id'), { data });
  await store.endAllDevices('ana');
  await store.set('id', { data });
  assert.equal(await store.get('id'), null);
  await assert.rejects(store.endAllDevices({ headers: {} }), /no session of this store/);
});

test('DropInStore: the data of two users never merge', async (t) => {
  const store = dropIn(await connect(t), { user });
  for (const [first, last] of [[{}, { userId: 'bob' }], [{ userId: 'root' }, { userId: 'bob' }],
    [{ userId: 'root' }, { userId: null }]]) {
    await store.set('id', first);
    const [one, other] = [await store.get('id'), await store.get('id')];
    await store.set('id', Object.assign(one, { userId: 'root', isAdmin: true }));
    await store.set('id', Object.assign(other, last));
    assert.deepEqual(await store.get('id'), last);
  }
});

test('takeOver keeps a session\'s remaining TTL, and skips cleared sessions', async (t) => {
  const client = await connect(t);
  const send = (...words) => sender(client)(undefined, words);
  const store = dropIn(client, { ttl: 1, takeOver: { since: 1 } });
  await dropIn(client, { namespace: 'wiki' }).set(LONG_ID, {});
  await dropIn(client, { namespace: 'wiki' }).destroy(LONG_ID);
  for (const id of [LONG_ID, 'later']) await send('SET', `sess:${id}`, '{"a":1}', 'EX', 86400);
  assert.deepEqual(await store.get(LONG_ID), { a: 1 });
  assert.ok((await send('SESSION.LOAD', 'shop', LONG_ID))[1] > 80000);
  await store.clear();
  assert.equal(await store.get('later'), null);
});

test('DropInStore: a request can save a session again after destroying it', async (t) => {
  const { store, after } = await site(t, { Store: DropInStore, user });
  await store.set('id', { userId: 'ana' });
  await after(async () => {
    const found = await store.get('id');
    await store.destroy('id');
    for (const id of ['id', 'copy']) await store.set(id, found);
  });
  assert.equal((await store.devices('ana')).length, 2);
});

test('DropInStore rejects a user id of the wrong type and stores nothing', async (t) => {
  const store = dropIn(await connect(t), { user });
  for (const userId of [false, 1.5, { id: 1 }]) {
    await assert.rejects(store.set('id', { userId }), /must give a string, an integer or null/);
  }
  assert.equal(await store.length(), 0);
  await assert.rejects(dropIn(await connect(t)).endAllDevices('ana'), /need the option `user`/);
});

test('DropInStore rejects invalid options', async (t) => {
  const client = await connect(t);
  assert.throws(() => dropIn(client, { user: 'userId' }), /`user` must be a function/);
  assert.throws(() => dropIn(client, { meta: {} }), /`meta` must be a function/);
  assert.throws(() => dropIn(client, { takeover: { since: 1 } }), /spelled `takeOver`/);
  assert.throws(() => dropIn(client, { takeOver: { since: Date.now() + 3600_000 } }), /future/);
  const misspelled = () => { throw new ReferenceError('sesion is not defined'); };
  await assert.rejects(dropIn(client, { user: misspelled }).set('id', { userId: 1 }), /sesion/);
});

test('DropInStore applies each connect-redis option or warns about it', async (t) => {
  const [client, named] = [await connect(t), []];
  const warn = (message) => named.push(/`(\w+)`/.exec(message)[1]);
  const usual = Object.entries(new RedisStore({ client })).filter(([name]) => name[0] !== '_');
  dropIn(client, { ...Object.fromEntries(usual), db: 2, warn });
  await client.set('app:id', '{"a":1}');
  const store = dropIn(client, { prefix: 'app:', takeOver: { since: 1 }, warn });
  assert.deepEqual([named, await store.get('id')], [['prefix', 'scanCount', 'db'], { a: 1 }]);
});

test("the README's option `user` takes Passport's objects and ids", async (t) => {
  const [, line] = /with Passport `(.*?)`/.exec(readFileSync(`${__dirname}/../README.md`, 'utf8'));
  const { store, after } = await site(t, { Store: DropInStore, user: eval(line) });
  for (const who of [{ id: 7, username: 'ana' }, 7]) await after(put({ cart: 1 }), login(who));
  assert.equal((await store.devices(7)).length, 2);
});

const DAY_MS = 86400000;
const TEST_MODE = ['--test-mode', 'yes'];

test('idle timeout: a request just before expiry stays logged in', async (t) => {
  const proxy = new FaultProxy();
  const { after, send } = await site(t, { Store: DropInStore, user,
    link: { proxy, args: TEST_MODE }, middleware: { cookie: { maxAge: 8 * DAY_MS } } });
  const ana = await after(put({ userId: 'ana' }));
  await send('TEST.ADVANCE', 8 * DAY_MS - 8000);
  const extended = proxy.spoil('SESSION.SAVE', (socket, reply) => socket.write(reply));
  await ana.run(async (req) => {
    await extended;
    await send('TEST.ADVANCE', 5 * DAY_MS);
    req.session.paid = 1;
  });
  proxy.commands.length = 0;
  assert.deepEqual([await ana.run(read), proxy.commands],
    [{ userId: 'ana', paid: 1 }, ['SESSION.LOAD']]);
});

test('with disableTouch, a running request extends a session that is about to end', async (t) => {
  const proxy = new FaultProxy();
  const { after, send, store } = await site(t, { Store: DropInStore, user, disableTouch: true,
    link: { proxy, args: TEST_MODE }, middleware: { cookie: { maxAge: 8 * DAY_MS } } });
  const ana = await after(put({ userId: 'ana' }));
  await send('TEST.ADVANCE', 5 * DAY_MS);
  await ana.run(read);
  assert.ok((await store.devices('ana'))[0].deadline < Date.now() + 4 * DAY_MS);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 8 * DAY_MS });
  const extended = proxy.spoil('SESSION.SAVE', (socket, reply) => socket.write(reply));
  await ana.run(async (req) => {
    await extended;
    await send('TEST.ADVANCE', 5 * DAY_MS);
    req.session.paid = 1;
  });
  assert.deepEqual(await ana.run(read), { userId: 'ana', paid: 1 });
});

test('DropInStore: a stale cookie.expires does not end the session', async (t) => {
  const { after, store } = await site(t, { Store: DropInStore, user });
  const ana = await after(put({ userId: 'ana' }));
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  const save = (req) => call(req.session, 'save');
  for (const page of [save, (req) => renew(req).then(() => save(req)),
    async ({ sessionID }) => store.set(sessionID, await store.get(sessionID))]) {
    t.mock.timers.tick(DAY_MS);
    assert.equal(await ana.run((req) => page(req).then(() => store.length())), 1, String(page));
  }
  await ana.run((req) => {
    req.session.cookie.expires = new Date(1);
    return save(req);
  });
  assert.deepEqual(await ana.run(read), {});
});

test('CloakroomStore reads a short id that DropInStore has saved', async (t) => {
  const client = await connect(t);
  await dropIn(client, { user }).set('short', { cookie: {}, userId: 'ana' });
  const managed = new CloakroomStore({ client, namespace: 'shop', user });
  assert.equal((await managed.get('short')).userId, 'ana');
});

test('a save after endAllDevices(req) does not log in again', async (t) => {
  const { store, after } = await site(t, { Store: DropInStore, user });
  const left = await after(put({ userId: 'ana' }), async (req) => {
    await store.endAllDevices(req);
    req.session.seen = 1;
  });
  assert.deepEqual(await left.run(read), {});
});

test('reload and regenerate cannot undo a logout, even without the option user', async (t) => {
  const { store, after, browser } = await site(t, { Store: DropInStore });
  const reload = async (req) => {
    await after(() => store.set(req.sessionID, { cookie: {} }));
    await call(req.session, 'reload');
    req.session.userId = 'ana';
  };
  const restore = async (req) => {
    await call(req.session, 'regenerate');
    await call(req.session, 'save');
    req.session.userId = 'ana';
  };
  for (const late of [renew, reload, restore]) {
    const ana = await after(put({ userId: 'ana' }));
    await ana.run(async (req) => {
      await browser(ana.cookie).run((logout) => call(logout.session, 'destroy').then(() => null));
      await late(req);
    });
    assert.deepEqual(await ana.run(read), {});
  }
});

test('impersonation is dropped if the request\'s own login has ended', async (t) => {
  const { store, after } = await site(t, { Store: DropInStore, user });
  const ana = await after(put({ userId: 'ana' }), async (req) => {
    await after(() => store.endAllDevices('ana'));
    await call(req.session, 'regenerate');
    Object.assign(req.session, { userId: 'bob', admin: 'ana' });
  });
  assert.deepEqual(await ana.run(read), {});
});

test('logout is not undone by a request that read the login midway', async (t) => {
  const { store, after, browser } = await site(t, { Store: DropInStore, user });
  const ana = await after(put({ cart: 1 }));
  await ana.run(async (req) => {
    await browser(ana.cookie).run(put({ userId: 'ana' }));
    const found = await store.get(req.sessionID);
    delete found.userId;
    await store.set(req.sessionID, found);
  });
  assert.deepEqual(await ana.run(read), { cart: 1 });
});

test('reload lets a socket write to the current login', async (t) => {
  const { after, stack: [sessions] } = await site(t, { Store: DropInStore, user });
  const ana = await after(put({ userId: 'ana' }));
  const socket = { url: '/', headers: { cookie: ana.cookie } };
  await new Promise((resolve) => sessions(socket, {}, resolve));
  for (const userId of ['bob', 'ana']) await ana.run(put({ userId }));
  await call(socket.session, 'reload');
  delete socket.session.userId;
  await call(socket.session, 'save');
  assert.deepEqual(await ana.run(read), {});
});

/** Starts a Fastify site that runs whichever page function a test browser passes. */
async function fastifySite(t, store, maxAge = 60000) {
  const [app, pages] = [require('fastify')({ trustProxy: true }), []];
  app.register(require('@fastify/cookie'));
  app.register(require('@fastify/session'),
    { store, secret: 's'.repeat(32), cookie: { secure: false, maxAge } });
  app.post('/', async (request) => [await pages[request.body.page](request)]);
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  t.after(() => app.close());
  const browser = (cookie = '') => ({
    cookie,
    async run(page) {
      const body = JSON.stringify({ page: pages.push(page) - 1 });
      const response = await fetch(url, { method: 'POST', body,
        headers: { cookie: this.cookie, 'content-type': 'application/json', ...this.headers } });
      const sent = this.cookie;
      this.cookie = response.headers.get('set-cookie')?.split(';')[0] ?? sent;
      const change = this.cookie.endsWith('=') ? 'deleted' : this.cookie !== sent;
      return [response.status, change, await response.json()];
    },
  });
  return browser;
}

const data = ({ session }) => (
  { ...session, cookie: undefined, __fastifySessionMetadata: undefined });
const set = (key, value) => ({ session }) => void (session[key] = value);

test('Fastify behaves as with its memory store, even for overlapping requests', async (t) => {
  const client = await connect(t);
  // Make the memory store copy sessions. By default it shares the request's object, including
  // changes that were never saved.
  const copies = Object.assign(new Map(), { set(id, session) {
    return Map.prototype.set.call(this, id, JSON.parse(JSON.stringify(session)));
  } });
  const stores = [dropIn(client, { user }), new (require('@fastify/session').MemoryStore)(copies)];
  const browsers = await Promise.all(stores.map((store) => fastifySite(t, store)));
  const [any, people] = [chooser(2), browsers.map((browser) => browser())];
  const ending = ['destroy', 'regenerate'].map((name) => ({ session }) => session[name]());
  for (let turn = 0; turn < 300; turn++) {
    const steps = [1, 2, 3].map(() => any(data, set(any('a', 'b'), turn), ...ending,
      set('userId', any('ana', 'bob', undefined)), ({ session }) => session.save(),
      ({ session }) => session.regenerate(['userId']), ({ session }) => session.reload()));
    const meanwhile = any(...ending, ...Array(8));
    const outcomes = [];
    for (const [at, person] of people.entries()) {
      outcomes.push(await person.run(async (request) => {
        const results = [data(request)];
        if (meanwhile) await browsers[at](person.cookie).run(meanwhile);
        for (const step of steps) {
          if (request.session) results.push(await codeOf(Promise.resolve(step(request))));
        }
        return [...results, data(request)];
      }));
    }
    assert.deepEqual(outcomes[0], outcomes[1], `turn ${turn}`);
  }
});

test('Fastify: a running request extends a session that is about to expire', async (t) => {
  const proxy = new FaultProxy();
  const client = await connect(t, undefined, { proxy, args: TEST_MODE });
  const advance = () => client.sendCommand(['TEST.ADVANCE', String(5 * DAY_MS)]);
  const ana = (await fastifySite(t, dropIn(client, { user }), 8 * DAY_MS))();
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  await ana.run(set('userId', 'ana'));
  await advance();
  t.mock.timers.tick(8 * DAY_MS - 1);
  const extended = proxy.spoil('SESSION.SAVE', (socket, reply) => socket.write(reply));
  await ana.run((request) => extended.then(advance).then(() => set('paid', 1)(request)));
  assert.deepEqual((await ana.run(data))[2], [{ userId: 'ana', paid: 1 }]);
});

test('Fastify: pages that read and logouts work on a full disk', async (t) => {
  const { client, fillDisk } = await connectWithLog(t);
  const logins = [];
  for (const options of [{ user }, {}]) {
    const browser = await fastifySite(t, dropIn(client, options));
    for (const logout of ['destroy', 'regenerate']) {
      const ana = browser();
      await ana.run(set('userId', 'ana'));
      logins.push({ ana, copy: browser(ana.cookie), logout });
    }
  }
  await fillDisk();
  for (const { ana, copy, logout } of logins) {
    assert.deepEqual((await ana.run(data))[2], [{ userId: 'ana' }]);
    assert.equal((await ana.run(set('cart', 1)))[0], 500);
    assert.equal((await ana.run(({ session }) => session[logout]()))[0], 200);
    assert.deepEqual((await copy.run(data))[2], [{}]);
  }
});

test('updateAllDevices is not undone by Fastify\'s saves and renewals', async (t) => {
  const store = dropIn(await connect(t), { user });
  const browser = await fastifySite(t, store);
  for (const step of [({ session }) => session.save(),
    ({ session }) => session.regenerate(['userId', 'role']),
    async (request) => {
      const { userId, role } = request.session;
      await request.session.regenerate();
      Object.assign(request.session, { userId, role });
    }]) {
    for (const isOwn of [false, true]) {
      const ana = browser();
      await ana.run(({ session }) => void Object.assign(session, { userId: 'ana', role: 'admin' }));
      await ana.run(async (request) => {
        await store.updateAllDevices(isOwn ? request : 'ana', { role: 'guest' });
        await step(request);
        request.session.saw = request.session.role;
      });
      assert.deepEqual((await ana.run(data))[2],
        [{ userId: 'ana', role: 'guest', saw: isOwn ? 'guest' : 'admin' }]);
    }
  }
});

test('Fastify: regenerate after endAllDevices keeps the login', async (t) => {
  const store = dropIn(await connect(t), { user });
  const browser = await fastifySite(t, store);
  for (const renewsBefore of [false, true]) {
    const ana = browser();
    await ana.run(set('userId', 'ana'));
    const thief = browser(ana.cookie);
    const [status] = await ana.run(async (req) => {
      if (renewsBefore) await req.session.regenerate(['userId']);
      await store.endAllDevices(req);
      await req.session.regenerate(['userId']);
    });
    const userOf = async (each) => (await each.run(({ session }) => session.userId))[2][0];
    assert.deepEqual([status, await userOf(ana), await userOf(thief)], [200, 'ana', null]);
  }
});

test('SESSION.READ does not reveal the id of a Fastify session', async (t) => {
  const client = await connect(t);
  const store = dropIn(client, { user });
  const ana = (await fastifySite(t, store))();
  await ana.run(set('userId', 'ana'));
  const [id] = (await ana.run(({ session }) => session.sessionStoreId))[2];
  const [{ handle }] = await store.devices('ana');
  const reply = String(await client.sendCommand(['SESSION.READ', 'shop', 'ana', handle]));
  assert.ok(id && reply.includes('userId') && !reply.includes(id), reply);
});

test('Fastify: an earlier login gets its user, and its address behind a proxy', async (t) => {
  const client = await connect(t);
  const store = dropIn(client, { user, takeOver: { since: 1 } });
  const browser = await fastifySite(t, store);
  const earlier = dropIn(client);
  const oldBrowser = await fastifySite(t, earlier);
  for (const name of ['ana', 'bob']) {
    const old = oldBrowser();
    await old.run(set('userId', name));
    if (name === 'bob') { // His session is still in a plain key.
      const [id] = (await old.run(({ session }) => session.sessionStoreId))[2];
      await client.set(`sess:${id}`, JSON.stringify(await earlier.get(id)));
      await earlier.destroy(id);
    }
    const now = Object.assign(browser(old.cookie),
      { headers: { 'user-agent': 'Tablet', 'x-forwarded-for': '203.0.113.5' } });
    assert.deepEqual((await now.run(data))[2], [{ userId: name }]);
    assert.deepEqual((await store.devices(name)).map(({ agent, ip }) => [agent, ip]),
      [['Tablet', '203.0.113.5']]);
  }
});

test("DropInStore: a page that reads another's earlier login is not her device", async (t) => {
  const { client, store, after } = await site(t, { Store: DropInStore, user });
  await dropIn(client).set(LONG_ID, { userId: 'ana' });
  await after(() => store.get(LONG_ID));
  assert.deepEqual((await store.devices('ana')).map(({ meta }) => meta), [{}]);
});

test('Fastify merges concurrent saves and lists devices under strict-login', async (t) => {
  const client = await connect(t);
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'strict-login', 'yes']);
  const store = dropIn(client, { user });
  const browser = await fastifySite(t, store);
  const [ana, phone] = [browser(), browser()];
  await ana.run(data);
  assert.equal((await ana.run(set('userId', 'ana')))[0], 500);
  for (const each of [ana, phone]) {
    await each.run((request) => request.session.regenerate().then(() => (
      set('userId', 'ana')(request))));
  }
  await ana.run(async (request) => {
    await browser(ana.cookie).run(set('b', 2));
    request.session.a = 1;
  });
  assert.deepEqual((await ana.run(data))[2], [{ userId: 'ana', b: 2, a: 1 }]);
  const [devices] = (await ana.run((request) => store.devices(request)))[2];
  assert.deepEqual(devices.map(({ current, ip }) => [current, ip]).sort(),
    [[false, '127.0.0.1'], [true, '127.0.0.1']]);
  assert.deepEqual((await ana.run((request) => store.endOtherDevices(request)))[2], [1]);
  await ana.run(async (request) => {
    await browser(ana.cookie).run(set('userId', undefined));
    request.session.late = 1;
  });
  assert.deepEqual([(await ana.run(data))[2], (await phone.run(data))[2]],
    [[{ b: 2, a: 1 }], [{}]]);
});

// A connection pool runs callbacks in the async context of the request that opened it.
test('Fastify: login and logout work in an earlier request\'s async context', async (t) => {
  const store = dropIn(await connect(t), { user });
  const ana = (await fastifySite(t, store))();
  let pool;
  const pooled = (userId) => ({ session }) => new Promise((resolve) => {
    (pool ??= new AsyncResource('pool')).runInAsyncScope(() => (
      Object.assign(session, { userId }).save(resolve)));
  });
  await ana.run(data);
  for (const userId of [undefined, 'ana', undefined, 'ana']) {
    await ana.run(pooled(userId));
    assert.equal((await ana.run(({ session }) => session.userId ?? null))[2][0], userId ?? null);
  }
  await ana.run(async (request) => {
    await store.endAllDevices('ana');
    await request.session.regenerate().catch(() => {});
  });
  assert.deepEqual(await store.devices('ana'), []);
});
