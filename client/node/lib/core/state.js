// What a request knows of its session on the server. docs/stores.md has the rules for each state.
'use strict';

const State = Object.freeze({
  /** The session is not stored yet. */
  NEW: 'new',
  ANONYMOUS: 'anonymous',
  LOGGED_IN: 'logged_in',
  /** Another request has renewed the id, which is in its grace period. */
  SUPERSEDED: 'superseded',
  /** The id or its login has ended since it was read. */
  ENDED: 'ended',
  /** The reply to a login or renewal was lost. */
  UNKNOWN: 'unknown',
});

/**
 * @typedef {object} Stored
 * @property {typeof State[keyof State]} state
 * @property {string} id empty if there is none
 * @property {string} user empty if anonymous
 * @property {number} version
 * @property {import('./fields').Fields} fields
 * @property {string} [handle] known only to a socket
 * @property {string} [newest] the field NEWEST
 * @property {string} [undo] the field UNDO
 * @property {string} [unconfirmedId] may have replaced `id`; the server could not be asked
 * @property {boolean} [isBehind] `fields` and `undo` may lack what others wrote before `version`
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
