// Tests what the adapters for Fastify, Hono and Fetch add to the core: cookies, errors and streams.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get } from 'node:http';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { serve } from '@hono/node-server';
import plugin from 'cloakroom-session/fastify';
import wrapper from 'cloakroom-session/fetch';
import { cloakroom } from 'cloakroom-session/hono';
import { Hono } from 'hono';
import { WebSocket, WebSocketServer } from 'ws';
import { connect } from './server.js';

const host = '127.0.0.1';

// One test server per framework. Each handles requests with `route(session, context)`, which
// returns a Response.
const fastify = (name) => async (options, route) => {
  const app = (await import(name)).default().register(plugin, options);
  app.setErrorHandler(async (error) => error.code ?? error.name);
  app.get('/', (request, reply) => route(request.session, reply));
  app.get('/guarded', { preHandler: (request, reply) => route(request.session, reply) },
    (request) => request.session.login('unguarded'));
  await app.listen({ host, port: 0 });
  return app.server;
};

async function hono(options, route) {
  const app = new Hono().use(cloakroom(options));
  app.onError((error, c) => c.text(error.code ?? error.name));
  app.get('/', (c) => route(c.var.session, c));
  return listen(app.fetch);
}

async function fetchHandler(options, route) {
  const withSession = wrapper({ ...options, warn() {} });
  return listen((request) => withSession(request, (session) => route(session, { var: withSession }))
    .catch((error) => new Response(error.code)));
}

async function listen(fetch) {
  const server = serve({ fetch, hostname: host, port: 0, overrideGlobalObjects: false });
  await once(server, 'listening');
  return server;
}

const FRAMEWORKS = {
  Hono: hono,
  Fetch: fetchHandler,
  'Fastify 4': fastify('fastify-4'),
  'Fastify 5': fastify('fastify'),
};

/** Starts an app, and returns a function that requests a given route handler like a browser. */
async function start(t, listen, options) {
  let current;
  let cookie = '';
  const server = await listen({ client: await connect(t), namespace: 'shop', ...options },
    async (...args) => current(...args));
  t.after(() => server.close());
  return async (route, { path, headers, onHeaders } = {}) => {
    current = route;
    const [res] = await once(get({
      host, port: server.address().port, path, agent: false,
      headers: { cookie: `xsid=%; ${cookie}`, ...headers },
    }), 'response');
    const cookies = res.headers['set-cookie'] ?? [];
    cookie = cookies.find((line) => line.startsWith('sid='))?.split(';')[0] ?? cookie;
    await onHeaders?.();
    return {
      status: res.statusCode, headers: res.headers, body: await text(res),
      cookies: cookies.map((line) => line.replace(/cr_[\w-]+/, 'ID')).sort(),
    };
  };
}

const COOKIE = 'sid=ID; Max-Age=1209600; Path=/; HttpOnly; SameSite=Lax';
const me = ({ user, data }) => new Response(`${user} ${JSON.stringify(data)}`);
const login = (session) => session.login('ana').then(() => me(session));

