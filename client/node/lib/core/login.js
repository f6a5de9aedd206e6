// Logs a request in. `logIn` tries three steps, in this order:
//   1. `rotateSession` gives the request's own session a new id. This is the usual case.
//   2. `joinDuplicate` continues in the session that a duplicate login has just stored.
//   3. `startNewSession` stores the login in a new session.
//
// The start and the end of an impersonation are no login, but use the first two steps.
//
// If a reply is lost, `Commands.call` repeats the command with the same new id. If that fails too,
// `failWithValidId` in failures.js decides which cookie the browser gets, and no other step runs.
'use strict';
const { monotonicNow } = require('../clock');
const { newId, placeholderId } = require('../ids');
const { invariant } = require('../invariant');
const { hasCode, noSession, unless } = require('../link');
const { rotateForImpersonation, rotateForLogin } = require('./changes');
const { create } = require('./create');
const { derivedIdOf, joinDuplicate } = require('./duplicate-login');
const { markAnonymousLogin } = require('./login-marker');
const { Reason } = require('./reasons');
const { JUST_REPLACED_MS } = require('./state');

/** @import { Arg } from '../link' */
/** @import { Session } from './session' */
/** @import { Stored } from './state' */

/**
 * @typedef {object} Attempt
 * @property {'login' | 'reauth' | 'impersonate'} call
 * @property {string} user
 * @property {string} [actingAs] whom the user impersonates from now on, if anybody
 * @property {string} [id] the new id, if the caller has chosen it. There is then no derived id.
 * @property {Arg[]} [options] for the rotation of an existing session
 */

/** What has become of the cookie id's session, when a login starts a new one. */
const Previous = Object.freeze({
  /** There was none, or the login has nothing left to replace. */
  NONE: 'none',
  /** It is logged in, or this request has left it within the last JUST_REPLACED_MS. */
  RECENT: 'recent',
  /** This request has left it, and had read it longer ago. */
  OLD: 'old',
});

/** @param {Session} session @param {Attempt} attempt */
async function logIn(session, attempt) {
  const { call, user } = attempt;
  const found = call === 'login' ? await session.findLabel(user) : '';
  session.loginLabel = found || (user === session.user && session.stored.label) || '';
  // Of a cookie with two ids, find the one that a duplicate login would derive its id from.
  if (session.cookieIds.length > 1) await session.checkPlaceholders();
  const derivedId = attempt.id ? undefined : await derivedIdOf(session, attempt);
  if (session.hasLateSession) await logInLatePage(session, attempt, derivedId);
  else await storeLogin(session, attempt, derivedId);
  session.hasEndedEarlierIds = true;
}

/**
 * Logs in a late page that has started a session of its own: see login-marker.js. It may be the
 * second request of a double click, so it joins if it can. A rotation would make two devices.
 * @param {Session} session @param {Attempt} attempt @param {string} [derivedId]
 */
async function logInLatePage(session, attempt, derivedId) {
  const lateId = session.id;
  let hasJoined = false;
  if (derivedId) hasJoined = await joinDuplicate(session, attempt.user, derivedId);
  // No browser has the late session's id, so it can do no harm if it stays until its timeout.
  if (hasJoined) await session.sessions.destroyOwn(lateId).catch(() => {});
  else await storeLogin(session, attempt);
}

/** @param {Session} session @param {Attempt} attempt @param {string} [derivedId] */
async function storeLogin(session, attempt, derivedId) {
  const { user } = attempt;
  const hasOwnSession = session.id !== '' && [user, ''].includes(session.user);
  if (hasOwnSession) {
    const hasRotated = await rotateSession(session, attempt, derivedId);
    if (hasRotated) return;
  }
  if (derivedId) {
    const hasJoined = await joinDuplicate(session, user, derivedId);
    if (hasJoined) return;
  }
  if (hasOwnSession) {
    const isAllowed = await mayStartNewSession(session, attempt);
    if (!isAllowed) throw noSession();
  }
  await startNewSession(session, attempt, derivedId);
}

