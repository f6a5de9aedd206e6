// Compares the Better Auth plugin with the same application using database sessions.
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { oauthProvider } from '@better-auth/oauth-provider';
import { betterAuth } from 'better-auth';
import { memoryAdapter } from 'better-auth/adapters/memory';
import { getSchema } from 'better-auth/db';
import { admin, anonymous, bearer, jwt, multiSession, twoFactor } from 'better-auth/plugins';
import { cloakroom } from 'cloakroom-session/better-auth';
import { Sessions } from 'cloakroom-session/core';
import { connect, connectWithLog } from './server.js';

const ORIGIN = 'http://127.0.0.1';
const USERS = ['ana', 'bob', 'root'];
const DAY_MS = 86400000;

/**
 * Adds to database sessions what the plugin adds: an impersonation ends with the employee's own
 * session, and with the browser's next sign-out or login. Call the result after each change.
 */
function endingImpersonations(tables) {
  const [links, customers, known] = [new Map(), new Map(), new Set()];
  return (cookie, path) => {
    const valueOf = (name) => RegExp(`auth\\.${name}=([\\w-]+)`).exec(cookie)?.[1];
    const own = valueOf('admin_session');
    if (path === '/sign-out') customers.delete(own);
    for (const { token, userId, impersonatedBy } of tables.session) {
      if (known.has(token)) continue;
      known.add(token);
      if (impersonatedBy) links.set(token, valueOf('session_token'));
      customers.set(links.get(token) ?? own, impersonatedBy && userId);
    }
    const isLive = (row) => row && (!row.impersonatedBy
      || (customers.get(links.get(row.token)) === row.userId
        && isLive(tables.session.find(({ token }) => token === links.get(row.token)))));
    tables.session = tables.session.filter(isLive);
  };
}

/** Creates a Better Auth application. Without a client, it keeps sessions in its database. */
async function application(client, { plugins = [], label, ...options } = {}) {
  const store = client && cloakroom({ client, namespace: 'shop', label });
  const tables = { user: [], session: [], account: [], verification: [], twoFactor: [] };
  for (const name of plugins.flatMap(({ schema }) => Object.keys(schema))) tables[name] ??= [];
  const deleted = [];
  const endImpersonations = endingImpersonations(tables);
  const auth = betterAuth({
    baseURL: ORIGIN, secret: 'made up for the tests, and long enough', logger: { disabled: true },
    telemetry: { enabled: false }, database: memoryAdapter(tables),
    emailAndPassword: {
      enabled: true, autoSignIn: false,
      password: { hash: async (text) => text, verify: async (it) => it.hash === it.password },
    },
    session: {
      additionalFields: {
        theme: { type: 'string', required: false, defaultValue: 'light' },
        secret: { type: 'string', required: false, defaultValue: 'hidden', returned: false },
      },
    },
    databaseHooks: {
      user: { create: { before: async (user) => ({ data: { id: user.name } }) } },
      // An impersonation that ends with the employee's session runs no hook.
      session: {
        create: { after: async (_, request) => endImpersonations(request?.headers?.get('cookie')) },
        delete: { after: async (row) => void (row.impersonatedBy || deleted.push(row.userId)) },
      },
    },
    plugins: [admin({ adminUserIds: ['root'] }), bearer(), multiSession(),
      twoFactor({ skipVerificationOnEnable: true }),
      ...(client ? [store] : []), ...plugins],
    ...options,
  });
  const account = (name) => ({ name, email: `${name}@example.org`, password: 'for the tests' });
  for (const name of USERS) await auth.api.signUpEmail({ body: account(name) });

  function browser(agent) {
    const jar = new Map();
    const call = async (path, body, headers) => {
      const cookie = [...jar].map((pair) => pair.join('=')).join('; ');
      const response = await auth.handler(new Request(`${ORIGIN}/api/auth${path}`, {
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
        headers: {
          cookie, origin: ORIGIN, 'content-type': 'application/json', 'user-agent': agent,
          ...headers,
        },
      }));
      for (const line of response.headers.getSetCookie()) {
        const [, name, value] = /^([^=]+)=([^;]*)/.exec(line);
        if (value) jar.set(name, value);
        else jar.delete(name);
      }
      endImpersonations(cookie, path);
      return { status: response.status, body: await response.json().catch(() => null) };
    };
    return Object.assign(call, {
      jar,
      login: (name, more) => call('/sign-in/email', { ...account(name), ...more }),
      session: async () => (await call('/get-session')).body?.session,
      list: async (path = '/list-sessions') => [(await call(path)).body].flat().filter(Boolean),
    });
  }
  return { auth, store, tables, deleted, browser };
}

