// The Redis clients of the Node applications.
'use strict';

const { STORE_PORT, STORE_CLIENT } = process.env;

const place = { host: '127.0.0.1', port: Number(STORE_PORT) };
const timeout = Number(process.env.STORE_TIMEOUT_MS);
const ioredis = (options) => new (require('ioredis'))({ ...place, lazyConnect: true, ...options });
const nodeRedis = (options) => require('redis').createClient({ socket: place, ...options });

const CLIENTS = {
  'node-redis': () => nodeRedis({
    socket: { ...place, reconnectStrategy: 20 }, disableOfflineQueue: true,
    commandOptions: { timeout },
  }),
  'node-redis-defaults': nodeRedis,
  ioredis: () => ioredis({
    enableOfflineQueue: false, maxRetriesPerRequest: 0, retryStrategy: () => 20,
    commandTimeout: timeout,
  }),
  'ioredis-defaults': ioredis,
  'ioredis-resending-with-timeout': () => ioredis({ commandTimeout: timeout }),
};

async function connect() {
  const client = CLIENTS[STORE_CLIENT]();
  client.on('error', () => {}); // each request reports its own error
  // On a busy machine, a short timeout can fail the first handshake of ioredis, which tries again.
  await client.connect().catch(() => new Promise((resolve) => { client.once('ready', resolve); }));
  return client;
}

module.exports = { connect };
