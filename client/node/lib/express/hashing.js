// express-session finds changes by hashing the whole session, up to five times in a request. That
// would parse every value, although the store knows which keys have changed. So for a page that has
// found its cookie's session, this module keeps express-session from hashing. It decides like this:
//
//   isModified = originalId !== session.id || originalHash !== hash(session)
//   at `end`:        calls `session.save` if isModified, and otherwise the store's `touch`
//   at `writeHead`:  sets the cookie if rolling || (session.cookie.expires != null && isModified)
//
// The store makes the first comparison true, which skips the second, and corrects both results.
'use strict';
const { changedNames } = require('../core/fields');
const { keysChangedSince } = require('./data');

/** @import { Callback } from '../answer' */
/** @import { Data } from '../core/fields' */
/** @import { Exchange } from './exchange' */

const NOTHING_TO_HASH = { value: () => '' };

/**
 * Call it when express-session has loaded a page's session.
 * @param {Exchange} exchange @param {Data} data what `get` has returned, which it hashes next
 */
function stopHashing(exchange, data) {
  if (Object.hasOwn(data, 'toJSON')) return;
  Object.defineProperty(data, 'toJSON', NOTHING_TO_HASH);
  exchange.ids.showFirst(Object(exchange.core.id)); // A String object, which equals no string.
  exchange.loadedFields = exchange.core.stored.fields;
}

/**
 * Runs express-session's `end` without its `save`, which hashes the session. The store gets the
 * usual call, because an application may have replaced its `touch`.
 * @param {Exchange} exchange has saved all changes @param {() => unknown} end
 */
function endWithoutSaving(exchange, end) {
  const { ids, loadedFields, req } = exchange;
  const { session, sessionStore: store } = req;
  const { save } = session;
  Reflect.set(session, 'save', (/** @type {Callback} */ callback) => {
    const id = req.sessionID;
    const isUnchanged = loadedFields && id === ids.original && !isModified(exchange);
    if (isUnchanged) store.touch(id, session, callback);
    else store.set(id, session, callback);
  });
  try {
    return end();
  } finally {
    Reflect.set(session, 'save', save);
  }
}

/** @param {string} key */
const isData = (key) => key !== 'cookie';

/** Whether the data differ from those that were loaded. @param {Exchange} exchange */
function isModified({ core, loadedFields = new Map(), savedFields, req, site }) {
  if (!site.ending?.isSaved) return keysChangedSince(loadedFields, req.session).some(isData);
  const { fields } = core.stored;
  if (fields === savedFields) return true;
  return fields !== loadedFields && changedNames(loadedFields, fields).some(isData);
}

/**
 * Call it right before express-session decides about the cookie of the loaded id. For an unmodified
 * session, its first look at `session.cookie` finds no `expires`. Under `rolling`, it is for
 * `secure` instead.
 * @param {Exchange} exchange @returns {(() => void) | undefined} undoes that
 */
function hideExpiryIfUnmodified(exchange) {
  const { session } = exchange.req;
  const { cookie } = session;
  if (!cookie?.expires || isModified(exchange)) return undefined;
  const restore = () => {
    Reflect.defineProperty(session, 'cookie', { value: cookie, writable: true });
  };
  Reflect.defineProperty(session, 'cookie', {
    get() {
      restore();
      return { secure: cookie.secure };
    },
  });
  return restore;
}

module.exports = { endWithoutSaving, hideExpiryIfUnmodified, stopHashing };
