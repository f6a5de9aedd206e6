// Hides the differences between node-redis and ioredis, and between their client types.
'use strict';
const { monotonicNow, withRealImmediate } = require('./clock');
const { singleton } = require('./singleton');
const { close, withSpare } = require('./spare');
const { primaryFinder } = require('./topology');

/**
 * @typedef {object} Driver
 * @property {(key: string | undefined, args: string[]) => Promise<any>} send sends a command that
 *   changes data at most once. `key` selects the shard.
 * @property {() => void} [abandon] stops using the connection, if the client has a single one
 * @property {(listener: (error: Error) => void) => void} [onBreak] reports that this connection has
 *   broken, after which the client may hold its unanswered commands back
 * @property {() => void} [findPrimaries] makes a cluster-aware client look for a failover
 * @property {number} [timeoutMs] the client's command timeout, which node-redis does not apply to
 *   replies, nor ioredis to queued commands
 */

// The timeout for a client that has none.
const DEFAULT_TIMEOUT_MS = 5000;

const READS = /\.(GET|LOAD|READ|FIND|LIST|SCAN|CHECK|COUNT|STATS|WHY|ENDED|POLICY)$/;
const HARMLESS = /^(ID\..*|SESSION\.TOUCH|ECHO|get|set|del|ttl)$/;

/** Whether a command may run again at any later time. @param {string} name */
const isSafeToResend = (name) => READS.test(name) || HARMLESS.test(name);

// node-redis's argument `isReadonly`. Sessions are never read from a replica.
const ON_PRIMARY = false;

// Overrides the reply types that the application has chosen. Maps (RESP's %) arrive as arrays,
// because the objects of node-redis 6 lose a field named __proto__.
const plain = { typeMapping: { ['%'.charCodeAt(0)]: Array } };

/**
 * Whether an error is a server reply. Class names are unreliable, as minifiers change them.
 * @param {any} error
 */
const isErrorReply = (error) => /^[A-Z]{3,}( |$)/.test(error?.message) && !error.syscall;

/** @param {any} client */
const isIoredis = (client) => typeof client.call === 'function';

/** Returns the client's promise-based API, even in legacy mode. @param {any} client */
const promising = (client) => (client.options?.legacyMode ? client.v4 : client);

/**
 * Keeps ioredis from resending a command. After a reconnect it resends all unanswered commands,
 * even timed-out ones. No option disables that per command, so the command fails and a PING is sent
 * in its place.
 * @param {any} client @param {any} command
 * @param {() => boolean} isStale whether it is too late for a command that has waited in a queue
 */
function sendAtMostOnce(client, command, isStale) {
  const { toWritable, reject: fail } = command;
  let mayWrite = true;
  const writeOnce = (/** @type {unknown} */ socket) => {
    if (!mayWrite || isStale()) {
      fail(new Error(`the connection closed before the reply to ${command.name}`));
      return '*1\r\n$4\r\nPING\r\n';
    }
    mayWrite = false;
    return toWritable.call(command, socket);
  };
  command.toWritable = writeOnce;
  const reply = client.sendCommand(command);
  // An ioredis cluster client follows redirects in the command's `reject` callback.
  const { reject } = command;
  const allowRedirect = (/** @type {Error} */ error) => {
    if (isErrorReply(error)) mayWrite = true;
    reject.call(command, error);
  };
  command.reject = allowRedirect;
  return reply.finally(() => { mayWrite = false; });
}

/** @param {any} client @param {string[]} args @param {() => boolean} isStale */
function ioredisSend(client, args, isStale) {
  const sendCommand = (/** @type {any} */ command) => {
    if (isSafeToResend(command.name)) return client.sendCommand(command);
    return sendAtMostOnce(client, command, isStale);
  };
  // Run `call` on a stub client to capture the command object, which a pipeline would hide.
  const { keyPrefix, showFriendlyErrorStack } = client.options;
  return client.call.apply({ options: { keyPrefix, showFriendlyErrorStack }, sendCommand }, args);
}

