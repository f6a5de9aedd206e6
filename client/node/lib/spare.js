// Switches to a duplicate of the application's Redis client after its connection times out. Closing
// that connection instead would make the application's own commands fail or run twice.
'use strict';
const { setImmediate, sleep } = require('./clock');

/** @import { Driver } from './clients' */
/**
 * @typedef {object} Library
 * @property {(client: any, args: string[]) => Promise<any>} send
 * @property {(client: any) => boolean} isOpen whether the client is connected or connecting
 * @property {() => any} duplicate creates a client that neither reconnects nor keeps the process
 *   alive
 * @property {() => unknown} reconnect reconnects the application's client
 * @property {boolean} isConnecting
 * @property {boolean} hasOfflineQueue
 * @property {number} [timeoutMs]
 */
/** @typedef {{client?: any, connecting?: Promise<void>}} Slot */

const RECONNECT_PAUSE_MS = 100;

/** @param {any} client */
async function close(client) {
  try {
    if (client.destroy) await client.destroy();
    else await client.disconnect();
  } catch { /* The client was already closed. */ }
}

/** @param {any} client @param {Library} library
 * @returns {Driver & {leave: (only: unknown) => void}} */
function withSpare(client, library) {
  const { send, isOpen, duplicate, reconnect, isConnecting, hasOfflineQueue, timeoutMs } = library;
  /** @type {Slot} */
  let current = { client };
  // An application may accept requests before its client has connected, so that it can start during
  // an outage. Make these requests wait for the first connection attempt, up to their timeout.
  if (isConnecting && !hasOfflineQueue && timeoutMs) {
    const first = current;
    first.connecting = new Promise((resolve) => {
      for (const event of ['ready', 'reconnecting', 'end']) client.once(event, resolve);
    }).then(() => { first.connecting = undefined; });
  }

  /** Abandons the given client's connection, unless another client has already replaced it. */
  function leave(only = current.client) {
    if (!only || only !== current.client) return;
    current = {};
    if (only !== client) close(only);
  }

  /** Reconnects if a reply was lost, or the application's commands would get the wrong replies. */
  async function checkOrder() {
    const first = send(client, ['ECHO', 'first']);
    send(client, ['ECHO', 'second']).catch(() => {});
    const reply = await first;
    if (reply !== 'first' && isOpen(client)) await reconnect();
  }

  /** @param {Slot} slot */
  async function connect(slot) {
    while (slot === current) {
      try {
        slot.client = duplicate().on('error', () => {});
        await slot.client.connect();
        if (slot !== current) close(slot.client);
        return;
      } catch (error) {
        close(slot.client);
        if (!hasOfflineQueue || !isOpen(client)) throw error;
      }
      await sleep(RECONNECT_PAUSE_MS, undefined, { ref: false });
    }
  }

  client.on('end', () => setImmediate(() => {
    if (!isOpen(client)) leave();
  }));
  return {
    leave,
    abandon() {
      if (current.client === client) checkOrder().catch(() => {});
      leave();
    },
    timeoutMs,
    send(_, args) {
      // Let a closed client fail with its library's usual error.
      if (!isOpen(client)) return Promise.resolve().then(() => send(client, args));
      const slot = current;
      if (!slot.connecting && !(slot.client && isOpen(slot.client))) {
        slot.connecting = connect(slot).finally(() => { slot.connecting = undefined; });
      }
      const ifCurrent = (/** @type {unknown} */ reply) => {
        if (slot !== current) throw new Error(`the connection closed during ${args[0]}`);
        return reply;
      };
      const sendNow = () => send(slot.client, args).then(ifCurrent);
      if (slot.connecting) return slot.connecting.then(ifCurrent).then(sendNow);
      return sendNow();
    },
  };
}

module.exports = { close, withSpare };
