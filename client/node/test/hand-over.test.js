// An ordinary request of the managed store for Express has no RequestState. These cases check which
// requests stay ordinary, and that nothing is lost when one is handed over at an awkward moment.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { RequestState } = require('../lib/express/request-state');
const { call, inTurn, login, put, read, site, user } = require('./site');

const fill = put({ userId: 'ana', cart: ['tea'], note: 'a' });

/** Counts the hand-overs of requests that have begun as ordinary ones. */
const handOvers = (t) => t.mock.method(RequestState.prototype, 'resume').mock;

/** Responds, and runs `after` while the response waits for its save. */
const respondThen = (after) => (req, res) => {
  res.json(null);
  return after(req, res);
};

test('pages that read, write or have no session are not handed over', async (t) => {
  for (const rolling of [false, true]) {
    const { after, browser } = await site(t, { user, middleware: { rolling } });
    const ana = await after(fill);
    const resumed = handOvers(t);
    assert.deepEqual(await ana.run((req) => [req.sessionID, req.session.id]), [ana.id, ana.id]);
    assert.equal(ana.headers.has('set-cookie'), rolling);
    await ana.run((req) => {
      req.session.cart.push('milk');
      req.session.count = 1;
      delete req.session.note;
    });
    assert.ok(ana.headers.has('set-cookie'));
    assert.deepEqual(await ana.run(read), { userId: 'ana', cart: ['tea', 'milk'], count: 1 });
    const visitor = browser();
    assert.deepEqual(await visitor.run(read), {});
    assert.equal(visitor.cookie, '');
    assert.equal(resumed.callCount(), 0);
    resumed.restore();
  }
});

test("Passport's pages are not handed over", async (t) => {
  const ana = await (await site(t)).after(login('ana'));
  const resumed = handOvers(t);
  assert.equal(await ana.run(inTurn(put({ count: 1 }), (req) => req.user)), 'ana');
  assert.equal(resumed.callCount(), 0);
});

test('another user is never merged into a login, even if only the JSON names him', async (t) => {
  const { after, store } = await site(t, { user: (data) => data.account?.id });
  const browser = await after(put({ account: { id: 'ana' } }));
  await browser.run((req) => void (req.session.account.toJSON = () => ({ id: 'eve' })));
  assert.deepEqual(await browser.run(read), { account: { id: 'ana' } });
  const { id } = browser;
  await browser.run((req) => void (req.session.account.id = 'bob'));
  assert.notEqual(browser.id, id);
  assert.equal((await store.devices('bob')).length, 1);
});

test('the id that a page reads is the one that the browser gets', async (t) => {
  const { after, browser } = await site(t, { user });
  const ana = await after(fill);
  const idAfter = (data) => inTurn(put(data), (req) => req.sessionID);
  assert.equal(await ana.run(idAfter({ userId: 'bob' })), ana.id);
  const visitor = browser();
  const [first] = await visitor.run((req) => [req.sessionID, fill(req)]);
  assert.equal(first, visitor.id);
});

test('a page that drops its id saves nothing', async (t) => {
  const ana = await (await site(t, { user })).after(fill);
  await ana.run(inTurn(put({ note: 'b' }), (req) => void (req.sessionID = undefined)));
  assert.equal((await ana.run(read)).note, 'a');
});

test("a new lifetime of the cookie is stored, and a cookie's expiry logs out", async (t) => {
  const ana = await (await site(t, { user })).after(fill);
  await ana.run((req) => void (req.session.cookie.maxAge = 120000));
  assert.ok(await ana.run((req) => req.session.cookie.maxAge) > 100000);
  await ana.run((req) => void (req.session.cookie.maxAge = 0));
  assert.deepEqual(await ana.run(read), {});
});

test('saveUninitialized stores the empty session', async (t) => {
  const { after, store } = await site(t, { user, middleware: { saveUninitialized: true } });
  const visitor = await after(() => {});
  assert.ok(await store.get(visitor.id));
});

test('a call that follows the response waits for the running save', async (t) => {
  const ana = await (await site(t, { user })).after(fill);
  let saving;
  await ana.run(inTurn(put({ note: 'b' }), respondThen((req) => {
    req.session.note = 'a';
    saving = call(req.session, 'save');
  })));
  await saving;
  assert.equal((await ana.run(read)).note, 'a');
});

test('a user who is set after the response gets no cookie and no session', async (t) => {
  const ana = await (await site(t, { user })).after(fill);
  const { id } = ana;
  await ana.run(inTurn(put({ note: 'b' }), respondThen(put({ userId: 'bob' }))));
  assert.equal(ana.id, id);
  assert.deepEqual(await ana.run(read), { userId: 'ana', cart: ['tea'], note: 'b' });
});

test('a page that saves extends its cookie, even if a passive mark follows', async (t) => {
  const { after, store } = await site(t, { user, warn() {}, middleware: { rolling: true } });
  const ana = await after(fill);
  await ana.run(inTurn(put({ note: 'b' }), respondThen((req) => store.passive(req))));
  assert.ok(ana.headers.has('set-cookie'));
});

test('a failed save is rolled back, whether or not it was handed over meanwhile', async (t) => {
  const { after, client } = await site(t, { user });
  const ana = await after(fill);
  for (const meanwhile of [() => {}, (req) => void (req.sessionID = ana.id)]) {
    let session;
    await ana.run(inTurn(put({ note: 'b' }), (req) => {
      ({ session } = req);
      t.mock.method(client, 'sendCommand', () => Promise.reject(new Error('OOM no room')),
        { times: 1 });
    }, respondThen(meanwhile)));
    assert.equal(ana.status, 500);
    assert.equal(session.note, 'a');
  }
});

test("a save after another request's logout is dropped, and sends no cookie", async (t) => {
  const { after, store } = await site(t, { user });
  const ana = await after(fill);
  const resumed = handOvers(t);
  await ana.run(inTurn(() => store.endAllDevices('ana'), put({ note: 'b' })));
  assert.deepEqual([ana.status, ana.headers.get('set-cookie')], [200, null]);
  assert.equal(resumed.callCount(), 1);
  assert.deepEqual(await ana.run(read), {});
});
