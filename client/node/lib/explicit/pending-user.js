// Tracks the login or logout that an application has asked for by changing `user` or the data, or
// by calling `regenerate`. The next write stores it.
'use strict';
const { decode } = require('../core/fields');

/** @import { Data, Fields } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @import { UserOf } from '../core/users' */

/** What the last `regenerate` has left for the next write. */
const Regeneration = Object.freeze({
  NONE: 'none',
  /** It has renewed the id and kept the user. Assigning the same user counts as a new login. */
  KEPT_USER: 'kept user',
  /** It has deferred its logout, because a login may follow. */
  LEAVING: 'leaving',
  /** It has run inside Passport's login, which replaces the id. Otherwise like LEAVING. */
  LOGGING_IN: 'logging in',
});

class PendingUser {
  #core;
  #userOf;
  /** The stored login, until `#isNamedByData` has looked at it. @type {Fields | undefined} */
  #unchecked;
  #wasNamedByData;
  /** The value assigned to `user`. @type {string | undefined} */
  assigned;
  /** @type {typeof Regeneration[keyof Regeneration]} */
  regeneration = Regeneration.NONE;
  /** The user whose session had already been ended elsewhere when `regenerate` ran. */
  endedUser = '';

  /** @param {Session} core @param {UserOf} [userOf] */
  constructor(core, userOf) {
    this.#core = core;
    this.#userOf = userOf;
    this.#wasNamedByData = Boolean(core.user && userOf?.(core.data));
  }

  /** Whether the stored data identify the user, so that changing the data can log the user out. */
  get #isNamedByData() {
    if (this.#unchecked) this.#wasNamedByData = Boolean(this.#userOf?.(decode(this.#unchecked)));
    this.#unchecked = undefined;
    return this.#wasNamedByData;
  }

  get isLeaving() {
    return this.regeneration === Regeneration.LEAVING
      || this.regeneration === Regeneration.LOGGING_IN;
  }

  /** Whether a write is due even if the data are unchanged. */
  get isDue() {
    return this.assigned !== undefined || this.isLeaving;
  }

  /** Whether the application has said that it checks a credential, and does not copy the user. */
  get isAnnounced() {
    return this.regeneration === Regeneration.LOGGING_IN
      || Boolean(this.#core.scope?.hasBegunLogin);
  }

  /** @param {string} user empty for a logout */
  assign(user) {
    const isChange = user !== this.#core.shownUser || this.regeneration !== Regeneration.NONE
      || this.#core.isRefused;
    this.assigned = isChange ? user : undefined;
  }

  /** Notices the same user's login through the data. @param {string} key @param {unknown} value */
  observeSet(key, value) {
    if (this.regeneration !== Regeneration.KEPT_USER) return;
    const { shownUser } = this.#core;
    if (this.#userOf?.({ [key]: value }) === shownUser) this.assigned = shownUser;
  }

  /** Call it after each write. */
  markStored() {
    const { stored, user } = this.#core;
    this.#wasNamedByData = false;
    this.#unchecked = user && this.#userOf ? stored.fields : undefined;
  }

  /** Returns the user to log in, '' for a logout, or undefined for neither. @param {Data} data */
  userIn(data) {
    if (this.assigned !== undefined) return this.assigned;
    const named = this.#userOf?.(data);
    if (named) return named === this.#core.shownUser && !this.isLeaving ? undefined : named;
    return this.#isNamedByData || this.isLeaving ? '' : undefined;
  }

  reset() {
    this.assigned = undefined;
    this.regeneration = Regeneration.NONE;
  }
}

module.exports = { PendingUser, Regeneration };
