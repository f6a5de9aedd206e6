// usage: node express_site.js PORT STORE_PORT cloakroom|connect-redis PACKAGE_FOLDER
// The site of express_rows.py. /login?user=... stores a session of five keys, and /page reads it.
// /spent answers the microseconds that requests have spent in the session middleware so far.
'use strict';
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const { createClient } = require('redis-5');

const [port, storePort, kind, packageFolder] = process.argv.slice(2);
const { CloakroomStore } = require(packageFolder);
const client = createClient({ socket: { host: '127.0.0.1', port: Number(storePort) } });
const sessions = session({
  store: kind === 'cloakroom' ? new CloakroomStore({ client, namespace: 'shop' })
    : new RedisStore({ client }),
  secret: 'only for measuring',
  resave: false,
  saveUninitialized: false,
  cookie: { maxAge: 14 * 86400 * 1000 },
});

let spentMs = 0;

// The middleware runs twice per request: before the handler, and while the response ends.
function timedSessions(req, res, next) {
  let began = performance.now();
  const { end } = res;
  res.end = (...args) => {
    end.apply(res, args);
    spentMs += performance.now() - began;
    return res;
  };
  sessions(req, res, (error) => {
    spentMs += performance.now() - began;
    const endWithSession = res.end;
    res.end = (...args) => {
      began = performance.now();
      return endWithSession.apply(res, args);
    };
    next(error);
  });
}

const app = express()
  .get('/spent', (req, res) => res.json(spentMs * 1000))
  .use(timedSessions)
  .get('/login', (req, res) => {
    Object.assign(req.session, {
      passport: { user: req.query.user },
      cart: [{ article: 4711, count: 2 }, { article: 815, count: 1 }],
      csrf: 'Zk3v9Qm1xT7bLw0pHs5yRc2e',
      lang: 'pt-BR',
    });
    res.send(req.query.user);
  })
  .get('/page', (req, res) => res.send(req.session.passport.user));
client.connect().then(() => app.listen(port, '127.0.0.1'));
