// What differs between node-redis and ioredis, and between their kinds of clients.
'use strict';
const { withRealImmediate } = require('./clock');
const { close, withSpare } = require('./spare');

/**
 * @typedef {object} Driver
 * @property {(key: string | undefined, words: string[]) => Promise<any>} send sends a command that
 *   changes data at most once. `key` selects the shard.
 * @property {() => void} [abandon] stops using the connection, if the client has a single one
 * @property {number} [timeoutMs] the client's command timeout, which node-redis does not apply to
 *   replies
 */

const SAFE_TO_RESEND =
  /^(ID\..*|ECHO|get|set|del|ttl)$|\.(GET|LOAD|FIND|LIST|SCAN|CHECK|COUNT|STATS|WHY|ENDED|TOUCH)$/;

// Overrides the reply types that the application has chosen. Maps (RESP's %) arrive as arrays,
// because the objects of node-redis 6 lose a field named __proto__.
const plain = { typeMapping: { ['%'.charCodeAt(0)]: Array } };

/** Whether the server has sent the error. Class names do not tell, because minifiers change them.
 * @param {any} error */
const isErrorReply = (error) => /^[A-Z]{3,}( |$)/.test(error?.message) && !error.syscall;

/** @param {any} client */
const isIoredis = (client) => typeof client.call === 'function';

/** The part of a client that returns promises. @param {any} client */
const promising = (client) => (client.options?.legacyMode ? client.v4 : client);

/**
 * After a reconnect, ioredis writes all unanswered commands, even those that have timed out. No
 * option turns that off for one command, so this one fails and writes a PING in its place.
 * @param {any} client @param {any} command
 */
function sendAtMostOnce(client, command) {
  const { toWritable, reject: fail } = command;
  let mayWrite = true;
  command.toWritable = (/** @type {unknown} */ socket) => {
    if (!mayWrite) {
      fail(new Error(`the connection closed before the reply to ${command.name}`));
      return '*1\r\n$4\r\nPING\r\n';
    }
    mayWrite = false;
    return toWritable.call(command, socket);
  };
  const reply = client.sendCommand(command);
  const { reject } = command; // a cluster client follows redirections here
  command.reject = (/** @type {Error} */ error) => {
    if (isErrorReply(error)) mayWrite = true;
    reject.call(command, error);
  };
  return reply.finally(() => { mayWrite = false; });
}

/** @param {any} client @param {string[]} words */
function ioredisSend(client, words) {
  const sendCommand = (/** @type {any} */ command) => (SAFE_TO_RESEND.test(command.name)
    ? client.sendCommand(command) : sendAtMostOnce(client, command));
  // On this stand-in, `call` hands over the command object, which a pipeline would hide.
  const { keyPrefix, showFriendlyErrorStack } = client.options;
  return client.call.apply({ options: { keyPrefix, showFriendlyErrorStack }, sendCommand }, words);
}

/** Sends with a client that has one server. @param {any} client @param {string[]} words
 * @returns {Promise<any>} */
const sendToNode = (client, words) => (isIoredis(client) ? ioredisSend(client, words)
  : withRealImmediate(() => promising(client).sendCommand(words, plain)));

/** False once the client neither has nor seeks a connection. @param {any} client */
const isOpen = (client) => (isIoredis(client) ? client.status !== 'end' : client.isOpen !== false);

/** False if a command might wait in the client's queue. @param {any} client */
function isReady(client) {
  const created = typeof client === 'function' ? client() : client;
  return created.isReady ?? (created.status ?? 'ready') === 'ready';
}

/** A copy of a client that has one server. It neither reconnects nor keeps the process alive.
 * @param {any} client */
function duplicateNode(client) {
  if (isIoredis(client)) {
    const copy = client.duplicate({
      lazyConnect: true, retryStrategy: null, sentinelRetryStrategy: null,
    });
    return copy.on('connect', () => copy.stream.unref());
  }
  const reconnectStrategy = () => new Error('the connection has closed');
  const copy = client.duplicate({
    socket: { ...client.options?.socket, reconnectStrategy },
    legacyMode: false,
    pingInterval: undefined,
    clientSideCache: undefined,
  });
  copy.unref?.();
  return copy;
}

