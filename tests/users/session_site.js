// usage: node session_site.js PORT REDIS_PORT: an express site whose express-session keeps its
// sessions in connect-redis, which docs/clients.md lists. POST /login?user=... logs in, and POST
// /logout logs out. POST /visit answers the user and the number of visits, or 401 without a login.
'use strict';
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const { createClient } = require('redis');

const [port, redisPort] = process.argv.slice(2).map(Number);
const client = createClient({ url: `redis://127.0.0.1:${redisPort}` });
// Without a listener, node-redis ends the process when a node closes the connection.
client.on('error', (error) => console.log(error.message));

const app = express();
app.use(session({
  store: new RedisStore({ client }),
  secret: 'only for tests',
  resave: false,
  saveUninitialized: false,
  cookie: { maxAge: 1800000 },
}));

// The response waits for the store, so that its status tells whether the session was saved.
function save(request, response, next) {
  const { user, visits } = request.session;
  request.session.save((error) => (error ? next(error) : response.send(`${user} ${visits}`)));
}

app.post('/login', (request, response, next) => {
  request.session.regenerate((error) => {
    if (error) return next(error);
    Object.assign(request.session, { user: request.query.user, visits: 0 });
    save(request, response, next);
  });
});
app.post('/visit', (request, response, next) => {
  if (request.session.user === undefined) return response.sendStatus(401);
  request.session.visits += 1;
  save(request, response, next);
});
app.post('/logout', (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.send('bye')));
});
app.use((error, request, response, next) => {
  delete request.session; // keeps express-session from saving the session again
  if (!response.headersSent) response.status(503).send(error.message);
});
client.connect().then(() => app.listen(port, '127.0.0.1'));
