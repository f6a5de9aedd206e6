// The keys of connect-redis, during the switch.
'use strict';
const { createHash } = require('node:crypto');
const { isIoredis } = require('../clients');
const { isOwnId } = require('../ids');
const { sender } = require('../link');

/** @import * as api from '../../index' */

// Workers with connect-redis prolong a kept key, so its mark lives longer by this.
const STAGE_SECONDS = 30 * 86400;

/** The mark of a key that has moved. Those workers can write the key again, also after a logout, so
 * the mark is a key of its own, and nothing deletes it. @param {string} key */
const markOf = (key) => `cloakroom:moved:${createHash('sha256').update(key).digest('hex')}`;

class OldKeys {
  /** @type {(name: string, key: string, ...words: (string | number)[]) => Promise<any>} */
  #call;
  #prefix;
  #serializer;
  #keep;

  /** @param {api.TakeOver} options @param {api.Client} client */
  constructor(options, client) {
    this.since = Math.floor(Number(options.since));
    if (!(this.since > 0)) throw new TypeError('takeOver.since must be the time of the switch');
    const owner = /** @type {any} */ (options.client ?? client);
    const send = sender(owner);
    // Only ioredis applies its option `keyPrefix` to raw commands.
    const outer = isIoredis(owner) ? '' : owner._keyPrefix ?? '';
    this.#call = (name, key, ...words) => send(outer + key, [name, outer + key, ...words]);
    this.#prefix = options.prefix ?? 'sess:';
    this.#serializer = options.serializer ?? JSON;
    this.#keep = options.keep;
  }

  /**
   * Gives the session of the key to `put`, unless that was done before.
   * @param {string} id @param {(data: any) => Promise<void>} put
   * @returns {Promise<boolean>} whether there was a key
   */
  async move(id, put) {
    const key = this.#prefix + id;
    const text = await this.#call('get', key);
    if (!text) return false;
    if (!await this.#call('get', markOf(key))) {
      const data = await this.#serializer.parse(String(text));
      await put(data);
      if (this.#keep) await this.#mark(key, data?.cookie?.originalMaxAge ?? 0);
    }
    if (!this.#keep) await this.delete(id);
    return true;
  }

  /** The seconds that a key has left: Infinity without an end, and 0 if it has moved or is gone.
   * @param {string} id */
  async secondsLeft(id) {
    const key = this.#prefix + id;
    const left = Number(await this.#call('ttl', key));
    if (left === -2 || await this.#call('get', markOf(key))) return 0;
    return left < 0 ? Infinity : Math.max(left, 1);
  }

  /** @param {string} key @param {number} maxAge of the cookie, in milliseconds */
  async #mark(key, maxAge) {
    const left = Number(await this.#call('ttl', key));
    const seconds = Math.ceil(Math.max(left, maxAge / 1000)) + STAGE_SECONDS;
    await this.#call('set', markOf(key), '1', ...(left === -1 ? [] : ['EX', seconds]));
  }

  /** @param {string} id */
  async delete(id) {
    if (!isOwnId(id)) await this.#call('del', this.#prefix + id);
  }
}

module.exports = { OldKeys };
