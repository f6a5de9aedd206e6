// What the sites for Node.js share: the Redis client, and the data of `/fill`.
'use strict';
const { createClient } = require('redis');

const LIFETIME_S = 14 * 86400;
const TEXT = 'x'.repeat(30);

// Both stores get the client of the manual.
const client = createClient({
  url: `redis://127.0.0.1:${process.env.STORE_PORT}`,
  disableOfflineQueue: true,
  commandOptions: { timeout: 5000 },
});

/** @param {string} shape @returns {Record<string, unknown>} */
function dataOf(shape) {
  const keys = shape === 'keys' ? Array.from({ length: 300 }, (_, at) => `key${at}`) : 'abcdefghi';
  const data = Object.fromEntries([...keys].map((key) => [key, TEXT]));
  if (shape !== 'cart') return data;
  const item = (_, id) => ({ id, name: 'n'.repeat(20), count: 2, price: 9.95 });
  return { ...data, cart: Array.from({ length: 600 }, item) };
}

module.exports = { LIFETIME_S, client, dataOf };