/** As `duplicateNode`, for any kind of client. In a cluster it picks a random primary.
 * @param {any} client */
async function duplicate(client) {
  const pick = (/** @type {any[]} */ nodes) => nodes[Math.floor(Math.random() * nodes.length)];
  if (client.isCluster) return duplicateNode(pick(client.nodes('master')));
  if ('masters' in client) return duplicateNode(await client.nodeClient(pick(client.masters)));
  if ('getMasterNode' in client) return client._execute(false, duplicateNode);
  return client.duplicate ? duplicateNode(client) : client.execute(duplicateNode);
}

/** @param {any} copy from `duplicate` @param {string} channel
 * @param {(message: string) => void} listener @returns {Promise<unknown>} */
function subscribe(copy, channel, listener) {
  if (!isIoredis(copy)) return withRealImmediate(() => copy.subscribe(channel, listener));
  return copy.removeAllListeners('message')
    .on('message', (/** @type {string[]} */ ...args) => listener(args[1])).subscribe(channel);
}

/** @param {any} client @returns {Driver} */
function ioredisDriver(client) {
  if (client.isCluster) return { send: (_, words) => ioredisSend(client, words) };
  return withSpare(client, {
    send: ioredisSend,
    isOpen,
    duplicate: () => duplicateNode(client),
    reconnect: () => client.disconnect(true),
    isConnecting: ['connecting', 'connect'].includes(client.status),
    hasOfflineQueue: client.options.enableOfflineQueue,
    timeoutMs: client.options.commandTimeout,
  });
}

/** @param {any} client @returns {Driver} */
function nodeRedisDriver(client) {
  if ('masters' in client) {
    return { send: (key, words) => client.sendCommand(key, false, words, plain) };
  }
  if ('getMasterNode' in client) {
    return {
      send(_, words) {
        if (SAFE_TO_RESEND.test(words[0])) return client.sendCommand(false, words, plain);
        // A Sentinel client sends a command again if it sees the connection's error.
        return new Promise((resolve, reject) => {
          client._execute(false, (/** @type {any} */ node) => node.sendCommand(words, plain)
            .catch((/** @type {Error} */ error) => {
              if (isErrorReply(error)) throw error;
              reject(error);
            })).then(resolve, reject);
        });
      },
    };
  }
  if (!client.duplicate) return { send: (_, words) => sendToNode(client, words) }; // a pool
  const driver = withSpare(client, {
    send: sendToNode,
    isOpen,
    duplicate: () => duplicateNode(client),
    reconnect: () => close(client).then(() => client.connect()),
    isConnecting: client.isReady === false,
    hasOfflineQueue: !client.options?.disableOfflineQueue,
    timeoutMs: client.options?.commandOptions?.timeout,
  });
  if (!client.destroy) {
    // When node-redis 4 reconnects, its parser keeps a partly read reply and completes it with the
    // next one, which would give one user another's session.
    let wasReady = client.isReady;
    client.on('ready', () => { wasReady = true; });
    for (const event of ['reconnecting', 'end']) {
      client.on(event, () => wasReady && driver.leave(client));
    }
  }
  return driver;
}

/** @param {any} client */
function driverOf(client) {
  if (typeof client?.sendCommand !== 'function') {
    throw new TypeError('client must be a client of node-redis or ioredis');
  }
  return isIoredis(client) ? ioredisDriver(client) : nodeRedisDriver(client);
}

/** @type {Map<string, unknown>} by namespace */
const created = /** @type {any} */ (globalThis)[Symbol.for('cloakroom-session clients')]
  ??= new Map();

/** Calls a function that creates the client at the first use, and once for each process and
 * namespace, however often a bundler loads this package.
 * @param {any} client @param {string} namespace */
function lazyClient(client, namespace) {
  if (typeof client !== 'function') return client;
  return () => created.get(namespace) ?? created.set(namespace, client()).get(namespace);
}

module.exports = {
  driverOf, duplicate, isErrorReply, isIoredis, isOpen, isReady, lazyClient, sendToNode, subscribe,
};
