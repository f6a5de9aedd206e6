// express-session uses `save` for logins, logouts and ordinary changes alike. This module works out
// which one is meant, and calls the matching session method.
'use strict';
const { droppedLogin } = require('../core/auth-age');
const { noCookie } = require('../headers');
const { noSession } = require('../link');
const { isEmpty, isExpired } = require('./data');

/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */

/** What Passport or the application has announced. */
const Announced = Object.freeze({ LOGIN: 'login', REAUTH: 'reauth' });

/** Where the data of a write come from. */
const Origin = Object.freeze({
  /** They continue the stored session, or begin the request's first one. */
  STORED: 'stored',
  /** `regenerate` has emptied the session since the last write. */
  REGENERATED: 'regenerated',
});

/**
 * @typedef {object} Write
 * @property {Data} data
 * @property {string} user the user id found in the session data
 * @property {string} [id] the new session id for the browser, required to create a session or log
 *   in
 * @property {typeof Announced[keyof Announced]} [event]
 * @property {typeof Origin[keyof Origin]} [origin]
 * @property {boolean} [hadUser] whether the request was logged in at any time
 * @property {boolean} [isImplicit] whether this is the automatic save at the end of the response
 * @property {boolean} [isDiscarded] whether the session can be deleted after a logout
 */

/**
 * @param {Session} session @param {Write} wanted
 * @param {boolean} isIdFinal if not, a login may use the id that it shares with its twins
 */
async function write(session, wanted, isIdFinal = true) {
  const { data, user, event, isImplicit } = wanted;
  const id = wanted.id === session.id ? undefined : wanted.id;
  session.data = data;
  if (isExpired(data) || wanted.isDiscarded) return session.destroy();
  if (user && (event || user !== session.user)) {
    if (!id) throw noCookie('a login');
    const finalId = isIdFinal ? id : undefined;
    const isReauth = event === Announced.REAUTH && user === session.user;
    return isReauth ? session.reauth(finalId) : session.login(user, finalId);
  }
  if (user !== session.user) await session.logout();
  if (wanted.origin === Origin.REGENERATED && session.hasEnded) {
    // The session has ended, so saving its user under a new id would undo a concurrent logout.
    if (user) {
      session.sessions.warn(droppedLogin());
      throw noSession();
    }
    // After a logout, the data may live on under a newer id, and must go too.
    if (wanted.hadUser) await session.destroy();
    else session.abandon();
  }
  if (id) return session.renew(id);
  if (session.id) return session.commit();
  const mayStayUnstored = isImplicit || isEmpty(data) || session.isRefused;
  if (!mayStayUnstored) throw noCookie('a new session');
}

module.exports = { Announced, Origin, write };
