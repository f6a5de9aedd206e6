// Tests NextBrowser, and through it the adapter. framework_pages_test.py runs it in the project of
// the Next.js page.
import { cloakroom } from 'cloakroom-session/next';
import { NextBrowser, advance, login, reset, start } from 'cloakroom-session/testing';
import { refresh, revalidatePath, unstable_cache as cached, updateTag } from 'next/cache';
import { cookies, headers } from 'next/headers';
import { notFound, redirect } from 'next/navigation';
import { after } from 'next/server';
import { beforeEach, expect, test } from 'vitest';
import Home from '../app/page';
import { connect, getSession, sessions, withSession } from '../lib/session';
import { proxy } from '../proxy';

const DAY_MS = 86400000;
const logIn = (user) => withSession((session) => session.login(user));
const userOf = async (browser) => (await browser.render(getSession)).user;
const loggedIn = async () => new NextBrowser({ cookie: await login(sessions, 'ana') });

process.env.CLOAKROOM_URL = start();
beforeEach(reset);

test("an action can use Next.js's own calls, and keeps its cookies after redirect", async () => {
  const browser = new NextBrowser({ headers: { 'user-agent': 'Phone' } });
  await expect(browser.action(async () => {
    (await cookies()).set('theme', (await headers()).get('user-agent'));
    await logIn(await cached(async () => 'ana')());
    after(() => withSession((session) => { session.data.late = true; }));
    revalidatePath('/');
    updateTag('cart');
    refresh();
    redirect('/account');
  })).rejects.toThrow('NEXT_REDIRECT');
  expect(browser.cookie).toMatch(/^theme=Phone; sid=[\w-]+$/);
  expect(await browser.render(getSession)).toMatchObject({ user: 'ana', data: { late: true } });
  expect(await sessions.devices('ana')).toMatchObject([{ meta: { agent: 'Phone' } }]);
  await browser.action(withSession, (session) => session.logout());
  expect(browser.cookie).toBe('theme=Phone');
});

test('a route gets its request and params, and its response is private', async () => {
  const browser = new NextBrowser();
  const response = await browser.route(async (request, { params }) => {
    await logIn((await request.json()).user);
    return Response.json([request.nextUrl.searchParams.get('q'), await params],
      { status: 201, headers: { 'cache-control': 'public', 'set-cookie': 'a=1' } });
  }, 'https://shop.test/7?q=x', { method: 'POST', body: '{"user": "ana"}', params: { id: '7' } });
  expect([response.status, await response.json()]).toEqual([201, ['x', { id: '7' }]]);
  expect(response.headers.get('cache-control')).toBe('private');
  expect(response.headers.getSetCookie()).toEqual(['a=1', expect.stringMatching(/^sid=.*Secure/)]);
  expect((await browser.route(notFound)).status).toBe(404);
  expect((await browser.route(() => redirect('/a'))).headers.get('location')).toBe('/a');
  await expect(browser.route(() => {})).rejects.toThrow('no Response');
});

test('a page can read the session, but not log in', async () => {
  const browser = await loggedIn();
  expect(JSON.stringify(await browser.render(Home))).toContain('Log out everywhere');
  await expect(browser.render(() => logIn('bob'))).rejects.toThrow('NOCOOKIE');
});

test('concurrent browsers keep their own sessions', async () => {
  const users = ['ana', 'bob', 'eve'];
  const browsers = users.map(() => new NextBrowser());
  await Promise.all(browsers.map((browser, at) => browser.action(logIn, users[at])));
  expect(await Promise.all(browsers.map(userOf))).toEqual(users);
  await expect(getSession()).rejects.toThrow('outside a request scope');
});

test('advance makes a cookie due for its extension, or expire', async () => {
  for (const visit of [userOf, (browser) => browser.route(proxy)]) {
    const browser = new NextBrowser();
    await browser.action(logIn, 'ana');
    await advance(DAY_MS);
    await visit(browser);
    expect(browser.headers.get('set-cookie')).toContain('Max-Age=1209600');
    await advance(13.5 * DAY_MS);
    expect(browser.cookie).toContain('sid=');
    await advance(DAY_MS);
    expect(browser.cookie).toBe('');
  }
});

test('a bearer client gets each new id once, and a browser with a cookie gets none', async () => {
  const api = cloakroom({ client: connect, namespace: 'shop', maxAge: 3600, bearer: true });
  const send = async (token, change, more) => (await new NextBrowser().route(
    async () => Response.json(await api.withSession(change) ?? null), '/',
    { method: 'POST', headers: { authorization: `Bearer ${token}`, ...more } }));
  const { headers: first } = await send('none', (session) => session.login('ana'));
  expect([first.get('set-cookie'), first.get('cache-control')]).toEqual([null, 'no-store']);
  const token = first.get('session-token');
  expect(await (await send(token, (session) => session.user)).json()).toBe('ana');
  for (const cookie of ['sid=', 'sid=%', 'a=b; sid=unknown']) {
    const response = await send('none', (session) => session.login('bob'),
      { cookie, 'user-agent': 'Mozilla/5.0' });
    expect(response.headers.get('session-token')).toBe(null);
    expect(response.headers.get('set-cookie')).toContain('sid=');
  }
  const last = await send(token, (session) => session.renew().then(() => session.logout()));
  expect(last.headers.get('session-token')).toBe('none');
});

test('NextBrowser explains incorrect use', async () => {
  expect(() => new NextBrowser('sid=1')).toThrow('{ cookie, headers }');
  expect(() => new NextBrowser({ cookie: Promise.resolve('sid=1') })).toThrow('is a string');
  await expect(new NextBrowser().action()).rejects.toThrow('the function to call');
});
