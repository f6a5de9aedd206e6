// The forms of the option `impersonator` that declare a plugin's "log in as": a nested key, and a
// key with a function.
'use strict';
const assert = require('node:assert/strict');
const { test } = require('node:test');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { connect } = require('./server');
const { call, codeOf, inTurn, login, put, read, site, user } = require('./site');

const ofPassport = (data) => data.passport?.user;
const TICKET = { key: 'ticket', id: (ticket) => ticket.by };
const save = (req) => codeOf(call(req.session, 'save'));
const actors = async (store, id) => (await store.devices(id)).map(({ actingAs }) => actingAs);

/** A plugin that logs the customer in, and only then notes who was logged in before. */
const actAs = (id, options = {}) => async (req) => {
  const by = req.user;
  await call(req, 'login', id, options);
  req.session.ticket = { by };
};

for (const Store of [CloakroomStore, DropInStore]) {
  test(`${Store.name}: of a nested key, a logout or login removes only the leaf`, async (t) => {
    const { after, store } = await site(t,
      { Store, user: ofPassport, impersonator: ['auth', 'employee'] });
    const enter = put({ passport: { user: 'ana' }, auth: { employee: 'sam', theme: 'dark' } });
    for (const leave of [put({ passport: {} }), login('bob')]) {
      const sam = await after(login('sam'), enter);
      assert.deepEqual([await actors(store, 'sam'), await actors(store, 'ana')], [['ana'], []]);
      await sam.run(leave);
      assert.deepEqual([(await sam.run(read)).auth, await actors(store, 'sam')],
        [{ theme: 'dark' }, []]);
    }
    const odd = await after(login('eve'), put({ auth: 'no object' }));
    assert.equal(await odd.run((req) => req.user), 'eve');
    await assert.rejects(store.updateAllDevices('sam', { auth: {} }), /reserved/);
  });

  for (const [passport, options] of [['passport', {}], ['passport', { keepSessionInfo: true }],
    ['passport-0.5', {}]]) {
    const name = `${Store.name} with ${passport} ${JSON.stringify(options)}`;
    test(`${name}: a plugin may write its key after the login`, async (t) => {
      const { after, browser, send, store } = await site(t,
        { Store, passport, user: ofPassport, impersonator: TICKET });
      await send('SESSION.POLICY', 'shop', 'SET', 'max', '1');
      const [ana, sam] = [await after(login('ana')), await after(login('sam'))];
      for (const id of ['ana', 'bob']) {
        const copy = browser(sam.cookie);
        await sam.run(actAs(id, options));
        assert.deepEqual(await sam.run(read), { passport: { user: id }, ticket: { by: 'sam' } });
        assert.deepEqual([await actors(store, 'sam'), await actors(store, 'bob')], [[id], []]);
        if (Store === CloakroomStore) assert.deepEqual(await copy.run(read), {});
      }
      await sam.run(async (req) => {
        await call(req, 'login', 'ana', options);
        req.session.ticket = { by: 'sam' };
      });
      assert.deepEqual(await actors(store, 'sam'), ['ana']);
      await send('SESSION.BLOCK', 'shop', 'sam');
      assert.deepEqual([await sam.run(read), await ana.run((req) => req.user)], [{}, 'ana']);
    });

    test(`${name}: a login without a new key is a password login`, async (t) => {
      const { after, store } = await site(t,
        { Store, passport, user: ofPassport, impersonator: TICKET });
      const sam = await after(login('sam'), actAs('ana'));
      await sam.run((req) => call(req, 'login', 'bob', options));
      assert.deepEqual(await sam.run(read), { passport: { user: 'bob' } });
      assert.deepEqual([await actors(store, 'sam'), await actors(store, 'bob')], [[], [null]]);
    });
  }

  test(`${Store.name}: only a login over another user waits, and only with id`, async (t) => {
    for (const impersonator of ['ticket', TICKET]) {
      const { after, send, store } = await site(t, { Store, user: ofPassport, impersonator });
      await send('SESSION.BLOCK', 'shop', 'eve');
      const tryEve = (req) => codeOf(login('eve')(req)).then((code) => {
        if (code !== 'ok') req.session = null;
        return code;
      });
      assert.equal(await (await after(put({ cart: 1 }))).run(tryEve), 'BLOCKED');
      const sam = await after(login('sam'));
      const idsOfSam = async (req) => [req.sessionID, (await store.devices('sam')).length];
      const [id, count] = await sam.run(inTurn(login('sam'), idsOfSam));
      assert.deepEqual([id, count], [sam.id, 1]);
      let code;
      const shown = await sam.run(async (req) => (code = await tryEve(req)));
      assert.deepEqual([code, shown], [impersonator === TICKET ? 'ok' : 'BLOCKED', 'BLOCKED']);
    }
  });

  test(`${Store.name}: a device call stores a login that waits`, async (t) => {
    const { after, store } = await site(t, { Store, user: ofPassport, impersonator: TICKET });
    const listed = await (await after(login('sam'))).run(
      inTurn(login('bob'), (req) => store.devices(req)));
    assert.deepEqual(listed.map(({ current }) => current), [true]);
    const ana = await after(login('sam'), inTurn(login('ana'), (req) => store.endAllDevices(req)));
    assert.deepEqual([await ana.run(read), await actors(store, 'ana')], [{}, []]);
  });

  test(`${Store.name}: a function that finds no id logs no customer in`, async (t) => {
    let id = TICKET.id;
    const warnings = [];
    const { after, store } = await site(t, {
      Store, user: ofPassport, impersonator: { key: 'ticket', id: (ticket) => id(ticket) },
      warn: (text) => warnings.push(text),
    });
    const fail = () => { throw new RangeError('a value'); };
    for (const broken of [() => undefined, () => '', () => ({}), () => true, fail, () => 'eve']) {
      id = TICKET.id;
      const acting = await after(login('sam'), actAs('ana'));
      id = broken;
      assert.deepEqual(await acting.run(read), {}, String(broken));
      const sam = await after(login('sam'));
      const drop = (req) => save(req).finally(() => { req.session = null; });
      assert.equal(await sam.run(inTurn(actAs('ana'), drop)), 'USERMISMATCH', String(broken));
      assert.deepEqual([await actors(store, 'sam'), await actors(store, 'ana')], [[], []]);
    }
    assert.match(warnings.join('\n'), /^[^\n]*`impersonator.id` has thrown: RangeError$/);
  });

  test(`${Store.name}: a key that names nobody leaves a user's own session alone`, async (t) => {
    const { after, store } = await site(t, { Store, user, impersonator: TICKET });
    const ana = await after(put({ userId: 'ana', ticket: {} }), put({ cart: 1 }));
    assert.deepEqual([await ana.run(read), await actors(store, 'ana')],
      [{ userId: 'ana', ticket: {}, cart: 1 }, [null]]);
  });

  test(`${Store.name} rejects invalid forms of the option`, async (t) => {
    const client = await connect(t);
    const id = String;
    for (const impersonator of ['', null, 1, [], ['a', ''], ['a', id], ['__proto__', 'a'], { id },
      { key: 'a' }, { key: 'a', id: 'b' }, { key: 'a', id, ids: id },
      { key: 'a', id: async () => 1 }]) {
      assert.throws(() => new Store({ client, namespace: 'shop', user, impersonator }),
        { name: 'TypeError', message: /`impersonator.* must be/ });
    }
  });
}

test('CloakroomStore: a reload keeps a login that waits', async (t) => {
  const { after, store } = await site(t, { impersonator: TICKET });
  await after(login('sam'), inTurn(login('bob'), (req) => call(req.session, 'reload')));
  assert.deepEqual([await actors(store, 'sam'), await actors(store, 'bob')], [[], [null]]);
});

test("Fastify with DropInStore: a plugin may write its key after Passport's login", async (t) => {
  const client = await connect(t);
  const store = new DropInStore(
    { client, namespace: 'shop', user: (data) => data.passport, impersonator: TICKET });
  const passport = new (require('@fastify/passport').Authenticator)();
  passport.registerUserSerializer(async (id) => id);
  const app = require('fastify')().register(require('@fastify/cookie')).register(
    require('@fastify/session'), { store, secret: 's'.repeat(32), cookie: { secure: false } });
  app.register(passport.initialize()).post('/:id', async (request) => {
    await request.logIn(request.params.id);
    if (request.query.by) request.session.ticket = { by: request.query.by };
    return '';
  });
  let cookies = {};
  for (const [url, expected] of [['/sam', [null]], ['/ana?by=sam', ['ana']],
    ['/bob?by=ana', ['bob']], ['/sam', [null]]]) {
    const response = await app.inject({ method: 'POST', url, cookies });
    cookies = Object.fromEntries(response.cookies.map(({ name, value }) => [name, value]));
    assert.deepEqual([await actors(store, 'sam'), await actors(store, 'ana')], [expected, []], url);
  }
});
