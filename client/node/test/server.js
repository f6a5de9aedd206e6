// Test helpers that start a server and create each kind of Redis client.
'use strict';
const { execFileSync, spawn } = require('node:child_process');
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const { mkdtempSync, rmSync } = require('node:fs');
const net = require('node:net');
const { tmpdir } = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');

const BUILD = process.env.CLOAKROOM_BUILD ?? path.join(__dirname, '../../../build/release');
const PROGRAM = path.resolve(BUILD, 'cloakroom-server');
const host = '127.0.0.1';

/**
 * Finds a free port. The probe leaves a connection in TIME_WAIT, which keeps the kernel from giving
 * the port to another test, while a server with SO_REUSEADDR can still listen on it.
 */
async function freePort() {
  const probe = net.createServer((socket) => socket.destroy()).listen(0, host);
  await once(probe, 'listening');
  const { port } = probe.address();
  await once(net.connect(port, host).resume(), 'close');
  await once(probe.close(), 'close');
  return port;
}

const nodeRedis = (name, options) => async (port, timeout) => {
  const client = require(name).createClient({
    socket: { host, port, reconnectStrategy: 5 }, ...options,
    ...(timeout && { commandOptions: { timeout } }),
  });
  await client.on('error', () => {}).connect();
  return [client, () => (client.destroy ? client.destroy() : client.disconnect())];
};

const ioredis = (name, options) => async (port, timeout) => {
  const client = new (require(name))({ host, port, commandTimeout: timeout, ...options });
  await new Promise((resolve) => client.on('error', () => {}).once('ready', resolve));
  return [client, () => client.disconnect()];
};

const ALL_CLIENTS = {
  'node-redis 4': nodeRedis('redis-4'),
  'node-redis 4 in legacy mode': nodeRedis('redis-4', { legacyMode: true }),
  'node-redis 5': nodeRedis('redis-5'),
  'node-redis 5 with RESP3': nodeRedis('redis-5', { RESP: 3 }),
  'ioredis 5': ioredis('ioredis-5', { enableAutoPipelining: true, stringNumbers: true }),
  'node-redis 6': nodeRedis('redis'),
  'ioredis 6': ioredis('ioredis'),
};

/** The clients to test. They load slowly, so the default is one version of each library. */
const CLIENTS = process.env.CLOAKROOM_MATRIX === '*' ? ALL_CLIENTS
  : Object.fromEntries(['node-redis 5', 'ioredis 5'].map((kind) => [kind, ALL_CLIENTS[kind]]));

/** Starts a server. When the test ends, calls `close` and stops the server. */
async function serve(t, { program = PROGRAM, port, args = [], close } = {}) {
  port ??= await freePort();
  const folder = mkdtempSync(path.join(tmpdir(), 'cloakroom-node-'));
  const server = spawn(program,
    ['--bind', host, '--port', port, '--dir', folder, '--appendonly', 'no', '--save', '', ...args],
    { stdio: 'ignore' });
  const exited = once(server, 'exit');
  t.after(async () => {
    await close?.();
    server.kill('SIGKILL');
    await exited;
    rmSync(folder, { recursive: true });
  });
  for (let isUp = false; !isUp; await sleep(5)) {
    if (server.exitCode !== null) throw new Error('the server has not started');
    const probe = net.connect(port, host);
    isUp = await once(probe, 'connect').then(() => probe.destroy(), () => false);
  }
  return { server, port, url: `redis://${host}:${port}` };
}

/** Starts a server for the duration of a test. Returns a client, through `proxy` if given. */
async function connect(t, kind = 'node-redis 5', { proxy, timeout, ...options } = {}) {
  let close = () => {};
  const { port } = await serve(t, { ...options, close: () => close() });
  const [client, disconnect] = await ALL_CLIENTS[kind](
    await proxy?.listen(t, port) ?? port, timeout);
  close = disconnect;
  return client;
}

/** Connects to a server that has a log. `fillDisk` limits the size of its files, and fills them. */
async function connectWithLog(t) {
  const client = await connect(t, undefined, { args: ['--appendonly', 'yes'] });
  async function fillDisk() {
    const [, pid] = /process_id:(\d+)/.exec(await client.sendCommand(['INFO', 'server']));
    execFileSync('prlimit', ['--pid', pid, '--fsize=12000000']);
    for (const size of [200000, 5000, 1]) {
      const write = () => client.sendCommand(['SET', 'filler', randomBytes(size)]);
      while (await write().catch(() => false));
    }
  }
  return { client, fillDisk };
}

module.exports = { ALL_CLIENTS, CLIENTS, PROGRAM, connect, connectWithLog, freePort, serve };
