// express-session uses `save` for logins, logouts and ordinary changes alike. `classifySave` works
// out which one is meant, and `write` calls the matching method of the core's session. A request's
// own saves begin at `writeForRequest`, which also handles their failures.
'use strict';
const { droppedLogin } = require('../core/auth-age');
const { shownUserOf } = require('../core/impersonator');
const { Reason } = require('../core/reasons');
const { noCookie } = require('../headers');
const { hasCode, noSession, unless } = require('../link');
const { withdrawCookie } = require('./cookie');
const { isEmpty, isExpired } = require('./data');
const { isMarked } = require('./passive');
const { canSetCookie } = require('./response');

/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @import { RequestState } from './request-state' */

/** What Passport or the application has announced. */
const Announced = Object.freeze({
  LOGIN: 'login',
  /** A login that has waited for this save. Any impersonator's key was written after it. */
  DELAYED_LOGIN: 'delayed login',
  REAUTH: 'reauth',
});

const SaveKind = Object.freeze({
  /** The user stays the same. The changed keys are stored, in a new session if there is none. */
  MERGE: 'merge',
  /** The data name a new user, or Passport has logged the same user in again. */
  LOGIN: 'login',
  /** The application has called `store.reauth`. */
  REAUTH: 'reauth',
  /** The session's owner begins to act as another user, or returns to himself. */
  IMPERSONATE: 'impersonate',
  /** The data no longer name a user. The session goes on anonymously. */
  END_LOGIN: 'end login',
  /** The cookie has expired, or a logout has left no data. The session ends. */
  LOG_OUT: 'log out',
});

/** Where the data of a write come from. */
const DataSource = Object.freeze({
  /** They continue the stored session, or begin the request's first one. */
  STORED: 'stored',
  /** `regenerate` has emptied the session since the last write. */
  REGENERATED: 'regenerated',
});

/**
 * @typedef {object} Write
 * @property {Data} data
 * @property {string} user the session's owner according to the data
 * @property {string} [actingAs] whom he impersonates according to them
 * @property {boolean} [hasLoggedIn] whether a password login has ended an impersonation
 * @property {string} [id] the new session id for the browser, required to create a session or log
 *   in
 * @property {typeof Announced[keyof Announced]} [event]
 * @property {typeof DataSource[keyof DataSource]} [dataSource]
 * @property {boolean} [hadUser] whether the request was logged in at any time
 * @property {boolean} [isImplicit] whether this is the automatic save at the end of the response
 * @property {boolean} [endsCopies] whether only `endOtherDevices` has asked for `id`
 * @property {boolean} [isDiscarded] whether the session can be deleted after a logout
 * @property {boolean} [mayDeriveId] whether a login may use its derived id in place of `id`, which
 *   the application has not read yet
 */

/**
 * Whether a save by the session's owner begins or ends an impersonation. Passport's login may be
 * the application's way to do either.
 * @param {Session} session @param {Write} wanted
 */
function switchesShownUser(session, { actingAs = '', event, hasLoggedIn }) {
  if (hasLoggedIn) return false;
  return actingAs !== session.actingAs || Boolean(actingAs && event);
}

/** @param {Session} session @param {Write} wanted */
function classifySave(session, wanted) {
  const { data, user, event, isDiscarded } = wanted;
  if (isExpired(data) || isDiscarded) return SaveKind.LOG_OUT;
  if (user !== session.user) return user ? SaveKind.LOGIN : SaveKind.END_LOGIN;
  if (switchesShownUser(session, wanted)) return SaveKind.IMPERSONATE;
  if (!user || !event) return SaveKind.MERGE;
  return event === Announced.REAUTH ? SaveKind.REAUTH : SaveKind.LOGIN;
}

/**
 * Stores the data. Fails with NOSESSION if another request has ended the session or its login.
 * @param {import('./store').Site} site @param {Session} session @param {Write} wanted
 * @returns {Promise<unknown>}
 */
async function write(site, session, wanted) {
  if (wanted.actingAs && wanted.user !== session.user) {
    // The application may have logged the customer in, and named the impersonator only afterwards.
    if (session.user) await endFalseImpersonation(session);
    throw site.impersonator.refusal();
  }
  const newId = wanted.id === session.id ? undefined : wanted.id;
  session.data = wanted.data;
  switch (classifySave(session, wanted)) {
    case SaveKind.MERGE:
      return merge(session, wanted, newId);
    case SaveKind.LOGIN:
      return session.login(wanted.user, loginId(wanted, newId));
    case SaveKind.REAUTH:
      return session.reauth(loginId(wanted, newId));
    case SaveKind.IMPERSONATE:
      return session.impersonate(shownUserOf(wanted), loginId(wanted, newId));
    case SaveKind.END_LOGIN:
      await session.removeUser();
      return merge(session, wanted, newId);
    case SaveKind.LOG_OUT:
      return session.logOut();
  }
}

