// The keys of connect-redis, during the switch.
'use strict';
const { createHash } = require('node:crypto');
const { isOwnId } = require('./ids');
const { isIoredis, promising } = require('./link');

/** @import * as api from '../index' */

// connect-redis saves this key of a session like any other. The value depends on the id, because
// applications copy sessions when they renew them.
const MOVED = 'movedToCloakroom';
/** @param {string} id */
const markOf = (id) => createHash('sha256').update(id).digest('base64url').slice(0, 12);

class OldKeys {
  #client;
  #prefix;
  #serializer;
  #keep;

  /** @param {api.TakeOver} options @param {api.Client} client */
  constructor(options, client) {
    this.since = Math.floor(Number(options.since));
    if (!(this.since > 0)) throw new TypeError('takeOver.since must be the time of the switch');
    this.#client = promising(options.client ?? client);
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
    const text = await this.#client.get(key);
    if (!text) return false;
    const { [MOVED]: mark, ...data } = await this.#serializer.parse(String(text));
    if (mark !== markOf(id)) {
      await put(data);
      if (this.#keep) {
        const flags = isIoredis(this.#client) ? ['XX', 'KEEPTTL'] : [{ XX: true, KEEPTTL: true }];
        const marked = this.#serializer.stringify({ ...data, [MOVED]: markOf(id) });
        await this.#client.set(key, marked, ...flags);
      }
    }
    if (!this.#keep) await this.delete(id);
    return true;
  }

  /** @param {string} id */
  async delete(id) {
    if (!isOwnId(id)) await this.#client.del(this.#prefix + id);
  }
}

module.exports = { OldKeys };
