// The Express site of failover_rows.py, with the client options of client/node/README.md.
'use strict';
const { CloakroomStore } = require('cloakroom-session');
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const { createClient, createSentinel } = require('redis');

const { PORT, STORE_URL, SENTINELS, SENTINEL_PASSWORD } = process.env;
const options = { disableOfflineQueue: true, commandOptions: { timeout: 5000 } };

function sentinelClient() {
  const { username, password } = new URL(STORE_URL);
  const socket = { tls: true };
  return createSentinel({
    name: 'site',
    sentinelRootNodes: SENTINELS.split(',').map((port) => ({ host: '127.0.0.1', port: Number(port) })),
    sentinelClientOptions: { socket, password: SENTINEL_PASSWORD },
    nodeClientOptions: { socket, username, password, ...options },
    commandOptions: options.commandOptions,
  });
}

const client = SENTINELS ? sentinelClient() : createClient({ url: STORE_URL, ...options });
const store = SENTINELS ? new RedisStore({ client })
  : new CloakroomStore({ client, namespace: 'shop', user: (data) => data.user });
const app = express()
  .use(session({ store, secret: 'only for measuring', resave: false, saveUninitialized: false, cookie: { maxAge: 86400000 } }))
  .get('/login', (req, res) => res.json({ user: req.session.user = req.query.user }))
  .get('/me', (req, res) => res.json({ user: req.session.user }));
client.on('error', console.error).connect().then(() => app.listen(PORT, '127.0.0.1'));
