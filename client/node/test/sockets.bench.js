// Question: what do idle sockets cost a web process, and how soon does a logout close one?
// Usage: node test/sockets.bench.js. A child process plays the browsers.
'use strict';
const { fork } = require('node:child_process');
const { once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const { WebSocket, WebSocketServer } = require('ws');
const { login, site } = require('./site');

async function measure(t, { sockets, logouts, seconds }) {
  const { store, server, stack, url, after } = await site(t, { middleware: { cookie: {} } });
  new WebSocketServer({ server }).on('connection', (socket, req) => stack[0](req, {}, () => (
    store.closeWith(socket, req).then(() => socket.send('watched')))));
  const browsers = fork(__filename, ['browsers']);
  t.after(() => browsers.kill());
  for (let n = 0; n < sockets; n++) {
    const { cookie } = await after(login(`user${n}`));
    browsers.send({ url, cookie });
    await once(browsers, 'message');
  }
  await sleep(seconds * 500); // Let V8 collect the garbage from the logins.
  const before = process.cpuUsage();
  await sleep(seconds * 1000);
  const { user, system } = process.cpuUsage(before);
  const delays = [];
  for (let n = 0; n < logouts; n++) {
    const began = performance.now();
    await Promise.all([once(browsers, 'message'), store.endAllDevices(`user${n}`)]);
    delays.push(performance.now() - began);
  }
  return { cpuPercent: (user + system) / seconds / 1e4, delays: delays.sort((a, b) => a - b) };
}

if (process.argv[2] === 'browsers') {
  process.on('message', ({ url, cookie }) => new WebSocket(url, { headers: { cookie } })
    .on('message', () => process.send('open')).on('close', () => process.send('closed')));
} else if (require.main === module) {
  require('node:test').test('10,000 sockets', async (t) => {
    const { cpuPercent, delays } = await measure(t, { sockets: 10000, logouts: 1000, seconds: 60 });
    t.diagnostic(`idle: ${cpuPercent.toFixed(2)} % of a core`);
    t.diagnostic(`until closed: p50 ${delays[499].toFixed(1)}, p99 ${delays[989].toFixed(1)} ms`);
  });
}

module.exports = { measure };
