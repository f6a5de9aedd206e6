// The Express site of bound_owner_test.py. Arguments: its port, the store's URL, and the settings.
'use strict';
const { randomUUID } = require('node:crypto');
const fromPackage = require('node:module').createRequire(`${__dirname}/../../../client/node/`);

const express = fromPackage('express');
const [port, url, settings] = process.argv.slice(2);
const client = fromPackage('redis').createClient({ url });
const store = new (fromPackage('./').CloakroomStore)({
  client,
  namespace: 'site',
  user: (data) => data.user,
  bindToDevice: JSON.parse(settings.replace(/_(.)/g, (_, letter) => letter.toUpperCase())),
});

const app = express().set('trust proxy', true);
app.use(express.urlencoded({ extended: false }), store.middleware({
  name: 'sid', secret: 'test', resave: false, saveUninitialized: false, cookie: { secure: true },
}));
app.get('/me', (req, res) => res.send(req.session.user ?? (req.wrongDevice ? 'refused' : 'none')));
app.get('/token', (req, res) => res.send(req.sessionID));
app.get('/api', (req, res, next) => {
  store.get(req.query.token).then((data) => res.send(data?.user ?? 'none'), next);
});
app.get(['/login', '/confirm'], (req, res) => res.send(`<form method=post>
  <input type=hidden name=csrf value=${req.session.csrf ??= randomUUID()}><button>Go</button>`));
app.post(['/login', '/confirm'], (req, res, next) => (
  req.body.csrf === req.session.csrf ? next() : res.sendStatus(403)));
app.post('/login', (req, res) => {
  req.session.pending = req.query.user;
  res.redirect('confirm');
});
app.post('/confirm', (req, res, next) => {
  const { pending } = req.session;
  req.session.regenerate((error) => {
    if (error) return next(error);
    req.session.user = pending;
    res.redirect('me');
  });
});
app.use((error, req, res, next) => res.status(503).send('unavailable'));
client.connect().then(() => app.listen(port, '127.0.0.1'));
