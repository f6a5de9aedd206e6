// The ways in which a request ends its login. All uphold the rule "a logout ends all ids".
'use strict';
const { hasCode } = require('../link');
const { saveWithoutUser } = require('./changes');
const { encode } = require('./fields');
const { Reason } = require('./reasons');

/** @import { Session } from './session' */

/**
 * Ends the login. The session keeps its id and data, unless it has already ended.
 * @param {Session} session
 */
async function removeUser(session) {
  if (session.isRefused) {
    await session.logOut();
    return;
  }
  await logOutDevice(session);
  // The request may log the same user in again, with copied data.
  await session.fetchConcurrentChanges();
  try {
    await saveWithoutUser(session);
  } catch (error) {
    if (!hasCode(error, 'NOSESSION')) throw error;
    await finishRefusedRemoval(session);
  }
}

/** Ends the login after the server has refused to remove the user. @param {Session} session */
async function finishRefusedRemoval(session) {
  const found = await session.read();
  if (found && !found.user) {
    // Another request has removed the user first, or this one has and the reply was lost. Only the
    // request's changes are left to store.
    session.stored = { ...found, fields: session.stored.fields };
    await session.commit();
    return;
  }
  // The session has ended, or another request has given it a new id. In that case it must end too.
  await end(session);
  session.stored.user = '';
  session.stored.fields = encode(session.data);
}

/**
 * Deletes the device cookie, and ends a session that has failed the device check.
 * @param {Session} session
 */
async function logOutDevice(session) {
  const { refusedId, sessions } = session;
  session.device?.deleteCookie();
  if (refusedId) {
    if (session.hasSocketAccess) await sessions.destroyOwn(refusedId);
    else await sessions.destroy(refusedId);
  }
  session.refusedId = '';
  session.device?.endGuest();
}

/**
 * Ends the session and goes on without one. Resolves to whether it existed.
 * @param {Session} session
 */
async function discard(session) {
  const wasLive = await end(session);
  if (wasLive) {
    session.hasEndedOwnSession = true;
    session.stored.replaced = undefined;
  } else if (session.id) {
    await session.markEnded();
  }
  session.abandon();
  return wasLive;
}

/**
 * Ends the session on the server, even under a renewed id. Resolves to whether it existed.
 * @param {Session} session
 */
async function end(session) {
  const { sessions, stored: { user, handle, replaced } } = session;
  // A late request has no session, but its logout must reach the one that has replaced its id.
  const id = !session.id && session.cookieWasReplaced ? replaced?.id : session.id;
  if (!id) return false;
  const wasLive = await sessions.destroyOwn(id);
  if (wasLive) return true;
  // A socket may have outlasted more renewals than the server can follow.
  if (!session.hasSocketAccess || !user || !handle) return false;
  return sessions.endDevice(user, handle, Reason.SOCKET);
}

module.exports = { discard, end, logOutDevice, removeUser };
