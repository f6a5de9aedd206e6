// Tests logins, ids and responses, with both versions of Express.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { UNDO } = require('../lib/core/fields');
const { slotOf } = require('../lib/ids');
const { record } = require('../lib/link');
const { call, codeOf, inTurn, login, put, read, renew, site } = require('./site');

const ANA = { passport: { user: 'ana' } };
const flush = (req, res) => res.flushHeaders();

function both(name, check, options) {
  for (const express of ['express-4', 'express']) {
    test(`${name} (${express})`, async (t) => check(await site(t, { express, ...options })));
  }
}

both('res.end freezes the response and its session', async ({ browser, after }) => {
  for (const each of [browser(), await after(put({ failures: 0 }))]) {
    let late;
    const body = await each.run((req, res) => {
      req.session.failures = 1;
      res.status(401).json('wrong');
      Object.assign(req.session, ANA);
      late = Promise.all([login('ana'), async () => res.status(200).set('X-Token', 't').json('in')]
        .map((step) => codeOf(step(req))));
    });
    assert.deepEqual([each.status, body, each.headers.has('x-token')], [401, 'wrong', false]);
    assert.deepEqual(await late, ['NOCOOKIE', 'ERR_HTTP_HEADERS_SENT']);
    assert.deepEqual(await each.run(read), { failures: 1 });
  }
});

for (const passport of ['passport', 'passport-0.5']) {
  both(`a second login with ${passport} has no grace`, async ({ store, browser, after }) => {
    const ana = await after(login('ana'));
    const [{ handle }] = await store.devices('ana');
    const old = [browser(ana.cookie)];
    await ana.run(renew);
    old.push(browser(ana.cookie));
    await ana.run(login('ana'));
    for (const each of old) assert.deepEqual(await each.run(read), {});
    assert.deepEqual((await store.devices('ana')).map((each) => each.handle), [handle]);
  }, { passport });
}

both('grace period: the old id sees no data from the renewal', async ({ browser, after }) => {
  const before = { ...ANA, role: 'guest', needsCode: true };
  const ana = await after(put(before));
  const old = browser(ana.cookie);
  await ana.run(inTurn(renew, put({ role: 'admin', needsCode: undefined, sudo: true })));
  await ana.run(renew);
  await old.run(put({ cart: 1 }));
  assert.deepEqual(await old.run(read), { ...before, cart: 1 });
  assert.deepEqual(await ana.run(read), { ...ANA, role: 'admin', sudo: true, cart: 1 });
});

both("renewal hides its changes despite clock skew", async ({ browser, after, send }) => {
  const ana = await after(login('ana'));
  const old = browser(ana.cookie);
  await ana.run(inTurn(renew, put({ sudo: true })));
  const undo = (await send('SESSION.GET', ana.id, 'FIELDS', 1, UNDO, 'BRIEF'))[3];
  await send('SESSION.SET', ana.id, 'FIELDS', 1, UNDO, undo.replace(/"until":\d+/, '"until":1'));
  assert.deepEqual(await old.run(read), ANA);
}, { graceMs: 600000 });

both('grace period: an old id never regains a removed role', async ({ browser, after }) => {
  const ana = await after(put({ ...ANA, role: 'admin' }));
  const old = [];
  for (const role of ['guest', 'guest', 'cook', 'owner']) {
    old.push(browser(ana.cookie));
    await ana.run(inTurn(renew, put({ role })));
  }
  assert.deepEqual(await Promise.all(old.map((each) => each.run((req) => req.session.role))),
    ['admin', 'guest', 'guest', 'cook']);
}, { graceMs: 600000 });

both('save removes only expired grace-period data', async ({ browser, after, send }) => {
  const ana = await after(login('ana'));
  const expire = () => send('SESSION.SET', ana.id, 'FIELDS', 1, UNDO, '[{"until":1}]');
  await expire();
  const old = browser(ana.cookie);
  await old.run(inTurn(() => ana.run(inTurn(renew, put({ sudo: true }))), put({ cart: 1 })));
  assert.deepEqual(await old.run(read), { ...ANA, cart: 1 });
  await expire();
  await ana.run(put({ cart: 2 }));
  assert.ok(!(await send('SESSION.GET', ana.id, 'BRIEF')).includes(UNDO));
}, { graceMs: 600000 });

both('reauth grants nothing to a concurrent renewal', async ({ store, browser, after }) => {
  for (const announce of [login('ana'), (req) => store.reauth(req)]) {
    const ana = await after(login('ana'));
    const other = browser(ana.cookie);
    await ana.run(inTurn(() => other.run(renew), renew, put({ sudo: true }), announce));
    assert.equal((await other.run(read)).sudo, undefined);
  }
});

both('reauth replaces the id of an anonymous session too', async ({ store, browser, after }) => {
  const ana = await after(put({ pending: 'ana' }));
  const old = browser(ana.cookie);
  await ana.run(inTurn((req) => store.reauth(req), put({ factor: true })));
  assert.deepEqual([await ana.run(read), await old.run(read)],
    [{ pending: 'ana', factor: true }, {}]);
});

