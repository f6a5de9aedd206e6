// A subscription to one channel that resubscribes after a lost connection.
'use strict';
const { isErrorReply, sendToNode, subscribe } = require('../clients');
const { monotonicNow } = require('../clock');

/** @import { SideConnection } from './side-connection' */
/**
 * @typedef {object} Listener
 * @property {(message: string) => void} onMessage
 * @property {() => void} onGap called when the subscription is lost or restored, as messages may
 *   have been missed
 * @property {(error: unknown) => void} onError
 */

const RETRY_MS = 1000;
const PING_MS = 5000;

class Subscription {
  #connection;
  #channel;
  #listener;
  #isSubscribed = false;
  /** When to send the next command. Infinity while one is in flight. */
  #nextAt = 0;

  /** @param {SideConnection} connection @param {string} channel @param {Listener} listener */
  constructor(connection, channel, listener) {
    this.#connection = connection;
    this.#channel = channel;
    this.#listener = listener;
  }

  /** Subscribes, or pings to detect a dead connection, if either is due. Call it regularly. */
  async maintain() {
    const { onMessage, onGap, onError } = this.#listener;
    if (this.#isSubscribed && !this.#connection.isOpen) {
      this.close();
      onGap();
    }
    if (monotonicNow() < this.#nextAt) return;
    this.#nextAt = Infinity;
    try {
      if (this.#isSubscribed) {
        await this.#connection.run((client) => sendToNode(client, ['PING']))
          .catch((error) => {
            if (!isErrorReply(error)) throw error; // Even a refusal proves the connection alive.
          });
      } else {
        await this.#connection.run((client) => subscribe(client, this.#channel, onMessage));
        this.#isSubscribed = true;
        onGap();
      }
      this.#nextAt = monotonicNow() + PING_MS;
    } catch (error) {
      this.#nextAt = monotonicNow() + RETRY_MS;
      onError(error);
    }
  }

  close() {
    this.#connection.close();
    this.#isSubscribed = false;
    if (this.#nextAt < Infinity) this.#nextAt = 0;
  }
}

module.exports = { Subscription };
