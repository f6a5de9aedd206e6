// Reads and writes one namespace's sessions by id, in the managed store's field format. It keeps no
// per-request state.
'use strict';
const { monotonicNow } = require('../clock');
const {
  NEWEST, PRIVATE, UNDO, WHOLE, changeOptions, changedNames, decode, encode, splitJoined,
} = require('../core/fields');
const { Impersonator } = require('../core/impersonator');
const { LABEL, labelFinder } = require('../core/meta');
const { Sessions } = require('../core/sessions');
const { callUser, keysOfOtherUser, userFinder } = require('../core/users');
const { defaultMeta } = require('../express/data');
const { OldKeys } = require('../express/old-keys');
const { tokenOf } = require('../ids');
const { counted, option } = require('../link');
const { metaOfEarlierLogin } = require('./earlier-logins');

/** @import * as api from '../../index' */
/** @import { Changes, Fields } from '../core/fields' */
/** @import { Arg } from '../link' */

/**
 * @typedef {object} Read A snapshot of a session as the caller last read or wrote it.
 * @property {string} id
 * @property {string} [handle] the session handle, or undefined if no session was found
 * @property {string} user the user id recorded on the server
 * @property {string} [actingAs] whom that user impersonates, according to the data
 * @property {unknown} [marker] the value of the impersonator's key
 * @property {Fields} fields
 * @property {object} [ownData] the result of `ownDataOf`, if a serializer hides it in the fields
 * @property {number} [seen] the version that was read, if the store protects updates
 * @property {string[]} [updated] the fields that SESSION.UPDATE has changed since an earlier read
 * @property {number} time when the snapshot was taken, on the monotonic clock
 * @property {number} serial a sequence number that increases with each read or write
 * @property {number} [idle] the idle timeout in seconds
 * @property {number} [ttlMs] how long the session had left when it was loaded
 * @property {number} [quietUntil] the time until which a touch would have no effect
 * @property {number} [expires] the stored cookie's expiry time, in Unix milliseconds
 * @property {boolean} [isManaged] whether the session comes from the managed store, which omits
 *   `cookie.expires`
 * @property {boolean} [isNew] whether the caller created the session, so no browser has its id yet
 * @property {boolean} [lacksMeta] whether the login was just migrated or adopted
 * @property {boolean} [isRevoked] whether the caller has revoked the session
 */

const SECONDS_MAX = 315360000;
// The session key for @fastify/session's metadata. Its `regenerate` keeps the session id, and only
// changes the `generation` in this metadata.
const METADATA = '__fastifySessionMetadata';

/** @param {any} session */
const generationOf = (session) => session?.[METADATA]?.generation;

/** @param {Fields} fields @returns {string} */
function textOf(fields) {
  if (fields.has(WHOLE)) return JSON.parse(String(fields.get(WHOLE)));
  let text = '';
  for (const [name, json] of fields) text += `${text && ','}${JSON.stringify(name)}:${json}`;
  return `{${text}}`;
}

/** Whether the JSON of a session is that of its keys, each of which can be a field.
 * @param {any} session */
const isSplittable = (session) => Object.prototype.toString.call(session) === '[object Object]'
  && !session.toJSON
  && Object.keys(session).every((name) => !PRIVATE.has(name) && name.isWellFormed());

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
function emptyRead(id) {
  serial++;
  return { id, user: '', fields: new Map(), time: monotonicNow(), serial };
}

/**
 * Updates a snapshot after a save, so that the next one sends only what changes from now on.
 * @param {Read} read @param {Fields} fields
 */
function recordSave(read, fields) {
  serial++;
  return Object.assign(read,
    { fields, ownData: undefined, idle: undefined, time: monotonicNow(), serial });
}

/** Whether a touch with this timeout would have no effect. @param {Read} read
 * @param {number} idle */
const isQuiet = (read, idle) => idle === read.idle && monotonicNow() < Number(read.quietUntil);

