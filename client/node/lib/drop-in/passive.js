// Keeps express-session and @fastify/session from saving a passive request's session, and from
// sending its cookie. ../express/passive.js recognizes such requests.
'use strict';
const { isDeepStrictEqual } = require('node:util');

/** @import { Read } from './records' */

const WITHHOLDS = Symbol('withholds the cookie');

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

module.exports = { isUnchanged, withholdCookie };
