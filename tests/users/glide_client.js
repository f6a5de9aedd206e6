// usage: node glide_client.js PORT: reads one command per line, as a JSON list, and sends it
// through valkey-glide's standalone client. It connects on demand, and again after a refusal.
'use strict';
const readline = require('node:readline');
const { GlideClient, Logger } = require('@valkey/valkey-glide');

Logger.init('off');
let client;

async function send(words) {
  client ??= await GlideClient.createClient({
    addresses: [{ host: '127.0.0.1', port: Number(process.argv[2]) }],
    requestTimeout: 60000,
    advancedConfiguration: { connectionTimeout: 60000 },
  });
  return client.customCommand(words);
}

readline.createInterface(process.stdin).on('line', async (line) => {
  console.log(JSON.stringify(await send(JSON.parse(line)).catch((error) => ({ error: error.message }))));
});
