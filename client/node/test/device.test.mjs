// Tests the options bindToDevice and recordAddresses, in each framework.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { CloakroomStore, DropInStore } from 'cloakroom-session';
import authPlugin from 'cloakroom-session/better-auth';
import { Sessions } from 'cloakroom-session/core';
import session from 'express-session';
import { Server } from 'socket.io';
import { io } from 'socket.io-client';
import { WebSocket, WebSocketServer } from 'ws';
import { FRAMEWORKS, start } from './device-site.mjs';
import { cut, refuse } from './proxy.js';
import { CLIENTS, connect } from './server.js';
import { call, codeOf } from './site.js';

const ADMITTED = ['ana', 'tea', false];
const REFUSED = [null, null, true];
const ATTRIBUTES = 'Path=/; HttpOnly; SameSite=Lax; Secure';
const DELETION = `sid.device=; Max-Age=0; ${ATTRIBUTES}`;
const from = (address) => ({ 'x-forwarded-for': address });

for (const name of Object.keys(FRAMEWORKS)) {
  test(`${name}: binding is offered once per login, and a page takes one command`, async (t) => {
    const { browser, pages, commandsOf } = await start(t, name, { recordAddresses: true });
    const ana = browser();
    assert.equal((await ana.open(pages.put({ cart: 'tea' }))).offer, undefined);
    assert.deepEqual((await commandsOf(() => ana.open(pages.login('ana')))).slice(-4),
      ['ROTATE', 'PUT', 'DESTROY', 'BIND']); // Two commands make the login marker.
    assert.equal((await ana.open(pages.renewals[0])).offer, undefined);
    assert.deepEqual(await ana.run(pages.show), ADMITTED, 'a browser need not register');
    const { cookies, headers } = await ana.register();
    assert.deepEqual([cookies, headers['cache-control']],
      [[`sid.device=${ana.jar['sid.device']}; Max-Age=600; ${ATTRIBUTES}`], 'no-store']);
    assert.deepEqual(ana.binding, {
      session_identifier: ana.binding.session_identifier, refresh_url: ana.offer[0],
      scope: { include_site: false }, allowed_refresh_initiators: ['*'],
      credentials: [{ type: 'cookie', name: 'sid.device', attributes: ATTRIBUTES }],
    });
    assert.match(ana.binding.session_identifier, /^[\w./-]+\/sid\.device$/);
    assert.deepEqual(await commandsOf(() => ana.refresh()), ['PROVE', 'PROVE']);
    assert.deepEqual(await commandsOf(async () => (
      assert.deepEqual(await ana.run(pages.show, from('10.0.0.1')), ADMITTED))), ['GET']);
    assert.equal((await ana.send('POST', '/pages/0')).status, 418);
  });

  test(`${name}: stolen cookies cannot open or rebind a bound session`, async (t) => {
    const { owner, pages } = await start(t, name,
      { middleware: { saveUninitialized: true, rolling: true, resave: true } });
    const ana = await owner();
    const thief = ana.copy('outdated');
    const { body, cookies } = await thief.open(pages.show);
    assert.deepEqual([JSON.parse(body), cookies.at(-1)], [REFUSED, DELETION]);
    for (const page of [pages.put({ cart: 'stolen' }), ...pages.writes]) {
      for (const each of [thief, ana.copy()]) {
        const { status, cookies: set } = await each.open(page);
        assert.deepEqual([status, set.filter((line) => !line.startsWith('sid.guest='))], [200, []],
          String(page));
      }
    }
    thief.jar = { sid: ana.jar.sid, 'sid.guest': ana.jar.sid };
    assert.deepEqual(await thief.run(pages.show), REFUSED);
    thief.jar = { 'sid.guest': ana.jar.sid };
    assert.deepEqual(await thief.run(pages.show), [null, null, false]);
    assert.equal((await thief.register(ana.offer)).status, 403);
    assert.equal((await thief.refresh(ana.binding)).status, 401);
    assert.deepEqual(await ana.run(pages.show), ADMITTED);
  });

  test(`${name}: logout ends a bound session, even with copied cookies`, async (t) => {
    const { owner, pages } = await start(t, name);
    for (const page of pages.logouts) {
      for (const who of ['owner', 'copy', 'guest']) {
        const ana = await owner();
        const before = ana.copy(ana.jar['sid.device']);
        const leaving = who === 'owner' ? ana : ana.copy();
        if (who === 'guest') await leaving.open(pages.put({ cart: 'csrf' }));
        leaving.jar['sid.device'] ??= 'outdated';
        const { status, cookies } = await leaving.open(page);
        assert.deepEqual([status, cookies.includes(DELETION), leaving.jar['sid.guest']],
          [200, true, undefined], String(page));
        for (const each of [before, leaving]) {
          const [user, , wrongDevice] = await each.run(pages.show);
          assert.deepEqual([user, wrongDevice], [null, false], String(page));
        }
        delete ana.jar['sid.device'];
        assert.equal((await ana.refresh()).status, 401);
      }
    }
  });

  test(`${name}: login after a lost device key works through a guest session`, async (t) => {
    const { owner, pages, client } = await start(t, name);
    await client.sendCommand(['SESSION.POLICY', 'shop', 'SET', 'max', '1', 'on-limit', 'reject']);
    const revoke = () => client.sendCommand(['SESSION.REVOKE', 'shop', 'ana', 'ALL']);
    for (const meanwhile of [() => {}, revoke, ({ jar }) => delete jar.sid && revoke()]) {
      const bound = await owner();
      const ana = bound.copy();
      await ana.open(pages.put({ cart: 'csrf' }));
      const planted = ana.jar['sid.guest'];
      await ana.open(pages.renewals[0]);
      assert.notEqual(ana.jar['sid.guest'], planted);
      assert.deepEqual(await ana.run(pages.show), [null, 'csrf', true]);
      Object.assign(bound.jar, ana.jar);
      assert.deepEqual(await bound.run(pages.show), ADMITTED, 'a valid device cookie wins');
      await meanwhile(ana);
      await ana.open(pages.put({ factor: 1 }));
      await ana.open(pages.login('ana'));
      await ana.bind();
      assert.deepEqual([await ana.run(pages.show), ana.jar['sid.guest']],
        [['ana', 'csrf', false], undefined]);
      await revoke();
    }
  });

  test(`${name}: a failed cookie refresh counts as an outage for a limited time`, async (t) => {
    const { owner, pages, client } = await start(t, name);
    const skipped = { 'secure-session-skipped': 'server_error;session_identifier="shop"' };
    const bound = await owner();
    const ana = bound.copy();
    for (const wanted of [['sid.wait'], []]) {
      const { status, cookies } = await ana.open(pages.show, skipped);
      assert.deepEqual([status, cookies.map((line) => line.split('=')[0])], [503, wanted]);
    }
    assert.match(await client.info('stats'), /wrong_device_requests:2\r/);
    ana.jar['sid.wait'] -= 600;
    assert.deepEqual(await ana.run(pages.show, skipped), REFUSED);
    Object.assign(ana.jar, bound.jar);
    assert.deepEqual([await ana.run(pages.show), ana.jar], [ADMITTED, bound.jar]);
  });

  test(`${name}: switching users keeps the new device key`, async (t) => {
    const { owner, pages } = await start(t, name);
    const browser = await owner();
    const kept = `sid.device=${browser.jar['sid.device']}; Max-Age=600; ${ATTRIBUTES}`;
    const { offer, cookies } = await browser.open(async (subject) => {
      await pages.logouts[0](subject);
      await pages.login('bob')(subject);
    });
    assert.ok(offer && cookies.includes(kept) && !cookies.includes(DELETION), String(cookies));
    assert.equal((await browser.refresh()).status, 503, 'a 401 would remove the key');
  });

  test(`${name}: a login is bound behind a proxy that removes a prefix`, async (t) => {
    const mount = name === 'Fetch' ? '' : '/shop';
    const path = `/app${mount}/.cloakroom/device`;
    for (const [bindToDevice, prefix] of [[true, '/app/'], [{ path }, '/app'], [{ path }, '//a']]) {
      const { browser, pages } = await start(t, name, { mount, bindToDevice });
      const ana = browser();
      const send = ana.send.bind(ana);
      ana.send = (method, url, headers) => (
        send(method, url.replace('/app', ''), { ...headers, 'x-forwarded-prefix': prefix }));
      await ana.open(pages.login('ana'));
      await ana.bind();
      assert.deepEqual([ana.offer[0].split('?')[0], ana.binding.refresh_url], [path, ana.offer[0]]);
      assert.deepEqual(await ana.copy().run(pages.show), REFUSED);
    }
  });

  test(`${name}: login from the wrong device leaves the bound session intact`, async (t) => {
    const { owner, pages } = await start(t, name);
    const ana = await owner();
    const afterRegenerate = async (subject) => {
      await call(subject.session ?? subject, 'regenerate');
      await pages.login('ana')(subject);
    };
    for (const page of [pages.login('ana'), afterRegenerate]) {
      const other = ana.copy();
      await other.open(page);
      await other.bind();
      assert.deepEqual(await other.run(pages.show), ['ana', null, false]);
      assert.deepEqual(await other.copy().run(pages.show), REFUSED);
    }
    assert.deepEqual(await ana.run(pages.show), ADMITTED);
    assert.deepEqual((await ana.run(pages.devices)).map(({ bound }) => bound), [true, true, true]);
  });

  test(`${name}: each renewal keeps the binding`, async (t) => {
    const { owner, pages } = await start(t, name);
    for (const page of pages.renewals) {
      const ana = await owner();
      const { sid } = ana.jar;
      assert.equal((await ana.open(page)).offer, undefined, String(page));
      assert.notEqual(ana.jar.sid, sid);
      assert.deepEqual(await ana.copy().run(pages.show), REFUSED, String(page));
      assert.equal((await ana.run(pages.show))[0], 'ana');
      assert.equal((await ana.refresh()).status, 200);
    }
  });

  test(`${name}: a second login does not replace an ended bound session`, async (t) => {
    const { owner, pages, proxy, commandsOf } = await start(t, name);
    const ana = await owner();
    proxy.spoil('SESSION.ROTATE', refuse('NOSESSION no such session'));
    const sent = await commandsOf(async () => (
      assert.equal((await ana.open(pages.login('ana'))).offer, undefined)));
    assert.ok(!sent.includes('PUT'), String(sent));
  });

  test(`${name}: reportOnly admits and counts requests with copied cookies`, async (t) => {
    const { owner, pages, client } = await start(t, name, { bindToDevice: { reportOnly: true } });
    const ana = await owner();
    assert.deepEqual(await ana.copy().run(pages.show, from('10.0.0.9')), ADMITTED);
    assert.match(await client.info('stats'), /wrong_device_requests:1\r/);
    assert.deepEqual((await ana.run(pages.devices))[0].addresses, []);
  });

  test(`${name}: a device proof gets 503 on store errors, and is never resent`, async (t) => {
    const { owner, browser, pages, proxy, warnings, commandsOf } = await start(t, name);
    const ana = await owner();
    for (const [fault, expected] of [[refuse('RATELIMIT wait'), 429], [refuse('UNCERTAIN x'), 503],
      [refuse('CLUSTERDOWN x'), 503], [cut, 503]]) {
      proxy.spoil('SESSION.PROVE', fault);
      const sent = await commandsOf(async () => {
        const { status, headers } = await ana.refresh();
        assert.deepEqual([status, headers['cache-control']], [expected, 'no-store']);
      });
      assert.equal(sent.filter((command) => command === 'PROVE').length, 1);
    }
    assert.equal((await ana.refresh()).status, 200);
    assert.deepEqual(await commandsOf(async () => {
      for (const query of ['', '?id=', '?id=a%22%0d%0ab']) {
        assert.equal((await ana.send('POST', `/.cloakroom/device${query}`)).status, 401);
      }
    }), []);
    const bob = browser();
    proxy.spoil('SESSION.BIND', refuse('ERR no'));
    assert.equal((await bob.open(pages.login('bob'))).offer, undefined);
    assert.equal((await bob.run(pages.show))[0], 'bob');
    assert.match(warnings.at(-1), /not bound.*ERR no/);
  });

  test(`${name}: options and a mount path set the endpoint and the cookie`, async (t) => {
    const mount = name === 'Fetch' ? '' : '/shop';
    const { browser, pages } = await start(t, name, {
      mount, cookie: { path: mount || '/', domain: 'shop.test', sameSite: 'strict' },
      bindToDevice: {
        path: '/key', cookie: '__Secure-key', maxAge: 90, allowedRefreshInitiators: ['*.id.test'],
      },
      skip: (subject) => (subject.req ?? subject).method === 'POST',
    });
    const ana = browser();
    await ana.open(pages.login('ana'));
    await ana.bind();
    assert.deepEqual((await ana.refresh()).cookies, [`__Secure-key=${ana.jar['__Secure-key']}; `
      + `Max-Age=90; Path=${mount || '/'}; Domain=shop.test; HttpOnly; SameSite=Strict; Secure`]);
    assert.equal(ana.binding.refresh_url.split('?')[0], `${mount}/key`);
    assert.deepEqual(ana.binding.allowed_refresh_initiators, ['*.id.test']);
    assert.equal((await ana.run(pages.show))[0], 'ana');
    assert.deepEqual(await ana.copy().run(pages.show), REFUSED);
  });

  test(`${name}: invalid binding options fail at startup`, async (t) => {
    const client = await connect(t);
    for (const [options, message] of [[{ bindToDevice: 'yes' }, /bindToDevice must/],
      [{ recordAddresses: 1 }, /recordAddresses must/],
      [{ cookie: { partitioned: true } }, /partitioned/],
      [{ cookie: { path: '/a' }, bindToDevice: { cookie: '__Host-d' } }, /only with path/],
      ...[{ maxage: 1 }, { maxAge: 0.5 }, { path: 'a' }, { path: '/a"' }, { cookie: 'a b' },
        { allowedRefreshInitiators: '*' }, { allowedRefreshInitiators: ['https://id.test'] },
        { cookie: 'sid' }, { cookie: 'sid.guest' }, { reportOnly: 'no' }].map((bindToDevice) => (
        [{ bindToDevice }, RegExp(`bindToDevice.${Object.keys(bindToDevice)}`)]))]) {
      await assert.rejects(start(t, name, { client, ...options }), message);
    }
  });

  test(`${name}: recordAddresses works without device binding`, async (t) => {
    const { browser, pages } = await start(t, name, { bindToDevice: false, recordAddresses: true });
    const ana = browser();
    assert.equal((await ana.open(pages.login('ana'), from('10.0.0.1'))).offer, undefined);
    const [{ bound, addresses }] = await ana.run(pages.devices, from('10.0.0.2'));
    assert.deepEqual([bound, addresses.map(({ address }) => address)],
      [false, ['10.0.0.2', '10.0.0.1']]);
  });

  if (name.startsWith('Express')) continue;
  test(`${name}: binding is checked at the handshake, but not on later reads`, async (t) => {
    const { owner, pages } = await start(t, name);
    const ana = await owner();
    for (const headers of [{ upgrade: 'websocket' }, { accept: 'text/event-stream' }]) {
      assert.deepEqual(await ana.copy().run(pages.show, headers), REFUSED);
      assert.deepEqual(await ana.run(async (held) => {
        await ana.refresh();
        await ana.refresh();
        await held.reload();
        return pages.show(held);
      }, headers), ADMITTED);
    }
  });
}

