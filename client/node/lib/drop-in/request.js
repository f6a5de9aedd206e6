// The writes of one request. Each goes only to the session that the request has read.
'use strict';
const { changesTo, nothing } = require('./records');

/** @import { Fields } from '../core/fields' */
/** @import { Word } from '../link' */
/** @import { Read, Records } from './records' */

/**
 * @typedef {object} Write
 * @property {Fields} fields
 * @property {number} idle
 * @property {() => Word[]} meta the option that describes the device
 * @property {boolean} [restarts] the session that was read ends, and nothing of it stays
 * @property {boolean} [isOwn] it is the request's session, and not another record
 */

class Request {
  #records;
  /** @type {Map<string, Read>} the request's own sessions, by id */
  reads = new Map();
  /** @type {Read[]} sessions that somebody else had ended before this request destroyed them */
  #lost = [];
  /** @type {Set<string>} the users whom this request has logged out everywhere */
  #revoked = new Set();
  /** @type {string | undefined} */
  #destroyedUser;

  /** @param {Records} records @param {number} [began] @param {any} [req] of express-session */
  constructor(records, began, req) {
    this.#records = records;
    this.began = began;
    this.req = req;
  }

  /** For whom the request stands when it has destroyed its session. */
  get lastUser() {
    return this.#destroyedUser ?? [...this.reads.values()][0]?.user ?? '';
  }

  /** Keeps the earlier read of the id if its session has ended. @param {Read} read */
  remember(read) {
    const earlier = this.reads.get(read.id);
    if (earlier?.handle && earlier.handle !== read.handle && !earlier.isRevoked) return earlier;
    read.isNew ||= earlier?.isNew && earlier.handle === read.handle;
    this.reads.set(read.id, read);
    return read;
  }

  /**
   * Without a read, it replaces the session. Otherwise it updates `read`.
   * @param {string} id @param {Read | undefined} read @param {Write} write
   * @returns {Promise<Read | undefined>} nothing if the write is dropped
   */
  async write(id, read, write) {
    const records = this.#records;
    const { fields, idle, restarts } = write;
    const user = await records.userOf(fields);
    let base = read?.isRevoked && user !== read.user ? nothing(id) : read;
    if (!base?.handle && await this.#continuesEndedLogin(user, write)) return undefined;
    const replaces = !base || restarts;
    base ??= nothing(id);
    const relabels = records.hasUser
      && (replaces || (user !== base.user && user !== await records.userOf(base.fields)));
    const words = replaces ? ['REPLACE', ...changesTo({ ...base, fields: new Map() }, fields)]
      : changesTo(base, fields);
    // No browser has had the id of a new session, so strict-login need not refuse its login.
    if (restarts || (relabels && base.isNew)) words.push('RESTART');
    if (relabels) {
      const began = this.#revoked.has(user) ? undefined : this.began;
      words.push(...records.label(user, began), ...(user ? write.meta() : []));
    }
    if ((replaces && !write.isOwn) || (relabels && base.user)) await records.oldKeys?.delete(id);
    const handle = await records.save(id, idle, ...words);
    if (!handle) return undefined;
    const isNew = base.isNew || restarts || (!base.handle && (!replaces || write.isOwn));
    return Object.assign(read ?? base, {
      handle, user: relabels ? user : base.user, fields, idle: undefined, isNew, isRevoked: false,
    });
  }

  /** Ends sessions, and forgets their reads. @param {string[]} ids
   * @param {() => Promise<unknown>} end */
  async destroy(ids, end) {
    const own = this.req ? ids.flatMap((id) => this.reads.get(id) ?? []) : [];
    for (const read of own) if (await this.#isLost(read)) this.#lost.push({ ...read });
    await end();
    for (const read of own) {
      this.reads.delete(read.id);
      Object.assign(read, { isForgotten: true, isRevoked: true });
      this.#destroyedUser = read.user;
    }
    return null;
  }

  /**
   * @template T
   * @param {string} user @param {boolean} isAll @param {() => Promise<T>} revoke ends sessions
   */
  async revoke(user, isAll, revoke) {
    const own = [];
    for (const read of this.reads.values()) {
      if (read.user === user && !await this.#isLost(read)) own.push(read);
    }
    const result = await revoke();
    if (isAll) this.#revoked.add(user);
    for (const read of own) read.isRevoked = await this.#records.hasEnded(read);
    return result;
  }

  /** Whether somebody else has ended the session. @param {Read} read */
  async #isLost(read) {
    return !read.isRevoked && this.#records.hasEnded(read);
  }

  /** Whether a new session would get the login of a lost one, as after `regenerate`. Without the
   * option `user`, any key of that session may be its login.
   * @param {string} user @param {Write} write */
  async #continuesEndedLogin(user, { fields, isOwn }) {
    for (const old of [...this.#lost, ...this.reads.values()]) {
      const continues = this.#records.hasUser
        ? user && user === (old.user || await this.#records.userOf(old.fields))
        : isOwn && [...old.fields.keys()].some((name) => name !== 'cookie' && fields.has(name));
      if (continues && await this.#isLost(old)) return true;
    }
    return false;
  }
}

module.exports = { Request };
