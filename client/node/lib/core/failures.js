// What a request learns from a failed write: that its session has ended, or that the session may
// have a new id.
'use strict';
const { hasCode, noSession } = require('../link');
const { State } = require('./state');

/** @import { Session } from './session' */

// The error codes which guarantee that a command had no effect.
const REFUSALS = [
  'NOSESSION', 'REPLACED', 'REVOKED', 'SESSLIMIT', 'BLOCKED', 'QUOTA', 'TOOBIG', 'EXISTS',
];

/**
 * Rethrows the error of a write, as NOSESSION if the session or its login has ended.
 *
 * Suppose that this request reads the session, another request logs out, and this one then saves.
 * The server answers NOSESSION if the session is gone, or VERCONFLICT if only its user was removed.
 * The changes are dropped, by the rule "what has ended stays ended". The request's state becomes
 * ENDED, so it leaves the browser's cookie alone.
 * @param {Session} session @param {unknown} cause @returns {Promise<never>}
 */
async function failWrite(session, cause) {
  if (!hasCode(cause, 'NOSESSION', 'VERCONFLICT', 'REPLACED')) throw cause;
  await session.markEnded().catch(() => {}); // The write has failed for certain in any case.
  throw noSession({ cause });
}

/**
 * Rethrows the error of a command that was to store a new id, after finding out which id is valid.
 * This upholds the rule "a lost reply logs nobody out".
 *
 * Suppose that the server stores a login under its new id, but the reply is lost, and so are the
 * replies to the retries of `Commands.call`. The old id has ended, so a browser that kept it would
 * lose its session. The request fails in any case, but its error page gets the right cookie:
 *   - If the new id opens a session, the command has taken effect. The cookie is the new id.
 *   - If it opens none, the cookie stays. This assumes that a command which has had no effect by
 *     the end of its retries never will. If it does arrive later, the browser is logged out.
 *   - If that read fails too, the new id is unconfirmed. `Session.cookie` then contains both ids,
 *     and `Sessions.open` tries both at the next request. A request that had no session gets no
 *     cookie, as it has nothing to lose.
 * @param {Session} session @param {string} newId @param {unknown} error @returns {Promise<never>}
 */
async function failWithValidId(session, newId, error) {
  const { sessions } = session;
  if (hasCode(error, ...REFUSALS)) throw error;
  try {
    const found = await sessions.find(newId);
    if (found) session.stored = found;
  } catch {
    const state = session.isStale ? session.stored.state : State.UNKNOWN;
    session.stored = { ...session.stored, state, unconfirmedId: newId };
  }
  throw error;
}

module.exports = { failWithValidId, failWrite };
