// What the drop-in store remembers about one request: which sessions it has read, and which of them
// have ended since. save.js needs that to keep a save from undoing a logout.
'use strict';
const { ConcurrentChanges } = require('../core/concurrent-changes');
const { NOBODY, shownUserOf } = require('../core/impersonator');
const { replacementReason } = require('../core/reasons');
const { mayHideLogin, noLogin } = require('../core/users');
const { noSession } = require('../link');
const { keyOf } = require('./records');

/** @import { Read, Records } from './records' */
/** @import { Write } from './save' */

/** How far Passport's login has come. */
const PassportLogin = Object.freeze({
  /** There is none, or it has been saved. */
  NONE: 'none',
  RUNNING: 'running',
  /** It has returned without a save, as it does before Passport 0.6. */
  UNSAVED: 'unsaved',
  /** It waits for the next save. Any impersonator's key will have been written after it. */
  DELAYED: 'delayed',
});

class RequestState {
  /** @type {Map<string, Read>} the request's own sessions, by id */
  reads = new Map();
  /** @type {Read[]} sessions that were already ended elsewhere when this request destroyed them */
  #endedElsewhere = [];
  /** @type {Set<string | undefined>} the handles of the sessions that this request has destroyed */
  #destroyed = new Set();
  /** The user whom the request has seen, kept after it has destroyed its session. */
  lastUser = '';
  /** The most recent login of the request's own sessions. */
  lastLogin = NOBODY;
  /**
   * The login that the request has ended, until it stores another.
   * @type {{id: string, user: string, label?: string} | undefined}
   */
  left;
  /** The user in the request's latest save, even if that has failed. */
  sentUser = '';
  /** @type {typeof PassportLogin[keyof PassportLogin]} */
  passportLogin = PassportLogin.NONE;
  /** Whether Passport's running login takes the employee to the next customer. */
  goesOn = false;
  /** The session before the request's first save. @type {Read | undefined} */
  beforeSaves;
  /** Whether the request has destroyed or regenerated its session. */
  hasLeftFirstSession = false;
  /**
   * The expiry time of the loaded cookie, which the request may copy to a new id.
   * @type {number | undefined}
   */
  expires;
  concurrent = new ConcurrentChanges();
  /**
   * The short way for the request's save or touch. The tracker removes it whenever it hands this
   * state to another call, which may change what the short way takes for granted.
   * @type {import('./ordinary').OrdinaryRequest | undefined}
   */
  ordinary;

  /**
   * Creates the state of one request.
   * @param {Records} records @param {import('../core/scope').Scope} [scope]
   * @param {any} [req] the Express request, if express-session is used
   */
  constructor(records, scope, req) {
    this.records = records;
    this.scope = scope;
    this.req = req;
  }

  get hasBegunLogin() {
    return Boolean(this.scope?.hasBegunLogin);
  }

  /** Returns the login of Passport that a save stores. @param {string} user whom the save names */
  takePassportLogin(user) {
    if (!user) return PassportLogin.NONE;
    const login = this.passportLogin;
    this.passportLogin = PassportLogin.NONE;
    return login;
  }

  /**
   * Whether the application has changed the impersonator's key of a login, as it does to begin or
   * end an impersonation, or goes on to the next customer.
   * @param {string} id @param {any} session
   */
  isSwitching(id, session) {
    const read = this.reads.get(id);
    if (!read?.user || read.isRevoked || this.hasBegunLogin) return false;
    return this.goesOn || !this.records.impersonator.hasMarker(session, read.marker);
  }

  /**
   * Gives a login another id. Its next save replaces the data. If this fails, destroy the old id,
   * which ends the session under either id.
   * @param {string} id @param {string} newId
   */
  async move(id, newId) {
    const read = this.reads.get(id);
    await this.records.rotate(id, newId);
    const moved = await this.records.findAgain(newId, read);
    if (!read || moved.handle !== read.handle) throw noSession();
    this.concurrent.record(read, moved);
    this.reads.delete(id);
    this.remember({ ...moved, actingAs: read.actingAs, marker: read.marker, isNew: true });
    return null;
  }

  /** Call it before the request ends a login, as the next may replace it. @param {Read} read */
  async prepareToLeave({ id, user }) {
    this.left = { id, user, label: await this.records.storedLabel(id) };
  }

  /** Tells the history that a new login has replaced the one that was left. @param {string} user */
  async explainLeft(user) {
    const { left, records: { sessions } } = this;
    this.left = undefined;
    if (left) await sessions.explain(keyOf(left.id), replacementReason(left.user, user));
  }

  /**
   * Remembers a loaded session. If the session has ended, keeps the earlier snapshot of its id.
   * @param {Read} read
   */
  remember(read) {
    const earlier = this.reads.get(read.id);
    const isSameSession = earlier?.handle === read.handle;
    if (earlier?.handle && !isSameSession && !earlier.isRevoked) return earlier;
    if (isSameSession && earlier?.isNew) read.isNew = true;
    this.reads.set(read.id, read);
    const { user, actingAs, marker } = read;
    if (user) this.lastLogin = { user, actingAs, marker };
    return read;
  }

  /**
   * Remembers the session from which the request copies data to another id, so that
   * `continuesEndedLogin` checks it.
   * @param {Read} source
   */
  rememberSource(source) {
    if (!this.hasDestroyed(source) && !this.reads.has(source.id)) this.remember(source);
  }

  /**
   * Returns the session snapshot against which a write to this id is compared.
   * @param {string} id
   * @param {Read} [source] the snapshot from which the saved object was loaded
   */
  baseOf(id, source) {
    const own = this.reads.get(id);
    if (source?.id !== id || this.hasDestroyed(source)) return own;
    if (!own) return source;
    const isSourceNewer = own.handle === source.handle && own.serial < source.serial;
    if (isSourceNewer) Object.assign(own, source);
    return own;
  }

