// Performs one request's session writes, without affecting a later session that reuses the same id.
'use strict';
const { droppedLogin } = require('../core/auth-age');
const { MissedChanges } = require('../core/missed');
const { unless } = require('../link');
const { changesTo, labelOf, nothing } = require('./records');

/** @import { Fields } from '../core/fields' */
/** @import { Word } from '../link' */
/** @import { Read, Records } from './records' */

/**
 * @typedef {object} Write
 * @property {Fields} fields
 * @property {number} idle
 * @property {() => Word[]} meta builds the META option with the device metadata
 * @property {boolean} [isCopy] whether the data are a copy of the loaded session object. A copy
 *   overwrites an anonymous session instead of merging into it.
 * @property {boolean} [restarts] whether to end the loaded session and start a new one
 * @property {boolean} [isOwn] whether the write targets the request's own session
 */

class Request {
  #records;
  /** @type {Map<string, Read>} the request's own sessions, by id */
  reads = new Map();
  /** @type {Read[]} sessions that were already ended elsewhere when this request destroyed them */
  #lost = [];
  /** @type {Set<string | undefined>} the handles of the sessions that this request has destroyed */
  #destroyed = new Set();
  /** The request's user, kept after the request has destroyed its session. */
  lastUser = '';
  /**
   * The expiry time of the loaded cookie, which the request may copy to a new id.
   * @type {number | undefined}
   */
  expires;
  missed = new MissedChanges();

  /**
   * Creates the state of one request.
   * @param {Records} records @param {import('../core/scope').Scope} [scope]
   * @param {any} [req] the Express request, if express-session is used
   */
  constructor(records, scope, req) {
    this.#records = records;
    this.scope = scope;
    this.req = req;
  }

  /**
   * Remembers a loaded session. If the session has ended, keeps the earlier snapshot of its id.
   * @param {Read} read
   */
  remember(read) {
    const earlier = this.reads.get(read.id);
    if (earlier?.handle && earlier.handle !== read.handle && !earlier.isRevoked) return earlier;
    read.isNew ||= earlier?.isNew && earlier.handle === read.handle;
    this.reads.set(read.id, read);
    return read;
  }

  /**
   * Returns the session snapshot against which a write to this id is compared.
   * @param {string} id
   * @param {Read} [source] the snapshot from which the saved object was loaded
   */
  baseOf(id, source) {
    const own = this.reads.get(id);
    if (source?.id !== id || this.hasForgotten(source)) return own;
    const isLater = own && own.handle === source.handle && own.serial < source.serial;
    return isLater ? Object.assign(own, source) : own ?? source;
  }

  /** @param {Read} read */
  hasForgotten(read) {
    return read.handle !== undefined && this.#destroyed.has(read.handle);
  }

  /**
   * Writes the changes since `read`, or replaces the whole session if there was no read.
   * @param {string} id @param {Read | undefined} read @param {Write} write
   * @returns {Promise<Read | undefined>} the new snapshot, or undefined if the write was dropped
   */
  async write(id, read, write) {
    const records = this.#records;
    const { fields, idle, restarts } = write;
    const user = await records.userOf(fields);
    // After `beginLogin`, a login that another service has ended is no obstacle to the next one.
    const hasBegunLogin = Boolean(this.scope?.hasBegunLogin);
    if (hasBegunLogin && read?.user) read.isRevoked = await this.#hasEnded(read);
    const base = !read || (read.isRevoked && user !== read.user) ? nothing(id) : read;
    const mayLogIn = !base.handle || base.isNew || user !== base.user;
    if (mayLogIn && !hasBegunLogin && await this.#continuesEndedLogin(base, user, write)) {
      if (user) records.sessions.warn(droppedLogin());
      return undefined;
    }
    const relabels = records.hasUser && (!read || restarts
      || (user !== base.user && user !== await records.userOf(base.fields)));
    const endsLogin = relabels && base.user !== '';
    const replaces = !read || restarts || (write.isCopy && !base.user) || endsLogin;
    if ((restarts || endsLogin) && base.user) await this.#noteMissed(base);
    const sent = this.missed.applyTo(user, fields, relabels ? undefined : base.fields);
    /**
     * With RESTART, the strict-login policy accepts a login on a newly created session. That is
     * safe because no browser has seen its id.
     * @type {Word[]}
     */
    const label = restarts || (relabels && base.isNew) ? ['RESTART'] : [];
    if (relabels) label.push(...labelOf(user), ...(user ? write.meta() : []));
    const login = relabels && user && this.scope ? { user, scope: this.scope } : undefined;
    if (endsLogin || (!read && !write.isOwn)) await records.oldKeys?.delete(id);
    // A change of the user writes all fields, whether or not they were updated.
    const seen = user && user === base.user ? base.seen : undefined;
    const save = (/** @type {boolean} */ isWhole) => (
      records.save(id, idle, [...label, ...changesTo(base, sent, isWhole)], { login, seen }));
    let handle;
    try {
      handle = await save(replaces);
      // Replace the data instead of merging, because another user may have logged in meanwhile.
      if (relabels && !replaces) handle ??= await save(true);
    } catch (error) {
      return unless('REVOKED')(error); // The refusal has been logged.
    }
    if (!handle) {
      if (user && (relabels || hasBegunLogin)) records.sessions.warn(droppedLogin());
      return undefined;
    }
    const isNew = base.isNew || restarts || (!base.handle && (Boolean(read) || write.isOwn));
    return Object.assign(read ?? base, nothing(id), {
      handle, user: relabels ? user : base.user, fields, idle: undefined, isNew, isRevoked: false,
      seen: handle === base.handle ? base.seen : 0, // A new handle has had no earlier updates.
    });
  }