/** Ends a session whose data name an impersonator who does not own it. @param {Session} session */
async function endFalseImpersonation(session) {
  const { id, sessions, user } = session;
  await session.discard();
  session.data = {};
  if (user) await sessions.explain(id, Reason.FALSE_IMPERSONATOR);
}

/**
 * Returns the id that a login must store, or undefined if the login may choose it.
 * @param {Write} wanted @param {string | undefined} newId undefined if no cookie can be set
 */
function loginId({ mayDeriveId }, newId) {
  if (!newId) throw noCookie('a login');
  return mayDeriveId ? undefined : newId;
}

/** @param {Session} session @param {Write} wanted @param {string | undefined} newId */
function merge(session, wanted, newId) {
  if (wanted.dataSource === DataSource.REGENERATED && session.hasEnded) {
    return saveAfterEnd(session, wanted, newId);
  }
  return storeData(session, wanted, newId);
}

/**
 * Saves the data of `regenerate` after another request has ended the session.
 * @param {Session} session @param {Write} wanted @param {string | undefined} newId
 */
async function saveAfterEnd(session, wanted, newId) {
  // Suppose that this request reads Ana's session, another request logs her out, and this one calls
  // `regenerate` and copies her user back. Storing that would undo the logout.
  if (wanted.user) {
    session.sessions.warn(droppedLogin());
    throw noSession();
  }
  // If this request has logged out, the data may live on under a newer id, and must go too.
  if (wanted.hadUser) await session.logOut();
  else session.abandon();
  return storeData(session, wanted, newId);
}

/** @param {Session} session @param {Write} wanted @param {string | undefined} newId */
function storeData(session, { data, endsCopies, isImplicit }, newId) {
  if (newId && endsCopies) return session.endCopies(newId);
  if (newId) return session.renew(newId); // This creates the session if there is none.
  if (session.id) return session.commit();
  const mayStayUnstored = isImplicit || isEmpty(data) || session.isRefused;
  if (!mayStayUnstored) throw noCookie('a new session');
  return undefined;
}

/**
 * Gives the session a new id, and stores none of the request's changes.
 * @param {Session} session @param {string} [id]
 */
async function renewAsStored(session, id) {
  session.data = session.storedData();
  await session.renew(id).catch(unless('NOSESSION'));
}

/**
 * Stores the data of a request's own session.
 * @param {RequestState} state @param {Write} wanted
 */
async function writeForRequest(state, wanted) {
  const { core } = state;
  const mustTouch = needsTouch(state, wanted);
  try {
    await write(state.site, core, wanted);
    if (mustTouch && core.id) await core.touch();
  } catch (error) {
    if (!wanted.endsCopies) await rescueSentId(state, core, wanted.id);
    if (!isDroppedSilently(wanted, error)) throw error;
  } finally {
    // The id may have stayed, although the application has written the headers with the new one.
    if (wanted.endsCopies && wanted.id && !core.cookie.includes(wanted.id)) {
      withdrawCookie(state.res, wanted.id);
    }
  }
}

/**
 * Whether the application's `save` would send nothing. It then touches the session, which keeps a
 * socket's session alive and detects a logout.
 * @param {RequestState} state @param {Write} wanted
 */
function needsTouch({ core, req, res }, { data, id, isImplicit }) {
  if (isImplicit || id || isMarked(req)) return false;
  const isAnonymousPage = !core.user && canSetCookie(req, res);
  return !isAnonymousPage && !core.changedKeys(data).length;
}

/**
 * Keeps the browser's session when a write has failed after the application wrote the headers.
 * They contain the write's new id, which opens no session.
 * @param {RequestState} state @param {Session} core @param {string | undefined} id the new id
 */
async function rescueSentId(state, core, id) {
  const isSentInVain = core.id && id && id === state.ids.sent && id !== core.id;
  if (!isSentInVain) return;
  const areHeadersBuffered = state.res?._headerSent === false;
  if (areHeadersBuffered) state.res.destroy(); // The browser keeps its old id.
  else await renewAsStored(state.core, id);
}

/**
 * Whether a failed write is dropped without an error. Suppose that this request changes the data,
 * another request logs out, and the response then ends. By the rule "what has ended stays ended",
 * the automatic save is dropped, and the page is sent all the same.
 * @param {Partial<Write>} wanted @param {unknown} error
 */
function isDroppedSilently({ id, endsCopies, isImplicit, dataSource }, error) {
  const needsId = id && !endsCopies;
  return isImplicit && !needsId && dataSource === DataSource.STORED && hasCode(error, 'NOSESSION');
}

module.exports = {
  Announced, DataSource, endFalseImpersonation, isDroppedSilently, renewAsStored, write,
  writeForRequest,
};
