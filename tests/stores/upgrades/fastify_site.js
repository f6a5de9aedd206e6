// usage: node fastify_site.js PORT: logs in at a site with the installed @fastify/session and the
// drop-in store, and prints the user of the next request.
'use strict';
const { DropInStore } = require('cloakroom-session');
const Redis = require('ioredis');

async function visit() {
  const client = new Redis(Number(process.argv[2]), '127.0.0.1');
  const store = new DropInStore({ client, namespace: 'shop', user: (data) => data.user });
  const app = require('fastify')()
    .register(require('@fastify/cookie'))
    .register(require('@fastify/session'),
      { store, secret: 'made up '.repeat(4), cookie: { secure: false } });
  app.get('/login', async (request) => {
    await request.session.regenerate();
    request.session.user = 'ana';
    return '';
  });
  app.get('/me', async (request) => request.session.user ?? '');
  const cookie = (await app.inject('/login')).headers['set-cookie'].split(';')[0];
  console.log((await app.inject({ url: '/me', headers: { cookie } })).body);
}

visit().then(() => process.exit());
