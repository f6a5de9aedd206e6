// Switches to a duplicate of the application's Redis client when its connection times out or
// breaks. Closing a connection that has timed out would make the application's own commands fail or
// run twice. And a client that reconnects by itself holds commands back for as long as it likes.
'use strict';
const { setMaxListeners } = require('node:events');
const { setImmediate, sleep } = require('./clock');
const { failAs, hintAtProxy, isClosedByPeer } = require('./faults');

/** @import { Driver } from './clients' */
/**
 * @typedef {object} Library
 * @property {(client: any, args: string[], signal?: AbortSignal) => Promise<any>} send after the
 *   signal, the client must not send a write that it has queued
 * @property {(client: any) => boolean} isOpen whether the client is connected or connecting
 * @property {() => any} duplicate creates a client that neither reconnects nor keeps the process
 *   alive
 * @property {() => unknown} reconnect reconnects the application's client
 * @property {boolean} isConnecting
 * @property {boolean} isSoundAfterReconnect whether the store can return to that client
 * @property {number} timeoutMs
 */
/** @typedef {{client?: any, connecting?: Promise<void>, left: AbortController}} Slot */

const RECONNECT_PAUSE_MS = 50;

/** @param {any} client */
async function close(client) {
  try {
    if (client.destroy) await client.destroy();
    else await client.disconnect();
  } catch { /* The client was already closed. */ }
}

/** @param {any} [client] @returns {Slot} */
function newSlot(client) {
  const left = new AbortController();
  setMaxListeners(0, left.signal);
  return { client, left };
}

/** @param {any} client @param {Library} library
 * @returns {Driver & {leave: (only: unknown) => void}} */
function withSpare(client, library) {
  const { send, isOpen, duplicate, reconnect, isConnecting, timeoutMs } = library;
  let current = newSlot(client);
  // Whether the application's client has a connection that the store has not left.
  let hasReconnected = false;
  /** @type {((error: Error) => void) | undefined} */
  let onBreak;
  // An application may accept requests before its client has connected, so that it can start during
  // an outage. Make these requests wait for the first connection attempt, up to their timeout.
  if (isConnecting) {
    const first = current;
    first.connecting = new Promise((resolve) => {
      for (const event of ['ready', 'reconnecting', 'end']) client.once(event, resolve);
    }).then(() => { first.connecting = undefined; });
  }

  /** Abandons the given client's connection, unless another client has already replaced it. */
  function leave(only = current.client) {
    if (only === client) hasReconnected = false;
    if (!only || only !== current.client) return;
    current.left.abort();
    current = newSlot();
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
    let isAccepted = false;
    /** The first error, which the result of `connect` may hide. @type {unknown} */
    let cause;
    try {
      slot.client = duplicate().on('connect', () => { isAccepted = true; })
        .on('error', (/** @type {unknown} */ error) => { cause ??= error; });
      await slot.client.connect();
      if (slot !== current) close(slot.client);
    } catch (error) {
      // A proxy may close the connection on the client's own first commands. The libraries then
      // fail with the same error as for a refused connection.
      if (isAccepted && isClosedByPeer(cause ?? error)) hintAtProxy(error);
      close(slot.client);
      await sleep(RECONNECT_PAUSE_MS); // The commands that arrive meanwhile share this failure.
      throw error;
    }
  }

  client.on('ready', () => { hasReconnected = library.isSoundAfterReconnect; });
  client.on('reconnecting', () => {
    const hasSent = current.client === client && !current.connecting;
    leave(client);
    if (hasSent) onBreak?.(new Error('the connection closed before the reply'));
  });
  client.on('end', () => setImmediate(() => {
    if (isOpen(client)) return;
    leave(client);
    leave();
  }));
  return {
    leave,
    abandon() {
      if (current.client === client) checkOrder().catch(() => {});
      leave();
    },
    onBreak(listener) {
      onBreak = listener;
    },
    timeoutMs,
    send(_, args) {
      // Let a closed client fail with its library's usual error.
      if (!isOpen(client)) {
        return Promise.resolve().then(() => send(client, args)).catch(failAs('closed'));
      }
      const slot = current;
      if (!slot.connecting && !(slot.client && isOpen(slot.client))) {
        if (hasReconnected) slot.client = client;
        else slot.connecting = connect(slot).finally(() => { slot.connecting = undefined; });
      }
      const ifCurrent = (/** @type {unknown} */ reply) => {
        if (slot !== current) throw new Error(`the connection closed during ${args[0]}`);
        return reply;
      };
      const sendNow = () => send(slot.client, args, slot.left.signal).then(ifCurrent);
      if (slot.connecting) return slot.connecting.then(ifCurrent).then(sendNow, failAs('unsent'));
      return sendNow();
    },
  };
}

module.exports = { close, withSpare };
