// A request's view of its stored session. docs/frameworks/store-rules.md#states defines each state.
//
// Five words describe an id that another request has overtaken:
//   superseded  A renewal has issued a newer id. This one still works, for its grace period.
//   outdated    It was already superseded when the request arrived, so it may be a stolen one.
//   replaced    It works no more, but its session lives on under a newer id: after a login, or
//               after the grace period.
//   late        Said of a request whose id was replaced within JUST_REPLACED_MS. It has no usable
//               session (`cookieWasReplaced`), and may start one only by login-marker.js.
//   stale       Superseded or ended, so the response must not send the id again. An id that is
//               replaced after the request has read its session counts as ended.
'use strict';

// For how long after a login or renewal a request with the old id counts as one that left the
// browser before the new cookie arrived.
const JUST_REPLACED_MS = 10000;

const State = Object.freeze({
  /** The session is not stored yet. */
  NEW: 'new',
  ANONYMOUS: 'anonymous',
  LOGGED_IN: 'logged_in',
  /** Another request has renewed the id, which is in its grace period. */
  SUPERSEDED: 'superseded',
  /** The session id was invalidated or logged out after it was read. */
  ENDED: 'ended',
  /** The reply to a login or renewal was lost. */
  UNKNOWN: 'unknown',
});

/** What the request's cookie opened when it was first read. */
const CookieSession = Object.freeze({ NONE: 'none', ANONYMOUS: 'anonymous', USER: 'user' });

/** @typedef {{id: string, agoMs: number}} Replacement */

/**
 * @typedef {object} Stored
 * @property {typeof State[keyof State]} state
 * @property {string} id the session id, or empty if the session is not stored
 * @property {string} user the user id, or empty for an anonymous session
 * @property {number} version the latest version that the request knows
 * @property {number} seen the version that the request has read. Its writes spare later updates.
 * @property {number} readAt when the id was last known to be valid, on the monotonic clock
 * @property {import('./fields').Fields} fields
 * @property {string} [handle] the server's name for the session in device lists. It opens nothing.
 *   It outlasts renewals and logins, and changes when the user is removed. A request that has
 *   created the session has yet to ask for it.
 * @property {Replacement} [replaced] set if a login or renewal has invalidated the request's id
 * @property {string} [newest] the NEWEST field, which identifies the latest session id
 * @property {string} [undo] the UNDO field, which holds values from before recent id renewals
 * @property {string} [unconfirmedId] a new id that may have replaced `id`, if the reply was lost
 * @property {boolean} [isBehind] whether `fields` and `undo` may be missing concurrent writes made
 *   before `version`
 * @property {string[]} [updated] the fields that SESSION.UPDATE has changed, if the read asked
 * @property {string} [actingAs] the meta ACTING_AS
 * @property {string} [label] the meta LABEL
 * @property {number} [unextendedMs] how long the session had left, if its read has left a due
 *   extension to the store
 */

/** @returns {Stored} */
const notStored = () => (
  { state: State.NEW, id: '', user: '', version: 0, seen: 0, readAt: 0, fields: new Map() });

/** @param {Replacement} [replaced] */
const isRecent = (replaced) => replaced !== undefined && replaced.agoMs < JUST_REPLACED_MS;

/** The state of a stored session that no other request has renewed or ended.
 * @param {string} user @param {string} [unconfirmedId] */
function liveState(user, unconfirmedId) {
  if (unconfirmedId) return State.UNKNOWN;
  return user ? State.LOGGED_IN : State.ANONYMOUS;
}

module.exports = { CookieSession, JUST_REPLACED_MS, State, isRecent, liveState, notStored };
