// Logs a request in. In order of preference, a login replaces the id of the request's session,
// joins the session of its twin, or begins a new session.
//
// A login as another user, or after a logout in the same request, cannot rotate the cookie's id. It
// rotates a stand-in instead: an empty session whose id is derived from the cookie's. The server
// then reports the stand-in as replaced while the new session lives, so late requests start none.
'use strict';
const { monotonicNow } = require('../clock');
const { newId, standInId } = require('../ids');
const { hasCode, noSession, unless } = require('../link');
const { JUST_REPLACED_MS } = require('./state');
const { joinTwin, twinIdOf } = require('./twins');
const { Change, create, update } = require('./writes');

/** @import { Word } from '../link' */
/** @import { Session } from './session' */

/**
 * @typedef {object} Attempt
 * @property {'login' | 'reauth'} call
 * @property {string} user
 * @property {string} [id] the new id, if the caller has chosen it. Such a login has no twins.
 * @property {Word[]} [options] for the rotation of an existing session
 */

/**
 * Replaces the id of the request's session. Resolves to false if that id is no longer current.
 * @param {Session} session @param {Attempt} attempt @param {string} [twinId]
 */
async function rotate(session, { user, id, options }, twinId) {
  const rotateTo = (/** @type {string} */ to) => (
    update(session, Change.LOGIN, { user, id: to, options, isShared: to === twinId }));
  const rotateAlone = () => rotateTo(id ?? newId(user));
  try {
    if (twinId) {
      // An older server cannot tell a twin from a retry, and would drop the twin's changes.
      await session.sessions.overlapOptions
        .use((isKnown) => (isKnown ? rotateTo(twinId) : rotateAlone()))
        .catch((error) => (hasCode(error, 'EXISTS') ? rotateAlone() : Promise.reject(error)));
    } else {
      await rotateAlone();
    }
    return true;
  } catch (error) {
    unless('NOSESSION')(error);
    return false;
  }
}

/**
 * Begins a new session by rotating the stand-in. Resolves to whether it did: only one request can.
 * @param {Session} session @param {string} user @param {string} id
 */
function rotateStandIn(session, user, id) {
  const { cookieId, sessions } = session;
  const standIn = standInId(cookieId);
  return sessions.overlapOptions.use(async (isKnown) => {
    // A PUT of a replaced id would count as token reuse.
    if (!isKnown || await sessions.replacementOf(standIn)) return false;
    await sessions.issue('PUT', [standIn, '', 'NX', 'IDLE', JUST_REPLACED_MS / 1000]);
    await create(session, user, id, standIn);
    return true;
  }).catch((error) => {
    if (session.id === id) throw error; // The login has taken effect.
    unless('NOSESSION', 'REPLACED', 'EXISTS', 'QUOTA')(error);
    return false;
  });
}

/**
 * Begins a new session, and ends the request's previous login.
 * @param {Session} session @param {Attempt} attempt @param {string} [twinId]
 */
async function restart(session, { user, id = newId(user) }, twinId) {
  const previous = session.stored;
  const isLive = await session.noteMissed();
  const { cookieId, abandonedReadAt } = session;
  const replacesCookie = cookieId && (isLive || abandonedReadAt !== undefined);
  // A cookie whose session is long gone must not decide the new id, or an ended id could come back.
  const wasJustLive = isLive || monotonicNow() - Number(abandonedReadAt) < JUST_REPLACED_MS;
  // If the id was only renewed, the session would otherwise be listed as a second device.
  if (previous.user === user) await session.end();
  try {
    if (replacesCookie) {
      if (await rotateStandIn(session, user, (wasJustLive && twinId) || id)) return;
      if (twinId && await joinTwin(session, user, twinId)) return;
    }
    await create(session, user, id);
  } finally {
    // End another user's session last, so that a rejected login leaves it intact.
    const hasSwitched = previous.user && previous.user !== user && session.id !== previous.id;
    if (hasSwitched) await session.sessions.destroy(previous.id, true);
  }
}

/**
 * Whether a login may begin a new session, after it has failed to continue the request's own.
 * @param {Session} session @param {Attempt} attempt
 */
async function mayRestart(session, { call }) {
  // A new session would be unbound, and the application may not have checked a password.
  if (session.user && session.device?.cookie) return false;
  if (call === 'login') return true;
  const devices = await session.devices();
  return devices.some(({ current }) => current); // `reauth` must not undo a logout.
}

/** @param {Session} session @param {Attempt} attempt */
async function logIn(session, attempt) {
  const { call, user } = attempt;
  if (session.cookieIds.length > 1) await session.noteStandIn();
  const twinId = attempt.id ? undefined : twinIdOf(session, user, call);
  const isOwn = session.id !== '' && [user, ''].includes(session.user);
  const hasRotated = isOwn && await rotate(session, attempt, twinId);
  if (hasRotated) return;
  const hasJoined = twinId && await joinTwin(session, user, twinId);
  if (hasJoined) return;
  if (isOwn && !await mayRestart(session, attempt)) throw noSession();
  await restart(session, attempt, twinId);
}

/**
 * Logs in, and asks the browser to bind the login to its device.
 * @param {Session} session @param {Attempt} attempt
 */
async function logInDevice(session, attempt) {
  const { cookie, device, id, refusedId, sessions } = session;
  try {
    await logIn(session, attempt);
  } catch (error) {
    // If a browser lost its device key, its old session still counts towards the session limit.
    // End that session and retry, so that the user is not locked out.
    const mayBeInTheWay = refusedId && hasCode(error, 'SESSLIMIT');
    if (!mayBeInTheWay || await sessions.userOf(refusedId) !== attempt.user) throw error;
    await sessions.destroy(refusedId);
    await logIn(session, attempt);
  } finally {
    if (session.cookie !== cookie) {
      session.refusedId = '';
      device?.endGuest();
    }
    // Offer device binding even after an error, if the login itself took effect.
    if (session.id !== id) await device?.offer(session.id);
  }
}

module.exports = { logIn, logInDevice };
