// Upholds the rule "a form can be sent twice". After a double click, two requests send the same
// login form with the same cookie id. Both derive the same new id. The first stores the login under
// it, and the second joins that session. So the browser is one device, whichever reply it keeps.
'use strict';
const { derivedId } = require('../ids');
const { invariant } = require('../invariant');
const { hasCode, unless } = require('../link');
const { JUST_REPLACED_MS, State, isRecent } = require('./state');

/** @import { Session } from './session' */
/** @import { Stored } from './state' */

/**
 * @typedef {object} Form What duplicate logins have in common, apart from their cookie id and user.
 * @property {string | Buffer} [secret] the application's secret. The default is the server's.
 * @property {Buffer} [lastResort] the secret if the server gives none either
 * @property {string} method
 * @property {string} url only its path counts
 * @property {string} [action] tells apart forms that share a path
 */

/**
 * Returns the login's derived id, or undefined if there is no cookie id or no secret.
 * @param {Session} session
 * @param {import('./login').Attempt} attempt its `call` keeps a login from joining a second factor
 *   at the same path, as with GraphQL
 */
async function derivedIdOf(session, { user, call: name, actingAs }) {
  const { cookieId, sessions } = session;
  const call = actingAs ? `${name} ${actingAs}` : name;
  if (!cookieId) return undefined;
  const form = session.form();
  if (!form) return undefined;
  const { method, url, action } = form;
  const secret = form.secret ?? await sessions.secretOf(cookieId) ?? form.lastResort;
  if (!secret) return undefined;
  const [, path] = /^(?:\w+:\/\/[^/]*)?([^?]*)/.exec(url) ?? [];
  const message = JSON.stringify([sessions.namespace, cookieId, user, method, path, action, call]);
  const id = derivedId(secret, message, user);
  return id === session.id ? undefined : id; // A second login in one request needs another id.
}

/**
 * Merges the request's changes into the session that a duplicate login has just stored.
 * @param {Session} session @param {string} user @param {string} id the derived id
 * @returns {Promise<boolean>} false if there is no such session, or it has had a new id since
 */
async function joinDuplicate(session, user, id) {
  invariant(session.cookieId, 'a derived id comes from a cookie id');
  const own = session.stored;
  const found = await findDuplicate(session, user, id);
  if (!found) return false;
  try {
    // If the request was already logged in with this session, no revocation was meant for it.
    const isOwnLogin = own.user === user && own.handle === found.handle;
    if (!isOwnLogin) await failIfRevoked(session, user, id);
    session.graceUntil = 0;
    // Keep the fields that this request has read, so that the commit writes only its own changes.
    const hasReadFields = own.id !== '' && !session.hasLateSession;
    session.stored = {
      ...found,
      fields: hasReadFields ? own.fields : new Map(),
      seen: own.user === user ? own.seen : 0,
      isBehind: true,
    };
    await session.commit();
    return true;
  } catch (error) {
    session.stored = own;
    if (!hasCode(error, 'NOSESSION')) throw error;
    return false;
  }
}

/**
 * Reads the session under the derived id, if the user has logged in to it a moment ago.
 * @param {Session} session @param {string} user @param {string} id
 * @returns {Promise<Stored | undefined>}
 */
async function findDuplicate(session, user, id) {
  const { device, sessions } = session;
  const check = device ? ['DEVICE', device.cookie ?? ''] : [];
  const found = await sessions.read(id, 'noTouch', check).catch(unless('REPLACED', 'WRONGDEVICE'));
  if (found?.user !== user || found.state !== State.LOGGED_IN) return undefined;
  const isInTime = await wasJustStored(session, id);
  return isInTime ? found : undefined;
}

/** Whether the other login was stored within JUST_REPLACED_MS. @param {Session} session
 * @param {string} id */
async function wasJustStored({ cookieId, sessions }, id) {
  const replaced = await sessions.replacementOf(cookieId);
  if (replaced) return isRecent(replaced);
  // The other login has ended the cookie's session, for example because it was another user's.
  const { reauth } = await sessions.peek(id, 'NODATA', 'MAXAUTHAGE', JUST_REPLACED_MS / 1000);
  return Number(reauth) === 0;
}

/**
 * Upholds the rule "a revocation refuses earlier logins" for a login that joins another.
 *
 * Suppose that this request checks the password, the user is logged out everywhere, and a later
 * request logs in with the same form. This request must not join that session. A PUT without data
 * has the server check the request's age, and fail with REVOKED.
 * @param {Session} session @param {string} user @param {string} id
 */
async function failIfRevoked({ scope, sessions }, user, id) {
  const put = [id, user, 'XX'];
  const { auth_at: authAt } = await sessions.peek(id, 'NODATA');
  if (!authAt || !scope) return;
  // The server knows only the last revocation. If that came after the other login and has spared
  // its session, then the other request has made it, and it is no reason to refuse this one.
  try {
    await sessions.issue('PUT', [...put, 'AUTHAT', authAt]);
  } catch (error) {
    if (hasCode(error, 'REVOKED')) return;
    throw error;
  }
  await sessions.issue('PUT', put, { user, scope });
}

module.exports = { derivedIdOf, joinDuplicate };