// One setup per socket library. Each returns a function that connects with a cookie, and resolves
// to the socket's request.
const socketIo = (transport) => (t, { server, stack, store, port }, cookies) => {
  const sockets = new Server(server);
  for (const middleware of stack) sockets.engine.use(middleware);
  store.guard(sockets);
  sockets.engine.on('headers', (headers, req) => (
    cookies.push(...[req.res?.getHeader('set-cookie') ?? headers['Set-Cookie'] ?? []].flat())));
  t.after(() => sockets.close());
  return async ({ cookie }) => {
    const client = io(`http://127.0.0.1:${port}`,
      { transports: [transport], extraHeaders: { cookie }, forceNew: true });
    t.after(() => client.close());
    return (await once(sockets, 'connection'))[0].request;
  };
};

function ws(t, { server, stack, store, port }) {
  const sockets = new WebSocketServer({ server });
  return async ({ cookie }) => {
    const client = new WebSocket(`ws://127.0.0.1:${port}`, { headers: { cookie } });
    t.after(() => client.on('error', () => {}).terminate());
    const [, req] = await once(sockets, 'connection');
    for (const middleware of stack) await promisify(store.forSockets(middleware))(req, {});
    return req;
  };
}

for (const [name, serve] of Object.entries(
  { ws, 'Socket.IO': socketIo('websocket'), 'Socket.IO with polling': socketIo('polling') })) {
  test(`${name}: binding is checked at the handshake, but not on later reads`, async (t) => {
    const site = await start(t, 'Express 5', { middleware: { saveUninitialized: true } });
    const cookies = [];
    const open = serve(t, site, cookies);
    const ana = await site.owner();
    assert.deepEqual(site.pages.show(await open(ana.copy())), REFUSED);
    const req = await open(ana);
    await ana.refresh();
    await ana.refresh();
    await call(req.session, 'reload');
    assert.deepEqual([site.pages.show(req), cookies], [ADMITTED, []]);
  });
}

