// Tests pages that only read while their primary is replaced, and while no server is left.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const net = require('node:net');
const { describe, test } = require('node:test');
const { setTimeout: sleep } = require('node:timers/promises');
const { connect, freePort, serve } = require('./server');
const { login, read, site } = require('./site');

const ANA = { passport: { user: 'ana' } };
const host = '127.0.0.1';
// Long enough for a busy machine to fail over.
const timeout = 60000;
const isMatrix = process.env.CLOAKROOM_MATRIX === '*';
const NODE_REDIS = isMatrix ? ['redis-5', 'redis'] : ['redis-5'];
const IOREDIS = isMatrix ? ['ioredis-5', 'ioredis'] : ['ioredis-5'];

/** Each library, with its default offline queue and without. */
function setUps(nodeRedis, ioredis) {
  return [...NODE_REDIS.map((name) => [name, nodeRedis]), ...IOREDIS.map((name) => [name, ioredis])]
    .flatMap(([name, create]) => [true, false].map((hasQueue) => ({
      name: `${name} ${hasQueue ? 'with' : 'without'} an offline queue`,
      create: (where) => create(require(name), hasQueue, where),
    })));
}

// These clients have no timeout, and wait a minute before they reconnect.
const ORDINARY = setUps(
  (redis, hasQueue, port) => redis.createClient({
    socket: { host, port, reconnectStrategy: timeout }, disableOfflineQueue: !hasQueue,
  }),
  (Redis, hasQueue, port) => new Redis({
    host, port, lazyConnect: true, retryStrategy: () => timeout, enableOfflineQueue: hasQueue,
  }));

const CLUSTER_AWARE = setUps(
  (redis, hasQueue, { ports, ms }) => redis.createCluster({
    rootNodes: ports.map((port) => ({ socket: { host, port } })),
    commandOptions: { timeout: ms }, defaults: { disableOfflineQueue: !hasQueue },
  }),
  (Redis, hasQueue, { ports, ms }) => new Redis.Cluster(ports.map((port) => ({ host, port })), {
    lazyConnect: true, enableOfflineQueue: hasQueue, redisOptions: { commandTimeout: ms },
  }));

/** Starts a site with each set-up, and logs a browser in. */
function sitesOf(t, all, where) {
  return Promise.all(all.map(async ({ name, create }) => {
    const client = create(where).on('error', () => {});
    await client.connect();
    t.after(() => (client.destroy ? client.destroy() : client.disconnect()));
    const { store, after } = await site(t, { client, namespace: name.replaceAll(' ', '-') });
    return { name, store, ana: await after(login('ana')) };
  }));
}

async function assertReads({ name, store, ana }) {
  const [data, devices] = await Promise.all([ana.run(read), store.devices('ana')]);
  assert.deepEqual([data, devices.length], [ANA, 1], name);
}

/** A load balancer. `fail(n)` breaks its connections, and then the next `n` new ones. */
async function balancer(t, port) {
  const sockets = new Set();
  let refusals = 0;
  const server = net.createServer((client) => {
    client.on('error', () => {});
    if (refusals-- > 0) return void client.resetAndDestroy();
    const store = net.connect(port, host).on('error', () => {});
    sockets.add(client.on('close', () => store.destroy()));
    client.pipe(store).pipe(client);
  }).listen(0, host);
  await once(server, 'listening');
  function fail(count) {
    refusals = count;
    for (const socket of sockets) socket.destroy();
  }
  t.after(() => {
    server.close();
    fail(0);
  });
  return { port: server.address().port, fail };
}

async function until(t, holds) {
  while (!await holds().catch(() => false)) await sleep(20, undefined, { signal: t.signal });
}

/** Starts one shard of three nodes. */
async function cluster(t) {
  const nodes = [];
  for (let count = 0; count < 3; count++) {
    const [port, awarePort, linkPort] = [await freePort(), await freePort(), await freePort()];
    const args = ['--cluster-enabled', 'yes', '--cluster-port', linkPort,
      '--cluster-client-port', awarePort,
      ...(count ? ['--cluster-join', `${host}:${nodes[0].linkPort}`] : [])];
    const admin = await connect(t, undefined, { port, args });
    if (!count) await admin.sendCommand(['CLUSTER', 'CREATE']);
    const pid = Number(/process_id:(\d+)/.exec(await admin.info('server'))[1]);
    nodes.push({ admin, awarePort, linkPort, pid, port });
  }
  let members;
  await until(t, async () => {
    members = JSON.parse(await nodes[0].admin.sendCommand(['CLUSTER', 'STATUS'])).nodes;
    return members.filter((each) => each.in_step && each.voter).length === nodes.length;
  });
  const { port } = members.find((each) => each.role === 'primary');
  const ports = nodes.map((each) => each.awarePort);
  return { nodes, ports, primary: nodes.find((each) => each.port === port) };
}

// One test at a time, because another's set-up could block this process while the retries run out.
describe('a page that only reads', { timeout: 5 * timeout }, () => {
  for (const signal of ['SIGKILL', 'SIGSTOP']) {
    test(`works with cluster-aware clients after ${signal} of the primary`, async (t) => {
      const { ports, primary } = await cluster(t);
      const sites = await sitesOf(t, CLUSTER_AWARE, { ports, ms: timeout });
      await primary.admin.sendCommand(['SET', 'last', '']);
      await primary.admin.sendCommand(['WAIT', '2', '0']);
      process.kill(primary.pid, signal);
      await Promise.all(sites.map(assertReads));
    });
  }

  test('works while a load balancer switches, and fails in time without a server', async (t) => {
    const { port } = await serve(t);
    await Promise.all(ORDINARY.map(async (setUp) => {
      const { fail, ...front } = await balancer(t, port);
      const [one] = await sitesOf(t, [setUp], front.port);
      fail(5);
      await assertReads(one);
      fail(Infinity);
      const began = performance.now();
      await one.ana.run(read);
      assert.equal(one.ana.status, 500, one.name);
      assert.ok(performance.now() - began < 10000, one.name);
      fail(5);
      // A write that has found no connection has not run, so it waits too.
      assert.equal(await one.store.endAllDevices('bob'), 0, one.name);
      await assertReads(one);
    }));
  });

  test('fails if a whole cluster is silent and the client has no timeout', async (t) => {
    const { nodes, ports } = await cluster(t);
    const sites = await sitesOf(t, CLUSTER_AWARE, { ports });
    for (const { pid } of nodes) process.kill(pid, 'SIGSTOP');
    await Promise.all(sites.map(async ({ ana }) => assert.match(await ana.run(read), /timed out/)));
  });

  test('fails if the server is silent and the client has no timeout', async (t) => {
    const { port, server } = await serve(t);
    const sites = await sitesOf(t, ORDINARY, port);
    server.kill('SIGSTOP');
    await Promise.all(sites.map(async ({ ana }) => assert.match(await ana.run(read), /timed out/)));
    server.kill('SIGCONT');
    await Promise.all(sites.map(assertReads));
  });
});
