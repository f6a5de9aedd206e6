// Fixtures for device binding tests: the same site in each framework, and a simulated browser.
import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { serve } from '@hono/node-server';
import { CloakroomStore } from 'cloakroom-session';
import plugin from 'cloakroom-session/fastify';
import wrapper from 'cloakroom-session/fetch';
import { cloakroom } from 'cloakroom-session/hono';
import { Hono } from 'hono';
import { Passport } from 'passport';
import { sender } from '../lib/link.js';
import { FaultProxy } from './proxy.js';
import { connect } from './server.js';
import { call, login, put, read, renew } from './site.js';

const host = '127.0.0.1';
const PAGE = '/pages/:n';

// The test pages. Each receives Express's `req` or an adapter's `session`.
const EXPRESS_PAGES = {
  show: (req) => [req.user ?? null, read(req).cart ?? null, Boolean(req.wrongDevice)],
  login,
  put,
  devices: (req) => req.sessionStore.devices(req),
  renewals: [renew, (req) => req.sessionStore.reauth(req), (req) => call(req, 'login', req.user)],
  logouts: [(req) => call(req, 'logout'), (req) => call(req.session, 'destroy'),
    (req) => void (req.session = null)],
  writes: [(req) => req.sessionStore.increment(req, 'n'), (req) => call(req.session, 'regenerate'),
    async (req) => {
      req.session.cart = 'stolen';
      for (const method of ['save', 'reload']) await call(req.session, method);
    }, async (req) => {
      req.session.cart = 'stolen';
      req.res.flushHeaders();
      await call(req.session, 'save');
    }, renew],
};

const ADAPTER_PAGES = {
  show: (session) => [session.user, session.cart ?? null, session.wrongDevice],
  login: (user) => (session) => session.login(user),
  put: (data) => (session) => void Object.assign(session, data),
  devices: (session) => session.devices(),
  renewals: [(session) => session.renew(), (session) => session.reauth(),
    (session) => session.login(session.user), (session) => session.regenerate(['user']),
    async (session) => {
      const { user } = session;
      await session.regenerate();
      session.user = user;
    }],
  logouts: [(session) => session.logout(), (session) => session.logout({ keepData: true }),
    (session) => session.regenerate(), (session) => void (session.user = null)],
  writes: [(session) => session.increment('n'), (session) => session.regenerate(['user']),
    async (session) => {
      session.cart = session.sessionId;
      for (const method of ['save', 'reload', 'renew', 'touch']) await session[method]();
    }],
};

// One test server per framework. Each runs test pages under `mount`, and rejects other POSTs.
const express = (name) => async ({ middleware, cookie, ...options }, run, mount) => {
  const store = new CloakroomStore(options);
  const passport = new Passport();
  passport.serializeUser((who, done) => done(null, who));
  passport.deserializeUser((who, done) => done(null, who));
  const stack = [store.middleware({
    name: cookie?.name ?? 'sid', cookie, secret: 's', resave: false, saveUninitialized: false,
    unset: 'destroy', ...middleware,
  }), passport.session()];
  const server = (await import(name)).default().set('trust proxy', true).use(mount || '/', stack)
    .get(mount + PAGE, (req, res, next) => run(req.params.n, req).then((b) => res.end(b), next))
    .use((req, res) => res.sendStatus(418)).set('env', 'test')
    .listen(0, host);
  await once(server, 'listening');
  return { server, store, stack };
};

const fastify = (name) => async (options, run, prefix) => {
  const app = (await import(name)).default({ trustProxy: true });
  const made = { server: app.server };
  app.register(async (scope) => {
    await scope.register(plugin, options);
    made.store = scope.sessions;
    scope.addHook('onRequest', async ({ method }, reply) => (
      method === 'POST' ? reply.code(418).send() : undefined));
    scope.all(PAGE, ({ params, session }) => run(params.n, session));
  }, { prefix });
  await app.listen({ host, port: 0 });
  return made;
};

async function listen(fetch) {
  const server = serve({ fetch, hostname: host, port: 0, overrideGlobalObjects: false });
  await once(server, 'listening');
  return { server };
}

function hono(options, run, mount) {
  const meta = (c) => ({ ip: c.req.header('x-forwarded-for') });
  const app = new Hono().onError((error, c) => c.text(error.code, error.status ?? 500));
  return listen(app.route(mount || '/', new Hono().use(cloakroom({ meta, ...options }))
    .get(PAGE, async (c) => c.text(await run(c.req.param('n'), c.var.session)))
    .post('*', (c) => c.body(null, 418))).fetch);
}

