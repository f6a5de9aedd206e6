// The site of ../walks/README.md, with Passport, which knows no passwords.
'use strict';
const { once } = require('node:events');
const net = require('node:net');
const { CloakroomStore } = require('cloakroom-session');
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const passport = require('passport');
const { call } = require('./calls');
const { connect } = require('./clients');

const { PORT, SECRET_KEYS, STORE_NAMESPACE, STORE_MODE } = process.env;
const isOurs = STORE_MODE !== 'usual';
const timeOf = (req) => Number(req.get('X-Time'));

const OPEN_PAGES = {
  view() {},
  save(req) {
    (req.session.profile ??= { since: timeOf(req) }).seen = timeOf(req);
  },
  async login(req) {
    await call(req, 'login', req.body.username, { keepSessionInfo: true });
    if (!req.body.remember) return;
    req.session.cookie.maxAge = 14 * 86400 * 1000;
    await call(req.session, 'save');
  },
  reset(req) {
    req.sessionStore.beginLogin?.(req); // connect-redis does not have it.
    return OPEN_PAGES.login(req);
  },
  logout: (req) => call(req, 'logout'),
};

const USER_PAGES = {
  private() {},
  async renew(req) {
    const before = req.session;
    await call(before, 'regenerate');
    Object.assign(req.session, before);
  },
  async password(req) {
    await call(req, 'login', req.user, { keepSessionInfo: true });
    await USER_PAGES['end-others'](req);
  },
  async factor(req) {
    await (isOurs ? req.sessionStore.reauth(req) : USER_PAGES.renew(req));
    req.session.factor = true;
  },
  'end-others': (req) => isOurs && req.sessionStore.endOtherDevices(req),
  'end-all': (req) => isOurs && req.sessionStore.endAllDevices(req),
};

passport.serializeUser((user, done) => done(null, user));
passport.deserializeUser((user, done) => done(null, user));

connect().then((client) => {
  const app = express();
  const store = isOurs ? new CloakroomStore({ client, namespace: STORE_NAMESPACE })
    : new RedisStore({ client });
  app.use(express.urlencoded(), session({
    store,
    secret: SECRET_KEYS.split(','),
    resave: false,
    saveUninitialized: false,
    cookie: { maxAge: 1800 * 1000 },
  }), passport.session());
  for (const [name, page] of Object.entries({ ...OPEN_PAGES, ...USER_PAGES })) {
    app.all(`/${name}`, async (req, res) => {
      if (name in USER_PAGES && !req.user) {
        req.session.returnTo = req.url;
        return res.status(401).json({});
      }
      await once(net.connect(req.get('X-Gate'), '127.0.0.1').resume(), 'close');
      await page(req);
      const { factor = null, profile = null } = req.session ?? {};
      return res.json({ user: req.user ?? null, factor, profile });
    });
  }
  app.post('/signup', (req, res) => res.json({ user: req.body.username }));
  app.post('/update', async (req, res) => {
    await store.updateAllDevices(req.body.username, { profile: { since: timeOf(req) } });
    res.json({});
  });
  app.use((error, req, res, next) => {
    console.error(error);
    if (res.headersSent) next(error);
    else res.status(409).json({});
  });
  app.listen(PORT, '127.0.0.1');
});