const nth = (list, n) => list[n % list.length] ?? {};
const byAge = (sessions) => sessions.sort((a, b) => a.createdAt?.localeCompare(b.createdAt));

/** Runs a step as admin. One call in four skips the login, to test rejections. */
const asAdmin = (step) => async (call, user, n) => {
  if (n % 4) await call.login('root');
  return step(call, user, n);
};

// The steps of the random test. Each takes a browser, a user and a random number.
const STEPS = [
  ...Array(4).fill((call, user, n) => call.login(user, { rememberMe: n % 3 > 0 })),
  (call) => call('/sign-out', {}),
  (call) => call('/revoke-other-sessions', {}),
  (call) => call('/revoke-sessions', {}),
  (call, user, n) => call('/update-session', { theme: `theme ${n}` }),
  (call) => call('/change-password',
    { currentPassword: 'for the tests', newPassword: 'for the tests', revokeOtherSessions: true }),
  async (call, user, n) => (
    call('/revoke-session', { token: nth(byAge(await call.list()), n).token ?? '' })),
  async (call) => call('/get-session', undefined,
    { cookie: '', authorization: `Bearer ${(await call.session())?.token}` }),
  ...['set-active', 'revoke'].map((name) => async (call, user, n) => {
    const { session } = nth(await call.list('/multi-session/list-device-sessions'), n);
    return call(`/multi-session/${name}`, { sessionToken: session?.token ?? '' });
  }),
  ...['impersonate-user', 'revoke-user-sessions', 'ban-user', 'unban-user']
    .map((name) => asAdmin((call, userId) => call(`/admin/${name}`, { userId }))),
  asAdmin(async (call, userId) => {
    await call('/admin/impersonate-user', { userId });
    return call('/admin/stop-impersonating', {});
  }),
  asAdmin(async (call, userId, n) => {
    const { sessions = [] } = (await call('/admin/list-user-sessions', { userId })).body ?? {};
    const sessionToken = nth(byAge(sessions), n).token ?? '';
    return call('/admin/revoke-user-session', { sessionToken });
  }),
];

/** Normalizes results: drops random ids, and treats SQL's null as a missing value. */
const comparable = (value) => JSON.parse(JSON.stringify(value, (key, each) => (
  ['id', 'token'].includes(key) ? typeof each : each ?? undefined)));

test('Better Auth: random calls give the same results as database sessions', async (t) => {
  let seed = Number(process.env.CLOAKROOM_SIM_SEED ?? 1);
  const draw = (count) => (seed = (seed * 48271) % 2147483647) % count;
  const apps = [await application(), await application(await connect(t))];
  const browsers = apps.map((app) => ['a', 'b', 'c'].map(app.browser));
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  const succeeded = new Set();
  for (let i = 0; i < 200; i++) {
    const [at, step, user, n] = [draw(3), STEPS[draw(STEPS.length)], USERS[draw(3)], draw(60)];
    t.mock.timers.tick(n ? 1 : DAY_MS); // After a day, Better Auth extends a session.
    const [usual, ours] = await Promise.all(browsers.map(async (all, side) => {
      const result = await step(all[at], user, n);
      delete result.body?.user?.createdAt;
      const seen = [byAge(await all[at].list())];
      for (const call of all) seen.push(await call.session());
      const cookies = [...all[at].jar.keys()].map((name) => name.split('_multi')[0]).sort();
      return comparable({ status: result.status, code: result.body?.code, seen, cookies,
        deleted: apps[side].deleted.splice(0).sort() });
    }));
    assert.deepEqual(ours, usual, `step ${i}: ${step}`);
    if (ours.status === 200) succeeded.add(step);
  }
  assert.deepEqual(STEPS.filter((step) => !succeeded.has(step)).map(String), []);
  assert.deepEqual(apps[1].tables.session, []);
});

