// Reads and writes one namespace's sessions by id, in the managed store's field format. It keeps no
// per-request state.
'use strict';
const { monotonicNow } = require('../clock');
const { NEWEST, UNDO, WHOLE, changeOptions, changedNames, encode } = require('../core/fields');
const { Sessions } = require('../core/sessions');
const { callUser } = require('../core/users');
const { OldKeys } = require('../express/old-keys');
const { tokenOf } = require('../ids');
const { counted, option } = require('../link');

/** @import * as api from '../../index' */
/** @import { Fields } from '../core/fields' */
/** @import { Word } from '../link' */

/**
 * @typedef {object} Read A snapshot of a session as the caller last read or wrote it.
 * @property {string} id
 * @property {string} [handle] the session handle, or undefined if no session was found
 * @property {string} user the user id recorded on the server
 * @property {Fields} fields
 * @property {number} [seen] the version that was read, if the store protects updates
 * @property {string[]} [updated] the fields that SESSION.UPDATE has changed since an earlier read
 * @property {number} time when the snapshot was taken, on the monotonic clock
 * @property {number} serial a sequence number that increases with each read or write
 * @property {number} [idle] the idle timeout in seconds
 * @property {number} [quietUntil] the time until which a touch would have no effect
 * @property {number} [expires] the stored cookie's expiry time, in Unix milliseconds
 * @property {boolean} [isManaged] whether the session comes from the managed store, which omits
 *   `cookie.expires`
 * @property {boolean} [isNew] whether the caller created the session, so no browser has its id yet
 * @property {boolean} [isRevoked] whether the caller has revoked the session
 */

const SECONDS_MAX = 315360000;
// The session key for @fastify/session's metadata. Its `regenerate` keeps the session id, and only
// changes the `generation` in this metadata.
const METADATA = '__fastifySessionMetadata';

/** @param {any} session */
const generationOf = (session) => session?.[METADATA]?.generation;

/** @param {Fields} fields @returns {string} */
const textOf = (fields) => (fields.has(WHOLE) ? JSON.parse(String(fields.get(WHOLE)))
  : `{${[...fields].map(([name, json]) => `${JSON.stringify(name)}:${json}`).join()}}`);

/** @param {string} text */
function fieldsOf(text) {
  try {
    const fields = encode(JSON.parse(text));
    if (textOf(fields) === text && !/\p{Cs}/u.test([...fields.keys()].join())) return fields;
  } catch { /* The text is not a JSON object. */ }
  return new Map([[WHOLE, JSON.stringify(text)]]);
}

/**
 * Converts a session id to a server token. Short ids are padded with dots, so an id that already
 * ends in a dot gets extra padding to avoid a collision.
 * @param {string} id
 */
const keyOf = (id) => (id.endsWith('.') ? id + tokenOf('') : tokenOf(id));

let serial = 0;

/** @param {string} id @returns {Read} */
const nothing = (id) => (
  { id, user: '', fields: new Map(), time: monotonicNow(), serial: ++serial });

/**
 * Builds the options for writing `fields`, on condition that the session's handle is unchanged.
 * @param {Read} read @param {Fields} fields @param {boolean} [replaces] @returns {Word[]}
 */
function changesTo({ handle, fields: old }, fields, replaces) {
  const condition = option('IFHANDLE', handle);
  if (replaces) return [...condition, 'REPLACE', ...changeOptions([...fields])];
  const [names, kept] = [[...fields.keys()], [...old.keys()].filter((name) => fields.has(name))];
  const keepsOrder = !handle || names.every((name, at) => name === kept[at]);
  return [...condition, ...counted('ORDER', keepsOrder ? undefined : names),
    ...changeOptions(changedNames(old, fields).map((name) => [name, fields.get(name)]))];
}

/** @param {string} user */
const labelOf = (user) => (user ? ['USER', user] : ['LOGOUT']);

class Records {
  #options;
  #serializer;

  /** @param {api.DropInOptions} options */
  constructor(options) {
    const { client, namespace, serializer = JSON, prefix, takeOver, warn } = options;
    this.#options = options;
    this.#serializer = serializer;
    this.sessions = new Sessions({ client, namespace, warn });
    this.oldKeys = takeOver
      && new OldKeys({ serializer, prefix, ...takeOver }, this.sessions, options);
    this.hasUser = options.user !== undefined;
    /** Whether saving a session sets its TTL from the cookie's `expires`. */
    this.followsCookie = typeof options.ttl !== 'function';
  }

