// An Express site with Passport, as ../CONTRACT.md describes it.
'use strict';
const { once } = require('node:events');
const net = require('node:net');
const { CloakroomStore } = require('cloakroom-session');
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const passport = require('passport');
const { call, makeCalls } = require('./calls');

const { PORT, STORE_PORT, STORE_NAMESPACE, STORE_CLIENT, STORE_MODE, SWITCHED_AT } = process.env;

const place = { host: '127.0.0.1', port: Number(STORE_PORT) };
const timeout = Number(process.env.STORE_TIMEOUT_MS);
const ioredis = (options) => new (require('ioredis'))({ ...place, lazyConnect: true, ...options });
const nodeRedis = (options) => require('redis').createClient({ socket: place, ...options });

const CLIENTS = {
  'node-redis': () => nodeRedis({
    socket: { ...place, reconnectStrategy: 20 }, disableOfflineQueue: true,
    commandOptions: { timeout },
  }),
  'node-redis-defaults': nodeRedis,
  ioredis: () => ioredis({
    enableOfflineQueue: false, maxRetriesPerRequest: 0, retryStrategy: () => 20,
    commandTimeout: timeout,
  }),
  'ioredis-defaults': ioredis,
  'ioredis-resending-with-timeout': () => ioredis({ commandTimeout: timeout }),
};

async function connect() {
  const client = CLIENTS[STORE_CLIENT]();
  await client.on('error', () => {}).connect(); // each request reports its own error
  return client;
}

function storeOf(client) {
  if (['plain', 'usual'].includes(STORE_MODE)) return new RedisStore({ client });
  const takeOver = STORE_MODE === 'cloakroom' ? undefined
    : { since: Number(SWITCHED_AT), keep: STORE_MODE === 'keep' };
  return new CloakroomStore({ client, namespace: STORE_NAMESPACE, takeOver });
}

const PAGES = {
  me({ user = null, session: { cart = null, lang = null, flash = null, count = null } }) {
    return { user, cart, lang, flash, count };
  },
  set(req) {
    req.session[req.query.key] = req.query.value;
  },
  unset(req) {
    delete req.session[req.query.key];
  },
  async login(req) {
    await call(req, 'login', req.query.user, { keepSessionInfo: true });
    if (req.query.remember) {
      req.session.cookie.maxAge = req.query.remember * 1000;
      await call(req.session, 'save');
    }
  },
  async renew(req) {
    const before = req.session;
    await call(before, 'regenerate');
    Object.assign(req.session, before);
  },
  async logout(req) {
    await call(req.session, 'destroy');
  },
  async leave(req) {
    await call(req, 'logout', { keepSessionInfo: true });
    req.session.flash = 'bye';
  },
};

const STORE_PAGES = {
  incr: async (req) => void await req.sessionStore.increment(req, 'count'),
  devices: (req) => req.sessionStore.devices(req),
  end: async (req) => void await req.sessionStore.endDevice(req, req.query.handle),
  'end-others': async (req) => void await req.sessionStore.endOthers(req),
  'end-all': async (req) => void await req.sessionStore.endAll(req),
  why: async (req) => ({ reason: (await req.sessionStore.why(req))?.reason ?? null }),
};

passport.serializeUser((user, done) => done(null, user));
passport.deserializeUser((user, done) => done(null, user));

connect().then((client) => {
  const app = express();
  app.use(session({
    store: storeOf(client),
    secret: 'only for tests',
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 14 * 86400 * 1000 },
  }));
  app.use(passport.session());
  app.use(async (req, res, next) => {
    if (req.query.gate) await once(net.connect(req.query.gate, '127.0.0.1').resume(), 'close');
    next();
  });
  for (const [name, page] of Object.entries({ ...PAGES, ...STORE_PAGES })) {
    app.get(`/${name}`, async (req, res) => {
      if (STORE_MODE === 'plain' && name in STORE_PAGES) res.status(501).json({});
      else res.json(await page(req) ?? {});
    });
  }
  app.get('/calls', makeCalls);
  app.use((error, req, res, next) => {
    if (res.headersSent) next(error);
    else res.status(error.code === 'SESSLIMIT' ? 409 : 503).json({ error: error.message });
  });
  app.listen(PORT, '127.0.0.1');
});
