// usage: node site.js KIND CLIENT PORT [COOKIE]: starts a site with the installed libraries, and
// visits it. Without a cookie it logs in first. Prints the cookie and the user as JSON.
'use strict';
const { once } = require('node:events');
const http = require('node:http');

const [kind, library, port, givenCookie] = process.argv.slice(2);
const [host, namespace, secret] = ['127.0.0.1', 'shop', 'made up '.repeat(4)];

async function connect() {
  if (library === 'ioredis') return new (require('ioredis'))(Number(port), host);
  const client = require('redis').createClient({ url: `redis://${host}:${port}` });
  await client.connect?.();
  return client;
}

function expressSite(store) {
  const app = require('express')();
  app.use(require('express-session')({ store, secret, resave: false, saveUninitialized: false }));
  app.get('/login', (req, res) => req.session.regenerate(() => {
    req.session.user = 'ana';
    res.end();
  }));
  app.get('/me', (req, res) => res.end(req.session.user ?? ''));
  return http.createServer(app);
}

async function fastifySite(app, logIn) {
  app.get('/login', async (request) => logIn(request).then(() => ''));
  app.get('/me', async (request) => request.session.user || '');
  await app.ready();
  return app.server;
}

/** Serves a function that takes a Request and returns a Response. */
const fetchSite = (handle) => http.createServer(async (req, res) => {
  const response = await handle(new Request(`http://${host}${req.url}`, { headers: req.headers }));
  res.writeHead(response.status, [...response.headers].flat()).end(await response.text());
});

const user = (data) => data.user;
const store = (name, client) => (
  new (require('cloakroom-session')[name])({ client, namespace, user }));

const SITES = {
  'express': (client) => expressSite(store('CloakroomStore', client)),
  'express-drop-in': (client) => expressSite(store('DropInStore', client)),
  'socket.io'(client) {
    const sessions = store('CloakroomStore', client);
    const server = expressSite(sessions);
    sessions.guard(require('socket.io')(server));
    return server;
  },
  'fastify': (client) => fastifySite(
    require('fastify')().register(require('cloakroom-session/fastify'), { client, namespace }),
    (request) => request.session.login('ana')),
  'fastify-drop-in': (client) => fastifySite(
    require('fastify')().register(require('@fastify/cookie')).register(require('@fastify/session'),
      { store: store('DropInStore', client), secret, cookie: { secure: false } }),
    async (request) => {
      await request.session.regenerate();
      request.session.user = 'ana';
    }),
  'hono'(client) {
    const app = new (require('hono').Hono)();
    app.use('*', require('cloakroom-session/hono')({ client, namespace }));
    app.get('/login', async (c) => c.get('session').login('ana').then(() => c.text('')));
    app.get('/me', (c) => c.text(c.get('session').user || ''));
    return fetchSite(app.fetch);
  },
  async 'better-auth'(client) {
    const ana = { id: 'ana', email: 'ana@example.org', name: 'ana' };
    const password = await (await import('better-auth/crypto')).hashPassword(secret);
    const account = { userId: 'ana', accountId: 'ana', providerId: 'credential', password };
    const { memoryAdapter } = await import('better-auth/adapters/memory');
    const { api } = (await import('better-auth')).betterAuth({
      secret,
      baseURL: `http://${host}`,
      telemetry: { enabled: false },
      emailAndPassword: { enabled: true },
      database: memoryAdapter({ user: [ana], account: [account], session: [], verification: [] }),
      plugins: [require('cloakroom-session/better-auth').cloakroom({ client, namespace })],
    });
    return fetchSite(async ({ url, headers }) => (url.endsWith('/login')
      ? api.signInEmail({ body: { email: ana.email, password: secret }, asResponse: true })
      : new Response((await api.getSession({ headers }))?.user.id ?? '')));
  },
};

async function visit() {
  const server = await SITES[kind](await connect());
  await once(server.listen(0, host), 'listening');
  const get = async (path, headers) => {
    const response = await fetch(`http://${host}:${server.address().port}${path}`, { headers });
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return response;
  };
  const cookie = givenCookie ?? (await get('/login')).headers.get('set-cookie').split(';')[0];
  console.log(JSON.stringify({ cookie, user: await (await get('/me', { cookie })).text() }));
}

visit().then(() => process.exit());
