// The drop-in store's save. The frameworks call `set` for logins, logouts and ordinary changes
// alike, so `classifySave` first decides which one is meant. Each kind is one SESSION.SAVE, but
// `logIn` sends a second if the server refuses the first.
//
// A save of a session that was read names its handle (IFHANDLE). CREATE has none to name, nor has a
// save after a read that found nothing. Suppose that this request reads the session, another one
// logs out, and this one then saves. The logout has ended the session or given it a new handle, so
// the server refuses the save. `saveSession` drops it, by the rule "what has ended stays ended",
// and `set` reports success. Only `compareAndSet` in store.js can fail then, for @fastify/session.
//
// If the reply to a save is lost, `Commands.call` sends the same command again. Most saves keep the
// handle, even a visitor's login, so the repeat just writes the same values. END_LOGIN and RESTART
// change it. The server computes the new handle from the old one, and so recognizes their repeat:
// it reports success if the session has that handle, and the command's user and data.
//
// If no reply ever arrives, `set` fails, and the save may or may not have taken effect. The
// framework sets its cookie as after any failed save, with the id that it has chosen. The next
// request finds whatever the server has under that id: the new data, the old data or no session.
'use strict';
const { droppedLogin } = require('../core/auth-age');
const { ACTING_AS, ifChanged, metaOption } = require('../core/meta');
const { Reason } = require('../core/reasons');
const { invariant } = require('../invariant');
const { hasCode, isRefusedLogin } = require('../link');
const { metaOfLogin, ownerOf } = require('./owner');
const {
  METADATA, changesTo, emptyRead, overwriteWith, recordSave, userOption,
} = require('./records');

/** @import { Fields } from '../core/fields' */
/** @import { Identity } from '../core/impersonator' */
/** @import { Arg } from '../link' */
/** @import { Read } from './records' */
/** @import { RequestState } from './request-state' */

/**
 * @typedef {object} Write What the framework has asked the store to save.
 * @property {any} session the framework's object
 * @property {Fields} fields its data when the save began
 * @property {number} idle
 * @property {() => import('../../core').Meta} meta describes the device
 * @property {() => Promise<string>} findLabel
 * @property {boolean} [isCopy] whether the data are a copy of the loaded session object
 * @property {boolean} [restarts] whether the session was regenerated in `@fastify/session`
 * @property {boolean} [isOwn] whether the write targets the request's own session
 */

/**
 * @typedef {object} Save A write, with what is known about its session.
 * @property {RequestState} request
 * @property {string} id
 * @property {Write} write
 * @property {string} user the session's owner according to the new data, or empty
 * @property {string} [actingAs] whom he impersonates according to them
 * @property {unknown} [marker] the value of the impersonator's key
 * @property {Identity} previous the login that the save continues or replaces
 * @property {boolean} isLogin whether Passport or `beginLogin` has announced a login
 * @property {Read | undefined} read what the caller has read under this id, if anything
 * @property {Read} base the session that the write changes
 * @property {boolean} hasBegunLogin whether the request has called `beginLogin`
 */

const SaveKind = Object.freeze({
  /** Nothing was read under this id. The data become its whole session. */
  CREATE: 'create',
  /** The user stays the same. Only the changed keys are sent. */
  MERGE: 'merge',
  /** An anonymous session gets its user. */
  LOGIN: 'login',
  /** A logout, or a login as another user. The data replace those of the ended login. */
  END_LOGIN: 'end login',
  /** A copy of an anonymous session overwrites it. */
  REPLACE: 'replace',
  /** @fastify/session's `regenerate` ends the session, and starts a new one under the same id. */
  RESTART: 'restart',
});
/** @typedef {typeof SaveKind[keyof SaveKind]} Kind */

/**
 * @param {Save} save
 * @param {string} userInBase the user that the data named before. It differs from `base.user` in a
 *   session that was stored without the option `user`.
 * @returns {Kind}
 */
function classifySave({ request, read, base, user, write }, userInBase) {
  if (!read) return SaveKind.CREATE;
  if (write.restarts) return SaveKind.RESTART;
  const changesUser = request.records.hasUser && user !== base.user && user !== userInBase;
  if (changesUser) return base.user ? SaveKind.END_LOGIN : SaveKind.LOGIN;
  if (write.isCopy && !base.user) return SaveKind.REPLACE;
  return SaveKind.MERGE;
}

/**
 * Saves a session.
 * @param {RequestState} request @param {string} id @param {Read | undefined} read
 * @param {Write} write
 * @returns {Promise<Read | undefined>} the new snapshot, or undefined if the save was dropped
 */
