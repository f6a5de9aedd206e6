// What the package does when the server is older than 0.7.0.
'use strict';
const { monotonicNow, realNow } = require('../clock');
const { tokenOf } = require('../ids');
const { CloakroomError, noSession, unless } = require('../link');
const { Feature } = require('./feature');

/** @import { Scope } from '../core/scope' */
/** @import { Sessions } from '../core/sessions' */
/** @import { Arg, Send } from '../link' */

// A margin for login times. Client and server both round to milliseconds, and the server rejects a
// login that has the same time as a revocation.
const ROUNDING_MS = 2;

/** Remembers which options the server of one store has refused. */
class ServerFeatures {
  /** The options of server 0.4.0, which let a caller use an id that may have been replaced. */
  oldIds = new Feature('JOINED', 'NOREUSE', 'FOLLOW', 'EXCEPTHANDLE');
  /** The option of server 0.5.0 that tells how long ago a login's request began. */
  authAge = new Feature('AUTHAGE');
  /** The options of server 0.6.0 for writes that overlap, including the NOREUSE of ROTATE. */
  overlaps = new Feature('SEEN', 'WITHVERSION', 'NOREUSE');
  /** The options of server 0.7.0 that leave a read's extension to the client. */
  ttl = new Feature('NOEXTEND', 'WITHTTL');
  /** The option of server 0.7.0 that says why sessions are revoked. */
  reason = new Feature('REASON');
  /** SESSION.EXPLAIN of server 0.7.0. */
  explain = Feature.ofCommand();
}

/**
 * Before 0.4.0: removes the options of SESSION.GET that the server lacks.
 * @param {string[]} options
 */
const olderReadOptions = (options) => (
  options.filter((name) => name !== 'NOREUSE' && name !== 'FOLLOW'));

/**
 * Before 0.4.0: ends a user's other sessions. The server can spare a session only by its id, so the
 * id must still be valid.
 * @param {Sessions} sessions @param {string} user @param {string} id the session to spare
 */
async function revokeExceptId(sessions, user, id) {
  const spared = await sessions.find(id);
  if (!spared) throw noSession();
  return sessions.inNamespace('REVOKE', user, 'ALL', 'EXCEPT', tokenOf(id));
}

/**
 * Before 0.5.0: builds the option AUTHAT, which dates a login in place of AUTHAGE. It uses the
 * server's clock, or the web server's if the account may not call TIME.
 * @param {Send} send @param {Arg | undefined} key @param {Scope} scope
 * @param {number} start when the request began, or when it last revoked the user itself
 * @returns {Promise<Arg[]>}
 */
async function authAtOption(send, key, scope, start) {
  // Omit AUTHAT if this request revoked the user itself. TIME may come from another node's clock,
  // which could date the login before that revocation.
  if (start > scope.start) return [];
  const age = monotonicNow() - start;
  const time = await send(key, ['TIME']).catch(unless('NOPERM'));
  const now = time ? time[0] * 1000 + time[1] / 1000 : realNow();
  return ['AUTHAT', Math.floor(now - age) + ROUNDING_MS];
}

/**
 * Before 0.5.0, the server lacks SESSION.READ and SESSION.UPDATE, and an account of that time has
 * no permission for them. Adds the remedy to such an error.
 * @param {unknown} cause @returns {never}
 */
function explainUnavailable(cause) {
  const isUnavailable = cause instanceof CloakroomError
    && /^NOPERM|unknown command|needs version/.test(cause.message);
  if (!isUnavailable) throw cause;
  const remedy = cause.code === 'NOPERM' ? 'grant the account +session.read +session.update'
    : 'upgrade all servers to Cloakroom 0.5.0';
  throw new CloakroomError(`${cause.message}. To reach other sessions, ${remedy}`, { cause });
}

module.exports = {
  ServerFeatures, authAtOption, explainUnavailable, olderReadOptions, revokeExceptId,
};
