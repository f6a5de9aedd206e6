// The commands that save a request's session. Each updates `session.stored` from its reply.
'use strict';
const { realNow } = require('../clock');
const { isOwnId, tokenOf } = require('../ids');
const { CloakroomError, counted, hasCode, record } = require('../link');
const {
  NEWEST, UNDO, changeOptions, changedNames, encode, liveUndo, nextUndo, tagOf,
} = require('./fields');
const { State, liveState } = require('./state');

/** @import { Word } from '../link' */
/** @import { Session } from './session' */
/** @import { Stored } from './state' */
/** @typedef {(more: Word[]) => Promise<any>} Command sends SET or ROTATE with further options */

const SECONDS_MAX = 315360000;
const UNDO_CONFLICTS_MAX = 8;
// The error codes which guarantee that a command had no effect.
const REFUSALS = ['NOSESSION', 'REVOKED', 'SESSLIMIT', 'BLOCKED', 'QUOTA', 'TOOBIG', 'EXISTS'];

/** @param {Session} session @param {string} user */
const loginOf = ({ scope }, user) => (user && scope ? { user, scope } : undefined);

/**
 * Creates the session on the server.
 * @param {Session} session @param {string} user @param {string} id @param {Word[]} options
 * @returns {Promise<number>} the session's remaining lifetime in milliseconds, or 0 if unknown
 */
async function put(session, user, id, options) {
  const fields = encode(session.data);
  const sent = session.missed.applyTo(user, fields);
  const tag = isOwnId(id) ? [[NEWEST, tagOf(id)]] : [];
  const began = realNow();
  const words = [tokenOf(id), user, 'NX', ...options, ...lifetimeOptions(session, user, true),
    ...changeOptions([...sent, ...tag])];
  const reply = await session.sessions.issue('PUT', words, loginOf(session, user))
    .catch((error) => recover(session, id, error));
  const { version, deadline = began } = record(reply);
  const stored = reply ? { state: liveState(user), id, user, version: Number(version), fields }
    : await session.sessions.read(id);
  if (stored?.user !== user) throw new CloakroomError('NOSESSION the session has ended');
  session.stored = sent === fields ? stored : { ...stored, fields, isBehind: true };
  session.graceUntil = 0;
  return deadline - began;
}

/**
 * Saves the changes, the user and the id in one command.
 * @param {Session} session @param {string} user @param {string} id @param {Word[]} options
 */
async function update(session, user, id, options) {
  const old = session.stored;
  const isRotation = id !== old.id;
  const isLoginOrLogout = options[0] === 'USER' || options[0] === 'LOGOUT';
  const fields = encode(session.data);
  const sent = session.missed.applyTo(user, fields, old.fields);
  const names = changedNames(old.fields, sent);
  const changes = names.map((name) => [name, sent.get(name)]);
  if (isRotation) changes.push([NEWEST, tagOf(id)]);
  const gained = secondsOf(session) - secondsOf(session, session.storedData());
  const words = [...options, ...lifetimeOptions(session, user, isLoginOrLogout || gained !== 0),
    ...(isRotation || session.lacksMeta ? metaOption(session) : [])];
  if (isRotation || isLoginOrLogout) await session.sessions.retire?.(old.id);
  const began = realNow();
  const newestIn = (/** @type {Stored} */ base) => (!isRotation && base.newest) || tagOf(id);
  const undoAfter = (/** @type {Stored} */ base) => {
    if (isLoginOrLogout) return undefined;
    const { graceUntil } = session;
    return graceUntil ? nextUndo(base, names, newestIn(base), graceUntil) : base.undo;
  };
  const login = isLoginOrLogout ? loginOf(session, user) : undefined;
  /** @type {Command} */
  const command = (more) => (isRotation
    ? session.sessions.issue('ROTATE', [tokenOf(old.id), 'TO', id, ...words, ...more], login)
    : session.onToken('SET', id, ...words, ...more));
  const { reply, undo } = await writeWithUndo(session, command, changes, undoAfter)
    .catch((error) => (isRotation ? recover(session, id, error) : Promise.reject(error)));
  const { version, deadline = began } = isRotation ? record(reply) : { version: reply };
  const unconfirmedId = isRotation ? undefined : old.unconfirmedId;
  // A logout also invalidates a replaced session id that was still in its grace period.
  const staleState = isLoginOrLogout ? State.ENDED : State.SUPERSEDED;
  session.stored = {
    state: session.isStale && !isRotation ? staleState : liveState(user, unconfirmedId),
    id, user, version: Number(version), fields, newest: newestIn(old), undo, unconfirmedId,
    isBehind: old.isBehind || Number(version) > old.version + 1,
    handle: user === old.user ? old.handle : undefined,
  };
  session.lacksMeta = false;
  if (isLoginOrLogout) session.graceUntil = 0;
  if (user && (isLoginOrLogout || gained > 0)) await outlastCookie(session, deadline - began);
}

/**
 * Writes the changes together with the UNDO field, which keeps values from before an id renewal.
 * `updateAllDevices` may change that field too, so the write checks the session version. After too
 * many conflicts, it writes unconditionally.
 * @param {Session} session @param {Command} command
 * @param {(string | undefined)[][]} changes
 * @param {(base: Stored) => string | undefined} undoAfter
 */