/**
 * Gives the request's own session a new id. Resolves to false if another request has ended that
 * session or replaced its id.
 * @param {Session} session @param {Attempt} attempt @param {string} [derivedId]
 */
async function rotateSession(session, attempt, derivedId) {
  try {
    if (derivedId) await rotateToDerivedId(session, attempt, derivedId);
    else await rotateToOwnId(session, attempt);
    return true;
  } catch (error) {
    if (!hasCode(error, 'NOSESSION')) throw error;
    return false;
  }
}

/** @param {Session} session @param {Attempt & {id: string}} attempt */
function rotate(session, attempt) {
  if (attempt.call === 'impersonate') return rotateForImpersonation(session, attempt);
  return rotateForLogin(session, attempt);
}

/** Rotates to an id that no other request knows. @param {Session} session
 * @param {Attempt} attempt */
function rotateToOwnId(session, attempt) {
  return rotate(session, { ...attempt, id: attempt.id ?? newId(attempt.user) });
}

/** @param {Session} session @param {Attempt} attempt @param {string} derivedId */
async function rotateToDerivedId(session, attempt, derivedId) {
  try {
    await rotate(session, { ...attempt, id: derivedId });
  } catch (error) {
    if (!hasCode(error, 'EXISTS')) throw error;
    await rotateToOwnId(session, attempt); // Another session has, or has had, the derived id.
  }
}

/**
 * Whether a login may start a new session, after it has failed to rotate the request's own.
 * @param {Session} session @param {Attempt} attempt
 */
async function mayStartNewSession(session, { call }) {
  if (call === 'impersonate') return false;
  // A new session would be unbound, and the application may not have checked a password.
  if (session.user && session.device?.cookie) return false;
  if (call === 'login') return true;
  // `reauth` must not undo a logout. It may go on only if another request has merely renewed the
  // id, so that the session is still among the user's devices.
  const devices = await session.devices();
  return devices.some(({ current }) => current);
}

/**
 * Stores the login in a new session, and ends the request's previous login.
 * @param {Session} session @param {Attempt} attempt @param {string} [derivedId]
 */
async function startNewSession(session, { user, id = newId(user) }, derivedId) {
  const previous = session.stored;
  const stillLoggedIn = await session.fetchConcurrentChanges();
  const kind = classifyPrevious(session, stillLoggedIn);
  // Another request may have renewed this user's session. It must go first if a session limit could
  // evict another device in its place. An only device stays until the login is stored, because the
  // browser's own `endOtherDevices` may refuse that.
  const devices = previous.user === user
    ? await session.sessions.devices(user).catch(unless('NOPERM')) : [];
  if (!devices || devices.length > 1) await endPreviousSession(session, previous);
  const store = () => (kind === Previous.NONE ? create(session, { user, id })
    : replaceCookieSession(session, kind, { user, id, derivedId }));
  try {
    await store();
  } catch (error) {
    // That only device may be what fills the limit.
    const mayMakeRoom = hasCode(error, 'SESSLIMIT') && previous.user === user;
    const hasMadeRoom = mayMakeRoom && await endPreviousSession(session, previous);
    if (!hasMadeRoom) throw error;
    await store();
  } finally {
    // A refused login leaves the previous session intact.
    if (session.id !== previous.id) await endPreviousSession(session, previous);
  }
}

/** @param {Session} session @param {Stored | undefined} stillLoggedIn the previous session */
function classifyPrevious({ cookieId, abandonedReadAt }, stillLoggedIn) {
  if (!cookieId) return Previous.NONE;
  if (stillLoggedIn) return Previous.RECENT;
  if (abandonedReadAt === undefined) return Previous.NONE;
  return monotonicNow() - abandonedReadAt < JUST_REPLACED_MS ? Previous.RECENT : Previous.OLD;
}

