// The ways to change a stored session: a save, the removal of its user, a renewal, a login, and the
// start or end of an impersonation. Each stores the request's changed data in the same command, and
// then updates `session.stored`.
'use strict';
const { randomBytes } = require('node:crypto');
const { monotonicNow, realNow } = require('../clock');
const { tokenOf } = require('../ids');
const { invariant } = require('../invariant');
const { record } = require('../link');
const { loginOf } = require('./create');
const { failWithValidId } = require('./failures');
const { LIFETIME, PYTHON_LIFETIME, nextUndo, tagOf } = require('./fields');
const { ACTING_AS, LABEL, RECONNECT, ifChanged, metaOption } = require('./meta');
const { revokedAt } = require('./scope');
const { State, liveState } = require('./state');
const { fitLifetime, gainedSeconds, mayChangeLifetime, timeoutOptions } = require('./timeouts');
const { Write } = require('./write');

/** @import { Arg } from '../link' */
/** @import { Login } from './auth-age' */
/** @import { Session } from './session' */
/** @import { Stored } from './state' */
/** @import { Plan } from './write' */

/** A login or logout ends all earlier ids, so no values need to be kept for them. */
const noUndo = () => undefined;

/** @param {Session} session */
const deviceMetaIfMissing = (session) => (session.lacksMeta ? session.meta() : {});

/** Finds the label of a session that has just migrated. @param {Session} session */
async function labelIfMissing(session) {
  if (!session.lacksMeta || !session.user || session.actingAs) return undefined;
  return await session.findLabel(session.user) || undefined;
}

/**
 * Returns the UNDO field after a write. If this request has renewed the id, the values that it
 * overwrites are kept for the old id, by the rule "a renewal hides new data".
 * @param {Session} session @param {Stored} base
 * @param {string[]} changed the names of the changed fields @param {string} tag of the newest id
 */
function undoForOldIds({ graceUntil }, base, changed, tag) {
  if (!graceUntil) return base.undo;
  return nextUndo(base, changed, tag, graceUntil);
}

/**
 * Stores the changed keys under the same id. Fails with NOSESSION if the session has ended.
 * @param {Session} session
 * @param {object} details
 * @param {import('./fields').Changes} [details.changes] as for `Write`
 * @param {string[]} [details.alsoHidden] unchanged fields whose present values older ids must keep
 *   seeing
 */
async function saveChanges(session, { changes, alsoHidden = [] } = {}) {
  const { id, user, handle, unconfirmedId, readAt } = session.stored;
  const write = new Write(session, user, changes);
  const gained = changes && !mayChangeLifetime(changes) ? 0 : gainedSeconds(session);
  const label = session.lacksMeta ? await labelIfMissing(session) : undefined;
  const options = [
    ...timeoutOptions(session, user, { keepsIdle: gained === 0 }),
    ...metaOption(deviceMetaIfMissing(session), { [LABEL]: label }),
  ];
  const newestIn = (/** @type {Stored} */ base) => base.newest || tagOf(id);
  const reply = await write.send({
    command: (args, seen) => session.send('SET', [...options, ...args], seen),
    undoAfter: (base, changed) => (
      undoForOldIds(session, base, [...changed, ...alsoHidden], newestIn(base))),
  });
  write.finish({
    state: session.isStale ? State.SUPERSEDED : liveState(user, unconfirmedId),
    id, handle, unconfirmedId, readAt, label, version: Number(reply), newest: newestIn(write.old),
  });
  if (user && gained > 0) await fitLifetime(session);
}

/**
 * Ends the login, but keeps the id and the data. Fails with NOSESSION if it has already ended.
 * @param {Session} session
 */
async function saveWithoutUser(session) {
  invariant(session.user, 'only a logged-in session has a user to remove');
  const { id, unconfirmedId, readAt, newest } = session.stored;
  const write = new Write(session, '');
  const options = [
    'LOGOUT', ...timeoutOptions(session, ''), ...metaOption(deviceMetaIfMissing(session)),
  ];
  await session.sessions.retire?.(id);
  const reply = await write.send({
    command: (args, seen) => session.send('SET', [...options, ...args], seen),
    undoAfter: noUndo,
  });
  write.finish({
    // If the request's id was in its grace period, this logout has ended that period.
    state: session.isStale ? State.ENDED : liveState('', unconfirmedId),
    id, unconfirmedId, readAt, version: Number(reply), newest: newest || tagOf(id),
    actingAs: '', label: '',
  });
  session.graceUntil = 0;
}

/**
 * Gives the session a new id. The old one stays valid for the grace period.
 * @param {Session} session @param {string} id @param {number} graceMs
 */
async function rotateForRenewal(session, id, graceMs) {
  const { user } = session;
  const write = new Write(session, user);
  const gained = gainedSeconds(session);
  const label = await labelIfMissing(session);
  const options = [
    'GRACE', graceMs, ...timeoutOptions(session, user, { keepsIdle: gained === 0 }),
    ...metaOption(session.meta(), { [LABEL]: label }),
  ];
  const leftMs = await rotate(session, write, { id, user, label }, {
    command: rotateCommand(session, { id, options }),
    undoAfter: (base, changed) => undoForOldIds(session, base, changed, tagOf(id)),
  });
  if (user && gained > 0) await fitLifetime(session, leftMs);
}