test('Better Auth: concurrent logins are all listed, and all revoked', async (t) => {
  const { browser } = await application(await connect(t));
  const [own, ...others] = Array.from({ length: 11 }, (_, n) => browser(`device ${n}`));
  await Promise.all([own, ...others].map((call) => call.login('ana')));
  assert.equal((await own.list()).length, 11);
  await own('/revoke-other-sessions', {});
  assert.deepEqual((await own.list()).map(({ id }) => id), [(await own.session()).id]);
  for (const call of others) assert.equal(await call.session(), undefined);
});

test('Better Auth: a late refresh does not undo a sign-out', async (t) => {
  let beforeUpdate = () => {};
  const { browser } = await application(await connect(t), {
    session: { updateAge: 0 },
    databaseHooks: { session: { update: { before: async () => void await beforeUpdate() } } },
  });
  const [call, copy] = [browser('a'), browser('a')];
  const { token } = (await call.login('ana')).body;
  beforeUpdate = () => call('/sign-out', {});
  const asBearer = () => copy('/get-session', undefined, { authorization: `Bearer ${token}` });
  assert.equal((await asBearer()).status, 401);
  assert.deepEqual(await asBearer(), { status: 200, body: null });
});

test("Better Auth: a listed token cannot log in, and only its owner can revoke it", async (t) => {
  const { browser } = await application(await connect(t));
  const [ana, bob, stranger] = ['a', 'b', 'c'].map(browser);
  await Promise.all([ana.login('ana'), bob.login('bob')]);
  const [{ token }] = await ana.list();
  const headers = { authorization: `Bearer ${token}` };
  assert.equal((await stranger('/get-session', undefined, headers)).body, null);
  assert.equal((await stranger('/revoke-session', { token }, headers)).status, 401);
  await stranger('/sign-out', {}, headers);
  await bob('/revoke-session', { token });
  assert.equal((await ana.session()).userId, 'ana');
  await ana('/revoke-session', { token });
  assert.equal(await ana.session(), undefined);
});

test("Better Auth: a phone's session is listed and revoked, but cannot log in", async (t) => {
  const client = await connect(t);
  const { auth, browser } = await application(client);
  const { internalAdapter } = await auth.$context;
  const [ana, stranger] = ['a', 'b'].map(browser);
  await ana.login('ana');
  for (const path of ['/revoke-session', '/revoke-other-sessions']) {
    const [, token] = await client.sendCommand(
      ['SESSION.CREATE', 'shop', 'ana', 'IDLE', '600', 'META', '1', 'agent', 'phone']);
    const headers = { authorization: `Bearer ${token}` };
    assert.equal((await stranger('/get-session', undefined, headers)).body, null);
    const phone = (await ana.list()).find(({ userAgent }) => userAgent === 'phone');
    assert.equal(new Date(phone.expiresAt) - new Date(phone.createdAt), 600000);
    const sooner = { expiresAt: new Date(Date.now() + 300000) };
    await assert.rejects(internalAdapter.updateSession(phone.token, sooner), /revoke it instead/);
    await ana(path, { token: phone.token });
    assert.equal(await client.sendCommand(['SESSION.GET', token]), null);
  }
  assert.equal((await ana.session()).userId, 'ana');
});