  /** Ends sessions, and discards their snapshots. @param {string[]} ids
   * @param {() => Promise<unknown>} end */
  async destroy(ids, end) {
    const found = await Promise.all((this.req ? ids : []).map((id) => (
      this.#records.findAgain(id, this.reads.get(id)))));
    await end();
    for (const current of found) {
      const { id, handle } = current;
      const read = this.reads.get(id);
      if (read && read.handle === handle) this.missed.note(read, current);
      if (read?.handle && read.handle !== handle && !read.isRevoked) this.#lost.push({ ...read });
      this.#destroyed.add(handle).add(read?.handle);
      this.reads.delete(id);
      this.lastUser = read?.user ?? this.lastUser;
    }
    return null;
  }

  /**
   * Runs a revocation, and records which of the request's own sessions it ended.
   * @template T
   * @param {string} user @param {() => Promise<T>} revoke performs the revocation
   */
  async revoke(user, revoke) {
    const own = [];
    for (const read of this.reads.values()) {
      if (read.user === user && !await this.#isLost(read)) own.push(read);
    }
    const result = await revoke();
    for (const read of own) read.isRevoked = await this.#hasEnded(read);
    return result;
  }

  /**
   * Lets the request write the fields of its own `updateAllDevices` again.
   * @param {Read} read @param {Iterable<string>} names
   */
  async release(read, names) {
    // From here on `missed`, and no longer SEEN, protects the earlier updates of other callers.
    const current = await this.#noteMissed(read);
    if (current) read.seen = current.seen;
    this.missed.forget(names);
  }

  /** Records concurrent changes, and returns the session unless it has ended. @param {Read} read */
  async #noteMissed(read) {
    const current = await this.#records.findAgain(read.id, read);
    if (current.handle !== read.handle) return undefined;
    this.missed.note(read, current);
    return current;
  }

  /** Whether the session has ended since it was read. @param {Read} read */
  async #hasEnded(read) {
    return read.handle !== undefined && !await this.#noteMissed(read);
  }

  /** Whether the session was ended outside of this request. @param {Read} read */
  async #isLost(read) {
    return this.#lost.includes(read) || (!read.isRevoked && this.#hasEnded(read));
  }

  /**
   * Whether a write would undo a concurrent logout by copying the login into a new session, as
   * after `regenerate` or when impersonating another user. Without the option `user`, any copied
   * key counts as a login.
   * @param {Read} base @param {string} user @param {Write} write
   */
  async #continuesEndedLogin(base, user, { fields, isOwn }) {
    for (const old of [...this.#lost, ...this.reads.values()]) {
      const oldUser = user && (old.user || await this.#records.userOf(old.fields));
      const continues = this.#records.hasUser ? oldUser && (isOwn || user === oldUser)
        : isOwn && [...old.fields.keys()].some((name) => name !== 'cookie' && fields.has(name));
      if (continues && old !== base && await this.#isLost(old)) return true;
    }
    return false;
  }
}

module.exports = { Request };