/**
 * Stores a new session that takes the place of the cookie id's, by way of the placeholder.
 * @param {Session} session @param {typeof Previous[keyof Previous]} kind
 * @param {{user: string, id: string, derivedId?: string}} login
 */
async function replaceCookieSession(session, kind, { user, id, derivedId }) {
  // Suppose that a slow request logs in long after a duplicate has used the derived id, and that
  // session has ended since. Deriving the id again would bring an ended id back.
  const nextId = derivedId && kind === Previous.RECENT ? derivedId : id;
  const hasRotated = await rotatePlaceholder(session, user, nextId);
  if (hasRotated) return;
  if (derivedId) {
    // A duplicate login may have rotated the placeholder since `logIn` looked for one.
    const hasJoined = await joinDuplicate(session, user, derivedId);
    if (hasJoined) return;
  }
  await create(session, { user, id });
}

/**
 * Starts a new session by rotating the placeholder. Resolves to whether it did: of the requests
 * with one cookie id, only the first can.
 *
 * Suppose that Ana's browser logs in as Bob while another of its requests is on its way. Her
 * session cannot be rotated to Bob, so it ends, and the late request finds no session. If that
 * request started one, its cookie would overwrite Bob's. So the login creates an empty session
 * whose id is a hash of the cookie id, and rotates that. The late request sees in
 * `checkPlaceholders` that it was replaced, and follows the rule "a replaced id starts no session".
 * @param {Session} session @param {string} user @param {string} id
 */
async function rotatePlaceholder(session, user, id) {
  const { cookieId, sessions } = session;
  invariant(cookieId, 'a placeholder belongs to a cookie id');
  const placeholder = placeholderId(cookieId);
  try {
    // Ask first, because a PUT of a replaced id would count as token reuse.
    const replaced = await sessions.replacementOf(placeholder);
    if (replaced) return false;
    await sessions.issue('PUT', [placeholder, '', 'NX', 'IDLE', JUST_REPLACED_MS / 1000]);
    await create(session, { user, id, placeholder });
    return true;
  } catch (error) {
    const hasTakenEffect = session.id === id;
    const isUnavailable = hasCode(error, 'NOSESSION', 'REPLACED', 'EXISTS', 'QUOTA');
    if (hasTakenEffect || !isUnavailable) throw error;
    return false;
  }
}

/**
 * Ends the request's previous login, even under a renewed id. Resolves to whether it was live.
 * @param {Session} session @param {Stored} previous
 */
async function endPreviousSession({ sessions }, previous) {
  const wasLive = previous.user !== '' && await sessions.destroyOwn(previous.id);
  if (wasLive) await sessions.explain(previous.id, Reason.NEW_LOGIN);
  return wasLive;
}

/**
 * Logs in, leaves the login marker, and asks the browser to bind the login to its device.
 * @param {Session} session @param {Attempt} attempt
 */
async function logInDevice(session, attempt) {
  const { cookie, device, id, refusedId, sessions } = session;
  try {
    await logIn(session, attempt);
  } catch (error) {
    // If a browser lost its device key, its old session still counts towards the session limit.
    // End that session and retry, so that the user is not locked out.
    if (!refusedId || !hasCode(error, 'SESSLIMIT')) throw error;
    const refusedUser = await sessions.userOf(refusedId);
    if (refusedUser !== attempt.user) throw error;
    await sessions.destroy(refusedId);
    await sessions.explain(refusedId, Reason.NEW_LOGIN);
    await logIn(session, attempt);
  } finally {
    if (session.cookie !== cookie) {
      session.refusedId = '';
      device?.endGuest();
    }
    // These steps follow even an error, if the login itself took effect.
    if (session.id !== id) {
      await markAnonymousLogin(session);
      await device?.offer(session.id);
    }
  }
}

module.exports = { logIn, logInDevice };