test('session limit: a login evicts a device or fails with an error code', async (t) => {
  const client = await connect(t);
  const [first, second] = ['a', 'b'].map((await application(client)).browser);
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '1']);
  for (const call of [first, second]) await call.login('ana');
  assert.equal(await first.session(), undefined);
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'on-limit', 'reject']);
  const { status, body } = await first.login('ana');
  assert.deepEqual([status, body.code], [403, 'SESSION_LIMIT']);
  assert.equal((await second.session()).userId, 'ana');
});

test('SESSION.BLOCK ends a user\'s sessions, and logins fail with an error code', async (t) => {
  const client = await connect(t);
  const ana = (await application(client)).browser('a');
  await ana.login('ana');
  await client.sendCommand(['SESSION.BLOCK', 'shop', 'ana']);
  assert.equal(await ana.session(), undefined);
  const { status, body } = await ana.login('ana');
  assert.deepEqual([status, body.code, await ana.session()], [403, 'USER_BLOCKED', undefined]);
  await client.sendCommand(['SESSION.UNBLOCK', 'shop', 'ana']);
  await ana.login('ana');
  assert.equal((await ana.session()).userId, 'ana');
});

test('session limit: temporary two-factor sessions do not count', async (t) => {
  const client = await connect(t);
  const { browser } = await application(client);
  for (const [user, onLimit] of [['ana', 'evict'], ['bob', 'reject']]) {
    await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '2', 'on-limit', onLimit]);
    const [first, second, third] = ['a', 'b', 'c'].map(browser);
    for (const call of [first, second]) await call.login(user);
    const { body } = await second('/two-factor/enable', { password: 'for the tests' });
    assert.equal((await third.login(user)).body.twoFactorRedirect, true);
    assert.equal((await first.list()).length, 2);
    const { status } = await third('/two-factor/verify-backup-code', { code: body.backupCodes[0] });
    assert.deepEqual([status, (await second.list()).length], [onLimit === 'evict' ? 200 : 403, 2]);
  }
});

test('session limit: a password login counts only while its device is trusted', async (t) => {
  const client = await connect(t);
  const { browser, tables } = await application(client);
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '1']);
  const [phone, laptop] = ['a', 'b'].map(browser);
  await phone.login('ana');
  const { backupCodes } = (await phone('/two-factor/enable', { password: 'for the tests' })).body;
  for (const call of [laptop, phone]) {
    await call.login('ana');
    await call('/two-factor/verify-backup-code', { code: backupCodes.pop(), trustDevice: true });
  }
  await laptop.login('ana');
  assert.equal(await phone.session(), undefined);
  tables.verification.length = 0;
  assert.equal((await phone.login('ana')).body.twoFactorRedirect, true);
  assert.equal((await laptop.session()).userId, 'ana');
});

test("Better Auth: a deleted user's sessions end when the user id is reused", async (t) => {
  const client = await connect(t);
  const { browser, tables } = await application(client);
  for (const [user, max] of [['ana', '0'], ['bob', '1']]) {
    await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', max, 'on-limit', 'reject']);
    const [earlier, later] = ['a', 'b'].map(browser);
    await earlier.login(user);
    tables.user.find(({ id }) => id === user).createdAt = new Date(Date.now() + 1);
    assert.equal((await later.login(user)).status, 200);
    assert.deepEqual([await earlier.session(), (await later.list()).length], [undefined, 1]);
    assert.equal((await client.sendCommand(['SESSION.LIST', 'shop', user]))[1].length, 1);
  }
});

test("Better Auth: sessions last until expiresAt, and listings show no secrets", async (t) => {
  const client = await connect(t);
  const { auth, browser } = await application(client);
  const { token } = (await browser('Tablet').login('ana')).body;
  const began = Date.now();
  const expiresAt = new Date(began + 90 * DAY_MS);
  const row = await (await auth.$context).internalAdapter.updateSession(token, { expiresAt });
  assert.equal(row.secret, 'hidden');
  const [, [listed]] = await client.sendCommand(['SESSION.LIST', 'shop', 'ana']);
  const late = listed[listed.indexOf('deadline') + 1] - expiresAt;
  assert.ok(late >= -1000 && late <= 1000 + Date.now() - began, String(late));
  assert.match(listed.join(), /agent,Tablet/);
  assert.doesNotMatch(listed.join(), /hidden/);
});