  /**
   * Encodes a session as fields. Omits @fastify/session's initial `generation`, because it equals
   * the session id, which SESSION.READ must not reveal. A missing `generation` defaults to the id.
   * @param {any} session @param {string} [id]
   */
  encode(session, id) {
    const holdsId = this.hasUser && id && generationOf(session) === id;
    return fieldsOf(this.#serializer.stringify(holdsId ? { ...session, [METADATA]: {} } : session));
  }

  /**
   * Decodes a session's fields.
   * @param {Fields} fields @returns {any} the session, or a promise if the serializer is async
   */
  decode(fields) {
    return this.#serializer.parse(textOf(fields));
  }

  /**
   * Returns the session's TTL in seconds, by the same rules as connect-redis.
   * @param {any} session
   * @param {number} [storedExpires] the cookie's expiry time when the session was loaded
   */
  lifetime(session, storedExpires) {
    const { ttl, disableTTL, disableTouch } = this.#options;
    const { expires, originalMaxAge } = session?.cookie ?? {};
    // The stored `cookie.expires` may be stale, because `touch` does not update it.
    const isStale = storedExpires && !disableTouch && originalMaxAge > 0 && !generationOf(session)
      && storedExpires === Number(new Date(expires));
    let seconds;
    if (typeof ttl === 'function') seconds = ttl(session);
    else if (isStale) seconds = originalMaxAge / 1000;
    else seconds = expires ? (Number(new Date(expires)) - Date.now()) / 1000 : ttl || 86400;
    if (!(seconds > 0)) return 0;
    return disableTTL ? SECONDS_MAX : Math.min(Math.ceil(seconds), SECONDS_MAX);
  }

  /** Returns the session's user, or an empty string if it is anonymous. @param {Fields} fields */
  async userOf(fields) {
    const find = this.#options.user;
    const user = (find && fields.size ? callUser(find, await this.decode(fields)) : null) ?? '';
    if (typeof user === 'string' || Number.isSafeInteger(user)) return String(user);
    throw new TypeError(`\`user\` must give a string, an integer or null, not this ${typeof user}`);
  }

  /** Reads a session, first migrating it from its connect-redis key if necessary.
   * @param {string} id */
  load(id) {
    const [finding, { oldKeys }] = [this.find(id), this];
    if (!oldKeys) return finding;
    return finding.then((read) => (read.handle ? read : this.#takeOver(oldKeys, id)));
  }

  /** @param {OldKeys} oldKeys @param {string} id */
  async #takeOver(oldKeys, id) {
    const hadKey = await oldKeys.move(id, async (data) => {
      const fields = this.encode(data, id);
      const label = labelOf(await this.userOf(fields));
      return [...label, 'AUTHAT', oldKeys.since, ...changesTo(nothing(id), fields)];
    }, (words) => this.#move(oldKeys, id, words));
    // Reread the session even if it had no connect-redis key: another worker may have migrated it.
    const moved = await this.find(id);
    if (hadKey && !moved.handle) await oldKeys.delete(id);
    return moved;
  }

  /**
   * Migrates a session from its connect-redis key, keeping the remaining TTL.
   * @param {OldKeys} oldKeys @param {string} id @param {Word[]} words
   */
  async #move(oldKeys, id, words) {
    // If a tombstone blocks NX while the old key still exists, retry without NX. That tombstone
    // belongs to another namespace, because a logout in this one deletes the old key first.
    for (const condition of [['NX'], []]) {
      const idle = Math.min(await oldKeys.secondsLeft(id), SECONDS_MAX);
      if (!idle || await this.save(id, idle, [...condition, ...words])) return;
      if ((await this.find(id)).handle) return;
    }
  }

  /**
   * Sends SESSION.SAVE.
   * @param {string} id @param {number} idle @param {Word[]} options
   * @param {{login?: import('../core/auth-age').Login, seen?: number}} [request]
   * @returns {Promise<string | undefined>} the session handle, or undefined if a precondition
   *   failed
   */
  async save(id, idle, options, { login, seen } = {}) {
    const { sessions } = this;
    const reply = await sessions.withSeen(seen, (last) => (
      sessions.onId('SAVE', keyOf(id), ['IDLE', idle, ...options, ...last], login)));
    return reply?.[1];
  }

  /** @param {string} id */
  async destroy(id) {
    await this.oldKeys?.delete(id);
    await this.sessions.destroy(keyOf(id));
  }

  /**
   * Reads a session again, and lists the fields that were updated meanwhile.
   * @param {string} id @param {Read} [earlier]
   */
  async findAgain(id, earlier) {
    const { sessions } = this;
    const current = await this.find(id);
    const seen = earlier?.user && earlier.handle === current.handle ? earlier.seen : undefined;
    if (seen === undefined || !(Number(current.seen) > seen)) return current;
    const { updated } = await sessions.withSeen(seen, (last) => (
      sessions.peek(keyOf(id), 'NODATA', 'NOTOUCH', ...last)));
    return { ...current, updated };
  }

  /** Without the option `user`, the store could not omit SEEN from a logout, so it sends none.
   * @param {string} id */
  find(id) {
    if (!this.hasUser) return this.#find(id, false);
    return this.sessions.overlapOptions.use((isKnown) => this.#find(id, isKnown));
  }

  /** @param {string} id @param {boolean} withVersion @returns {Promise<Read>} */
  async #find(id, withVersion) {
    const read = nothing(id);
    const reply = await this.sessions.onId('LOAD', keyOf(id), withVersion ? ['WITHVERSION'] : []);
    if (reply === null) return read;
    const [, idle, quietMs, handle, user, version] = reply;
    if (withVersion) read.seen = Number(version);
    for (let at = withVersion ? 6 : 5; at < reply.length; at += 2) {
      read.fields.set(reply[at], reply[at + 1]);
    }
    read.fields.delete(UNDO);
    const quietUntil = read.time + Number(quietMs);
    const isManaged = read.fields.delete(NEWEST);
    return Object.assign(read, { handle, user, idle: Number(idle), quietUntil, isManaged });
  }
}

module.exports = { METADATA, Records, changesTo, generationOf, keyOf, labelOf, nothing };