both('increment shows an old id nothing that a renewal hid', async ({ store, browser, after }) => {
  const add = (key) => (req) => store.increment(req, key);
  const ana = await after(put({ ...ANA, credit: 1, tries: 1 }));
  const old = browser(ana.cookie);
  const grant = inTurn(renew, put({ code: 4711 }), (req) => store.increment(req, 'credit', 100));
  assert.equal(await old.run(inTurn(() => ana.run(grant), add('code'))), 1);
  await ana.run(add('tries'));
  assert.deepEqual([await old.run(add('credit')), await old.run(add('tries'))], [2, 3]);
  assert.deepEqual(await old.run(read), { ...ANA, credit: 1, tries: 3 });
}, { graceMs: 600000 });

both('a replaced id sets no cookie, and is no reuse', async ({ store, browser, after, send }) => {
  await send('SESSION.POLICY', 'shop', 'SET', 'on-reuse', 'revoke');
  const flash = put({ flash: 'bye' });
  const head = (req, res) => void res.writeHead(200);
  for (const start of [put({ cart: 1 }), login('ana')]) {
    for (const page of [flash, inTurn(flash, head), inTurn(renew, flash), inTurn(renew, flush),
      (req) => store.increment(req, 'n'), inTurn((req) => call(req, 'logout'), flash),
      (req) => { req.session = null; }]) {
      const ana = await after(start);
      const [slow, late] = [browser(ana.cookie), browser(ana.cookie)];
      late.ownHeaders = { 'sec-fetch-dest': 'empty' }; // A page may start a session.
      await slow.open(inTurn(() => ana.run(login('ana')), page)).catch(() => {});
      await late.open(page);
      const cookies = [slow, late].map(({ headers }) => headers?.get('set-cookie') ?? null);
      assert.deepEqual([...cookies, (await ana.run(read)).passport], [null, null, ANA.passport]);
    }
  }
}, { middleware: { saveUninitialized: true, unset: 'destroy' } });

both("Passport's logout leaves the cookie alone if it ends nothing", async ({ store, after }) => {
  const ana = await after(login('ana'), () => store.endAllDevices('ana'),
    (req) => call(req, 'logout'));
  assert.deepEqual([ana.status, ana.headers.get('set-cookie')], [200, null]);
});

both('a response and its cookie arrive although the route throws afterwards', async ({ after }) => {
  const ana = await after(put({ cart: 1 }));
  assert.equal(await ana.run(inTurn(put(ANA), (req, res) => res.json('one').json('two'))), 'one');
  assert.deepEqual(await ana.run(read), { ...ANA, cart: 1 });
});

both('a save without changes reports that the login has ended', async ({ store, after }) => {
  const ana = await after(login('ana'));
  const save = (req) => call(req.session, 'save');
  assert.equal(await ana.run(inTurn(() => store.endAllDevices('ana'), put(ANA), save)),
    'NOSESSION');
});

both("a response need not wait for Passport's logout", async ({ after }) => {
  for (const start of [read, put({ cart: 1 }), login('ana')]) {
    let result;
    const each = await after(start, (req) => { result = codeOf(call(req, 'logout')); });
    assert.deepEqual([each.status, await result, await each.run(read)], [200, 'ok', {}]);
  }
});

both('generate replaces the id', async ({ store, after }) => {
  const each = await after(put({ cart: 1 }));
  const { id } = each;
  await each.run(inTurn((req) => store.generate(req), put({ admin: true })));
  assert.deepEqual([await store.get(id), await each.run(read)], [null, { admin: true }]);
});

both('login works after the same request has ended its session', async ({ store, after }) => {
  const ana = await after(login('ana'));
  for (const end of [() => store.endAllDevices('ana'), () => store.clear(),
    (req) => store.endAllDevices(req), (req) => store.destroy(req.sessionID),
    (req) => call(req, 'logout')]) {
    await ana.run(inTurn(end, login('ana')));
    assert.deepEqual([await ana.run(read), await store.length()], [ANA, 1]);
  }
  assert.equal(await ana.run(inTurn(() => store.endAllDevices('ana'), renew)), 'NOSESSION');
});

both('endAllDevices still finds the user after session.destroy', async ({ store, after }) => {
  const [ana] = [await after(login('ana')), await after(login('ana'))];
  assert.equal(await ana.run((r) => call(r.session, 'destroy')
    .then(() => store.endAllDevices(r))), 1);
});