function fetchHandler(options, run) {
  const withSession = wrapper(options);
  return listen((req) => withSession(req, async (session) => (req.method === 'POST'
    ? new Response(null, { status: 418 })
    : new Response(await run(req.url.split('/').pop(), session))
  ), { ip: req.headers.get('x-forwarded-for') }));
}

export const FRAMEWORKS = {
  'Express 4': express('express-4'),
  'Express 5': express('express'),
  'Fastify 4': fastify('fastify-4'),
  'Fastify 5': fastify('fastify'),
  Hono: hono,
  Fetch: fetchHandler,
};

class Browser {
  #site;
  key = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  jar = {};

  constructor(site) {
    this.#site = site;
  }

  get cookie() {
    return Object.entries(this.jar).map((pair) => pair.join('=')).join('; ');
  }

  /** Returns another browser with a copy of the session cookie and the given device cookie. */
  copy(deviceCookie) {
    const jar = { sid: this.jar.sid, ...(deviceCookie && { 'sid.device': deviceCookie }) };
    return Object.assign(new Browser(this.#site), { jar });
  }

  async send(method, path, headers) {
    const [res] = await once(request({
      host, port: this.#site.port, method, path, agent: false,
      headers: { cookie: this.cookie, ...headers },
    }).end(), 'response');
    const cookies = res.headers['set-cookie'] ?? [];
    for (const line of cookies) {
      const [, name, value] = /^([^=]*)=([^;]*)/.exec(line);
      if (value) this.jar[name] = value;
      else delete this.jar[name];
    }
    const offer = res.headers['secure-session-registration'];
    if (offer) this.offer = /^\(ES256 RS256\);path="(.+)";challenge="(.+)"$/.exec(offer).slice(1);
    return { status: res.statusCode, headers: res.headers, cookies, offer, body: await text(res) };
  }

  open(page, headers) {
    return this.send('GET', this.#site.pathOf(page), headers);
  }

  async run(page, headers) {
    return JSON.parse((await this.open(page, headers)).body);
  }

  #sign(jti, header) {
    const signed = [{ typ: 'dbsc+jwt', alg: 'ES256', ...header }, { jti }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    const key = { key: this.key.privateKey, dsaEncoding: 'ieee-p1363' };
    const signature = sign('sha256', Buffer.from(signed), key).toString('base64url');
    return { 'secure-session-response': `${signed}.${signature}` };
  }

  async register([path, challenge] = this.offer) {
    const jwk = this.key.publicKey.export({ format: 'jwk' });
    const response = await this.send('POST', path, this.#sign(challenge, { jwk }));
    if (response.status === 200) this.binding = JSON.parse(response.body);
    return response;
  }

  async refresh({ refresh_url: path, session_identifier: id } = this.binding) {
    const first = await this.send('POST', path, { 'sec-secure-session-id': id });
    if (first.status !== 403) return first;
    const [, challenge] = RegExp(`^"(.+)";id="${id}"$`)
      .exec(first.headers['secure-session-challenge']);
    return this.send('POST', path,
      { 'sec-secure-session-id': `"${id}"`, ...this.#sign(challenge) });
  }

  /** Binds the session, and skips the initial period in which no device cookie is required. */
  async bind() {
    await this.register();
    await this.refresh();
    await sender(this.#site.client)(undefined, ['TEST.ADVANCE', 6000]);
    return this;
  }
}

export async function start(t, name, { mount = '', kind, ...options } = {}) {
  const proxy = new FaultProxy();
  const client = options.client ?? await connect(t, kind, { proxy, args: ['--test-mode', 'yes'] });
  const [routes, warnings] = [[], []];
  const made = await FRAMEWORKS[name](
    { client, namespace: 'shop', bindToDevice: true, warn: (m) => warnings.push(m), ...options },
    async (n, subject) => JSON.stringify(await routes[n](subject) ?? null), mount);
  t.after(() => made.server.close());
  const pages = name.startsWith('Express') ? EXPRESS_PAGES : ADAPTER_PAGES;
  const site = {
    ...made, client, proxy, warnings, pages,
    port: made.server.address().port,
    pathOf: (page) => `${mount}/pages/${routes.push(page) - 1}`,
    browser: () => new Browser(site),
    /** Returns a logged-in browser whose session is device-bound and has a cart. */
    async owner() {
      const browser = site.browser();
      await browser.open(pages.login('ana'));
      await browser.open(pages.put({ cart: 'tea' }));
      return browser.bind();
    },
    /** Returns the commands that the store sends during `step`. */
    async commandsOf(step) {
      proxy.commands.length = 0;
      await step();
      return proxy.commands.map((command) => command.replace('SESSION.', ''));
    },
  };
  return site;
}