async function saveSession(request, id, read, write) {
  const { records } = request;
  const owner = await ownerOf(request, read, write);
  const { user, actingAs } = owner;
  if (actingAs && user !== owner.previous.user) return refuseImpersonation(request, read, write);
  const hasBegunLogin = request.hasBegunLogin && !actingAs;
  // After `beginLogin`, a login that another service has ended is no obstacle to the next one.
  if (hasBegunLogin && read?.user) read.isRevoked = await request.hasEnded(read);
  const base = baseFor(id, read, user, write);
  const save = { ...owner, request, id, write, read, base, hasBegunLogin };

  if (mayCopyLogin(save)) {
    const undoesLogout = await request.continuesEndedLogin(base, user, write);
    if (undoesLogout) return dropLogin(save);
  }

  // The data may have named this user all along, although the server has recorded none.
  let userInBase = base.user;
  if (user !== base.user && !write.restarts) userInBase = await records.userOf(base.fields);
  const kind = classifySave(save, userInBase);
  let handle;
  try {
    handle = await send(kind, save);
  } catch (error) {
    if (!hasCode(error, 'REVOKED') || !continuesLogin(save)) throw error;
    return undefined; // core/auth-age.js has logged the refusal.
  }
  if (!handle) return dropRefused(kind, save);
  if (user && setsUser(kind, save)) await request.explainLeft(user);
  return snapshotAfter(kind, save, handle);
}

/**
 * Saves a session of @fastify/session, which sets no cookie after a failed save. So if a login is
 * refused after `regenerate`, no browser has the login that the new generation has kept, as it does
 * in @fastify/passport. That login ends, but the generation stays, so the request can try again.
 * @type {typeof saveSession}
 */
async function saveGeneration(request, id, read, write) {
  try {
    return await saveSession(request, id, read, write);
  } catch (error) {
    if (isRefusedLogin(error) && read?.isNew && read.user && !write.restarts) {
      const session = { cookie: write.session.cookie, [METADATA]: write.session[METADATA] };
      const fields = request.records.encode(session, id);
      await saveSession(request, id, read, { ...write, session, fields });
    }
    throw error;
  }
}

/**
 * Fails a save that names an impersonator who does not own the session. The application may have
 * logged the customer in, and named him only afterwards, so that login ends.
 * @param {RequestState} request @param {Read | undefined} read @param {Write} write
 * @returns {Promise<never>}
 */
async function refuseImpersonation({ records }, read, write) {
  if (read?.user && write.isOwn) await records.destroy(read.id, Reason.FALSE_IMPERSONATOR);
  throw records.impersonator.refusal();
}

/**
 * Returns the session that a write changes. A request that has revoked its own session, and then
 * regenerates it or saves another user or none, begins with an empty one.
 * @param {string} id @param {Read | undefined} read @param {string} user @param {Write} write
 */
function baseFor(id, read, user, write) {
  if (!read || (read.isRevoked && (write.restarts || user !== read.user))) return emptyRead(id);
  return read;
}

/**
 * Whether the save could log a user in who has only been copied from other data. After
 * `beginLogin`, the application has checked a credential instead.
 * @param {Save} save
 */
function mayCopyLogin({ base, user, hasBegunLogin }) {
  return !hasBegunLogin && (!base.handle || base.isNew || user !== base.user);
}

/**
 * Whether the save only renews the request's login. After a revocation, it is a late write.
 * @param {Save} save
 */
function continuesLogin({ user, previous, isLogin, hasBegunLogin }) {
  return user === previous.user && !isLogin && !hasBegunLogin;
}

/**
 * @param {Kind} kind @param {Save} save
 * @returns {Promise<string | undefined>} the session's handle, or undefined if the server has
 *   refused the save, because the session that the request read has ended
 */
function send(kind, save) {
  switch (kind) {
    case SaveKind.CREATE: return create(save);
    case SaveKind.MERGE: return merge(save);
    case SaveKind.LOGIN: return logIn(save);
    case SaveKind.END_LOGIN: return endLogin(save);
    case SaveKind.REPLACE: return replace(save);
    case SaveKind.RESTART: return restart(save);
  }
}

/** @param {Save} save */
async function create(save) {
  const { request, id, base, write } = save;
  const options = [...await loginOptions(save), ...overwriteWith(base, fieldsOfLogin(save))];
  // The application has chosen this id, so it may still have a connect-redis key.
  if (!write.isOwn) await request.records.oldKeys?.delete(id);
  return sendLogin(save, options);
}

/** @param {Save} save */
function merge(save) {
  return sendData(save, changesTo(save.base, fieldsOfSameLogin(save)));
}

/** @param {Save} save */
function replace(save) {
  return sendData(save, overwriteWith(save.base, fieldsOfSameLogin(save)));
}

