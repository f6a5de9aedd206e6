// A request's view of its stored session. docs/stores.md defines the rules for each state.
'use strict';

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

/**
 * @typedef {object} Stored
 * @property {typeof State[keyof State]} state
 * @property {string} id the session id, or empty if the session is not stored
 * @property {string} user the user id, or empty for an anonymous session
 * @property {number} version
 * @property {import('./fields').Fields} fields
 * @property {string} [handle] the session handle, which is only fetched for sockets
 * @property {string} [newest] the NEWEST field, which identifies the latest session id
 * @property {string} [undo] the UNDO field, which holds values from before recent id renewals
 * @property {string} [unconfirmedId] a new id that may have replaced `id`, if the reply was lost
 * @property {boolean} [isBehind] whether `fields` and `undo` may be missing concurrent writes made
 *   before `version`
 */

/** @returns {Stored} */
const nothing = () => ({ state: State.NEW, id: '', user: '', version: 0, fields: new Map() });

/** The state of a stored session that no other request has renewed or ended.
 * @param {string} user @param {string} [unconfirmedId] */
function liveState(user, unconfirmedId) {
  if (unconfirmedId) return State.UNKNOWN;
  return user ? State.LOGGED_IN : State.ANONYMOUS;
}

module.exports = { State, liveState, nothing };