const is = (field, value, operator, connector) => ({ field, value, operator, connector });

test('Better Auth: updating other sessions works as with database sessions', async (t) => {
  const outcomes = [];
  for (const { auth, browser } of [await application(), await application(await connect(t))]) {
    const { adapter, internalAdapter } = await auth.$context;
    const browsers = ['phone', 'laptop', 'tablet'].map(browser);
    for (const [at, call] of browsers.entries()) await call.login(at < 2 ? 'ana' : 'bob');
    const own = await browsers[0].session();
    const other = (await browsers[0].list()).find(({ id }) => id !== own.id);
    const many = (...where) => (update) => adapter.updateMany({ model: 'session', where, update });
    const seen = [];
    for (const change of [
      (update) => internalAdapter.updateSession(other.token, { ...update, secret: 'new' }),
      (update) => adapter.update({ model: 'session', where: [is('id', other.id)], update }),
      many(is('theme', 'theme 1')), many(is('userId', 'ana')), many(is('secret', 'new')), many(),
      many(is('userId', 'ana'), is('token', own.token, 'ne')),
      many(is('token', [own.token, other.token], 'in')),
      many(is('token', own.token, 'eq', 'OR'), is('userAgent', 'tab', 'starts_with', 'OR')),
      (update) => internalAdapter.updateSession(other.token, { ...update, expiresAt: new Date(1) }),
    ]) {
      const result = await change({ theme: `theme ${seen.length}` });
      const sessions = await Promise.all(browsers.map((call) => call.session()));
      seen.push([result.theme ?? result, ...sessions.map((session) => session?.theme)]);
    }
    outcomes.push(seen);
  }
  assert.deepEqual(outcomes[1], outcomes[0]);
});

test('updateMany can shorten a session, but not extend it or change its user', async (t) => {
  const { auth, browser } = await application(await connect(t));
  const [{ adapter }, ana] = [await auth.$context, browser('a')];
  await ana.login('ana', { rememberMe: false });
  const change = (update) => (
    adapter.updateMany({ model: 'session', where: [is('userId', 'ana')], update }));
  const [sooner, later] = [0.5, 30].map((days) => new Date(Date.now() + days * DAY_MS));
  assert.equal(await change({ expiresAt: sooner }), 1);
  await assert.rejects(change({ theme: 'dark', expiresAt: later }), /cannot extend/);
  await assert.rejects(change({ theme: 'dark', userId: 'bob' }), /cannot change the userId/);
  const { theme, expiresAt } = await ana.session();
  assert.deepEqual([theme, expiresAt], ['light', sooner.toISOString()]);
});

test('session limit: a shortened session does not count once it has expired', async (t) => {
  const client = await connect(t);
  const { auth, browser } = await application(client);
  await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '1', 'on-limit', 'reject']);
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  await browser('a').login('ana');
  await (await auth.$context).adapter.updateMany({ model: 'session', where: [is('userId', 'ana')],
    update: { expiresAt: new Date(Date.now() + DAY_MS) } });
  assert.equal((await browser('b').login('ana')).status, 403);
  t.mock.timers.tick(DAY_MS);
  assert.equal((await browser('b').login('ana')).status, 200);
});