async function writeWithUndo(session, command, changes, undoAfter) {
  let base = session.stored;
  for (let triesLeft = UNDO_CONFLICTS_MAX; ; triesLeft--) {
    const undo = undoAfter(base);
    const isChanged = undo !== base.undo;
    const words = changeOptions(isChanged ? [...changes, [UNDO, undo]] : changes);
    if (!isChanged || !undo || triesLeft <= 0) {
      return { undo, reply: await write(session, command, words) };
    }
    const reply = !base.isBehind && await command([...words, 'IFVER', base.version])
      .catch((error) => (hasCode(error, 'VERCONFLICT') ? undefined : failWrite(session, error)));
    if (reply) return { undo, reply };
    const found = await session.read('socket');
    session.missed.note(session.stored, found);
    if (found?.user === session.user) base = found;
    else triesLeft = 0; // The next write will report that the login has ended.
  }
}

/**
 * Sends a write without a version, so that changes to different fields do not conflict. After a
 * logout the server demands a version, so the write is retried with IFVER. That retry fails if the
 * request read the session before the logout.
 * @param {Session} session @param {Command} command @param {Word[]} words
 */
function write(session, command, words) {
  return command(words).catch((error) => {
    if (!hasCode(error, 'VERCONFLICT')) throw error;
    return command([...words, 'IFVER', session.stored.version]);
  }).catch((error) => failWrite(session, error));
}

/** @param {Session} session @param {unknown} cause @returns {never} */
function failWrite(session, cause) {
  if (!hasCode(cause, 'NOSESSION', 'VERCONFLICT')) throw cause;
  session.stored.state = State.ENDED;
  throw new CloakroomError('NOSESSION the session has ended', { cause });
}

/**
 * Recovers the new id for the browser if a command failed after taking effect, as with NOREPLICAS.
 * @param {Session} session @param {string} id @param {unknown} error @returns {Promise<never>}
 */
async function recover(session, id, error) {
  if (!hasCode(error, ...REFUSALS)) {
    const state = session.isStale ? session.stored.state : State.UNKNOWN;
    const unconfirmed = () => ({ ...session.stored, state, unconfirmedId: id });
    session.stored = await session.sessions.read(id).catch(unconfirmed) ?? session.stored;
  }
  throw error;
}

/**
 * Deletes the values kept for replaced session ids (UNDO) once their grace period is over. If a
 * concurrent renewal changes the version, the deletion fails and a later write tries again.
 * @param {Session} session
 */
async function dropExpiredUndo(session) {
  const { id, undo, version } = session.stored;
  if (!undo || liveUndo(undo).length) return;
  await session.onToken('SET', id, 'IFVER', version, 'DEL', 1, UNDO).catch(() => {});
}

/** Finds out whether another request has renewed the id. @param {Session} session */
async function checkNewest(session) {
  const reply = await session.onToken('GET', session.id, 'FIELDS', 1, NEWEST);
  const newest = reply && (record(record(reply).fields)[NEWEST] ?? tagOf(session.id));
  if (newest !== tagOf(session.id)) session.stored.state = State.SUPERSEDED;
}

/** @param {Session} session */
function metaOption(session) {
  const meta = Object.entries(session.meta()).filter(([, value]) => value);
  return counted('META', /** @type {string[][]} */ (meta));
}

/** The lifetime of the cookie, or 0 if it has none. @param {Session} session */
function secondsOf(session, data = session.data) {
  return Math.min(session.sessions.lifetime?.(data) ?? 0, SECONDS_MAX);
}

/**
 * Builds the timeout options. An anonymous session gets the longest absolute timeout, because a
 * read-only request can extend its cookie but not that timeout.
 * @param {Session} session @param {string} user @param {boolean} withIdle
 */
function lifetimeOptions(session, user, withIdle) {
  const seconds = secondsOf(session);
  if (!seconds) return [];
  return [...(withIdle ? ['IDLE', seconds] : []), ...(user ? [] : ['ABS', SECONDS_MAX])];
}

/**
 * Extends a logged-in session's absolute timeout if the session would expire before its cookie.
 * @param {Session} session
 * @param {number} leftMs the remaining lifetime by the local clock, if known. If it seems too
 *   short, the server is asked.
 */
async function outlastCookie(session, leftMs = 0) {
  const seconds = secondsOf(session);
  if (!seconds || leftMs >= seconds * 1000) return;
  const times = async () => record(await session.onToken('GET', session.id, 'NODATA'));
  const isCut = (/** @type {any} */ { deadline, seen }) => deadline - seen < seconds * 1000 - 999;
  const found = await times();
  if (!isCut(found)) return;
  if (session.user) {
    const age = Math.ceil((found.seen - Math.max(found.created, found.auth_at)) / 1000);
    await write(session, (words) => session.onToken('SET', session.id, ...words),
      ['ABS', Math.min(age + seconds, SECONDS_MAX)]);
    if (!isCut(await times())) return;
  }
  session.sessions.warnOfPreset(seconds);
}

module.exports = {
  checkNewest, dropExpiredUndo, metaOption, outlastCookie, put, secondsOf, update,
};
