// The end of a session: tells when it is, and postpones it after a read that has left that to the
// store. Such a read is needed where a request can turn out to be passive after it.
'use strict';
const { clearTimeout, setTimeout } = require('../clock');
const { onClose } = require('../listeners');

/** @import { Session } from './session' */
/** @import { Sessions } from './sessions' */

const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Sends the extension that the session's read has left out. Returns a promise only if one is due,
 * and no write has made it meanwhile. If it fails, the next request tries again.
 * @param {Session} session
 */
function extendIfDue({ id, sessions, stored }) {
  if (stored.unextendedMs === undefined) return undefined;
  stored.unextendedMs = undefined;
  // Unlike SESSION.TOUCH, a read needs no further permission, and works on a full disk.
  return sessions.follow('GET', id, 'NODATA').then(() => {}, () => {});
}

/**
 * Makes a due extension in time, if the response takes half of what the session has left.
 * @param {Session} session @param {import('node:events').EventEmitter} res
 * @param {() => boolean} isPassive
 */
function extendIfSlow(session, res, isPassive) {
  const { unextendedMs } = session.stored;
  if (unextendedMs === undefined) return;
  const timer = setTimeout(() => {
    if (!isPassive()) extendIfDue(session);
  }, Math.min(unextendedMs / 2, TIMER_MS_MAX)).unref();
  onClose(res, () => clearTimeout(timer));
}

/**
 * Resolves to the milliseconds until a session ends, or to undefined if there is none.
 * @param {Sessions} sessions @param {string} id
 * @param {boolean} [isAboutToExtend] whether to count an extension that the request has yet to send
 */
async function timeLeft(sessions, id, isAboutToExtend = false) {
  if (!id) return undefined;
  const times = await sessions.peek(id, 'NODATA', 'NOTOUCH', 'WITHTTL');
  if (!times.deadline) return undefined;
  const { abs, deadline, seen, ttl } = times;
  const leftMs = Number(ttl);
  if (!isAboutToExtend) return leftMs;
  return Math.min(Math.max(leftMs, deadline - seen), leftMs + (abs - deadline));
}

/**
 * Returns the result of `endsIn`.
 * @param {number | undefined} leftMs by the server
 * @param {number} [cookieLeftMs] if the cookie can end the login earlier
 */
function secondsLeft(leftMs, cookieLeftMs = Infinity) {
  if (leftMs === undefined) return null;
  return Math.max(Math.ceil(Math.min(leftMs, cookieLeftMs) / 1000), 0);
}

module.exports = { extendIfDue, extendIfSlow, secondsLeft, timeLeft };