test('Better Auth: query conditions treat NULL as SQL does', async (t) => {
  const { auth, browser } = await application(await connect(t));
  const [{ adapter }, root] = [await auth.$context, browser('a')];
  await root.login('root');
  await root('/admin/impersonate-user', { userId: 'ana' });
  for (const [operator, value, users] of [
    ['ne', 'root', ''], ['ne', 'bob', 'ana'], ['ne', null, 'ana'], ['eq', null, 'root'],
    ['not_in', ['bob'], 'ana'], ['not_in', ['bob', null], ''], ['not_in', [], 'ana,root'],
    ['in', ['root', null], 'ana'],
  ]) {
    const where = [is('impersonatedBy', value, operator)];
    const rows = await adapter.findMany({ model: 'session', where });
    assert.equal(rows.map(({ userId }) => userId).sort().join(), users, JSON.stringify(where));
  }
});

test("session limit: impersonation sessions do not count", async (t) => {
  const client = await connect(t);
  const { browser } = await application(client);
  for (const [userId, onLimit] of [['ana', 'evict'], ['bob', 'reject']]) {
    await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '2', 'on-limit', onLimit]);
    const [root, ...own] = ['a', 'b', 'c', 'd'].map(browser);
    const count = async () => (
      (await Promise.all(own.map((call) => call.session()))).filter(Boolean).length);
    await root.login('root');
    await own[0].login(userId);
    await root('/admin/impersonate-user', { userId });
    await own[1].login(userId);
    assert.equal(await count(), 2);
    await root('/admin/stop-impersonating', {});
    assert.equal((await root('/admin/impersonate-user', { userId })).status, 200);
    assert.equal(await count(), 2);
    const { status } = await own[2].login(userId);
    assert.deepEqual([status, await count()], [onLimit === 'evict' ? 200 : 403, 2]);
  }
});

/** Starts an application in which root impersonates Ana. */
async function impersonating(t, options) {
  const client = await connect(t, undefined, options);
  const send = (line) => client.sendCommand(line.split(' '));
  await send('SESSION.POLICY shop SET history 1d preset aal2');
  const made = await application(client, { label: (user) => user.email });
  const root = made.browser('a');
  const enter = async () => {
    await root.login('root');
    assert.equal((await root('/admin/impersonate-user', { userId: 'ana' })).status, 200);
  };
  await enter();
  return { ...made, send, root, enter, sessions: new Sessions({ client, namespace: 'shop' }) };
}

test("impersonation: whatever ends the employee's session ends it", async (t) => {
  const { auth, browser, enter, root, send, sessions, tables } = await impersonating(t);
  const { internalAdapter } = await auth.$context;
  for (const end of [
    () => send('SESSION.REVOKE shop root ALL'),
    () => send('SESSION.BLOCK shop root').then(() => send('SESSION.UNBLOCK shop root')),
    () => send('SESSION.REVOKEMATCH shop COUNT 10000 META 1 acting_as ana'),
    () => send('SESSION.POLICY shop SET max 1').then(() => browser('b').login('root')),
  ]) {
    assert.equal((await root.session()).userId, 'ana');
    assert.equal((await internalAdapter.listSessions('ana')).length, 1);
    await end();
    assert.equal((await root('/admin/stop-impersonating', {})).status, 401, String(end));
    assert.deepEqual(await internalAdapter.listSessions('ana'), []);
    await sleep(5); // A login in the millisecond of a revocation would be refused.
    await enter();
  }
  assert.match((await sessions.endedDevices('ana'))[0].detail, /impersonator's session has ended/);
  tables.user = tables.user.filter(({ id }) => id !== 'root');
  assert.equal(await root.session(), undefined);
});

test("impersonation: the employee's devices and the audit log show it", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'cloakroom-audit-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const { enter, root, sessions } = await impersonating(t,
    { args: ['--audit-log', join(folder, 'log')] });
  const acting = async () => (await sessions.devices('root')).flatMap((it) => it.actingAs ?? []);
  for (const leave of [() => root('/admin/stop-impersonating', {}), () => root('/sign-out', {}),
    () => root.login('bob')]) {
    assert.deepEqual(await acting(), ['ana']);
    await leave();
    assert.deepEqual(await acting(), [], String(leave));
    await enter();
  }
  const events = () => readFileSync(join(folder, 'log'), 'utf8').split('\n').slice(0, -1)
    .map((line) => JSON.parse(line)).filter(({ event }) => event === 'impersonation')
    .map(({ user, reason }) => `${user} ${reason}`);
  while (events().length < 7) await sleep(20);
  assert.equal(events().join(), `${'root enter,root leave,'.repeat(3)}root enter`);
});

