// The path /calls: the API of express-session, its stores and Passport. api.py draws the calls.
'use strict';
const { promisify } = require('node:util');

const HOUR = 3600000;

const call = (object, method, ...args) => promisify(object[method]).call(object, ...args);
const run = async (...args) => void await call(...args);
const dataOf = (session) => session && { ...session, cookie: undefined };

const CALLS = {
  get: (req, key) => req.session[key],
  set: (req, key, value) => void (req.session[key] = value),
  delete: (req, key) => delete req.session[key],
  push: (req, value) => (req.session.list ??= []).push(value),
  data: (req) => dataOf(req.session),
  id: (req) => [`<id>${req.sessionID}</id>`, req.sessionID === req.session.id],
  save: (req) => run(req.session, 'save'),
  reload: (req) => run(req.session, 'reload'),
  touch: (req) => void req.session.touch(),
  resetMaxAge: (req) => void req.session.resetMaxAge(),
  regenerate: (req) => run(req.session, 'regenerate'),
  async renew(req) {
    const before = req.session;
    await call(before, 'regenerate');
    Object.assign(req.session, before);
  },
  destroy: (req) => run(req.session, 'destroy'),
  unset: (req) => void (req.session = null),
  cookie({ session: { cookie } }) {
    return [Math.round(cookie.originalMaxAge / HOUR), cookie.httpOnly, cookie.path];
  },
  maxAge: (req, hours) => void (req.session.cookie.maxAge = hours && hours * HOUR),
  expires: (req, hours) => void (req.session.cookie.expires = new Date(Date.now() + hours * HOUR)),

  login: (req, user, options) => run(req, 'login', user, options),
  logout: (req, options) => run(req, 'logout', options),
  assignUser: (req, user) => void (req.session.passport = { user }),
  user: (req) => [req.user, req.isAuthenticated()],

  storeGet: async (req) => dataOf(await req.sessionStore.get(req.sessionID)),
  storeLoad: async (req) => dataOf(await call(req.sessionStore, 'load', req.sessionID)),
  storeSet(req) {
    // express-session would not save a session that later returns to its first state.
    req.session.sets = (req.session.sets ?? 0) + 1;
    return run(req.sessionStore, 'set', req.sessionID, req.session);
  },
  storeTouch: (req) => run(req.sessionStore, 'touch', req.sessionID, req.session),
  storeDestroy: (req) => run(req.sessionStore, 'destroy', req.sessionID),
  storeCopy: (req, key) => run(req.sessionStore, 'set', req.sessionID,
    { ...req.session, [key]: 0 }),
  async storeEdit(req, key) {
    const session = await call(req.sessionStore, 'load', req.sessionID);
    await call(Object.assign(session, { [key]: 'edited' }), 'save');
  },
  storeLength: (req) => req.sessionStore.length(),
  storeClear: (req) => req.sessionStore.clear(),
  generate: (req) => req.sessionStore.generate(req),
  saveWithoutWaiting: (req) => void req.session.save(),
  storeAll: (req) => typeof req.sessionStore.all,
  oldId: async (req) => (await req.sessionStore.get(req.firstId))?.passport?.user,

  status: (req, code) => void req.res.status(code),
  flushHeaders: (req) => req.res.flushHeaders(),
};

async function makeCalls(req, res) {
  const results = [];
  req.firstId = req.headers.cookie?.match(/s%3A([^.]*)/)[1] ?? 'none';
  for (const [name, ...args] of JSON.parse(req.query.calls)) {
    try {
      results.push(JSON.parse(JSON.stringify(await CALLS[name](req, ...args) ?? null)));
    } catch (error) {
      results.push({ error: error.code ?? error.name });
    }
  }
  res.end(JSON.stringify(results));
  // As in a route that lacks a `return`: nothing of this may reach the browser or the store.
  res.status(418);
  // For an empty session that was saved, any change makes express-session send the cookie.
  if (Object.keys(req.session ?? {}).length > 1) req.session.a = 'after the end';
}

module.exports = { call, makeCalls };
