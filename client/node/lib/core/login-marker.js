// The exception to the rule "a replaced id starts no session".
//
// Suppose that a visitor double-clicks a login form. The first request logs her in, but the browser
// drops its reply. The second arrives with the replaced id, and fails its CSRF check. The next
// login form needs a session for its token, or it would fail too. So a visitor's login leaves a
// marker, which lets a page with her old id start a session. The marker is a tombstone, so it is
// in no count of sessions, and no cookie can open it.
'use strict';
const { loginMarkerId } = require('../ids');
const { hasCode } = require('../link');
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
  const marker = markerOf(session);
  const { sessions } = session;
  const destroy = () => sessions.onToken('DESTROY', marker);
  // Both go out in one write. Errors are ignored, because the login stands without its marker.
  const [put, destroyed] = await Promise.allSettled([
    sessions.issue('PUT', [marker, '', 'NX', 'IDLE', JUST_REPLACED_MS / 1000]), destroy()]);
  // The DESTROY can overtake the PUT, in a pool of connections or if only the PUT is repeated.
  const mayBeLive = put.status === 'fulfilled' && destroyed.status === 'fulfilled'
    && Number(destroyed.value) === 0;
  if (mayBeLive) await destroy().catch(() => {});
}

/**
 * Looks for the marker of a late request, and sets `hasLoginMarker`. A request that has read its
 * session ran beside the login, so the exception is not for it.
 * @param {Session} session
 */
async function checkLoginMarker(session) {
  const hasArrivedLate = session.cookieWasReplaced && session.cookieSession === CookieSession.NONE;
  if (!hasArrivedLate || session.hasLoginMarker) return;
  try {
    await session.sessions.issue('PUT', [markerOf(session), '', 'XX']); // This creates nothing.
  } catch (error) {
    session.hasLoginMarker = hasCode(error, 'NOSESSION'); // Only a tombstone gives this error.
  }
}

module.exports = { checkLoginMarker, markAnonymousLogin };