  /** @param {Read} read */
  hasDestroyed(read) {
    return read.handle !== undefined && this.#destroyed.has(read.handle);
  }

  /**
   * Ends sessions, and discards their snapshots.
   * @param {string[]} ids @param {() => Promise<unknown>} end sends the command
   */
  async destroy(ids, end) {
    // express-session's `regenerate` destroys the session, and the application may then copy its
    // data to the next one. So first find out what has happened to it since the request read it.
    const ownIds = this.req ? ids : [];
    const found = await Promise.all(ownIds.map((id) => this.#findBeforeEnd(id)));
    const own = found.find(({ id, user, handle }) => user && this.reads.get(id)?.handle === handle);
    if (own) await this.prepareToLeave(own);
    await end();
    for (const current of found) this.#recordDestroyed(current);
    return null;
  }

  /**
   * Reads a session again, unless it was a visitor's. That has no login which a copy could bring
   * back, and a visitor's data are copied as the request has read them.
   * @param {string} id
   */
  async #findBeforeEnd(id) {
    const { records } = this;
    const read = this.reads.get(id);
    if (records.hasUser && read?.handle && !read.user) {
      const user = await records.userOf(read.fields).catch(() => undefined);
      if (user === '') return read;
    }
    return records.findAgain(id, read);
  }

  /** @param {Read} current the session just before this request destroyed it */
  #recordDestroyed(current) {
    const read = this.reads.get(current.id);
    this.#destroyed.add(current.handle);
    if (!read) return;
    this.#destroyed.add(read.handle);
    this.hasLeftFirstSession = true;
    this.reads.delete(current.id);
    this.lastUser = shownUserOf(read);
    if (read.handle === current.handle) this.concurrent.record(read, current);
    else if (read.handle && !read.isRevoked) this.#endedElsewhere.push({ ...read });
  }

  /**
   * Runs a revocation, and records which of the request's own sessions it ended.
   * @template T
   * @param {string} user @param {() => Promise<T>} revoke performs the revocation
   */
  async revoke(user, revoke) {
    const own = [];
    for (const read of this.reads.values()) {
      if (read.user !== user) continue;
      const isGone = await this.#hasEndedElsewhere(read);
      if (!isGone) own.push(read);
    }
    const result = await revoke();
    for (const read of own) read.isRevoked = await this.hasEnded(read);
    return result;
  }

  /**
   * Fails with NOLOGIN if the request's stored session has data but no user. A revocation has then
   * missed any login in it, and in the sessions of the other devices.
   * @param {string} id @param {string} user whom the request's data name by now
   */
  async checkLoginIsKnown(id, user) {
    const { records } = this;
    const read = this.reads.get(id);
    if (!read?.handle || read.user) return;
    const isLoggingIn = user !== '' && user !== await records.userOf(read.fields);
    if (isLoggingIn || !mayHideLogin(records.ownDataOf(await records.decode(read.fields)))) return;
    const hasEnded = await this.hasEnded(read);
    if (!hasEnded) throw noLogin();
  }

  /**
   * Lets the request write the fields of its own `updateAllDevices` again.
   * @param {Read} read @param {Iterable<string>} names
   */
  async allowWriting(read, names) {
    // From here on `concurrent`, and no longer SEEN, protects the earlier updates of other callers.
    const current = await this.fetchConcurrentChanges(read);
    if (current) read.seen = current.seen;
    this.concurrent.forget(names);
  }

  /** Records concurrent changes, and returns the session unless it has ended. @param {Read} read */
  async fetchConcurrentChanges(read) {
    const current = await this.records.findAgain(read.id, read);
    if (current.handle !== read.handle) return undefined;
    this.concurrent.record(read, current);
    return current;
  }

  /** Whether the session has ended since it was read. @param {Read} read */
  async hasEnded(read) {
    if (read.handle === undefined) return false;
    const current = await this.fetchConcurrentChanges(read);
    return !current;
  }

  /** Whether the session was ended outside of this request. @param {Read} read */
  async #hasEndedElsewhere(read) {
    if (this.#endedElsewhere.includes(read)) return true;
    if (read.isRevoked) return false;
    return this.hasEnded(read);
  }

  /**
   * Whether a write would undo another request's logout.
   *
   * Suppose that this request reads Ana's session, another request logs her out, and this one calls
   * `regenerate` and copies her user into the new session. That save names no ended handle, so the
   * server would accept it. The same goes for an administrator who impersonates another user.
   * @param {Read} base @param {string} user @param {Write} write
   */
  async continuesEndedLogin(base, user, write) {
    for (const old of [...this.#endedElsewhere, ...this.reads.values()]) {
      const continues = await this.#continues(old, user, write);
      if (!continues || old === base) continue;
      const hasEnded = await this.#hasEndedElsewhere(old);
      if (hasEnded) return true;
    }
    return false;
  }

  /**
   * Whether a write may owe its login to an earlier session of this request. Without the option
   * `user`, any key that the two share counts as a login.
   * @param {Read} old @param {string} user @param {Write} write
   */
  async #continues(old, user, { fields, isOwn }) {
    if (!this.records.hasUser) {
      return isOwn && [...old.fields.keys()].some((name) => name !== 'cookie' && fields.has(name));
    }
    if (!user) return false;
    let oldUser = old.user;
    if (!oldUser) oldUser = await this.records.userOf(old.fields);
    return oldUser !== '' && (isOwn || user === oldUser);
  }
}

module.exports = { PassportLogin, RequestState };
