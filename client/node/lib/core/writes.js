// The commands that save a request's session. Each updates `session.stored` from its reply.
'use strict';
const { monotonicNow, realNow } = require('../clock');
const { isOwnId, tokenOf } = require('../ids');
const { counted, hasCode, noSession, option, record, unless } = require('../link');
const {
  LIFETIME, MARKS, NEWEST, PYTHON_LIFETIME, UNDO, changeOptions, changedNames, encode, fieldsOf,
  isSuperseded, liveUndo, nextUndo, tagOf,
} = require('./fields');
const { revokedAt } = require('./scope');
const { State, liveState } = require('./state');

/** @import { Word } from '../link' */
/** @import { Data } from './fields' */
/** @import { Session } from './session' */
/** @import { Sessions } from './sessions' */
/** @import { Stored } from './state' */
/** @typedef {(more: Word[]) => Promise<any>} Command sends SET or ROTATE with further options */
/**
 * @typedef {(base: Stored) => {changes: (string | undefined)[][], undo?: string,
 *   isCorrected: boolean}} Plan Works out a write from the latest known state of the session.
 */

const SECONDS_MAX = 315360000;
const UNDO_CONFLICTS_MAX = 8;
// The error codes which guarantee that a command had no effect.
const REFUSALS = [
  'NOSESSION', 'REPLACED', 'REVOKED', 'SESSLIMIT', 'BLOCKED', 'QUOTA', 'TOOBIG', 'EXISTS',
];

/** The kinds of write to an existing session. */
const Change = Object.freeze({
  SAVE: 'save', RENEWAL: 'renewal', LOGIN: 'login', LOGOUT: 'logout',
});

/**
 * @typedef {object} Details
 * @property {string} [user] the user after the write
 * @property {string} [id] the new id, for a login or renewal
 * @property {boolean} [isShared] whether a twin may rotate the session to the same id
 * @property {Word[]} [options]
 * @property {string[]} [alsoHidden] unchanged fields whose present values older ids keep seeing
 */

/**
 * Returns what the server needs to refuse a login that began before a revocation.
 * @param {Session} session @param {string} user
 */
const loginOf = ({ scope }, user) => (user && scope ? { user, scope } : undefined);

/**
 * Sends SESSION.PUT, which leaves an existing session as it is.
 * @param {Session} session @param {string} user @param {string} id @param {Word[]} options
 * @param {string} [standIn] the id of an empty session to rotate instead
 * @returns {Promise<number>} the session's remaining lifetime in milliseconds, or 0 if unknown
 */
async function put(session, user, id, options, standIn) {
  const fields = encode(session.data, session.stored.fields);
  const sent = session.missed.applyTo(user, fields);
  const tag = isOwnId(id) ? [[NEWEST, tagOf(id)]] : [];
  const began = realNow();
  const target = standIn ? [standIn, 'TO', id, 'NOREUSE', 'USER', user] : [tokenOf(id), user, 'NX'];
  const words = [...target, ...options, ...lifetimeOptions(session, user, true),
    ...changeOptions([...sent, ...tag])];
  const name = standIn ? 'ROTATE' : 'PUT';
  const reply = await session.sessions.issue(name, words, loginOf(session, user))
    .catch((error) => recover(session, id, error));
  const { version: text, deadline = began } = record(reply);
  const version = Number(text);
  const stored = reply
    ? { state: liveState(user), id, user, version, seen: version, readAt: monotonicNow(), fields }
    : await session.sessions.find(id);
  if (stored?.user !== user) throw noSession();
  session.stored = sent === fields ? stored : { ...stored, fields, isBehind: true };
  session.graceUntil = 0;
  return deadline - began;
}

/** Creates a session with the request's data. @param {Session} session @param {string} user
 * @param {string} id @param {string} [standIn] as for `put` */
async function create(session, user, id, standIn) {
  const leftMs = await put(session, user, id, metaOption(session), standIn);
  await outlastCookie(session, leftMs);
  await session.commit(); // This commit writes only if the session already existed with other data.
}

/**
 * Migrates a session from another library, unless it has already migrated.
 * @param {Session} session @param {string} user @param {string} id @param {number} authAt
 */
function takeOver(session, user, id, authAt) {
  return put(session, user, id, ['AUTHAT', authAt]).then(() => outlastCookie(session))
    .catch(unless('NOSESSION', 'VERCONFLICT'));
}

/**
 * Builds the command that replaces the session's id.
 * @param {Session} session @param {string} id @param {Details} details @returns {Command}
 */
