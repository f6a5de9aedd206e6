// Neither store sends the cookie with every page: `rolling` is off in @fastify/session, which then
// saves only a changed session.
'use strict';
const { randomUUID } = require('node:crypto');
const app = require('fastify')();
const { LIFETIME_S, client, dataOf } = require('./node_data');

const { CLIENT, PORT, STORE_MODE, STORE_NAMESPACE: namespace } = process.env;

function useCloakroom() {
  app.register(require(`${CLIENT}/node/fastify`), { client, namespace, maxAge: LIFETIME_S });
  return {
    userOf: (request) => request.session.user,
    logIn: (request, user) => request.session.login(user),
    logOut: (request) => request.session.logout(),
  };
}

function useFastifySession() {
  const { RedisStore } = require('connect-redis');
  const store = new RedisStore({ client });
  // @fastify/session demands this method, which connect-redis lacks. None could be cheaper.
  store.compareAndSet = (id, _, session, callback) => store.set(id, session, callback);
  app.register(require('@fastify/cookie'));
  app.register(require('@fastify/session'), {
    store,
    secret: 'only for measuring, and long enough',
    saveUninitialized: false,
    rolling: false,
    cookie: { maxAge: LIFETIME_S * 1000, secure: 'auto' },
  });
  return {
    userOf: (request) => request.session?.userId,
    async logIn(request, user) {
      await request.session.regenerate();
      request.session.userId = user;
    },
    logOut: (request) => request.session.destroy(),
  };
}

const { userOf, logIn, logOut } = STORE_MODE === 'usual' ? useFastifySession() : useCloakroom();

function page(path, work) {
  app.get(path, async (request) => {
    await work(request);
    return userOf(request) || 'nobody';
  });
}

page('/read', () => {});
page('/write', ({ session }) => session.set('a', performance.now()));
page('/form', ({ session }) => session.set('csrf', randomUUID()));
page('/fill', ({ session, query }) => {
  for (const [key, value] of Object.entries(dataOf(query.shape))) session.set(key, value);
});
page('/login', (request) => logIn(request, request.query.user));
page('/logout', logOut);
client.connect().then(() => app.listen({ port: Number(PORT), host: '127.0.0.1' }));
