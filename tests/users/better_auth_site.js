// usage: node better_auth_site.js PORT REDIS_PORT: better-auth under /api/auth. Its users are in
// memory. Its sessions and rate limits are only in its Redis storage.
'use strict';
const http = require('node:http');
const Redis = require('ioredis');

const [port, redisPort] = process.argv.slice(2).map(Number);
// This environment variable would override the telemetry option.
delete process.env.BETTER_AUTH_TELEMETRY;

// import() does not look in NODE_PATH.
const load = (name) => import(require.resolve(name));

(async () => {
  const { betterAuth } = await load('better-auth/minimal');
  const { memoryAdapter } = await load('better-auth/adapters/memory');
  const { toNodeHandler } = await load('better-auth/node');
  const { redisStorage } = await load('@better-auth/redis-storage');
  const auth = betterAuth({
    baseURL: `http://127.0.0.1:${port}`,
    secret: 'only for the tests, and long enough for better-auth',
    telemetry: { enabled: false },
    database: memoryAdapter({ user: [], account: [] }),
    secondaryStorage: redisStorage({ client: new Redis(redisPort, '127.0.0.1') }),
    emailAndPassword: {
      enabled: true,
      autoSignIn: false,
      // scrypt would take most of the test's time.
      password: { hash: async (text) => text, verify: async ({ hash, password }) => hash === password },
    },
    rateLimit: { enabled: true, customRules: { '/**': { window: 600, max: 1000 } } },
  });
  http.createServer(toNodeHandler(auth)).listen(port, '127.0.0.1');
})();
