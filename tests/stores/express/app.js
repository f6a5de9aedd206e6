// An Express site with Passport, as ../PROTOCOL.md describes it.
'use strict';
const { once } = require('node:events');
const net = require('node:net');
const { CloakroomStore, DropInStore } = require('cloakroom-session');
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const passport = require('passport');
const { call, makeCalls } = require('./calls');
const { connect } = require('./clients');

const { PORT, STORE_NAMESPACE, STORE_MODE, STORE_KIND, SWITCHED_AT } = process.env;
const { CHECK_EVERY_MS, MAX_OUTAGE_MS, STORE_BEARER, STORE_LABEL, STORE_ROLLING } = process.env;

function storeOf(client) {
  if (['plain', 'usual'].includes(STORE_MODE)) return new RedisStore({ client });
  const takeOver = STORE_MODE === 'cloakroom' ? undefined
    : { since: Number(SWITCHED_AT), keep: STORE_MODE === 'keep' };
  const label = STORE_LABEL && ((data, req) => `${req.user}@Example.org`);
  const options = { client, namespace: STORE_NAMESPACE, takeOver, impersonator: 'employee', label };
  if (STORE_KIND === 'drop-in') {
    if (process.env.STORE_NO_USER) return new DropInStore({ client, namespace: STORE_NAMESPACE });
    const user = (data) => data.passport?.user;
    return new DropInStore({ ...options, user });
  }
  const sockets = CHECK_EVERY_MS
    && { checkEvery: Number(CHECK_EVERY_MS), maxOutage: Number(MAX_OUTAGE_MS) };
  const bearer = STORE_BEARER && { bearer: true, bindToDevice: { reportOnly: true } };
  return new CloakroomStore({ ...options, ...sockets, ...bearer });
}

const KEYS = ['cart', 'lang', 'flash', 'count', 'role', 'factor', 'sudo'];

const isPassive = (url) => /^\/ends|[?&]passive=1/.test(url);
const deviceOf = (device) => ({ ...device, acting_as: device.actingAs });
const endingOf = (ended) => ({ reason: ended?.reason ?? null, detail: ended?.detail ?? undefined });

const PAGES = {
  me({ user = null, session: data }) {
    return { user, ...Object.fromEntries(KEYS.map((key) => [key, data[key] ?? null])) };
  },
  set(req) {
    req.session[req.query.key] = req.query.value;
  },
  unset(req) {
    delete req.session[req.query.key];
  },
  async login(req) {
    if (req.query.begin) req.sessionStore.beginLogin(req);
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
    if (req.query.key) PAGES.set(req);
  },
  async impersonate(req) {
    if (!req.user) throw new Error('nobody is logged in');
    req.session.employee = req.user;
    await call(req, 'login', req.query.user, { keepSessionInfo: true });
  },
  async unimpersonate(req) {
    const { employee } = req.session;
    if (!employee) return;
    delete req.session.employee;
    await call(req, 'login', employee, { keepSessionInfo: true });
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
  reauth: (req) => req.sessionStore.reauth(req).then(() => PAGES.set(req)),
  devices: async (req) => (await req.sessionStore.devices(req)).map(deviceOf),
  listed: (req) => req.sessionStore.devices(req),
  ended: (req) => req.sessionStore.endedDevices(req),
  end: async (req) => void await req.sessionStore.endDevice(req, req.query.handle, req.query),
  'end-others': async (req) => void await req.sessionStore.endOtherDevices(req, req.query),
  'end-all': async (req) => void await req.sessionStore.endAllDevices(req, req.query),
  ends: async (req) => ({ seconds: await req.sessionStore.endsIn(req) }),
  reset: (req) => req.sessionStore.endAllDevices(req.query.user).then(() => PAGES.login(req)),
  async 'update-all'({ sessionStore, query: { user, key, value } }) {
    await sessionStore.updateAllDevices(user, { [key]: value });
  },
  why: async (req) => endingOf(await req.sessionStore.whyEnded(req)),
};

passport.serializeUser((user, done) => done(null, user));
passport.deserializeUser((user, done) => done(null, user));

connect().then((client) => {
  const app = express();
  const store = storeOf(client);
  const sessions = (STORE_BEARER ? store.middleware.bind(store) : session)({
    store,
    secret: 'only for tests',
    resave: false,
    saveUninitialized: false,
    rolling: Boolean(STORE_ROLLING),
    cookie: process.env.STORE_NO_LIFETIME ? {} : { maxAge: 14 * 86400 * 1000 },
  });
  app.use(sessions, passport.session());
  app.use(async (req, res, next) => {
    if (isPassive(req.url)) store.passive?.(req);
    const gate = req.query.gate ?? req.query.early;
    if (gate) await once(net.connect(gate, '127.0.0.1').resume(), 'close');
    next();
  });
  for (const [name, page] of Object.entries({ ...PAGES, ...STORE_PAGES })) {
    app.get(`/${name}`, async (req, res) => {
      if (STORE_MODE === 'plain' && name in STORE_PAGES) return res.status(501).json({});
      if (req.query.renewed) await PAGES.renew(req);
      if (req.query.others === 'before') await store.endOtherDevices(req);
      const body = await page(req);
      if (req.query.others === 'after') await store.endOtherDevices(req);
      if (req.query.then === 'set-user') req.session.passport = { user: req.user };
      if (req.query.then === 'logout') await PAGES.logout(req);
      return res.json(body ?? {});
    });
  }
  app.get('/calls', makeCalls);
  app.use((error, req, res, next) => {
    const isRefused = ['SESSLIMIT', 'BLOCKED', 'REVOKED'].includes(error.code);
    console.error(error);
    if (res.headersSent || req.query.uncaught) next(error);
    else res.status(isRefused ? 409 : 503).json({ error: error.message });
  });
  const server = app.listen(PORT, '127.0.0.1');
  if (CHECK_EVERY_MS) require('./sockets').serveSockets(server, store, sessions, passport);
});
