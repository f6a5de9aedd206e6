// The session ids of one request: the one that the browser has, and those that it may get.
'use strict';
const { idsOf, newId } = require('../ids');

/** @import { Session } from '../core/session' */

/**
 * @typedef {object} NextId A new id that is not stored yet.
 * @property {string} id
 * @property {string} user whose cluster slot it is in
 * @property {number} reads how often the application has read it. Once read, it is final.
 */

class Ids {
  /** The id that the next save gives to the session. @type {NextId | undefined} */
  next;
  /**
   * The provisional id of a new session. A login replaces it if nobody has read it yet.
   * @type {string | undefined}
   */
  provisional;
  /** The new id that was sent in the response headers. @type {string | undefined} */
  sent;
  /** An override for `req.sessionID`. @type {{id: unknown} | undefined} */
  assigned;
  /**
   * The cookie value with two ids, after a lost reply. It is set only while the headers are being
   * written, when express-session must find it in place of the session id.
   * @type {string | undefined}
   */
  cookieOverride;
  /**
   * The id that express-session reads before the application runs. express-session sets the cookie
   * if the id has changed by the time of the response.
   * @type {string | undefined}
   */
  #first;

  /** @param {string | undefined} cookie the session cookie's value @param {Session} core */
  constructor(cookie, core) {
    /** The id with which the request began. It is the guest cookie's if there is one. */
    this.original = core.id || cookie;
    /** Whether the cookie holds both an old and a new id, because a reply was lost. */
    this.isPair = core.id !== '' && idsOf(String(cookie)).length > 1;
    if (this.isPair) this.#first = cookie;
  }

  /** Makes up the id of a request that has no session. */
  begin() {
    this.provisional = newId();
    this.#first = this.provisional;
  }

  /** Sets the id for express-session's first read. @param {string} id */
  showFirst(id) {
    this.#first = id;
  }

  /** Returns the id for express-session's first read, and undefined from then on. */
  takeFirst() {
    const first = this.#first;
    this.#first = undefined;
    return first;
  }

  /**
   * Whether the next id can no longer change. A late request's anonymous id is never decided, so
   * that its login can still join a duplicate.
   * @param {Session} core
   */
  isDecided(core) {
    return this.next !== undefined && (this.next.user !== '' || !core.cookieWasReplaced);
  }

  /**
   * Chooses the next id. Only a user's id replaces one that was chosen earlier.
   * @param {string} user @param {Session} core
   */
  reserve(user, core) {
    if (this.next && !user) return;
    // An anonymous id stays in the cluster slot of the session that it continues.
    const id = user ? newId(user) : this.provisional ?? newId(core.user || core.id);
    this.next = { id, user, reads: 0 };
  }

  /** Adds to how often the application has read the next id. @param {number} count */
  countReads(count) {
    if (this.next) this.next.reads = Math.max(this.next.reads + count, 0);
  }

  /** Whether the session must get exactly this id. @param {string | undefined} id */
  isFinal(id) {
    return this.next?.id !== id || Number(this.next?.reads) > 0;
  }

  /** Whether the browser has the id, or will get it with the headers. @param {string} id */
  isDelivered(id) {
    return id === this.original || id === this.sent;
  }

  /**
   * Drops the next id once a write has stored it, or has found that it must not.
   * @param {Session} core @param {import('./save').Write} write
   */
  afterWrite(core, { id, mayDeriveId }) {
    this.provisional = undefined;
    // The application read `req.sessionID` during this write, but the login stored its derived id.
    // Keep the one that the application saw, so that the next save moves the session there.
    const appSawOtherId = mayDeriveId && this.isFinal(id) && core.id !== id;
    const isSettled = core.id || core.isRefused || core.cookieWasReplaced;
    if (isSettled && !appSawOtherId && this.next?.id === id) this.next = undefined;
  }

  /** Drops the ids that are not stored. */
  forget() {
    this.next = undefined;
    this.provisional = undefined;
  }
}

module.exports = { Ids };
