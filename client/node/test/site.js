// An Express site that runs any page function that a test passes, and some common pages.
'use strict';
const { once } = require('node:events');
const { promisify } = require('node:util');
const { CloakroomStore } = require('cloakroom-session');
const session = require('express-session');
const { sender } = require('../lib/link');
const { connect } = require('./server');

async function site(t, {
  kind, link, express = 'express', passport = 'passport', middleware, Store = CloakroomStore,
  beforeRoutes = [], ...options
} = {}) {
  const client = options.client ?? await connect(t, kind, link);
  const store = new Store({ client, namespace: 'shop', ...options });
  const logins = new (require(passport).Passport)();
  logins.serializeUser((who, done) => done(null, who));
  logins.deserializeUser((who, done) => done(null, who));
  const stack = [session({
    store, secret: 's', resave: false, saveUninitialized: false, cookie: { maxAge: 60000 },
    ...middleware,
  }), logins.initialize(), logins.session()];
  const pages = [];
  const server = require(express)()
    .set('env', 'test')
    .use(stack, beforeRoutes)
    .get('/:path', async (req, res, next) => {
      try {
        const result = await pages[req.query.page](req, res) ?? null;
        if (!res.headersSent) res.json(result);
        else if (!res.writableEnded) res.end(JSON.stringify(result));
      } catch (error) {
        next(error);
      }
    })
    .use((error, req, res, next) => (
      res.headersSent ? next(error) : res.status(500).json(error.code ?? error.message)))
    .listen(0, '127.0.0.1');
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  const browser = (cookie = '') => ({
    cookie,
    get id() {
      return /s%3A([^.]*)/.exec(this.cookie)?.[1];
    },
    async open(page) {
      const number = pages.push(page) - 1;
      const response = await fetch(`${url}/${this.path ?? number}?page=${number}`,
        { headers: { cookie: this.cookie, ...this.ownHeaders }, redirect: 'manual' });
      this.status = response.status;
      this.headers = response.headers;
      this.cookie = response.headers.get('set-cookie')?.split(';')[0] ?? this.cookie;
      return response;
    },
    async run(page) {
      return (await this.open(page)).json();
    },
  });
  /** Returns a new test browser after visiting the given pages. */
  const after = async (...visited) => {
    const made = browser();
    for (const page of visited) await made.run(page);
    return made;
  };
  const send = (...words) => sender(client)(undefined, words);
  return { store, client, server, stack, url, browser, after, send };
}

const call = (object, method, ...args) => promisify(object[method]).call(object, ...args);
const codeOf = (promise) => promise.then(() => 'ok', (error) => error.code ?? error.message);
const user = (data) => data.userId;

const inTurn = (...pages) => async (req, res) => {
  let result;
  for (const page of pages) result = await page(req, res);
  return result;
};
const put = (data) => (req) => void Object.assign(req.session, data);
const read = (req) => ({ ...req.session, cookie: undefined });
const login = (name) => (req) => call(req, 'login', name, { keepSessionInfo: true });
const renew = async (req) => {
  const before = req.session;
  await call(before, 'regenerate');
  Object.assign(req.session, before);
};

module.exports = { call, codeOf, inTurn, login, put, read, renew, site, user };