/**
 * Gives the session a new id, and a user to act as or none. Earlier ids end at once, but the login
 * and its timeouts stay, by the rule "an impersonated session stays the impersonator's".
 * @param {Session} session @param {{id: string, actingAs?: string}} change
 */
async function rotateForImpersonation(session, { id, actingAs = '' }) {
  const { user, stored } = session;
  const write = new Write(session, user);
  const meta = { [ACTING_AS]: ifChanged(stored.actingAs, actingAs) };
  const options = ['GRACE', 0, ...metaOption(session.meta(), meta)];
  await rotate(session, write, { id, user, actingAs }, {
    command: rotateCommand(session, { id, options }),
    undoAfter: noUndo,
  });
  session.graceUntil = 0;
}

/**
 * Gives the session a new id. Earlier ids end at once, and their sockets close.
 * @param {Session} session @param {string} id
 */
async function rotateAgainstCopies(session, id) {
  const { user } = session;
  const write = new Write(session, user);
  const gained = gainedSeconds(session);
  const options = [
    'GRACE', 0, ...timeoutOptions(session, user, { keepsIdle: gained === 0 }),
    ...metaOption(session.meta(), { [RECONNECT]: randomBytes(4).toString('hex') }),
  ];
  const leftMs = await rotate(session, write, { id, user }, {
    command: rotateCommand(session, { id, options }),
    undoAfter: noUndo,
  });
  session.graceUntil = 0;
  if (gained > 0) await fitLifetime(session, leftMs);
}

/**
 * Gives the session a new id and its user, by the rule "a login ends all earlier ids".
 * @param {Session} session
 * @param {{user: string, id: string, options?: Arg[]}} login
 */
async function rotateForLogin(session, { user, id, options: given = [] }) {
  invariant([user, ''].includes(session.user), "a login never rotates another user's session");
  const { loginLabel: label, scope, sessions, stored } = session;
  const write = new Write(session, user);
  // A login ends an impersonation.
  const own = {
    [ACTING_AS]: ifChanged(stored.actingAs, ''), [LABEL]: ifChanged(stored.label, label),
  };
  const options = [
    'USER', user, ...given, ...timeoutOptions(session, user),
    ...metaOption(session.meta(), own),
  ];
  // Suppose that a form ends the user's other devices and logs in again, and is sent twice. The
  // second request's revocation would refuse the first one's login as too old. So a request that
  // has revoked its own user sends no age. It needs none: the rotation finds the session only if
  // every revocation has spared it.
  const hasRevokedOwnUser = user === session.user && revokedAt(scope, sessions.namespace, user) > 0;
  const login = hasRevokedOwnUser ? undefined : loginOf(session, user);
  const leftMs = await rotate(session, write, { id, user, label, actingAs: '' }, {
    command: rotateCommand(session, { id, options, login }),
    undoAfter: noUndo,
    // A login replaces the lifetime, which the request may have read from Python's fields.
    alsoWritten: [LIFETIME, ...PYTHON_LIFETIME],
  });
  session.graceUntil = 0;
  if (user) await fitLifetime(session, leftMs);
}

/**
 * Builds a SESSION.ROTATE. With NOREUSE, the server refuses it if another request has already
 * replaced the old id, and does not take that for a stolen token.
 * @param {Session} session
 * @param {{id: string, options: Arg[], login?: Login}} rotation
 * @returns {Plan['command']}
 */
function rotateCommand({ id: oldId, sessions }, { id, options, login }) {
  // Without NOREUSE, every duplicate login would pass for a retry, and lose its changes. A real
  // retry omits it: see `allowRepeat`.
  return (args, seen) => sessions.issue('ROTATE',
    [tokenOf(oldId), 'TO', id, 'NOREUSE', ...options, ...args, ...seen], login);
}

/**
 * Sends a write that replaces the id.
 * @param {Session} session @param {Write} write
 * @param {Pick<Stored, 'id' | 'user' | 'actingAs' | 'label'>} next the session afterwards
 * @param {Plan} plan
 * @returns {Promise<number>} the session's remaining lifetime in milliseconds, or 0 if unknown
 */
async function rotate(session, write, { id, user, actingAs, label }, plan) {
  invariant(session.id, 'only a stored session is rotated');
  await session.sessions.retire?.(session.id);
  const began = realNow();
  const newest = tagOf(id);
  const reply = await write.send({ ...plan, newTag: newest })
    .catch((error) => failWithValidId(session, id, error));
  const { version, handle, deadline = began } = record(reply);
  write.finish({
    state: liveState(user), id, handle, newest, version: Number(version), readAt: monotonicNow(),
    actingAs, label,
  });
  return deadline - began;
}

module.exports = {
  rotateAgainstCopies, rotateForImpersonation, rotateForLogin, rotateForRenewal, saveChanges,
  saveWithoutUser,
};
