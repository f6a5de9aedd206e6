// express-session finds changes by hashing the whole session, up to five times in a request. That
// would parse every value, although the store knows whether anything has changed. It decides:
//
//   isModified = originalId !== session.id || originalHash !== hash(session)
//   at `end`:        isModified ? session.save() : store.touch()
//   at `writeHead`:  sets the cookie if rolling || (session.cookie.expires != null && isModified)
//
// `seemModified` makes the comparison of the ids true, so the hashes are never compared. The other
// two functions correct the two decisions. test/page-cost.test.js compares the results with those
// of express-session's own store.
'use strict';

/** @import { Callback } from '../answer' */
/** @import { Ids } from './ids' */

const NOTHING_TO_HASH = { value: () => '' };

/**
 * Spoils the `originalId` and `originalHash` that express-session is about to take.
 * @param {Ids} ids @param {string} id
 * @param {object} data what `get` has returned. The application gets a copy, without `toJSON`.
 */
function seemModified(ids, id, data) {
  ids.showFirst(Object(id)); // A String object, which equals no string.
  Object.defineProperty(data, 'toJSON', NOTHING_TO_HASH);
}

/**
 * Runs express-session's `end`, and turns its `session.save`, which hashes, into a call of the
 * store. An application may watch the store's methods, so it is the usual one.
 * @param {any} req @param {'set' | 'touch'} method @param {() => unknown} end
 */
function endWith(req, method, end) {
  const { session, sessionStore: store } = req;
  const { save } = session;
  const callStore = (/** @type {Callback} */ callback) => (
    store[method](req.sessionID, session, callback));
  Reflect.set(session, 'save', callStore); // This does not throw if the session is frozen.
  try {
    return end();
  } finally {
    Reflect.set(session, 'save', save);
  }
}

/**
 * Runs express-session's `writeHead` for an unmodified session, which gets its cookie only under
 * `rolling`. The store cannot read that option, so it shows a cookie without `expires` instead.
 * Only the first look at `session.cookie` gets that copy. It is the one for the decision, or under
 * `rolling` the one for `secure`. The cookie's header and other middleware need the real cookie.
 * @param {any} session @param {() => unknown} writeHead
 */
function writeHeadUnmodified(session, writeHead) {
  const { cookie } = session;
  if (!cookie?.expires) return writeHead();
  const restore = () => (
    Reflect.defineProperty(session, 'cookie', { value: cookie, writable: true }));
  const firstLook = () => {
    restore();
    return { ...cookie, expires: null };
  };
  Reflect.defineProperty(session, 'cookie', { get: firstLook });
  try {
    return writeHead();
  } finally {
    restore();
  }
}

module.exports = { endWith, seemModified, writeHeadUnmodified };