/** @param {Fields} old @param {Fields} fields @returns {Changes} */
const changesBetween = (old, fields) => (
  new Map(changedNames(old, fields).map((name) => [name, fields.get(name)])));

/**
 * Whether a merge leaves the fields in their order. It may not with a new field, which the server
 * puts in its former place if it has had one.
 * @param {Fields} old @param {Fields} fields
 */
function keepsOrder(old, fields) {
  const names = fields.keys();
  for (const name of old.keys()) {
    if (fields.has(name) && name !== names.next().value) return false;
  }
  return names.next().done;
}

/**
 * Builds the options that write only what differs from a snapshot, unless its session has ended.
 * @param {Read} read @param {Fields} fields @returns {Arg[]}
 */
function changesTo({ handle, fields: old }, fields, changes = changesBetween(old, fields)) {
  const order = !handle || keepsOrder(old, fields) ? [] : counted('ORDER', [...fields.keys()]);
  return [...option('IFHANDLE', handle), ...order, ...changeOptions([...changes])];
}

/**
 * Builds the options that replace all data of a snapshot's session, unless it has ended.
 * @param {Read} read @param {Fields} fields @returns {Arg[]}
 */
const overwriteWith = ({ handle }, fields) => (
  [...option('IFHANDLE', handle), 'REPLACE', ...changeOptions([...fields])]);

/** @param {string} user */
const userOption = (user) => (user ? ['USER', user] : ['LOGOUT']);

class Records {
  #options;
  #serializer;

  /** @param {api.DropInOptions} options */
  constructor(options) {
    const { client, namespace, serializer = JSON, prefix, takeOver, warn } = options;
    this.#options = options;
    this.#serializer = serializer;
    this.sessions = new Sessions({ client, namespace, warn });
    if (takeOver) {
      this.oldKeys = new OldKeys({ serializer, prefix, ...takeOver }, this.sessions, options);
    }
    this.hasUser = options.user !== undefined;
    this.hasLabel = options.label !== undefined;
    this.labelOf = labelFinder(options);
    this.metaOf = options.meta ?? defaultMeta;
    this.impersonator = new Impersonator(options);
    /** Whether saving a session sets its TTL from the cookie's `expires`. */
    this.followsCookie = typeof options.ttl !== 'function';
  }

