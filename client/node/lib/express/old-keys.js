// The keys of connect-redis, during the switch.
'use strict';
const { createHash } = require('node:crypto');
const { isIoredis } = require('../clients');
const { isOwnId } = require('../ids');
const { hasCode, sender } = require('../link');

/** @import * as api from '../../index' */

// Workers with connect-redis prolong a kept key, so its mark lives longer by this.
const STAGE_SECONDS = 30 * 86400;
const SECONDS_MAX = 315360000;

/** Whether the server would refuse the session at a later request too. @param {unknown} error */
const isFinal = (error) => (
  hasCode(error, 'TOOBIG', 'QUOTA', 'SESSLIMIT', 'BLOCKED', 'USERMISMATCH', 'WRONGTYPE')
  || (hasCode(error, 'ERR') && /^ERR (user has|FIELDS)/.test(error.message)));

/** The mark of a key that has moved. Those workers can write the key again, also after a logout, so
 * nothing deletes the mark. It is stored twice. An empty session outlasts FLUSHDB and the eviction
 * of keys. A key outlasts the eviction of sessions, and version 0.4.0 reads it.
 * @param {string} key */
const markOf = (key) => `cloakroom:moved:${createHash('sha256').update(key).digest('hex')}`;

class OldKeys {
  /** @type {(name: string, key: string, ...words: (string | number)[]) => Promise<any>} */
  #call;
  #prefix;
  #serializer;
  #keep;
  #sessions;
  #namespace;
  #warn;

  /** @param {api.TakeOver} options @param {import('../core/sessions').Sessions} sessions
   * @param {import('../core/sessions').Options} storeOptions */
  constructor(options, sessions, { client, namespace, warn = console.warn }) {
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
    this.#sessions = sessions;
    this.#namespace = namespace;
    this.#warn = warn;
  }

  /**
   * Migrates the session of the key, unless that was done before or is impossible.
   * @template T
   * @param {string} id @param {(data: any) => T | Promise<T>} convert sends no command
   * @param {(converted: T) => Promise<void>} put
   * @returns {Promise<boolean>} whether there was a key that could be decoded
   */
  async move(id, convert, put) {
    const key = this.#prefix + id;
    const unlessFinal = (/** @type {unknown} */ error) => {
      if (isFinal(error)) this.#giveUp(error);
      else if (!hasCode(error, 'REVOKED')) throw error;
    };
    const text = await this.#call('get', key).catch(unlessFinal);
    if (!text) return false;
    if (!await this.#hasMoved(key)) {
      let data, converted;
      try {
        data = await this.#serializer.parse(String(text));
        converted = await convert(data);
      } catch (error) {
        // The key stays, because the fault may be in the options. A parser's error quotes the data.
        this.#giveUp(data === undefined ? 'it cannot be decoded' : error);
        return false;
      }
      await put(converted).catch(unlessFinal);
      if (this.#keep) await this.#mark(key, Number(data?.cookie?.originalMaxAge) || 0);
    }
    if (!this.#keep) await this.delete(id);
    return true;
  }

  /** @param {unknown} reason */
  #giveUp(reason) {
    this.#warn(`cloakroom-session: a session of ${this.#namespace} cannot migrate, so its browser `
      + `gets a new one: ${reason}`);
  }

  /** No store accepts a cookie with this id, which has a space. @param {string} key */
  #markId(key) {
    return `${this.#namespace} ${markOf(key)}`;
  }

  /** @param {string} key */
  async #hasMoved(key) {
    return Boolean(await this.#call('get', markOf(key))
      ?? await this.#sessions.onToken('GET', this.#markId(key), 'NODATA'));
  }

  /** The seconds that a key has left: Infinity without an end, and 0 if it has moved or is gone.
   * @param {string} id */
  async secondsLeft(id) {
    const key = this.#prefix + id;
    const left = Number(await this.#call('ttl', key));
    if (left === -2 || await this.#hasMoved(key)) return 0;
    return left < 0 ? Infinity : Math.max(left, 1);
  }

  /** @param {string} key @param {number} maxAge of the cookie, in milliseconds */
  async #mark(key, maxAge) {
    const left = Number(await this.#call('ttl', key));
    const seconds = left === -1 ? SECONDS_MAX
      : Math.min(Math.ceil(Math.max(left, maxAge / 1000)) + STAGE_SECONDS, SECONDS_MAX);
    await this.#call('set', markOf(key), '1', ...(left === -1 ? [] : ['EX', seconds]));
    const words = [this.#markId(key), '', 'NX', 'IDLE', seconds, 'ABS', seconds];
    await this.#sessions.issue('PUT', words).catch((error) => (
      hasCode(error, 'QUOTA', 'NOSESSION') ? this.#call('del', key) : Promise.reject(error)));
  }

  /** @param {string} id */
  async delete(id) {
    if (!isOwnId(id)) await this.#call('del', this.#prefix + id);
  }
}

module.exports = { OldKeys };
