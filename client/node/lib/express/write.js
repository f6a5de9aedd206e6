// express-session uses `save` for logins, logouts and ordinary changes alike. This module works out
// which one is meant, and calls the matching session method.
'use strict';
const { noCookie } = require('../headers');
const { CloakroomError } = require('../link');
const { isEmpty, isExpired } = require('./data');

/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */

/**
 * @typedef {object} Write
 * @property {Data} data
 * @property {string} user the user id found in the session data
 * @property {string} [id] the new session id for the browser, required to create a session or log
 *   in
 * @property {'login' | 'reauth'} [event] the event reported by Passport or the application
 * @property {boolean} [isRegenerated] whether this is the first write after `regenerate`
 * @property {boolean} [isImplicit] whether this is the automatic save at the end of the response
 * @property {boolean} [isDiscarded] whether the session can be deleted after a logout
 */

/** @param {Session} session @param {Write} wanted */
async function write(session, wanted) {
  const { data, user, event, isRegenerated, isImplicit } = wanted;
  const id = wanted.id === session.id ? undefined : wanted.id;
  session.data = data;
  if (isExpired(data) || wanted.isDiscarded) return session.destroy();
  if (user && (event || user !== session.user)) {
    if (!id) throw noCookie('a login');
    const isReauth = event === 'reauth' && user === session.user;
    return isReauth ? session.reauth(id) : session.login(user, id);
  }
  if (user !== session.user) await session.logout();
  if (isRegenerated && session.hasEnded) {
    // The session has ended, so saving its user under a new id would undo a concurrent logout.
    if (user) throw new CloakroomError('NOSESSION the session has ended');
    await (session.isRefused ? session.discard() : session.destroy());
  }
  if (id) return session.renew(id);
  if (session.id) return session.commit();
  if (!isImplicit && !isEmpty(data) && !session.isRefused) throw noCookie('a new session');
}

module.exports = { write };
