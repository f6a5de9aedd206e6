// Keeps express-session and @fastify/session from saving a passive request's session, and from
// sending its cookie. ../express/passive.js recognizes such requests.
'use strict';
const { isDeepStrictEqual } = require('node:util');
const { warnOfChange, warnOfUselessMark } = require('../core/passive');
const { wasMarked } = require('../express/passive');

/** @import { Read } from './records' */

const WITHHOLDS = Symbol('withholds the cookie');

/** Shows Passport's logins and logouts, even without the option `user`. @param {any} data */
const passportUserIn = ({ passport }) => (
  typeof passport === 'object' ? passport?.user : passport);

/**
 * Whether the application has left a session as it was read, or a new one empty.
 * @param {import('./records').Records} records @param {any} session @param {Read} [read]
 */
function isUnchanged(records, session, read) {
  try {
    return isDeepStrictEqual(records.ownDataOf(session), records.ownDataIn(read));
  } catch {
    return false; // Saving the session will report the error.
  }
}

/**
 * Warns if a marked request has saved a change other than a login or logout, or if its route has
 * the mark of the plugin for Fastify, which this store sees too late.
 * @param {import('./request-state').RequestState} request
 * @param {any} req @param {string} id @param {any} session
 */
function checkPassive({ beforeSaves: read, hasLeftFirstSession, records }, req, id, session) {
  const { warn } = records.sessions;
  if (!wasMarked(req)) {
    const hasOtherMark = req.routeOptions?.config?.passive;
    if (hasOtherMark) warnOfUselessMark(warn, 'give the route onRequest: store.passive');
    return;
  }
  if (read?.id !== id || hasLeftFirstSession) return;
  let keys;
  try {
    const [before, after] = [records.ownDataIn(read), records.ownDataOf(session)];
    const isSame = (/** @type {(data: any) => unknown} */ find) => (
      isDeepStrictEqual(find(before), find(after)));
    if (!isSame((data) => records.userIn(data)) || !isSame(passportUserIn)) return;
    keys = Object.keys({ ...before, ...after }).filter((key) => !isSame((data) => data[key]));
  } catch {
    return; // Saving the session will report the error.
  }
  warnOfChange(warn, keys);
}

/**
 * Calls `listener` when @fastify/session gives the request its session, which it tells no store.
 * @param {any} request @param {() => void} listener
 */
function onFastifySession(request, listener) {
  let { session } = request;
  Object.defineProperty(request, 'session', {
    configurable: true,
    get: () => session,
    set(given) {
      session = given;
      if (given) listener();
    },
  });
}

/**
 * Hides the session's id while the framework decides about the cookie. Without one, it sends none.
 * @param {any} req has its session @param {() => boolean} isPassive
 */
function withholdCookie(req, isPassive) {
  const { res, session } = req;
  if (session.encryptedSessionId) {
    // @fastify/session then saves nothing either.
    const { encryptedSessionId } = session;
    Object.defineProperty(session, 'encryptedSessionId',
      { configurable: true, get: () => (isPassive() ? undefined : encryptedSessionId) });
    return;
  }
  if (!res?.writeHead || res[WITHHOLDS]) return;
  const { writeHead } = res;
  res[WITHHOLDS] = true;
  res.writeHead = (/** @type {unknown[]} */ ...args) => {
    const { sessionID } = req;
    if (isPassive()) req.sessionID = undefined;
    try {
      return writeHead.apply(res, args);
    } finally {
      req.sessionID = sessionID;
    }
  };
}

module.exports = { checkPassive, isUnchanged, onFastifySession, withholdCookie };