both('the session id that a page sees matches the cookie', async ({ after }) => {
  for (const start of [read, put({ cart: 1 }), login('bob')]) {
    for (const [first, last] of [[login('ana'), read], [put(ANA), read], [renew, put(ANA)],
      [renew, put({ a: 1 })], [(req) => call(req.session, 'regenerate'), read]]) {
      const each = await after(start);
      let seen;
      await each.run(inTurn(first, (req) => { seen = [req.sessionID, req.session.id]; }, last));
      assert.deepEqual([...seen, await each.run((req) => req.sessionID)], Array(3).fill(each.id));
    }
    for (const page of [login('ana'), put(ANA), inTurn(renew, put(ANA))]) {
      assert.equal(slotOf((await after(start, page)).id), slotOf('ana'));
    }
  }
});

both('regenerate has replaced the id when it calls back', async ({ store, after }) => {
  for (const each of [await after(put({ cart: 1 })), await after(login('ana'))]) {
    assert.equal(await each.run(inTurn(renew, () => store.get(each.id))), null);
  }
}, { graceMs: 0 });

both('login with session: false stores nothing', async ({ store, after }) => {
  const api = await after((req) => call(req, 'login', 'ana', { session: false }));
  assert.deepEqual([api.cookie, await store.length()], ['', 0]);
});

both('unsetting req.sessionID prevents the save', async ({ store, after }) => {
  await after(inTurn(put({ cart: 1 }), (req) => { req.sessionID = undefined; }));
  assert.equal(await store.length(), 0);
});

both('a stream can write and log out, but gets no new id', async ({ after }) => {
  const ana = await after(login('ana'));
  for (const step of [login('bob'), renew]) {
    assert.equal(await ana.run(inTurn(flush, (req) => codeOf(step(req)))), 'NOCOOKIE');
  }
  await ana.run(inTurn(renew, flush, put({ cart: 1 })));
  assert.deepEqual(await ana.run(read), { ...ANA, cart: 1 });
  await ana.run(inTurn(flush, (req) => call(req, 'logout')));
  assert.deepEqual(await ana.run(read), {});
});

both('session limit: a rejected login keeps the previous session', async ({ after, send }) => {
  await send('SESSION.POLICY', 'shop', 'SET', 'max', 1, 'on-limit', 'reject');
  await after(login('ana'));
  for (const data of [{ cart: 1 }, { passport: { user: 'bob' } }]) {
    const each = await after(put(data));
    for (const page of [login('ana'), inTurn(renew, put(ANA))]) {
      assert.deepEqual([await each.run(page), await each.run(read)], ['SESSLIMIT', data]);
    }
    for (const writeHeaders of [flush, (req, res) => void res.writeHead(302)]) {
      await assert.rejects(each.run(inTurn(put(ANA), writeHeaders)));
      assert.deepEqual(await each.run(read), data);
    }
  }
});

both('concurrent store calls in one request run in order', async ({ store, after }) => {
  const ana = await after((req) => Promise.all([1, 2, 3].map((n) => store.increment(req, 'n', n))),
    (req) => {
      store.increment(req, 'n');
      Object.assign(req.session, ANA).save();
      req.session.cart = 1;
    });
  assert.deepEqual(await ana.run(read), { ...ANA, n: 7, cart: 1 });
  await ana.run((req) => void req.session.regenerate());
  assert.equal(await store.length(), 0);
});

both('the absolute timeout applies only to logged-in sessions', async ({ after, send }) => {
  const each = await after(put({ cart: 1 }));
  const days = async () => (record(await send('SESSION.GET', each.id)).abs - Date.now()) / 864e5;
  assert.ok(await days() > 3000);
  await each.run(login('ana'));
  assert.equal(Math.round(await days()), 30);
  await each.run(put({ passport: undefined }));
  assert.ok(await days() > 3000);
});

both('the option user may throw for an anonymous session', async ({ store, after }) => {
  const ana = await after(read, put({ cart: 1 }), flush, put({ me: { id: { toJSON: () => 7 } } }));
  assert.deepEqual(await ana.run(read), { cart: 1, me: { id: 7 } });
  assert.equal((await store.devices(7)).length, 1);
}, { user: (data) => data.me.id });

both('data that cannot be stored fail the request', async ({ after }) => {
  const each = await after(put({ cart: 1 }));
  assert.match(await each.run(put({ big: 1n })), /BigInt/);
  assert.match(await each.run(put({ passport: { user: {} } })), /no id/);
  await each.run(put({ '.newest': 'x' }));
  assert.deepEqual(await each.run(read), { cart: 1 });
});

test('the methods of the store return promises', async (t) => {
  const { store, send } = await site(t);
  const id = 'an id of the application';
  await store.set(id, { cookie: { expires: new Date(Date.now() + 60000) }, cart: 1 });
  await store.touch(id, { cookie: { originalMaxAge: 864e5 } });
  const { deadline, seen } = record(await send('SESSION.GET', id));
  assert.deepEqual([deadline - seen, (await store.get(id)).cart], [864e5, 1]);
  await store.destroy(id);
  await store.touch(id, { cookie: {} });
  assert.equal(await codeOf(store.set(id, { cookie: {} })), 'NOSESSION');
  assert.equal(await store.get(id), null);
});