  /**
   * Encodes a session as fields. Omits @fastify/session's initial `generation`, because it equals
   * the session id, which SESSION.READ must not reveal. A missing `generation` defaults to the id.
   * @param {any} session @param {string} [id]
   */
  encode(session, id) {
    const revealsId = this.hasUser && id && generationOf(session) === id;
    const stored = revealsId ? { ...session, [METADATA]: {} } : session;
    if (this.#serializer === JSON && isSplittable(stored)) return encode(stored);
    return fieldsOf(this.#serializer.stringify(stored));
  }

  /**
   * Decodes a session's fields.
   * @param {Fields} fields @returns {any} the session, or a promise if the serializer is async
   */
  decode(fields) {
    return this.#serializer.parse(textOf(fields));
  }

  /** Returns a copy of the application's keys, without the framework's. @param {any} session */
  ownDataOf(session) {
    return JSON.parse(JSON.stringify({ ...session, cookie: undefined, [METADATA]: undefined }));
  }

  /** Returns the same for the session of a snapshot. @param {Read} [read] */
  ownDataIn(read) {
    return read?.ownData ?? this.ownDataOf(read && JSON.parse(textOf(read.fields)));
  }

  /**
   * Adds to a snapshot what only its decoded session tells.
   * @param {Read} read @param {any} session
   */
  async describe(read, session) {
    if (session?.cookie?.expires) read.expires = Number(new Date(session.cookie.expires));
    if (this.#serializer !== JSON) read.ownData = this.ownDataOf(session);
    read.marker = this.impersonator.markerIn(session);
    if (this.impersonator.idOf(read.marker) !== read.user) return;
    read.actingAs = this.impersonator.identify(await this.userOf(read.fields), session).actingAs;
  }

  /** Reads the label of a session, if logins get one. @param {string} id */
  async storedLabel(id) {
    if (!this.hasLabel) return undefined;
    const meta = await this.sessions.metaOf(keyOf(id));
    return meta[LABEL];
  }

  /**
   * Returns the session's TTL in seconds, by the same rules as connect-redis.
   * @param {any} session
   * @param {number} [storedExpires] the cookie's expiry time when the session was loaded
   */
  lifetime(session, storedExpires) {
    const seconds = this.#wantedSeconds(session, storedExpires);
    if (!(seconds > 0)) return 0;
    return this.#options.disableTTL ? SECONDS_MAX : Math.min(Math.ceil(seconds), SECONDS_MAX);
  }

  /** @param {any} session @param {number} [storedExpires] @returns {number} */
  #wantedSeconds(session, storedExpires) {
    const { ttl, disableTouch } = this.#options;
    if (typeof ttl === 'function') return ttl(session);
    const { expires, originalMaxAge } = session?.cookie ?? {};
    if (!expires) return ttl || 86400;
    const expiresAt = Number(new Date(expires));
    // `touch` extends an express-session session without updating the stored `cookie.expires`. So
    // that date is stale, unless the request has changed it.
    const isExtendedByTouch = !disableTouch && originalMaxAge > 0 && !generationOf(session);
    if (isExtendedByTouch && storedExpires && storedExpires === expiresAt) {
      return originalMaxAge / 1000;
    }
    return (expiresAt - Date.now()) / 1000;
  }

  /** Whether each field is the JSON of one key. @param {Fields} fields */
  isPlain(fields) {
    return this.#serializer === JSON && !fields.has(WHOLE);
  }

  /** Returns the session's user, or an empty string if it is anonymous. @param {Fields} fields */
  async userOf(fields) {
    if (!this.hasUser || !fields.size) return '';
    return this.userIn(this.isPlain(fields) ? decode(fields) : await this.decode(fields));
  }

  /** Returns the same for a decoded session. @param {any} session */
  userIn(session) {
    const find = this.#options.user;
    const user = (find && callUser(find, session)) ?? '';
    if (typeof user === 'string' || Number.isSafeInteger(user)) return String(user);
    throw new TypeError(`\`user\` must give a string, an integer or null, not this ${typeof user}`);
  }

  /** Returns the application's keys that name a user. @param {any} session */
  keysWithUser(session) {
    const find = this.#options.user;
    return find ? keysOfOtherUser(this.ownDataOf(session), userFinder(find), '') : [];
  }

  /** Reads a session, first migrating it from its connect-redis key if necessary.
   * @param {string} id @param {boolean} [servesWrite] see `find` */
  load(id, servesWrite = true) {
    const { oldKeys } = this;
    const finding = this.find(id, servesWrite);
    if (!oldKeys) return finding;
    return finding.then((read) => {
      if (read.handle) return read;
      return this.#takeOver(oldKeys, id);
    });
  }

  /** @param {OldKeys} oldKeys @param {string} id */
  async #takeOver(oldKeys, id) {
    const hadKey = await oldKeys.move(id, async (data) => {
      const identity = this.impersonator.identify(await this.userOf(this.encode(data, id)), data);
      this.impersonator.correct(data, identity);
      return [...userOption(identity.user), 'AUTHAT', oldKeys.since,
        ...await metaOfEarlierLogin(this, id, data, identity),
        ...changesTo(emptyRead(id), this.encode(data, id))];
    }, (args) => this.#move(oldKeys, id, args));
    // Reread the session even if it had no connect-redis key: another worker may have migrated it.
    const moved = await this.find(id);
    if (hadKey && !moved.handle) await oldKeys.delete(id);
    moved.lacksMeta = hadKey && moved.user !== '';
    return moved;
  }

  /**
   * Migrates a session from its connect-redis key, keeping the remaining TTL.
   * @param {OldKeys} oldKeys @param {string} id @param {Arg[]} args
   */
  async #move(oldKeys, id, args) {
    // If a tombstone blocks NX while the old key still exists, retry without NX. That tombstone
    // belongs to another namespace, because a logout in this one deletes the old key first.
    for (const condition of [['NX'], []]) {
      const secondsLeft = await oldKeys.secondsLeft(id);
      if (!secondsLeft) return;
      const idle = Math.min(secondsLeft, SECONDS_MAX);
      const handle = await this.save(id, idle, [...condition, ...args]);
      if (handle) return;
      const found = await this.find(id);
      if (found.handle) return; // Another worker has migrated it.
    }
  }

  /**
   * Sends SESSION.SAVE.
   * @param {string} id @param {number} idle @param {Arg[]} options
   * @param {{login?: import('../core/auth-age').Login, seen?: number}} [request]
   * @returns {Promise<string | undefined>} the session handle, or undefined if a precondition
   *   failed
   */
  async save(id, idle, options, { login, seen } = {}) {
    const args = ['IDLE', idle, ...options, ...option('SEEN', seen)];
    const reply = await this.sessions.onId('SAVE', keyOf(id), args, { login });
    return reply?.[1];
  }

  /**
   * Sends SESSION.SAVE for a snapshot's session, and leaves its data and its idle timeout alone.
   * @param {Read} read @param {Arg[]} options
   */
  async amend({ id, handle }, options) {
    await this.sessions.onId('SAVE', keyOf(id), ['IFHANDLE', String(handle), ...options]);
  }

  /** Replaces a session's id, without a grace period. @param {string} id @param {string} newId */
  async rotate(id, newId) {
    await this.oldKeys?.delete(id);
    await this.sessions.issue('ROTATE', [keyOf(id), 'TO', keyOf(newId), 'GRACE', 0]);
  }

  /** @param {string} id @param {string} [reason] if the store, and not the user, ends it */
  async destroy(id, reason) {
    await this.oldKeys?.delete(id);
    await this.sessions.destroy(keyOf(id));
    if (reason) await this.sessions.explain(keyOf(id), reason);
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
    const { updated } = await sessions.peek(keyOf(id), 'NODATA', 'NOTOUCH', 'SEEN', seen);
    return { ...current, updated };
  }

  /**
   * Reads a session. The version is needed for the option SEEN, which a logout must omit. Without
   * the option `user` the store cannot recognize a logout, so it asks for no version.
   * @param {string} id
   * @param {boolean} [servesWrite] false for the read that opens a page. Any other outlasts a
   *   timeout, because express-session's `regenerate` drops the session even if the store fails.
   * @returns {Promise<Read>}
   */
  async find(id, servesWrite = true) {
    const options = this.hasUser ? ['WITHVERSION', 'WITHTTL'] : ['WITHTTL'];
    const read = emptyRead(id);
    const load = (/** @type {Arg[]} */ ...form) => (
      this.sessions.onId('LOAD', keyOf(id), [...form, ...options], { servesWrite }));
    const joined = await load('JOINED');
    const reply = joined === null ? null : splitJoined(joined) ?? await load();
    if (reply === null) return read;
    const [, idle, quietMs, handle, user] = reply;
    let at = 5;
    if (this.hasUser) read.seen = Number(reply[at++]);
    read.ttlMs = Number(reply[at++]);
    for (; at < reply.length; at += 2) read.fields.set(reply[at], reply[at + 1]);
    read.fields.delete(UNDO);
    const quietUntil = read.time + Number(quietMs);
    const isManaged = read.fields.delete(NEWEST);
    return Object.assign(read, { handle, user, idle: Number(idle), quietUntil, isManaged });
  }
}

module.exports = {
  METADATA, Records, changesBetween, changesTo, emptyRead, generationOf, isQuiet, keyOf,
  overwriteWith, recordSave, userOption,
};