function rotation(session, id, { user = '', isShared }) {
  const { sessions, scope, stored } = session;
  // A session that has survived the request's own revocation needs no age. The age would let a twin
  // refuse this login, by ending the other devices too.
  const isSpared = user === stored.user && revokedAt(scope, sessions.namespace, user) > 0;
  const login = isSpared ? undefined : loginOf(session, user);
  return (words) => {
    const send = (/** @type {boolean} */ noReuse) => sessions.issue('ROTATE',
      [tokenOf(stored.id), 'TO', id, ...(noReuse ? ['NOREUSE'] : []), ...words], login);
    return isShared ? send(true) : sessions.overlapOptions.use(send);
  };
}

/**
 * Saves the changes, the user and the id in one command.
 * @param {Session} session @param {typeof Change[keyof Change]} change @param {Details} details
 */
async function update(session, change, details = {}) {
  const { sessions, stored: old } = session;
  const { user = old.user, id = old.id, options = [], alsoHidden = [] } = details;
  const isRotation = change === Change.LOGIN || change === Change.RENEWAL;
  const endsOldIds = change === Change.LOGIN || change === Change.LOGOUT;
  const fields = encode(session.data, old.fields);
  const gained = secondsOf(sessions, session.data) - secondsOf(sessions, session.storedData());
  const words = [
    ...(change === Change.LOGIN ? ['USER', user] : []),
    ...(change === Change.LOGOUT ? ['LOGOUT'] : []),
    ...options,
    ...lifetimeOptions(session, user, endsOldIds || gained !== 0),
    ...(isRotation || session.lacksMeta ? metaOption(session) : []),
  ];
  if (change !== Change.SAVE) await sessions.retire?.(old.id);
  const began = realNow();
  const newestIn = (/** @type {Stored} */ base) => (!isRotation && base.newest) || tagOf(id);
  /** @type {Plan} */
  const plan = (base) => {
    const sent = session.missed.applyTo(user, fields, old.fields);
    const names = changedNames(old.fields, sent);
    // A login replaces the lifetime, which the request may have read from Python's fields.
    const lifetimes = change === Change.LOGIN ? [LIFETIME, ...PYTHON_LIFETIME] : [];
    const changes = [...new Set([...names, ...lifetimes])].map((name) => [name, sent.get(name)]);
    if (isRotation) changes.push([NEWEST, tagOf(id)]);
    const { graceUntil } = session;
    const kept = graceUntil ? nextUndo(base, [...names, ...alsoHidden], newestIn(base), graceUntil)
      : base.undo;
    return { changes, undo: endsOldIds ? undefined : kept, isCorrected: sent !== fields };
  };
  const rotate = isRotation && rotation(session, id, details);
  // Only a user's session can have been updated, and a logout must be able to remove any field.
  const keepsUpdates = user !== '' && old.user !== '';
  /** @type {Command} */
  const command = (more) => sessions.withSeen(keepsUpdates ? old.seen : undefined, (seen) => (
    rotate ? rotate([...words, ...more, ...seen])
      : session.send('SET', [...words, ...more], seen)));
  const { reply, undo, isCorrected } = await writeWithUndo(session, command, plan, keepsUpdates)
    .catch((error) => (isRotation ? recover(session, id, error) : Promise.reject(error)));
  const { version, handle, deadline = began } = isRotation ? record(reply)
    : { version: reply, handle: change === Change.SAVE ? old.handle : undefined };
  const unconfirmedId = isRotation ? undefined : old.unconfirmedId;
  // A logout also invalidates a replaced session id that was still in its grace period.
  const staleState = endsOldIds ? State.ENDED : State.SUPERSEDED;
  session.stored = {
    state: session.isStale && !isRotation ? staleState : liveState(user, unconfirmedId),
    id, user, handle, fields, undo, unconfirmedId,
    version: Number(version),
    seen: old.seen,
    readAt: isRotation ? monotonicNow() : old.readAt,
    newest: newestIn(old),
    isBehind: old.isBehind || isCorrected || Number(version) > old.version + 1,
  };
  session.lacksMeta = false;
  if (endsOldIds) session.graceUntil = 0;
  if (user && (endsOldIds || gained > 0)) await outlastCookie(session, deadline - began);
}

/**
 * Writes the changes together with the UNDO field, which keeps values from before an id renewal.
 * `updateAllDevices` may change that field too, and SEEN would then leave it out. So the write
 * checks the session version. After too many conflicts, it writes unconditionally.
 * @param {Session} session @param {Command} command @param {Plan} plan
 * @param {boolean} keepsUpdates whether the command has the option SEEN
 */