for (const [name, listen] of Object.entries(FRAMEWORKS)) {
  test(`${name}: the cookie has safe defaults, and keeps the route's cookies`, async (t) => {
    const visit = await start(t, listen);
    const { cookies } = await visit(async (session) => {
      await Promise.all([session.login('ana'), session.renew(), session.commit()]);
      return new Response('', { headers: { 'set-cookie': 'a=1' } });
    });
    assert.deepEqual(cookies, ['a=1', COOKIE]);
    assert.deepEqual((await visit(me)).cookies, []);
    for (const headers of [{ 'x-forwarded-proto': 'https' }, { forwarded: 'for=_a;proto=https' }]) {
      assert.deepEqual((await visit(login, { headers })).cookies, [`${COOKIE}; Secure`]);
    }
    const left = await visit((session) => session.logout()
      .then(() => Response.redirect(`http://${host}/`)));
    assert.deepEqual([left.status, left.cookies],
      [302, ['sid=; Max-Age=0; Path=/; HttpOnly; SameSite=Lax']]);
  });

  test(`${name}: options set the cookie's attributes`, async (t) => {
    const visit = await start(t, listen,
      { maxAge: null, cookie: { name: '__Host-s', sameSite: 'strict', httpOnly: false } });
    const { cookies } = await visit(login);
    assert.deepEqual(cookies, ['__Host-s=ID; Path=/; SameSite=Strict; Secure']);
    for (const cookie of [{ name: 'a b' }, { path: '/;x' }, { maxAge: 1 }]) {
      await assert.rejects(start(t, listen, { cookie }), /the option cookie\./);
    }
  });

  test(`${name}: a cookie that browsers would refuse is an error`, async (t) => {
    const visit = await start(t, listen, { cookie: { partitioned: true } });
    assert.deepEqual((await visit(login)).cookies, [`${COOKIE}; Partitioned; Secure`]);
    for (const cookie of [{ name: '__Host-s', path: '/a' }, { name: '__host-s', domain: 'a.b' },
      { name: '__Secure-s', secure: false }, { partitioned: true, secure: false }]) {
      await assert.rejects(start(t, listen, { cookie }), /browsers accept/);
    }
  });

  test(`${name}: the cookie is never cached, and is renewed within 400 days`, async (t) => {
    const visit = await start(t, listen, { maxAge: 5 * 365 * 86400 });
    const shared = { 'cache-control': 'public, max-age=60', 'cdn-cache-control': 'max-age=9' };
    const caching = async (route) => {
      const { cookies, headers } = await visit(async (session, context) => {
        await route(session);
        if (!context.header) return new Response('', { headers: shared });
        for (const pair of Object.entries(shared)) context.header(...pair);
        return context.text?.('') ?? '';
      });
      return [cookies.length, headers['cache-control'], headers['cdn-cache-control']];
    };
    assert.deepEqual(await caching(login), [1, 'max-age=60, private', undefined]);
    const later = Date.now() + 201 * 86400000;
    t.mock.method(Date, 'now', () => later);
    assert.deepEqual(await caching(me), [0, ...Object.values(shared)]);
    Object.assign(shared, { 'cache-control': 'no-cache', 'cdn-cache-control': 'no-store' });
    shared.expires = '0';
    assert.deepEqual(await caching(me), [1, 'no-cache, private', 'no-store']);
  });

  test(`${name}: changes and logouts are saved after the headers are sent`, async (t) => {
    const visit = await start(t, listen, { user: (data) => data.userId });
    await visit((session) => me(Object.assign(session, { userId: 'ana' })));
    await visit((session) => new Response(new ReadableStream({
      async pull(out) {
        await new Promise((resolve) => setImmediate(resolve));
        session.data.cart = 1;
        delete session.data.userId;
        out.enqueue(Buffer.from('ok'));
        out.close();
      },
    }, { highWaterMark: 0 }), { headers: { 'content-type': 'application/jsonl' } }));
    while ((await visit(me)).body !== 'null {"cart":1}');
  });

  test(`${name}: a skipped request sends no command, and cannot log out`, async (t) => {
    const client = await connect(t);
    let isSkipped = false;
    const visit = await start(t, listen, { client, skip: () => isSkipped });
    await visit(login);
    isSkipped = true;
    const sent = t.mock.method(client, 'sendCommand');
    assert.equal((await visit(me)).body, 'null {}');
    assert.equal((await visit((session) => session.logout())).body, 'SKIPPED');
    assert.equal((await visit((session) => me(Object.assign(session, { n: 1 })))).body, 'SKIPPED');
    assert.equal(sent.mock.callCount(), 0);
    isSkipped = false;
    assert.equal((await visit(me)).body, 'ana {}');
    assert.equal(sent.mock.callCount(), 1);
  });

  test(`${name}: an error page replaces the response, and keeps a new id`, async (t) => {
    const visit = await start(t, listen);
    const failures = [['x'.repeat(2 ** 21), 'TOOBIG'], [1n, 'TypeError']];
    for (const [value, error] of listen === fetchHandler ? [] : failures) {
      const { status, body, headers } = await visit(async (session, context) => {
        await session.login('ana');
        session.data.value = value;
        context.header('x-frame-options', 'deny');
        return context.redirect('/done');
      });
      assert.deepEqual([status, body, headers.location, headers['x-frame-options']],
        [500, error, undefined, 'deny']);
      assert.equal((await visit(me)).body, 'ana {}');
    }
    await visit((session) => session.login('bob').then(() => Promise.reject(new Error('bug'))));
    assert.equal((await visit(me)).body, 'bob {}');
  });

  test(`${name}: a stream or WebSocket can write, but gets no new id`, async (t) => {
    const visit = await start(t, listen);
    assert.equal((await visit(login, { headers: { upgrade: 'WebSocket' } })).body, 'NOCOOKIE');
    const stream = new PassThrough();
    let streaming;
    await visit(async (session) => {
      streaming = session;
      await session.login('ana');
      stream.write('first');
      return new Response(Readable.toWeb(stream));
    }, { onHeaders: () => stream.end() });
    for (const call of ['login', 'renew', 'reauth']) {
      await assert.rejects(streaming[call]('bob'), { code: 'NOCOOKIE' });
    }
    streaming.data.n = 1;
    await streaming.commit();
    assert.equal((await visit(me)).body, 'ana {"n":1}');
  });

  test(`${name}: a watched stream closes at logout`, async (t) => {
    const visit = await start(t, listen);
    const { body } = await visit(async (session, context) => {
      const stream = new PassThrough();
      await session.login(0);
      await (context.var ?? context.server).sessions.watch(session, (reason) => stream.end(reason));
      stream.write('open, ');
      return new Response(Readable.toWeb(stream));
    }, { onHeaders: () => visit((session) => session.logout().then(() => me(session))) });
    assert.equal(body, 'open, ended');
  });

  if (!name.startsWith('Fastify')) continue;

  test(`${name}: a WebSocket closes at logout`, async (t) => {
    const visit = await start(t, listen);
    const { headers } = await visit(login);
    const { body } = await visit(async (session, { server: { server, sessions } }) => {
      const cookie = /=([^;]+)/.exec(headers['set-cookie'])[1];
      const browser = new WebSocket(`ws://${host}:${server.address().port}`);
      const [socket] = await once(new WebSocketServer({ server }), 'connection');
      await sessions.closeWith(socket, await sessions.open(cookie));
      return (await Promise.all([once(browser, 'close'), session.endAllDevices()]))[0].join();
    });
    assert.equal(body, '4401,ended');
  });

  test(`${name}: a hijacked reply carries the cookie`, async (t) => {
    const visit = await start(t, listen);
    const { body } = await visit(async (session, reply) => {
      await session.login('ana');
      reply.hijack().raw.writeHead(200, { 'content-type': 'text/event-stream' });
      reply.raw.end(await session.renew().catch((error) => error.code));
    });
    assert.deepEqual([body, (await visit(me)).body], ['NOCOOKIE', 'ana {}']);
  });

  test(`${name}: a reply that waits for the store counts as sent`, async (t) => {
    const visit = await start(t, listen);
    for (const path of ['/', '/guarded']) {
      const { status, body } = await visit((session, reply) => {
        session.data.path = path;
        reply.code(401).send('no');
      }, { path });
      assert.deepEqual([status, body], [401, 'no']);
      assert.equal((await visit(me)).body, `null {"path":"${path}"}`);
    }
  });
}

test('Fetch: a thrown redirect and a failed save keep the new cookie', async (t) => {
  const visit = await start(t, fetchHandler);
  const thrown = await visit((session) => session.login('ana')
    .then(() => Promise.reject(Response.redirect(`http://${host}/`))));
  assert.deepEqual([thrown.status, thrown.cookies], [302, [COOKIE]]);
  const failed = await visit((session) => session.login('bob')
    .then(() => new Response(Object.assign(session, { n: 1n }).user)));
  assert.deepEqual([failed.status, (await visit(me)).body], [500, 'bob {}']);
});
