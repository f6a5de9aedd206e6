// Implements the option `impersonator`, for stores that learn the user from the session's data. It
// upholds the rule "an impersonated session stays the impersonator's".
'use strict';
const { CloakroomError } = require('../link');

/** @import { Data } from './fields' */

/**
 * @typedef {object} Identity Whose session the data belong to.
 * @property {string} user the session's owner, or empty if it is anonymous
 * @property {string} [actingAs] the user whom the application sees instead, if any
 * @property {unknown} [marker] the value that the impersonator's key must have
 * @property {boolean} [hasLoggedIn] whether a password login has ended an impersonation
 */

/** @type {Identity} */
const NOBODY = Object.freeze({ user: '', actingAs: '' });

/** Returns the user whom the application sees. @param {Identity} identity */
const shownUserOf = ({ user, actingAs }) => actingAs || user;

/** @param {unknown} marker */
const isSet = (marker) => Boolean(marker) || marker === 0;

class Impersonator {
  /** @param {unknown} key the option: the session key that holds the impersonator's id */
  constructor(key) {
    if (key !== undefined && (typeof key !== 'string' || !key)) {
      throw new TypeError('the option `impersonator` must be the name of a session key');
    }
    this.key = key;
  }

  /** @param {Data} data @returns {unknown} */
  markerIn(data) {
    return this.key === undefined ? undefined : data?.[this.key];
  }

  /**
   * Works out whose session the data describe. The caller must refuse an impersonation whose user
   * does not own the session.
   * @param {string} named the user that the data name @param {Data} data
   * @param {Identity} [previous] the request's last login
   * @param {boolean} [isLogin] whether Passport or `beginLogin` has announced a login
   * @returns {Identity}
   */
  identify(named, data, previous = NOBODY, isLogin = false) {
    const marker = this.markerIn(data);
    if (!named || !isSet(marker)) return { user: named, actingAs: '' };
    const id = this.#idOf(marker);
    const isKept = Boolean(previous.actingAs) && id === previous.user;
    // A login that keeps the session's data keeps the key too, which then means nothing.
    if (isKept && isLogin) return { user: named, actingAs: '', hasLoggedIn: true };
    // In a nested impersonation the application names the customer, but the first employee stays.
    const owner = id === previous.actingAs ? previous : { user: id, marker };
    if (owner.user !== named) return { user: owner.user, actingAs: named, marker: owner.marker };
    // The application may have set the key, and have yet to change the user.
    return { user: named, actingAs: '', marker: previous.actingAs ? undefined : marker };
  }

  /** @param {unknown} marker */
  #idOf(marker) {
    if (typeof marker === 'string' || Number.isSafeInteger(marker)) return String(marker);
    throw new TypeError(`the session key '${this.key}' must hold the impersonator's id as a string `
      + `or an integer, not this ${typeof marker}`);
  }

  /** Gives the key the value that it must have. @param {Data} data @param {Identity} identity */
  correct(data, { marker }) {
    if (this.key === undefined || !isSet(this.markerIn(data))) return;
    if (marker === undefined) delete data[this.key];
    else data[this.key] = marker;
  }

  /**
   * Whether stored data name an impersonator whose revocation would miss their session. A worker
   * without the option stores such sessions.
   * @param {Data} data @param {string} owner the session's user on the server
   */
  isFalse(data, owner) {
    const marker = this.markerIn(data);
    return isSet(marker) && String(marker) !== owner;
  }

  /** The error for a save that names such an impersonator. */
  refusal() {
    return new CloakroomError(`USERMISMATCH the session key '${this.key}' names an impersonator `
      + 'who is not logged in to this session. Set it before you change the user, and keep it');
  }
}

module.exports = { Impersonator, NOBODY, shownUserOf };