/** @param {Save} save */
async function logIn(save) {
  const { base, user, write } = save;
  invariant(user && !base.user, 'a login gives a user to an anonymous session');
  const fields = fieldsOfLogin(save);
  const options = await loginOptions(save);
  if (!write.isCopy) {
    const handle = await sendLogin(save, [...options, ...changesTo(base, fields)]);
    if (handle) return handle;
    // Another request may have logged another user in to this session. The server refuses to merge
    // two users' data, but lets this login replace them.
  }
  return sendLogin(save, [...options, ...overwriteWith(base, fields)]);
}

/** @param {Save} save */
async function endLogin(save) {
  const { request, id, base } = save;
  invariant(base.user, 'only a logged-in session has a login to end');
  // The request may log the same user in, now or later, with data that it has copied.
  const current = await request.fetchConcurrentChanges(base);
  if (current) await request.prepareToLeave(base);
  const options = [...await loginOptions(save), ...overwriteWith(base, fieldsOfLogin(save))];
  // An old worker must not find the ended login under its connect-redis key.
  if (request.records.hasUser) await request.records.oldKeys?.delete(id);
  return sendLogin(save, options);
}

/** @param {Save} save */
async function restart(save) {
  const { base } = save;
  if (base.user) return endLogin(save);
  const options = await loginOptions(save);
  return sendLogin(save, [...options, ...overwriteWith(base, fieldsOfLogin(save))]);
}

/** The fields for a new login, which copies all of them. @param {Save} save */
function fieldsOfLogin({ request, user, write }) {
  return request.concurrent.applyConcurrentChanges(user, write.fields);
}

/** The fields for a session that keeps its login. @param {Save} save */
function fieldsOfSameLogin({ request, base, user, write }) {
  return request.concurrent.applyConcurrentChanges(user, write.fields, base.fields);
}

/** Builds the options that tell the server who is logged in from now on. @param {Save} save */
async function loginOptions(save) {
  const { request, base, user, write } = save;
  /** @type {Arg[]} */
  const options = [];
  // With RESTART, the strict-login policy also accepts a login on a session that this request has
  // created. That is safe because no browser has seen its id.
  if (write.restarts || base.isNew) options.push('RESTART');
  // Without the option `user`, a restart may be a logout too. Only LOGOUT works on a full disk.
  if (request.records.hasUser || (write.restarts && !base.user)) options.push(...userOption(user));
  return [...options, ...metaOption(user ? write.meta() : {}, await metaOfLogin(save))];
}

/**
 * The version after which the server protects updated fields from this save, by the rule "an update
 * of all sessions stays". A change of the user writes all fields, whether or not they were updated.
 * @param {Save} save
 */
const seenVersion = ({ base, user }) => (user && user === base.user ? base.seen : undefined);

/** Sends a save that leaves the user as it is. @param {Save} save @param {Arg[]} options */
function sendData(save, options) {
  const { request, id, base, actingAs = '', write } = save;
  const meta = metaOption({}, { [ACTING_AS]: ifChanged(base.actingAs, actingAs) });
  return request.records.save(id, write.idle, [...options, ...meta], { seen: seenVersion(save) });
}

/**
 * Sends a save that sets the user. A login carries its request's age, by the rule "a revocation
 * refuses earlier logins".
 * @param {Save} save @param {Arg[]} options
 */
function sendLogin(save, options) {
  const { request: { records, scope }, id, user, write } = save;
  const login = user && scope ? { user, scope } : undefined;
  return records.save(id, write.idle, options, { login, seen: seenVersion(save) });
}

/** @param {Kind} kind @param {Save} save */
function setsUser(kind, { request }) {
  return request.records.hasUser && kind !== SaveKind.MERGE && kind !== SaveKind.REPLACE;
}

/** Drops a save, with a warning if it would have logged a user in. @param {Save} save */
function dropLogin({ request, user }) {
  if (user) request.records.sessions.warn(droppedLogin());
  return undefined;
}

/** Drops a save that the server has refused. @param {Kind} kind @param {Save} save */
function dropRefused(kind, save) {
  if (setsUser(kind, save) || save.hasBegunLogin) dropLogin(save);
  return undefined;
}

/**
 * Updates the caller's snapshot.
 * @param {Kind} kind @param {Save} save @param {string} handle @returns {Read}
 */
function snapshotAfter(kind, save, handle) {
  const { read, base, user, write } = save;
  // Without a read, an id that the application has passed to `set` may be known to a browser.
  const hasCreated = !base.handle && (Boolean(read) || write.isOwn);
  return Object.assign(recordSave(read ?? base, write.fields), {
    handle,
    user: setsUser(kind, save) ? user : base.user,
    actingAs: save.actingAs,
    marker: save.marker,
    isNew: base.isNew || write.restarts || hasCreated,
    isRevoked: false,
    seen: handle === base.handle ? base.seen : 0, // A new handle has had no earlier updates.
  });
}

module.exports = { saveGeneration, saveSession };