test("an adapter's `sessions` refuses a bound session without `deviceCookie`", async (t) => {
  const { owner, pages, store } = await start(t, 'Fastify 4');
  const { sid, 'sid.device': deviceCookie } = (await owner()).jar;
  assert.deepEqual(pages.show(await store.open(sid, { socket: true })), REFUSED);
  assert.deepEqual(pages.show(await store.open(sid, { socket: true, deviceCookie })), ADMITTED);
});

test('Express: store.get checks a token that the request presents', async (t) => {
  const { owner, browser, pages, store, server, port } = await start(t, 'Express 5');
  const [ana, phone] = [await owner(), await owner()];
  const id = await ana.run((req) => req.sessionID);
  const cart = async () => (await store.get(id))?.cart ?? null;
  for (const headers of [{ 'x-token': id }, { 'x-token': id.replace('c', '%63') },
    { 'x-token': id.replace('c', '%255cu0063') }, { authorization: id.replace('c', 'cBearer ') },
    { authorization: `Basic\t${btoa(`ana:${id}`)}` }, { cookie: ana.copy().cookie }]) {
    assert.equal(await browser().run(cart, headers), null);
  }
  assert.equal(await browser().run((req) => cart(req.body = { id })), null);
  assert.equal(await browser().run(() => codeOf(store.set(id, { passport: { user: 'ana' } })),
    { 'x-token': id }), 'NOSESSION');
  const cookie = `sid.device=${ana.jar['sid.device']}`;
  assert.equal(await browser().run(cart, { 'x-token': id, cookie }), 'tea');
  assert.deepEqual([await cart(), await phone.run(cart), await browser().run(cart)],
    ['tea', 'tea', 'tea'], 'the id comes from the records of the application');

  new WebSocketServer({ server }).on('connection', (socket) => (
    socket.on('message', async () => socket.send(String(await cart())))));
  for (const [headers, wanted] of [[{}, 'null'], [{ cookie }, 'tea']]) {
    const socket = new WebSocket(`ws://127.0.0.1:${port}`, { headers });
    t.after(() => socket.terminate());
    socket.on('open', () => socket.send(id));
    assert.equal(String((await once(socket, 'message'))[0]), wanted);
  }
  assert.deepEqual(await ana.run(pages.show), ADMITTED);
});

