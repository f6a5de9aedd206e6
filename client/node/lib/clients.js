// What differs between node-redis and ioredis, and between their kinds of clients.
'use strict';

/**
 * @typedef {object} Driver
 * @property {(key: string | undefined, words: string[]) => Promise<any>} send sends a command that
 *   changes data at most once. `key` selects the shard.
 * @property {() => void} [reconnect] only for a client with a single connection
 * @property {number} [timeoutMs] a command timeout that the client does not apply to replies
 */

const RECONNECT_PAUSE_MS = 100;
const SAFE_TO_RESEND =
  /^(ID\..*|ECHO|get|set|del|ttl)$|\.(GET|FIND|LIST|SCAN|CHECK|COUNT|STATS|WHY|ENDED|TOUCH)$/;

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

/** @param {any} client @returns {Driver} */
function ioredisDriver(client) {
  const sendCommand = (/** @type {any} */ command) => (SAFE_TO_RESEND.test(command.name)
    ? client.sendCommand(command) : sendAtMostOnce(client, command));
  // A view of the client whose `call` hands over the command object, which a pipeline would hide.
  const view = Object.create(client, {
    options: { value: { ...client.options, enableAutoPipelining: false } },
    sendCommand: { value: sendCommand },
  });
  const reconnect = () => client.status === 'ready' && client.stream.destroy();
  return {
    send: (_, words) => view.call(...words),
    reconnect: client.isCluster ? undefined : reconnect,
  };
}

/**
 * When node-redis 4 reconnects, its parser keeps a partly read reply and completes it with the next
 * one, which gives one user another's session. So a duplicate of the client replaces each broken
 * connection.
 * @param {any} client @returns {Driver}
 */
function nodeRedis4Driver(client) {
  /** @type {Promise<any> | undefined} */
  let current = Promise.resolve(client);
  const original = current;
  const abandon = (which = current) => {
    if (which !== original) which?.then((copy) => copy.disconnect()).catch(() => {});
    if (which === current) current = undefined;
  };
  const duplicate = () => {
    let mayWait = !client.options?.disableOfflineQueue;
    const reconnectStrategy = () => {
      if (mayWait && client.isOpen) return RECONNECT_PAUSE_MS;
      if (current === connecting) current = undefined;
      return new Error('the connection has closed');
    };
    const copy = client.duplicate({ socket: { ...client.options?.socket, reconnectStrategy } });
    copy.on('error', () => {}).on('ready', () => { mayWait = false; });
    /** @type {Promise<any>} */
    const connecting = copy.connect().then(() => copy);
    return connecting;
  };
  let wasReady = client.isReady;
  client.on('ready', () => { wasReady = true; });
  client.on('reconnecting', () => wasReady && abandon(original)).on('end', () => abandon());
  return {
    async send(_, words) {
      const used = client.isOpen ? current ??= duplicate() : original;
      const reply = await promising(await used).sendCommand(words);
      if (used !== current) throw new Error(`the connection closed during ${words[0]}`);
      return reply;
    },
    reconnect: abandon,
    timeoutMs: client.options?.commandOptions?.timeout,
  };
}

/** @param {any} client @returns {Driver} */
function nodeRedisDriver(client) {
  const plain = { typeMapping: {} }; // overrides the reply types that the application has chosen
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
  if (client.duplicate && !client.destroy) return nodeRedis4Driver(client);
  const reconnect = async () => {
    if (!client.isReady) return;
    client.destroy();
    await client.connect();
  };
  return {
    send: (_, words) => client.sendCommand(words, plain),
    // The client reports a failure to connect as an event.
    reconnect: 'isReady' in client ? () => reconnect().catch(() => {}) : undefined,
    timeoutMs: client.options?.commandOptions?.timeout,
  };
}

/** @param {any} client */
function driverOf(client) {
  if (typeof client?.sendCommand !== 'function') {
    throw new TypeError('client must be a client of node-redis or ioredis');
  }
  return isIoredis(client) ? ioredisDriver(client) : nodeRedisDriver(client);
}

module.exports = { driverOf, isErrorReply, isIoredis };