/**
 * Sends a command through a single-server client.
 * @param {any} client @param {string[]} args
 * @param {AbortSignal} [signal] withdraws a write that the client has not sent yet
 * @returns {Promise<any>}
 */
function sendToNode(client, args, signal) {
  if (isIoredis(client)) return ioredisSend(client, args, () => Boolean(signal?.aborted));
  // node-redis 4 ignores this option. Its own, `signal`, corrupts its queue after the write.
  const options = signal && !isSafeToResend(args[0]) ? { ...plain, abortSignal: signal } : plain;
  return withRealImmediate(() => promising(client).sendCommand(args, options));
}

/** Whether the client is connected or trying to connect. @param {any} client */
const isOpen = (client) => (isIoredis(client) ? client.status !== 'end' : client.isOpen !== false);

/** Whether the client can send a command at once, without queueing it. @param {any} client */
function isReady(client) {
  const created = typeof client === 'function' ? client() : client;
  return created.isReady ?? (created.status ?? 'ready') === 'ready';
}

/**
 * The databases of node-redis clients, which hide what `select` has chosen. The number is missing
 * until the server has answered, or if the account may not ask.
 * @type {WeakMap<object, {number?: number, asking?: Promise<void>}>}
 */
const databases = new WeakMap();

/** Asks for the client's database once, and returns a promise meanwhile. @param {any} client
 * @param {() => void} onLearned called if the client's options name another database */
function learnDatabase(client, onLearned) {
  if (databases.has(client)) return databases.get(client)?.asking;
  const asking = sendToNode(client, ['CLIENT', 'INFO']).then((info) => {
    databases.set(client, {});
    const number = Number(/ db=(\d+)/.exec(String(info))?.[1] ?? NaN);
    if (Number.isNaN(number) || number === (client.options?.database ?? 0)) return;
    databases.set(client, { number });
    onLearned();
  }, (error) => {
    if (/^(NOPERM|ERR) /.test(error?.message)) databases.set(client, {});
    else databases.delete(client);
  });
  databases.set(client, { asking });
  return asking;
}

/**
 * Duplicates a single-server client. The copy neither reconnects nor keeps the process alive.
 * @param {any} client
 */
function duplicateNode(client) {
  if (isIoredis(client)) {
    const copy = client.duplicate({
      lazyConnect: true, retryStrategy: null, sentinelRetryStrategy: null,
      // While ioredis 5 reconnects, only `prevCondition` has what `select` has chosen.
      db: (client.prevCondition ?? client.condition)?.select ?? client.options.db,
    });
    return copy.on('connect', () => copy.stream.unref());
  }
  const reconnectStrategy = () => new Error('the connection has closed');
  const database = databases.get(client)?.number;
  const copy = client.duplicate({
    // The URL would override the database. Its other parts are among the options already.
    ...(database !== undefined && { database, url: undefined }),
    socket: { ...client.options?.socket, reconnectStrategy },
    legacyMode: false,
    pingInterval: undefined,
    clientSideCache: undefined,
  });
  copy.unref?.();
  return copy;
}

/**
 * Duplicates any kind of client as a single connection. In a cluster, picks a random primary.
 * @param {any} client
 */
async function duplicate(client) {
  const pick = (/** @type {any[]} */ nodes) => nodes[Math.floor(Math.random() * nodes.length)];
  if (client.isCluster) return duplicateNode(pick(client.nodes('master')));
  if ('masters' in client) return duplicateNode(await client.nodeClient(pick(client.masters)));
  if ('getMasterNode' in client) return client._execute(ON_PRIMARY, duplicateNode);
  if (client.duplicate) return duplicateNode(client);
  return client.execute(duplicateNode); // A pool lends one of its connections.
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
  if (client.isCluster) {
    const timeoutMs = client.options.redisOptions?.commandTimeout ?? DEFAULT_TIMEOUT_MS;
    return {
      send(_, args) {
        const staleAt = monotonicNow() + (timeoutMs || Infinity);
        return ioredisSend(client, args, () => monotonicNow() > staleAt);
      },
      findPrimaries: primaryFinder(client),
      timeoutMs,
    };
  }
  return withSpare(client, {
    send: sendToNode,
    isOpen,
    duplicate: () => duplicateNode(client),
    reconnect: () => client.disconnect(/* reconnect */ true),
    isConnecting: ['connecting', 'connect'].includes(client.status),
    isSoundAfterReconnect: true,
    timeoutMs: client.options.commandTimeout ?? DEFAULT_TIMEOUT_MS,
  });
}

