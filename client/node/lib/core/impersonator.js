// Implements the option `impersonator`, for stores that learn the user from the session's data. It
// upholds the rule "an impersonated session stays the impersonator's".
'use strict';
const { CloakroomError } = require('../link');
const { ImpersonatorKey, isSet } = require('./impersonator-key');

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
/** The impersonator if the option's function finds none. No session is his. */
const UNKNOWN = '\0unknown';

/** Returns the user whom the application sees. @param {Identity} identity */
const shownUserOf = ({ user, actingAs }) => actingAs || user;

/** Whether a user is neither the session's owner nor the one that it shows.
 * @param {string} named @param {Identity} identity */
const isNewUser = (named, { user, actingAs }) => named !== user && named !== actingAs;

class Impersonator extends ImpersonatorKey {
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
    const id = this.idOf(marker);
    if (id === undefined && !this.hasFunction) {
      throw new TypeError(`the session key '${this.name}' must hold the impersonator's id as a `
        + `string or an integer, not this ${typeof marker}`);
    }
    const isKept = Boolean(previous.actingAs) && id === previous.user;
    // A login that keeps the session's data keeps the key too, which then means nothing.
    if (isKept && isLogin) return { user: named, actingAs: '', hasLoggedIn: true };
    // A key that names nobody matters only beside a new user, who must not pass for logged in.
    const unnamed = previous.user && previous.user !== named ? UNKNOWN : named;
    // In a nested impersonation the application names the customer, but the first employee stays.
    const owner = id && id === previous.actingAs ? previous : { user: id ?? unnamed, marker };
    if (owner.user !== named) return { user: owner.user, actingAs: named, marker: owner.marker };
    // The application may have set the key, and have yet to change the user.
    return { user: named, actingAs: '', marker: previous.actingAs ? undefined : marker };
  }

  /**
   * Whether Passport's login takes the employee to the next customer, although it finds the key
   * unchanged. A site must look him up before it lets him switch. Each `passport.authenticate`
   * calls `watch` again, so a read before a strategy's login does not count.
   * @param {Data} session @param {Identity} previous the request's last login
   * @param {{keepSessionInfo?: unknown}} [options] those of `req.login`
   */
  goesOn(session, previous, options) {
    return Boolean(options?.keepSessionInfo) && this.wasUsed(session)
      && this.hasMarker(session, previous.marker);
  }

  /**
   * Whether Passport's login must wait for the next save, because a plugin may still write the key.
   * @param {Identity} identity according to the login's data @param {string} owner the session's
   * @param {boolean} goesOn the result of `goesOn`
   */
  delaysLogin({ user, actingAs }, owner, goesOn) {
    const isOverAnother = !actingAs && user !== '' && owner !== '' && user !== owner;
    return this.hasFunction && (isOverAnother || goesOn);
  }

  /**
   * Whether stored data name an impersonator whose revocation would miss their session. A worker
   * without the option stores such sessions.
   * @param {Data} data @param {string} owner the session's user on the server
   * @param {(data: Data) => string} userOf
   */
  isFalse(data, owner, userOf) {
    const marker = this.markerIn(data);
    if (!isSet(marker)) return false;
    return (this.idOf(marker) ?? (this.hasFunction ? userOf(data) : UNKNOWN)) !== owner;
  }

  /** The error for a save that names such an impersonator. */
  refusal() {
    const remedy = this.hasFunction ? "The option's function `id` must return the employee's id"
      : 'Set it before you change the user, and keep it';
    return new CloakroomError(`USERMISMATCH the session key '${this.name}' names an impersonator `
      + `who is not logged in to this session. ${remedy}`);
  }
}

module.exports = { Impersonator, NOBODY, isNewUser, shownUserOf };
