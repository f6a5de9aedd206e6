// Tests that a page with the id from before a visitor's login may start a session, and only a page.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { Sessions } from 'cloakroom-session/core';
import { isBackgroundRequest } from '../lib/headers.js';
import { sender } from '../lib/link.js';
import { connect } from './server.js';
import { call, inTurn, login, put, read, site } from './site.js';

const PAGE = { accept: 'text/html' };
const ANA = { passport: { user: 'ana' } };
const token = put({ csrf: 'token' });
const save = (req) => call(req.session, 'save');
const markerOf = (id) => (
  `~login:${createHash('sha256').update(`shop\0${id}`).digest('hex')}{${id}}`);

/** Returns functions that make requests to the core, with the given headers or none. */
async function core(t) {
  const client = await connect(t);
  const sessions = new Sessions({ client, namespace: 'shop', secret: 's', bearer: true });
  const open = (id, headers, more) => sessions.open(id, {
    form: { method: 'POST', url: '/login' }, header: headers && ((name) => headers[name]), ...more,
  });
  const startsSession = async (session) => {
    session.data.csrf = 'token';
    return Boolean(await session.commit());
  };
  const visitor = async () => {
    const session = await open();
    await startsSession(session);
    return session.id;
  };
  const send = (...words) => sender(client)(undefined, words);
  const hasMarker = (id) => send('SESSION.PUT', 'shop', markerOf(id), '', 'XX')
    .then(() => false, (error) => error.code === 'NOSESSION');
  return { client, sessions, open, startsSession, visitor, send, hasMarker };
}

test('the headers tell a background request from a page', () => {
  const isBackground = (headers) => isBackgroundRequest((name) => headers[name]);
  const pages = [{}, { accept: '*/*' }, { 'sec-fetch-dest': 'iframe' },
    { ...PAGE, 'sec-fetch-dest': 'empty', 'x-requested-with': 'XMLHttpRequest' }];
  const others = [{ ...PAGE, purpose: 'prefetch' }, { 'sec-purpose': 'prefetch;prerender' },
    { 'sec-fetch-dest': 'empty' }, { 'x-requested-with': 'XMLHttpRequest' },
    { accept: 'application/json' }];
  assert.deepEqual([pages.filter(isBackground), others.filter(isBackground)], [[], others]);
});

test("only a page that arrives after a visitor's login starts a session", async (t) => {
  const { open, startsSession, visitor } = await core(t);
  for (const logsOutFirst of [false, true]) {
    const id = await visitor();
    const [running, owner] = [await open(id, PAGE), await open(id, PAGE)];
    if (logsOutFirst) await owner.logout();
    await owner.login('ana');
    await running.logout();
    assert.equal(await startsSession(running), false, 'it has read the session');
    assert.equal(await startsSession(await open(id)), false, 'its headers are unknown');
    assert.equal(await startsSession(await open(id, { accept: 'image/*' })), false);
    const socket = await open(id, PAGE, { socket: true, canSetCookie: () => true });
    assert.equal(await startsSession(socket), false);
    assert.equal(await startsSession(await open(id, PAGE)), true);
    assert.equal((await open(owner.id)).user, 'ana');
  }
});

test("a renewal, a user's id and a bearer request leave no marker", async (t) => {
  const { open, visitor, hasMarker } = await core(t);
  const logIn = (session) => session.login('ana');
  const [renewed, bearer] = [await visitor(), await visitor()];
  await (await open(renewed, PAGE)).renew();
  await logIn(await open(null, { authorization: `Bearer ${bearer}` }));
  assert.deepEqual([await hasMarker(renewed), await hasMarker(bearer)], [false, false]);
  for (const replace of [logIn, (session) => session.reauth(), (session) => session.login('bob')]) {
    const ana = await open();
    await logIn(ana);
    await replace(await open(ana.id, PAGE));
    assert.equal(await hasMarker(ana.id), false);
  }
});

test('a login stands if the server refuses its marker', async (t) => {
  const { open, visitor, send, hasMarker } = await core(t);
  const id = await visitor();
  await send('ACL', 'SETUSER', 'default', '-session.put');
  const ana = await open(id, PAGE);
  await ana.login('ana');
  assert.deepEqual([(await open(ana.id)).user, await hasMarker(id)], ['ana', false]);
});

// The two commands go out together, so a pool or a retry can deliver the PUT last.
test('a marker ends up as a tombstone even if its DESTROY overtakes its PUT', async (t) => {
  const { client, open, visitor, hasMarker } = await core(t);
  const id = await visitor();
  const ana = await open(id, PAGE);
  const sendCommand = client.sendCommand.bind(client);
  const destroyed = Promise.withResolvers();
  t.mock.method(client, 'sendCommand', async (args, options) => {
    if (args[0] === 'SESSION.PUT') await destroyed.promise;
    const reply = await sendCommand(args, options);
    if (args[0] === 'SESSION.DESTROY') destroyed.resolve();
    return reply;
  });
  await ana.login('ana');
  assert.equal(await hasMarker(id), true);
});

test('a late page that has started a session still joins its duplicate login', async (t) => {
  const { sessions, open, startsSession, visitor } = await core(t);
  const id = await visitor();
  const first = await open(id, PAGE);
  await first.login('ana');
  const [second, other] = [await open(id, PAGE), await open(id, PAGE)];
  for (const late of [second, other]) {
    late.data.lang = 'pt';
    await startsSession(late);
  }
  const lateId = second.id;
  await second.login('ana');
  await other.login('bob');
  assert.deepEqual([second.id, (await sessions.devices('ana')).length], [first.id, 1]);
  assert.deepEqual([(await open(first.id)).data.lang, (await open(lateId)).id], ['pt', null]);
  assert.equal((await open(other.id)).user, 'bob');
});

test('Express: a late page gets its session, however it responds', async (t) => {
  const writeHead = (req, res) => void res.writeHead(200);
  const flush = (req, res) => void res.flushHeaders();
  const regenerate = (req) => call(req.session, 'regenerate');
  for (const [saveUninitialized, pages] of [
    [false, [token, inTurn(token, save), inTurn(regenerate, token), inTurn(token, writeHead),
      inTurn(token, flush), inTurn(token, save, (req) => call(req.session, 'reload'))]],
    [true, [read, writeHead]],
  ]) {
    const made = await site(t, { middleware: { saveUninitialized } });
    const owner = await made.after(put({ cart: 1 }));
    const { cookie } = owner;
    await owner.run(login('ana'));
    for (const page of pages) {
      const late = made.browser(cookie);
      await late.run(page);
      const stored = await made.store.get(late.id);
      assert.ok(stored, `page ${pages.indexOf(page)}`);
      assert.equal(stored.csrf, saveUninitialized ? undefined : 'token');
    }
    assert.deepEqual(await owner.run(read), { cart: 1, ...ANA });
  }
});

test('Express: a late login joins its duplicate, whatever it has done before', async (t) => {
  const made = await site(t);
  for (const before of [inTurn(token, save), (req) => req.sessionID,
    (req) => made.store.increment(req, 'n')]) {
    await made.store.clear();
    const first = Object.assign(await made.after(put({ cart: 1 })), { path: 'login' });
    const second = Object.assign(made.browser(first.cookie), { path: 'login' });
    for (const each of [first, second]) await each.run(inTurn(before, login('ana')));
    assert.deepEqual([second.id, await made.store.length()], [first.id, 1]);
  }
});