test("Express: store.get checks a token in Socket.IO's `auth`", async (t) => {
  const { owner, store, server, port } = await start(t, 'Express 5');
  const token = await (await owner()).run((req) => req.sessionID);
  const sockets = new Server(server);
  const client = io(`http://127.0.0.1:${port}`, { auth: { token }, forceNew: true });
  t.after(() => client.close() && sockets.close());
  assert.equal(await new Promise((resolve) => sockets.on('connection', ({ handshake }) => (
    resolve(store.get(handshake.auth.token))))), null);
});

test('Express: an id that fails the device check is not migrated again', async (t) => {
  const { browser, pages, client, commandsOf } = await start(t, 'Express 5',
    { takeOver: { since: 1 } });
  const [ana, id] = [browser(), 'an-id-from-connect-redis'];
  const signature = createHmac('sha256', 's').update(id).digest('base64').replace('=', '');
  ana.jar.sid = encodeURIComponent(`s:${id}.${signature}`);
  await client.sendCommand(['SESSION.PUT', 'shop', id, 'ana']);
  const [, binding, , challenge] = await client.sendCommand(['SESSION.BIND', id]);
  ana.offer = [`/.cloakroom/device?id=${binding}`, challenge];
  await ana.bind();
  assert.deepEqual(await commandsOf(async () => (
    assert.deepEqual(await ana.copy().run(pages.show), REFUSED))), ['GET']);
});

