// The two saves that do not fail although the server's full disk has refused them.
'use strict';
const { DISK_FULL, hasCode } = require('../link');
const { isUnchanged } = require('./passive');
const { generationOf } = require('./records');

/** @import { Read } from './records' */
/** @import { RequestState } from './request-state' */
/** @import { Write } from './save' */

/**
 * Throws a save's error, unless the disk is full, and the save has none of the application's
 * changes or begins Passport's logout.
 * @param {RequestState} request @param {string} id @param {Read | undefined} read
 * @param {Pick<Write, 'isOwn' | 'restarts' | 'session'>} write @param {unknown} error
 * @returns {Promise<undefined>}
 */
async function settleOnFullDisk(request, id, read, { isOwn, restarts, session }, error) {
  if (!hasCode(error, DISK_FULL)) throw error;
  const { records } = request;
  // The frameworks save a session to extend it, and a visitor's first one even if it is empty.
  const isRoutine = read?.handle ? !restarts : isOwn || generationOf(session) === id;
  if (isRoutine && isUnchanged(records, session, read)) return undefined;
  // Passport saves the session without its user before it destroys it. Without the option `user`,
  // that is an ordinary save, whose failure would keep the login.
  const hadUser = records.ownDataIn(read).passport?.user !== undefined;
  if (!isOwn || !hadUser || !session.passport || 'user' in session.passport) throw error;
  await request.destroy([id], () => records.destroy(id));
  records.sessions.warn(`cloakroom-session: a logout has ended its whole session: ${error}`);
  return undefined;
}

module.exports = { settleOnFullDisk };
