// A form that checks a password may be sent twice. Both requests, the twins, derive the same new
// id, so the browser is logged in as one device whichever reply it keeps.
'use strict';
const { derivedId } = require('../ids');
const { hasCode, unless } = require('../link');
const { JUST_REPLACED_MS, State, isRecent } = require('./state');

/** @import { Session } from './session' */

/**
 * @typedef {object} Form What the twins have in common, apart from their cookie and user.
 * @property {string | Buffer} secret the application's secret
 * @property {string} method
 * @property {string} url only its path counts
 * @property {string} [action] tells apart forms that share a path
 */

/**
 * Returns the new id that this login shares with its twins, or undefined if it can have none.
 * @param {Session} session @param {string} user
 * @param {'login' | 'reauth'} call keeps a login from joining a second factor at the same path, as
 *   with GraphQL
 */
function twinIdOf(session, user, call) {
  const { cookieId, sessions } = session;
  const form = cookieId && session.form();
  if (!form) return undefined;
  const { secret, method, url, action } = form;
  const [, path] = /^(?:\w+:\/\/[^/]*)?([^?]*)/.exec(url) ?? [];
  const message = JSON.stringify([sessions.namespace, cookieId, user, method, path, action, call]);
  const id = derivedId(secret, message, user);
  return id === session.id ? undefined : id; // A second login in one request needs another id.
}

/** Whether the first twin has logged in recently enough. @param {Session} session
 * @param {string} id */
async function isInTime({ cookieId, sessions }, id) {
  const replaced = await sessions.replacementOf(cookieId);
  if (replaced) return isRecent(replaced);
  // The first twin has ended the cookie's session, for example because it was another user's.
  const { reauth } = await sessions.peek(id, 'NODATA', 'MAXAUTHAGE', JUST_REPLACED_MS / 1000);
  return Number(reauth) === 0;
}

/**
 * Fails with REVOKED if the user was logged out everywhere between this request's start and its
 * twin's login. A PUT without data has the server check that.
 * @param {Session} session @param {string} user @param {string} id
 */
async function checkAge({ scope, sessions }, user, id) {
  const put = [id, user, 'XX'];
  const { auth_at: authAt } = await sessions.peek(id, 'NODATA');
  if (!authAt || !scope) return;
  // The server knows only the last revocation. One that has spared the twin's session is its own.
  const isTwinsOwn = await sessions.issue('PUT', [...put, 'AUTHAT', authAt])
    .then(() => false, (error) => hasCode(error, 'REVOKED') || Promise.reject(error));
  if (!isTwinsOwn) await sessions.issue('PUT', put, { user, scope });
}

/**
 * Merges the request's changes into the session that its twin has logged in.
 * @param {Session} session @param {string} user @param {string} id the result of `twinIdOf`
 * @returns {Promise<boolean>} false if there is no such session, or it has had a new id since
 */
async function joinTwin(session, user, id) {
  const { device, sessions, stored: own } = session;
  const check = device ? ['DEVICE', device.cookie ?? ''] : [];
  const found = await sessions.read(id, 'socket', check).catch(unless('REPLACED', 'WRONGDEVICE'));
  const isCurrent = found?.user === user && found.state === State.LOGGED_IN;
  if (!isCurrent || !await isInTime(session, id)) return false;
  try {
    // If the request was already logged in with this session, no revocation was meant for it.
    if (own.user !== user || own.handle !== found.handle) await checkAge(session, user, id);
    session.graceUntil = 0;
    session.stored = {
      ...found,
      fields: own.id ? own.fields : new Map(),
      seen: own.user === user ? own.seen : 0,
      isBehind: true,
    };
    await session.commit();
    return true;
  } catch (error) {
    session.stored = own;
    unless('NOSESSION')(error);
    return false;
  }
}

module.exports = { joinTwin, twinIdOf };
