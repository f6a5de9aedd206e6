// Replaces a session's id without a login, and notices the renewals of other requests.
'use strict';
const { realNow } = require('../clock');
const { DISK_FULL, counted, hasCode } = require('../link');
const { rotateAgainstCopies, rotateForRenewal } = require('./changes');
const { MARKS, UNDO, fieldsOf, isSuperseded, liveUndo } = require('./fields');
const { State } = require('./state');

/** @import { Session } from './session' */

const CLOCK_SKEW_MS = 60000; // The tolerated clock difference between workers.

/** @param {Session} session a stored session @param {string} id the new id */
async function renew(session, id) {
  const graceMs = session.user ? session.sessions.graceMs : 0;
  if (graceMs) session.graceUntil = realNow() + graceMs + CLOCK_SKEW_MS;
  try {
    await rotateForRenewal(session, id, graceMs);
  } catch (error) {
    if (!hasCode(error, 'NOSESSION')) throw error;
    const found = await session.read();
    if (found?.user !== session.user) throw error;
    // Another request has renewed the id first, and the browser gets that request's cookie. By the
    // rule "a superseded request can finish", this one saves its changes under the old id.
    const { fields, seen } = session.stored;
    session.stored = { ...found, fields, seen, state: State.SUPERSEDED, isBehind: true };
    await session.commit();
  }
}

/**
 * Saves the session under a new id, by the rule "other devices include copies". If another request
 * has replaced the id first, or the server has no room, this is an ordinary save.
 * @param {Session} session @param {string} id a random id, which no copy can derive
 */
async function endCopies(session, id) {
  session.hasEndedOthers = false;
  try {
    await rotateAgainstCopies(session, id);
  } catch (error) {
    if (!hasCode(error, 'NOSESSION', 'OOM', 'QUOTA', 'TOOBIG', 'NOPERM', DISK_FULL)) throw error;
    await session.commit();
  }
}

/**
 * Marks the request as superseded if another one has renewed the id.
 * @param {Session} session @returns the fields of MARKS, unless the id is no longer valid
 */
async function checkForRenewal(session) {
  const { fields } = await session.sessions.peek(session.id, ...counted('FIELDS', MARKS));
  const marks = fields ? fieldsOf(fields) : undefined;
  if (!marks || isSuperseded(marks, session.id)) session.stored.state = State.SUPERSEDED;
  return marks;
}

/**
 * Deletes the values kept for replaced session ids (UNDO) once their grace period is over. If a
 * concurrent renewal changes the version, the deletion fails and a later write tries again.
 * @param {Session} session
 */
async function dropExpiredUndo(session) {
  const { undo, version } = session.stored;
  if (!undo || liveUndo(undo).length) return;
  await session.send('SET', ['IFVER', version, 'DEL', 1, UNDO]).catch(() => {});
}

module.exports = { checkForRenewal, dropExpiredUndo, endCopies, renew };