/** @param {any} client @returns {Driver} */
function nodeRedisDriver(client) {
  if ('masters' in client) {
    const { commandOptions, defaults } = client._options ?? {};
    const timeoutMs =
      commandOptions?.timeout ?? defaults?.commandOptions?.timeout ?? DEFAULT_TIMEOUT_MS;
    // The option withdraws a write that is still queued when its caller gives up.
    const forWrites = { ...plain, timeout: timeoutMs };
    return {
      send: (key, args) => (
        client.sendCommand(key, ON_PRIMARY, args, isSafeToResend(args[0]) ? plain : forWrites)),
      findPrimaries: primaryFinder(client),
      timeoutMs,
    };
  }
  if ('getMasterNode' in client) {
    return {
      send(_, args) {
        if (isSafeToResend(args[0])) return client.sendCommand(ON_PRIMARY, args, plain);
        // Hide connection errors from a Sentinel client, which would resend the command.
        return new Promise((resolve, reject) => {
          client._execute(ON_PRIMARY, (/** @type {any} */ node) => node.sendCommand(args, plain)
            .catch((/** @type {Error} */ error) => {
              if (isErrorReply(error)) throw error;
              reject(error);
            })).then(resolve, reject);
        });
      },
    };
  }
  // Only connection pools lack `duplicate`.
  if (!client.duplicate) return { send: (_, args) => sendToNode(client, args) };
  /** @type {unknown} */
  let spare;
  const dropSpare = () => {
    if (spare) driver.leave(spare);
  };
  const driver = withSpare(client, {
    send(target, args, signal) {
      const asking = learnDatabase(client, dropSpare);
      if (asking && target === client) return asking.then(() => sendToNode(target, args, signal));
      return sendToNode(target, args, signal);
    },
    isOpen,
    duplicate: () => (spare = duplicateNode(client)),
    reconnect: () => close(client).then(() => client.connect()),
    isConnecting: client.isReady === false,
    // When node-redis 4 reconnects, its parser keeps a partly read reply and completes it with the
    // next one, which would give one user another's session.
    isSoundAfterReconnect: Boolean(client.destroy),
    timeoutMs: client.options?.commandOptions?.timeout ?? DEFAULT_TIMEOUT_MS,
  });
  if (!client.destroy) client.on('end', () => driver.leave(client));
  return driver;
}

/** @param {any} client */
function driverOf(client) {
  // A client with `internal_send_command` returns no promises.
  if (typeof client?.sendCommand !== 'function' || client.internal_send_command) {
    throw new TypeError('client must be a client of node-redis or ioredis that returns promises');
  }
  return isIoredis(client) ? ioredisDriver(client) : nodeRedisDriver(client);
}

/** The lazily created clients, by namespace. @type {Map<string, unknown>} */
const created = singleton(globalThis, 'cloakroom-session clients', () => new Map());

/**
 * Calls a client factory lazily, and only once per process and namespace, even if a bundler loads
 * this package several times.
 * @param {any} client @param {string} namespace */
function lazyClient(client, namespace) {
  if (typeof client !== 'function') return client;
  return () => {
    if (!created.get(namespace)) created.set(namespace, client());
    return created.get(namespace);
  };
}

module.exports = {
  driverOf, duplicate, isErrorReply, isIoredis, isOpen, isReady, isSafeToResend, lazyClient,
  sendToNode, subscribe,
};
