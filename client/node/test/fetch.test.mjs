// Tests the values that frameworks throw through the Fetch wrapper in place of a response.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cloakroom } from 'cloakroom-session/fetch';
import { connect } from './server.js';

const ofNext = (digest) => Object.assign(new Error(), { digest });

test('Fetch: redirect() and notFound() keep a new cookie, or else are rethrown', async (t) => {
  const withSession = cloakroom({ client: await connect(t), namespace: 'shop' });
  for (const [thrown, status, location] of [
    [ofNext('NEXT_REDIRECT;replace;/a;b?c=%20€;307;'), 307, '/a;b?c=%20%E2%82%AC'],
    [ofNext('NEXT_HTTP_ERROR_FALLBACK;404'), 404, null],
    [{ status: 303, location: '/home' }, 303, '/home'],
  ]) {
    const visit = (change, headers) => withSession(new Request('http://localhost/', { headers }),
      async (session) => {
        await change(session);
        throw thrown;
      });
    let cookie = '';
    for (const change of [(session) => session.set('cart', 1), (session) => session.login('ana')]) {
      const response = await visit(change, { cookie });
      assert.deepEqual([response.status, response.headers.get('location')], [status, location]);
      [cookie] = response.headers.get('set-cookie').split(';');
    }
    await assert.rejects(visit((session) => session.set('lang', 'pt'), { cookie }),
      (error) => error === thrown);
    await assert.rejects(visit((session) => session.set('lang', 1n), { cookie }), TypeError);
    const { user, data } = await withSession.sessions.open(cookie.slice('sid='.length));
    assert.deepEqual([user, data], ['ana', { cart: 1, lang: 'pt' }]);
    const logout = visit((session) => session.logout(), { cookie });
    if (thrown.digest) assert.match((await logout).headers.get('set-cookie'), /^sid=; Max-Age=0/);
    else await assert.rejects(logout, (error) => error === thrown);
    assert.deepEqual(await withSession.sessions.devices('ana'), []);
  }
});

test('Fetch: a rethrown error leaves the extension of the cookie to the next page', async (t) => {
  const withSession = cloakroom({ client: await connect(t), namespace: 'shop', maxAge: 1000 });
  const visit = (cookie, handler) => (
    withSession(new Request('http://localhost/', { headers: { cookie } }), handler));
  const { headers } = await visit('', (session) => session.login('ana').then(() => new Response()));
  const [cookie] = headers.get('set-cookie').split(';');
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 600000 });
  for (const thrown of [new Error(), { status: 303, location: '/home' }]) {
    await assert.rejects(visit(cookie, () => Promise.reject(thrown)), (error) => error === thrown);
  }
  const page = await visit(cookie, () => new Response());
  assert.match(page.headers.get('set-cookie'), /Max-Age=1000/);
});

// With a device cookie, a login starts no new session if its own has ended meanwhile.
test('Fetch: a refused login fails its page, unless it may be a copy of the user', async (t) => {
  const client = await connect(t);
  const withSession = cloakroom({ client, namespace: 'shop', bindToDevice: true });
  for (const [isAnnounced, wanted] of [[true, 'NOSESSION'], [false, 200]]) {
    const ana = await withSession.sessions.open();
    await ana.login('ana');
    const headers = { cookie: `sid=${ana.id}; sid.device=any` };
    const request = new Request('https://localhost/', { headers });
    const outcome = await withSession(request, async (session) => {
      if (isAnnounced) session.beginLogin();
      await session.regenerate();
      await ana.logout();
      session.user = 'ana';
      return new Response('Welcome');
    }).then(({ status }) => status, ({ code }) => code);
    assert.deepEqual([outcome, await withSession.sessions.devices('ana')], [wanted, []]);
  }
});

test('Fetch: a refused login gives 403, also in place of a framework\'s error page', async (t) => {
  const client = await connect(t);
  const withSession = cloakroom({ client, namespace: 'blocks' });
  await client.sendCommand(['SESSION.BLOCK', 'blocks', 'ana']);
  for (const [page, status, text] of [
    [(error) => { throw error; }, 403, 'The login was refused'],
    [() => new Response('Internal Error', { status: 500 }), 403, 'The login was refused'],
    [() => Response.json({ type: 'error' }, { status: 500 }), 403, '{"type":"error"}'],
    [(error) => new Response(error.code, { status: 418 }), 418, 'BLOCKED'],
  ]) {
    const response = await withSession(new Request('http://localhost/'),
      (session) => session.login('ana').catch(page));
    assert.deepEqual([response.status, await response.text()], [status, text]);
  }
  const failed = await withSession(new Request('http://localhost/'),
    () => new Response(null, { status: 500 }));
  assert.equal(failed.status, 500);
});
