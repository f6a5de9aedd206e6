// Migrates sessions from the keys of connect-redis.
'use strict';
const { createHash } = require('node:crypto');
const { isIoredis } = require('../clients');
const { isOwnId } = require('../ids');
const { DISK_FULL, hasCode } = require('../link');
const { retryingSender } = require('../retry');

/** @import * as api from '../../index' */

// How long a migration marker outlives the old key, which old workers may keep extending.
const STAGE_SECONDS = 30 * 86400;
const SECONDS_MAX = 315360000;

/**
 * Whether an error is permanent, so that retrying the migration is pointless.
 * @param {unknown} error
 */
const isFinal = (error) => (
  hasCode(error, 'TOOBIG', 'QUOTA', 'SESSLIMIT', 'BLOCKED', 'USERMISMATCH', 'WRONGTYPE')
  || (hasCode(error, 'ERR') && /^ERR (user has|FIELDS)/.test(error.message)));

/**
 * Returns the name of the marker which records that a connect-redis key was migrated. The marker is
 * never deleted, because old workers can rewrite the key, even after a logout. The marker is stored
 * both as an empty session, which survives FLUSHDB and key eviction, and as a plain key, which
 * survives session eviction.
 * @param {string} key
 */
const markOf = (key) => `cloakroom:moved:${createHash('sha256').update(key).digest('hex')}`;

class OldKeys {
  /** @type {(name: string, key: string, ...args: (string | number)[]) => Promise<any>} */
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
    // A revocation before that time would miss the sessions that have not migrated. A test may have
    // set `Date` back.
    if (this.since > Math.max(Date.now(), performance.timeOrigin)) {
      throw new TypeError(`takeOver.since must not be in the future: ${options.since}`);
    }
    const owner = /** @type {any} */ (options.client ?? client);
    const send = retryingSender(owner);
    // Only ioredis applies its option `keyPrefix` to raw commands.
    const outer = isIoredis(owner) ? '' : owner._keyPrefix ?? '';
    this.#call = (name, key, ...args) => send(outer + key, [name, outer + key, ...args]);
    this.#prefix = options.prefix ?? 'sess:';
    this.#serializer = options.serializer ?? JSON;
    this.#keep = options.keep;
    this.#sessions = sessions;
    this.#namespace = namespace;
    this.#warn = warn;
  }

  /**
   * Migrates a connect-redis session, unless it was already migrated or cannot be.
   * @template T
   * @param {string} id
   * @param {(data: any) => T | Promise<T>} convert converts the old data without contacting the
   *   server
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
    const hasMoved = await this.#hasMoved(key);
    if (!hasMoved) {
      let data, converted;
      try {
        data = await this.#serializer.parse(String(text));
        converted = await convert(data);
      } catch (error) {
        // Keep the unreadable connect-redis key, since the store may be misconfigured. Do not log
        // parser errors, because they quote session data.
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

  /**
   * Returns the marker session's id. It contains a space, so no store accepts it as a cookie.
   * @param {string} key
   */
  #markId(key) {
    return `${this.#namespace} ${markOf(key)}`;
  }

  /** @param {string} key */
  async #hasMoved(key) {
    const markKey = await this.#call('get', markOf(key));
    if (markKey !== null) return Boolean(markKey);
    const markSession = await this.#sessions.onToken('GET', this.#markId(key), 'NODATA');
    return Boolean(markSession);
  }

  /**
   * Returns an old key's TTL in seconds: Infinity if it has none, 0 if it is migrated or gone.
   * @param {string} id
   */
  async secondsLeft(id) {
    const key = this.#prefix + id;
    const left = Number(await this.#call('ttl', key));
    if (left === -2) return 0;
    const hasMoved = await this.#hasMoved(key);
    if (hasMoved) return 0;
    return left < 0 ? Infinity : Math.max(left, 1);
  }

  /**
   * Marks an old key as migrated.
   * @param {string} key @param {number} maxAge the cookie's lifetime in milliseconds
   */
  async #mark(key, maxAge) {
    const left = Number(await this.#call('ttl', key));
    const seconds = left === -1 ? SECONDS_MAX
      : Math.min(Math.ceil(Math.max(left, maxAge / 1000)) + STAGE_SECONDS, SECONDS_MAX);
    await this.#call('set', markOf(key), '1', ...(left === -1 ? [] : ['EX', seconds]));
    const args = [this.#markId(key), '', 'NX', 'IDLE', seconds, 'ABS', seconds];
    try {
      await this.#sessions.issue('PUT', args);
    } catch (error) {
      if (!hasCode(error, 'QUOTA', 'NOSESSION')) throw error;
      await this.#call('del', key); // Without its marker, the key could migrate a second time.
    }
  }

  /** @param {string} id */
  async delete(id) {
    if (isOwnId(id)) return;
    const key = this.#prefix + id;
    await this.#call('del', key).catch(async (error) => {
      // A full disk refuses this even if there is no such key, which must not prevent a logout.
      if (!hasCode(error, DISK_FULL) || await this.#call('get', key) !== null) throw error;
    });
  }
}

module.exports = { OldKeys };