test("Express: the device cookie uses cookie options given as a function", async (t) => {
  const { owner } = await start(t, 'Express 5',
    { middleware: { cookie: () => ({ sameSite: true }) } });
  assert.match((await owner()).binding.credentials[0].attributes, /SameSite=Strict/);
});

test('Express: a login that is saved after the headers is reported as unbound', async (t) => {
  const { browser, warnings } = await start(t, 'Express 5');
  const { offer } = await browser().open((req) => {
    req.session.passport = { user: 'ana' };
    req.res.flushHeaders();
  });
  assert.deepEqual([offer, warnings.length], [undefined, 1]);
  assert.match(warnings[0], /headers were sent before/);
});

for (const kind of Object.keys(CLIENTS)) {
  test(`device binding shows in active and ended sessions with ${kind}`, async (t) => {
    const { owner, pages, store, client } = await start(t, 'Express 5',
      { kind, recordAddresses: true });
    const words = ['SESSION.POLICY', 'shop', 'SET', 'history', '1d'];
    await (client.call?.(...words) ?? (client.options.legacyMode ? client.v4 : client)
      .sendCommand(words));
    const ana = await owner();
    assert.deepEqual(await ana.copy().run(pages.show), REFUSED);
    await ana.open(pages.logouts[1], from('2001:db8::1'));
    const [{ bound, addresses, created, ended }] = await store.endedDevices('ana');
    assert.deepEqual([bound, addresses[0].address], [true, '2001:db8::1']);
    assert.ok(created <= addresses[0].seen && addresses[0].seen <= ended);
  });
}

