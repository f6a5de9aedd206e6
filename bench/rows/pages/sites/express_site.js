// usage: node express_site.js CloakroomStore|DropInStore
'use strict';
const { randomUUID } = require('node:crypto');
const express = require('express');
const session = require('express-session');
const { LIFETIME_S, client, dataOf } = require('./node_data');

const { CLIENT, PORT, STORE_MODE, STORE_NAMESPACE: namespace } = process.env;

function makeStore() {
  if (STORE_MODE === 'usual') return new (require('connect-redis').RedisStore)({ client });
  const Store = require(`${CLIENT}/node`)[process.argv[2]];
  return new Store({ client, namespace, user: (data) => data.userId });
}

const showUser = (req, res) => res.send(req.session?.userId ?? 'nobody');

const app = express();
app.use(session({
  store: makeStore(),
  secret: 'only for measuring',
  resave: false,
  saveUninitialized: false,
  cookie: { maxAge: LIFETIME_S * 1000, sameSite: 'lax' },
}));
app.get('/read', showUser);
app.get('/write', (req, res) => {
  req.session.a = performance.now();
  showUser(req, res);
});
app.get('/form', (req, res) => {
  req.session.csrf = randomUUID();
  showUser(req, res);
});
app.get('/fill', (req, res) => {
  Object.assign(req.session, dataOf(req.query.shape));
  showUser(req, res);
});
app.get('/login', (req, res, next) => req.session.regenerate((error) => {
  if (error) return next(error);
  req.session.userId = req.query.user;
  return showUser(req, res);
}));
app.get('/logout', (req, res, next) => (
  req.session.destroy((error) => (error ? next(error) : showUser(req, res)))));
client.connect().then(() => app.listen(Number(PORT), '127.0.0.1'));
