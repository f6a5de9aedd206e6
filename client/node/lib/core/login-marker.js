// The exception to the rule "a replaced id starts no session".
//
// Suppose that a visitor double-clicks a login form. The first request logs her in, but the browser
// drops its reply. The second arrives with the replaced id, and fails its CSRF check. The next
// login form needs a session for its token, or it would fail too. So a visitor's login leaves a
// marker, which lets a page with her old id start a session.
'use strict';
const { loginMarkerId } = require('../ids');
const { CookieSession, JUST_REPLACED_MS } = require('./state');

/** @import { Session } from './session' */

/** @param {Session} session */
const markerOf = ({ cookieId, sessions }) => loginMarkerId(sessions.namespace, cookieId);

/**
 * Leaves the marker after a browser's login, if its cookie was that of an anonymous session.
 * @param {Session} session
 */
async function markAnonymousLogin(session) {
  if (session.cookieSession !== CookieSession.ANONYMOUS || session.isBearer) return;
  const put = [markerOf(session), '', 'NX', 'IDLE', JUST_REPLACED_MS / 1000];
  await session.sessions.issue('PUT', put).catch(() => {}); // The login stands without its marker.
}

/**
 * Looks for the marker of a late request, and sets `hasLoginMarker`. A request that has read its
 * session ran beside the login, so the exception is not for it.
 * @param {Session} session
 */
async function checkLoginMarker(session) {
  const hasArrivedLate = session.cookieWasReplaced && session.cookieSession === CookieSession.NONE;
  if (!hasArrivedLate || session.hasLoginMarker) return;
  const marker = await session.sessions.onToken('GET', markerOf(session), 'NODATA', 'NOTOUCH')
    .catch(() => null); // Without an answer, the rule holds.
  session.hasLoginMarker = marker !== null;
}

module.exports = { checkLoginMarker, markAnonymousLogin };
