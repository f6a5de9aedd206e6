// The site of ../walks/README.md. The usual store is that of @fastify/session.
'use strict';
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const fastifySession = require('@fastify/session');
const cloakroom = require('cloakroom-session/fastify');
const fastify = require('fastify');
const { connect } = require('../express/clients');

const { PORT, SECRET_KEYS, STORE_NAMESPACE, STORE_MODE, USERS } = process.env;
const KEYS = SECRET_KEYS.split(',');
const LIFETIME = 1800;
const REMEMBERED = 14 * 86400;
const timeOf = (request) => Number(request.headers['x-time']);

const OURS = {
  register: (app, client) => app.register(cloakroom, {
    client, namespace: STORE_NAMESPACE, maxAge: LIFETIME, secret: KEYS[0],
  }),
  data: ({ session }) => session.data,
  login: ({ session }, user, maxAge) => session.login(user, { maxAge }),
  logout: ({ session }) => session.logout(),
  renew: ({ session }) => session.renew(),
  reauth: ({ session }) => session.reauth(),
  endOthers: ({ session }) => session.endOtherDevices(),
  endAll: ({ session }) => session.endAllDevices(),
};

// Takes the place of the usual store's Map, so that all workers share their sessions.
const fileOf = (id) => `${USERS}/session-${id}`;
const FILES = {
  get: (id) => fs.existsSync(fileOf(id)) && JSON.parse(fs.readFileSync(fileOf(id))),
  set: (id, session) => fs.writeFileSync(fileOf(id), JSON.stringify(session)),
  delete: (id) => fs.rmSync(fileOf(id), { force: true }),
};

const USUAL = {
  register: (app) => app.register(require('@fastify/cookie'))
    .register(fastifySession, {
      secret: KEYS,
      store: new fastifySession.MemoryStore(FILES),
      cookieName: 'sid',
      saveUninitialized: false,
      cookie: { maxAge: LIFETIME * 1000, secure: false },
    }),
  data: ({ session }) => session ?? {},
  async login(request, user, maxAge) {
    await USUAL.renew(request);
    request.session.user = user;
    if (maxAge) request.session.options({ maxAge: maxAge * 1000 });
  },
  logout: ({ session }) => session.destroy(),
  renew: ({ session }) => session.regenerate(['user', 'factor', 'profile']),
  reauth: (request) => USUAL.renew(request),
  endOthers() {},
  endAll() {},
};

const store = STORE_MODE === 'usual' ? USUAL : OURS;

const OPEN_PAGES = {
  view() {},
  save(request) {
    (store.data(request).profile ??= { since: timeOf(request) }).seen = timeOf(request);
  },
  login: (request) => (
    store.login(request, request.body.username, request.body.remember && REMEMBERED)),
  reset(request) {
    request.session.beginLogin?.(); // @fastify/session does not have it.
    return OPEN_PAGES.login(request);
  },
  logout: store.logout,
};

const USER_PAGES = {
  private() {},
  renew: store.renew,
  async password(request) {
    await store.reauth(request);
    await store.endOthers(request);
  },
  async factor(request) {
    await store.reauth(request);
    store.data(request).factor = true;
  },
  'end-others': store.endOthers,
  'end-all': store.endAll,
};

connect().then((client) => {
  const app = fastify();
  store.register(app, client);
  app.addContentTypeParser('*', { parseAs: 'string' },
    async (request, body) => Object.fromEntries(new URLSearchParams(body)));
  app.setErrorHandler((error, request, reply) => {
    console.error(error);
    reply.code(409).send({});
  });
  for (const [name, page] of Object.entries({ ...OPEN_PAGES, ...USER_PAGES })) {
    app.all(`/${name}`, async (request, reply) => {
      if (name in USER_PAGES && !request.session.user) {
        store.data(request).returnTo = request.url;
        return reply.code(401).send({});
      }
      await once(net.connect(request.headers['x-gate'], '127.0.0.1').resume(), 'close');
      await page(request);
      const { factor = null, profile = null } = store.data(request);
      return { user: request.session?.user ?? null, factor, profile };
    });
  }
  app.post('/signup', async ({ body }) => ({ user: body.username }));
  app.post('/update', async (request) => {
    const profile = { since: timeOf(request) };
    await app.sessions.updateAllDevices(request.body.username, { profile });
    return {};
  });
  return app.listen({ host: '127.0.0.1', port: Number(PORT) });
});