test('disableRefresh is passive, and other requests keep an impersonation alive', async (t) => {
  const { root, send, store } = await impersonating(t, { args: ['--test-mode', 'yes'] });
  const minutesLeft = async () => {
    const { body } = await root('/get-session?disableRefresh=true');
    return Math.round(await store.endsIn(body?.session) / 600) * 10;
  };
  await send('SESSION.POLICY shop SET preset aal3');
  await root.session();
  for (let round = 0; round < 3; round++) {
    await send('TEST.ADVANCE 420000');
    assert.deepEqual([await minutesLeft(), await minutesLeft()], [10, 10]);
    await root.session();
  }
  for (const expected of ['ana', undefined]) {
    await send('TEST.ADVANCE 500000');
    assert.equal((await root('/get-session?disableRefresh=true')).body?.user.id, expected);
  }
  assert.equal(await store.endsIn(null), null);
});

test('Better Auth: logins have a label, and revocations a reason', async (t) => {
  const { auth, browser, root, sessions, store } = await impersonating(t);
  await root('/admin/stop-impersonating', {});
  const password = { currentPassword: 'for the tests', newPassword: 'for the tests' };
  const [phone, laptop] = ['b', 'c'].map(browser);
  const headers = () => ({ cookie: [...laptop.jar].map((pair) => pair.join('=')).join('; ') });
  for (const [reason, end] of Object.entries({
    'other devices logged out': () => laptop('/revoke-other-sessions', {}),
    'logged out everywhere': () => laptop('/revoke-sessions', {}),
    'password changed': () => (
      laptop('/change-password', { ...password, revokeOtherSessions: true })),
    'phone lost': () => (
      store.withReason('phone lost', () => auth.api.revokeSessions({ headers: headers() }))),
    'user banned': () => root('/admin/ban-user', { userId: 'bob' }),
  })) {
    await sleep(5); // A login in the millisecond of a revocation would be refused.
    for (const call of [phone, laptop]) await call.login('bob');
    const { token } = await phone.session();
    await end();
    const { detail, meta } = await (await sessions.open(token)).whyEnded();
    assert.deepEqual([detail, meta.user_label], [reason, 'bob@example.org']);
  }
});

test("Better Auth's calls that reset a password or remove a user give their reason", async (t) => {
  const client = await connect(t);
  const ids = { user: [...USERS] };
  let resetToken;
  const { browser } = await application(client, {
    plugins: [anonymous()], databaseHooks: {}, user: { deleteUser: { enabled: true } },
    emailAndPassword: {
      enabled: true, revokeSessionsOnPasswordReset: true,
      password: { hash: async (text) => text, verify: async () => true },
      sendResetPassword: async ({ token }) => { resetToken = token; },
    },
    advanced: { database: { generateId: ({ model }) => ids[model]?.shift() ?? randomUUID() } },
  });
  const sessions = new Sessions({ client, namespace: 'shop' });
  const root = browser('root');
  await root.login('root');
  const signUp = (call) => call('/sign-up/email',
    { name: 'eve', email: `${randomUUID()}@example.org`, password: 'for the tests' });
  const asGuest = (call) => call('/sign-in/anonymous', {});
  const reset = async (call, { email }) => {
    await call('/request-password-reset', { email });
    return call('/reset-password', { token: resetToken, newPassword: 'for the tests' });
  };
  const byRoot = (path, body) => (_, { id }) => root(path, { userId: id, ...body });
  for (const [reason, begin, end] of [
    ['password changed', signUp, reset],
    ['logged out everywhere', signUp, byRoot('/admin/revoke-user-sessions')],
    ['user banned', signUp, byRoot('/admin/update-user', { data: { banned: true } })],
    ['user deleted', signUp, byRoot('/admin/remove-user')],
    ['user deleted', signUp, (call) => call('/delete-user', {})],
    ['user deleted', asGuest, (call) => call('/delete-anonymous-user', {})],
    ['user deleted', asGuest, (call) => call.login('ana')],
  ]) {
    const call = browser('a');
    const { user } = (await begin(call)).body;
    assert.equal((await end(call, user)).status, 200, String(end));
    const details = (await sessions.endedDevices(user.id)).map(({ detail }) => detail);
    assert.deepEqual([details, await sessions.devices(user.id)], [[reason], []], String(end));
  }
});