test('device options are rejected wherever they would have no effect', async (t) => {
  const base = { client: await connect(t), namespace: 'shop' };
  for (const name of ['bindToDevice', 'recordAddresses']) {
    const options = { ...base, [name]: true };
    assert.throws(() => new DropInStore(options), RegExp(`DropInStore.*${name}`));
    assert.throws(() => authPlugin(options), RegExp(`Better Auth.*${name}`));
    assert.throws(() => session({
      store: new CloakroomStore(options), secret: 's', resave: false, saveUninitialized: false,
    }), /store\.middleware\(options\)/);
  }
  assert.throws(() => new Sessions({ ...base, bindToDevice: true }), /the core/);
});

test('Express: guests and owners outlast a rotation of the secrets of cookie-parser', async (t) => {
  const client = await connect(t, undefined, { args: ['--test-mode', 'yes'] });
  const old = await start(t, 'Express 5', { client });
  const rotated = await start(t, 'Express 5', { client, middleware: { secret: undefined } });
  // Like cookie-parser, this shows only the current secret, and verifies the cookies itself.
  rotated.server.prependListener('request', (req) => {
    const signed = [...req.headers.cookie.matchAll(/([\w.]+)=s%3A([^.]+)/g)];
    req.secret = 'new';
    req.signedCookies = Object.fromEntries(signed.map(([, name, id]) => [name, id]));
  });
  const browser = (jar) => Object.assign(rotated.browser(), { jar });
  const ana = await old.owner();
  const oldGuest = ana.copy();
  await oldGuest.open(old.pages.put({ cart: 'csrf' }));
  const onlyGuest = { 'sid.guest': oldGuest.jar['sid.guest'] };
  assert.deepEqual(await browser(oldGuest.jar).run(rotated.pages.show), [null, 'csrf', true]);
  assert.deepEqual(await browser(onlyGuest).run(rotated.pages.show), [null, 'csrf', false]);
  const newGuest = browser({ sid: ana.jar.sid });
  await newGuest.open(rotated.pages.put({ cart: 'csrf' }));
  const owner = browser({ ...newGuest.jar, ...ana.jar });
  assert.deepEqual(await owner.run(rotated.pages.show), ADMITTED);
});
