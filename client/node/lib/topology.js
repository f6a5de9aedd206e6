// Makes a cluster-aware client learn of a failover. By itself, such a client asks for the primaries
// only after a redirect or a closed connection, and a silent primary causes neither.
'use strict';
const { sleep } = require('./clock');

// Each search opens connections to several nodes, so it runs at most this often.
const SEARCH_PAUSE_MS = 200;
const ASKED_NODES_MAX = 3;
const NODE_TIMEOUT_MS = 1000;

/**
 * Returns a function that starts `search` in the background, unless one has just run or is running.
 * @param {() => Promise<unknown>} search
 */
function throttled(search) {
  let isBusy = false;
  return () => {
    if (isBusy) return;
    isBusy = true;
    // A failed search changes nothing, and the next slow or failed command starts another.
    search().catch(() => {}).then(() => sleep(SEARCH_PAUSE_MS, undefined, { ref: false }))
      .then(() => { isBusy = false; });
  };
}

/**
 * Asks one node for the primaries, through a copy of a node-redis cluster whose connections time
 * out. Resolves to the options of a primary that the client does not know as such, once that
 * primary has answered too.
 * @param {any} client @param {object} rootNode
 */
async function newPrimaryKnownTo(client, rootNode) {
  const { defaults } = client._options;
  const limits = { connectTimeout: NODE_TIMEOUT_MS, socketTimeout: NODE_TIMEOUT_MS };
  const copy = client.duplicate({
    rootNodes: [rootNode],
    defaults: { ...defaults, socket: { ...defaults?.socket, ...limits, reconnectStrategy: false } },
    minimizeConnections: true,
    clientSideCache: undefined,
  }).on('error', () => {});
  try {
    await copy.connect();
    const known = new Set(client.masters.map((/** @type {any} */ node) => node.address));
    const primary = copy.masters.find((/** @type {any} */ node) => !known.has(node.address));
    return primary && addressOf(await copy.nodeClient(primary));
  } finally {
    copy.destroy();
  }
}

/** Returns the entry of `rootNodes` for a connection to a node. @param {any} node */
function addressOf({ options: { socket: { host, port } } }) {
  return { socket: { host, port } };
}

/**
 * node-redis has no public call that reloads its slot map. Its private one waits for a silent node
 * without a limit, and blocks all later reloads meanwhile. So this names a node that has just
 * answered.
 * @param {any} client
 */
async function reloadNodeRedis(client) {
  // node-redis 4 hides the slot map.
  if (!client.isOpen || !client._slots?.rediscover) return;
  const connected = [...client.masters, ...client.replicas].filter((node) => node.client);
  const nodes = [...client._options.rootNodes, ...connected.map((node) => addressOf(node.client))];
  const first = Math.floor(Math.random() * nodes.length);
  const asked = [...nodes.slice(first), ...nodes.slice(0, first)].slice(0, ASKED_NODES_MAX);
  const options = await Promise.any(asked.map((node) => newPrimaryKnownTo(client, node)));
  if (options) await client._slots.rediscover({ options });
}

/** @param {any} client */
const reloadIoredis = (client) => new Promise((resolve) => {
  if (client.status === 'ready') client.refreshSlotsCache(resolve);
  else resolve(undefined);
});

/** Returns the driver's `findPrimaries` for a cluster-aware client. @param {any} client */
const primaryFinder = (client) => (
  throttled(() => (client.isCluster ? reloadIoredis(client) : reloadNodeRedis(client))));

module.exports = { primaryFinder };