for (const generateId of ['uuid', 'serial']) {
  test(`the OAuth provider ties its tokens to the session with ${generateId} ids`, async (t) => {
    const { auth, browser } = await application(await connect(t), {
      advanced: { database: { generateId } }, databaseHooks: {},
      plugins: [jwt(), oauthProvider({ loginPage: '/login', consentPage: '/consent' })],
    });
    assert.equal(getSchema(auth.options).oauthAccessToken.fields.sessionId.references, undefined);
    const ana = browser('a');
    const headers = { authorization: `Bearer ${(await ana.login('ana')).body.token}` };
    const [redirect_uri, code_verifier] = ['https://app.example/back', 'v'.repeat(43)];
    const { client_id, client_secret } = await auth.api.adminCreateOAuthClient({ headers, body: {
      redirect_uris: [redirect_uri], skip_consent: true,
      token_endpoint_auth_method: 'client_secret_post',
    } });
    const { body } = await ana(`/oauth2/authorize?${new URLSearchParams({
      client_id, redirect_uri, response_type: 'code', scope: 'openid offline_access', state: 's',
      code_challenge: createHash('sha256').update(code_verifier).digest('base64url'),
      code_challenge_method: 'S256',
    })}`, undefined, { accept: 'application/json' });
    const post = async (path, form) => (await auth.handler(
      new Request(`${ORIGIN}/api/auth/oauth2/${path}`,
        { method: 'POST', body: new URLSearchParams({ client_id, client_secret, ...form }) }),
    )).json();
    const inspect = ({ access_token }) => post('introspect', { token: access_token });
    const code = new URL(body.url).searchParams.get('code');
    const tokens = await post('token',
      { grant_type: 'authorization_code', code, code_verifier, redirect_uri });
    assert.equal((await inspect(tokens)).sid, (await ana.session()).id);
    await ana('/sign-out', {});
    assert.equal((await inspect(tokens)).active, false);
    const offline = await post('token',
      { grant_type: 'refresh_token', refresh_token: tokens.refresh_token });
    assert.equal((await inspect(offline)).active, true);
  });
}

test('Better Auth: the option secondaryStorage is rejected', async (t) => {
  const secondaryStorage = { get() {}, set() {}, delete() {} };
  await assert.rejects(application(await connect(t), { secondaryStorage }), /secondaryStorage/);
});

test('sessions that are due for a refresh can be read and ended on a full disk', async (t) => {
  const { client, fillDisk } = await connectWithLog(t);
  const { browser } = await application(client, { session: { updateAge: 0 } });
  const [laptop, phone] = [browser('laptop'), browser('phone')];
  for (const each of [laptop, phone]) await each.login('ana');
  await fillDisk();
  assert.equal((await laptop.session()).userId, 'ana');
  assert.equal((await laptop('/revoke-other-sessions', {})).status, 200);
  assert.equal(await phone.session(), undefined);
  for (const [name, value] of laptop.jar) phone.jar.set(name, value);
  assert.equal((await laptop('/sign-out', {})).status, 200);
  assert.equal(await phone.session(), undefined);
});
