// express-session has one call, `save`, for logins, logouts and other changes. This chooses the
// core's call for it.
'use strict';
const { noCookie } = require('../headers');
const { CloakroomError } = require('../link');
const { isEmpty, isExpired } = require('./data');

/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */

/**
 * @typedef {object} Write
 * @property {Data} data
 * @property {string} user whom the data name
 * @property {string} [id] a new id that the browser gets. Without one, no session or login begins.
 * @property {'login' | 'reauth'} [event] what Passport or the application has announced
 * @property {boolean} [isRegenerated] it is the first write after `regenerate`
 * @property {boolean} [isImplicit] the response ends, and the application has not called `save`
 * @property {boolean} [isDiscarded] a logout has left nothing that needs a session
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
    // A renewal looks the same as an unannounced login, and must not undo a logout.
    if (user) throw new CloakroomError('NOSESSION the session has ended');
    await (session.isRefused ? session.discard() : session.destroy());
  }
  if (id) return session.renew(id);
  if (session.id) return session.commit();
  if (!isImplicit && !isEmpty(data) && !session.isRefused) throw noCookie('a new session');
}

module.exports = { write };
