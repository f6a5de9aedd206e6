// usage: node login_app.js PORT REDIS_PORT: an Express app that rate-limits logins. POST
// /login?password=... returns 200, 401 or, after 3 wrong passwords, 429. POST /forgive resets the
// counter.
'use strict';
const express = require('express');
const { rateLimit } = require('express-rate-limit');
const { RedisStore } = require('rate-limit-redis');
const Redis = require('ioredis');

const [port, redisPort] = process.argv.slice(2).map(Number);
const client = new Redis(redisPort, '127.0.0.1');
const limiter = rateLimit({
  windowMs: 600000,
  limit: 3,
  skipSuccessfulRequests: true,
  standardHeaders: 'draft-6',
  store: new RedisStore({ sendCommand: (...words) => client.call(...words) }),
});

const app = express();
app.post('/login', limiter, (request, response) => {
  response.sendStatus(request.query.password === 'right' ? 200 : 401);
});
app.post('/forgive', async (request, response) => {
  await limiter.resetKey(request.ip);
  response.sendStatus(204);
});
app.listen(port, '127.0.0.1');
