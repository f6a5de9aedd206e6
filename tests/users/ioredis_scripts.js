// usage: node ioredis_scripts.js PORT: calls, for each line, the scripts that its JSON list names
// in one transaction. ioredis sends the text of a script only once for each connection. When a
// script is unknown later, it cannot repeat the call inside the transaction.
'use strict';
const readline = require('node:readline');
const Redis = require('ioredis');

const redis = new Redis(Number(process.argv[2]), '127.0.0.1');
redis.defineCommand('keep', { numberOfKeys: 1, lua: "return redis.call('SETEX', KEYS[1], 1800, ARGV[1])" });
redis.defineCommand('find', { numberOfKeys: 1, lua: "return redis.call('GET', KEYS[1])" });
redis.defineCommand('drop', { numberOfKeys: 1, lua: "return redis.call('DEL', KEYS[1])" });

readline.createInterface(process.stdin).on('line', async (line) => {
  const replies = await redis.multi(JSON.parse(line)).exec().catch((error) => [[error]]);
  console.log(JSON.stringify(replies.map(([error, reply]) => error?.message ?? reply)));
});