async function writeWithUndo(session, command, plan, keepsUpdates) {
  let base = session.stored;
  for (let triesLeft = UNDO_CONFLICTS_MAX; ; triesLeft--) {
    const planned = plan(base);
    const { changes, undo } = planned;
    const isChanged = undo !== base.undo;
    const words = changeOptions(isChanged ? [...changes, [UNDO, undo]] : changes);
    if (!isChanged || !keepsUpdates || triesLeft <= 0) {
      return { ...planned, reply: await write(session, command, words) };
    }
    const reply = !base.isBehind && await command([...words, 'IFVER', base.version])
      .catch((error) => (hasCode(error, 'VERCONFLICT') ? undefined : failWrite(session, error)));
    if (reply) return { ...planned, reply };
    const found = await session.catchUp();
    if (found) base = found;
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

/** @param {Session} session @param {unknown} cause @returns {Promise<never>} */
async function failWrite(session, cause) {
  if (!hasCode(cause, 'NOSESSION', 'VERCONFLICT', 'REPLACED')) throw cause;
  await session.noteEnded().catch(() => {}); // The write has failed for certain in any case.
  throw noSession({ cause });
}

/**
 * Recovers the new id for the browser if a command failed after taking effect, as with NOREPLICAS.
 * @param {Session} session @param {string} id @param {unknown} error @returns {Promise<never>}
 */
async function recover(session, id, error) {
  if (!hasCode(error, ...REFUSALS) && !session.sessions.overlapOptions.isRefusal(error)) {
    const state = session.isStale ? session.stored.state : State.UNKNOWN;
    const unconfirmed = () => ({ ...session.stored, state, unconfirmedId: id });
    session.stored = await session.sessions.find(id).catch(unconfirmed) ?? session.stored;
  }
  throw error;
}

/**
 * Deletes the values kept for replaced session ids (UNDO) once their grace period is over. If a
 * concurrent renewal changes the version, the deletion fails and a later write tries again.
 * @param {Session} session
 */
async function dropExpiredUndo(session) {
  const { undo, version } = session.stored;
  if (!undo || liveUndo(undo).length) return;
  await session.send('SET', ['IFVER', version, 'DEL', 1, UNDO]).catch(() => {});
}

/**
 * Finds out whether another request has renewed the id.
 * @param {Session} session @returns the fields of MARKS, unless the id is no longer valid
 */
async function checkNewest(session) {
  const { fields } = await session.sessions.peek(session.id, ...counted('FIELDS', MARKS));
  const marks = fields ? fieldsOf(fields) : undefined;
  if (!marks || isSuperseded(marks, session.id)) session.stored.state = State.SUPERSEDED;
  return marks;
}

/** @param {Session} session */
function metaOption(session) {
  const meta = Object.entries(session.meta()).filter(([, value]) => value);
  return counted('META', /** @type {string[][]} */ (meta));
}

/** The cookie's lifetime, or 0 if it has none. @param {Sessions} sessions @param {Data} data */
const secondsOf = (sessions, data) => Math.min(sessions.lifetime?.(data) ?? 0, SECONDS_MAX);

/** @param {Sessions} sessions @param {Data} data */
const idleOption = (sessions, data) => option('IDLE', secondsOf(sessions, data) || undefined);

/**
 * Builds the timeout options. An anonymous session gets the longest absolute timeout, because a
 * read-only request can extend its cookie but not that timeout.
 * @param {Session} session @param {string} user @param {boolean} withIdle
 */
function lifetimeOptions(session, user, withIdle) {
  const seconds = secondsOf(session.sessions, session.data);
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
  const seconds = secondsOf(session.sessions, session.data);
  if (!seconds || leftMs >= seconds * 1000) return;
  // Without NOTOUCH, this would count as a new session's first read.
  const times = () => session.sessions.peek(session.id, 'NODATA', 'NOTOUCH');
  const isCut = (/** @type {any} */ { deadline, seen }) => deadline - seen < seconds * 1000 - 999;
  const found = await times();
  if (!isCut(found)) return;
  if (session.user) {
    const age = Math.ceil((found.seen - Math.max(found.created, found.auth_at)) / 1000);
    await write(session, (words) => session.send('SET', words),
      ['ABS', Math.min(age + seconds, SECONDS_MAX)]);
    if (!isCut(await times())) return;
  }
  session.sessions.warnOfPreset(seconds);
}

module.exports = {
  Change, checkNewest, create, dropExpiredUndo, failWrite, idleOption, takeOver, update,
};
