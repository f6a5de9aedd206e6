// Wraps a session in the interface of @fastify/session: data are exposed as properties, and methods
// also accept callbacks. Assignments that cannot be stored throw, even outside of strict mode.
'use strict';
const { answer } = require('../answer');
const { PublicSession } = require('./session');

/** @import { Callback } from '../answer' */

const SESSION = Symbol('session');

/** @param {(session: PublicSession, ...args: any[]) => Promise<unknown>} call */
const withCallback = (call) => (
  /** @type {PublicSession} */ session, /** @type {any[]} */ ...args) => {
  let callback;
  if (typeof args.at(-1) === 'function') callback = args.pop();
  return answer(call(session, ...args), callback);
};

/** @type {Record<string | symbol, (session: PublicSession, ...args: any[]) => unknown>} */
const CALLS = Object.assign(Object.create(null), {
  get: (/** @type {PublicSession} */ session, /** @type {string} */ key) => (
    key === 'user' ? session.user ?? undefined : session.data[key]),
  destroy: withCallback((session) => session.logout()),
  regenerate: withCallback((session, keys) => session.regenerate(keys)),
  reload: withCallback((session) => session.reload()),
  save: withCallback((session) => session.save()),
});

/** @param {PublicSession} session @param {string | symbol} key */
const isDataKey = (session, key) => typeof key === 'string' && !(key in session || key in CALLS);

/** @param {PublicSession} session @param {string | symbol} key */
const has = (session, key) => (key === 'user' ? session.user !== null
  : isDataKey(session, key) && Object.hasOwn(session.data, key));

/** @param {PublicSession} session @param {string | symbol} key @param {any} [value] */
function assign(session, key, value) {
  if (key === 'data' && value) {
    session.data = value;
  } else if (key === 'cookie') {
    throw new TypeError("session.cookie does not exist: use the options, or login's maxAge");
  } else if (key === 'user' || isDataKey(session, key)) {
    session.set(String(key), value);
  } else {
    throw new TypeError(`session.${String(key)} cannot be changed: use session.data for this key`);
  }
  return true;
}

/** @type {ProxyHandler<any>} */
const HANDLER = {
  get(session, key) {
    if (key === SESSION) return session;
    if (key in CALLS) return CALLS[key].bind(undefined, session);
    if (!(key in session)) return session.data[key];
    const member = session[key];
    const isMethod = typeof member === 'function' && !(key in Object.prototype);
    return isMethod ? member.bind(session) : member;
  },
  set: assign,
  deleteProperty: (session, key) => assign(session, key),
  defineProperty: (session, key, { value }) => assign(session, key, value),
  has: (session, key) => has(session, key) || (key !== 'user' && (key in session || key in CALLS)),
  ownKeys: (session) => [...new Set(['user', ...Object.keys(session.data)])]
    .filter((key) => has(session, key)),
  getOwnPropertyDescriptor: (session, key) => (has(session, key)
    ? { value: CALLS.get(session, key), writable: true, enumerable: true, configurable: true }
    : undefined),
};

/** @param {PublicSession} session @returns {import('../../core').Session} */
const facadeOf = (session) => new Proxy(session, HANDLER);

/** @param {any} facade */
function sessionOf(facade) {
  const session = facade?.[SESSION];
  if (session instanceof PublicSession) return session;
  throw new TypeError('expected a session from Sessions.open');
}

module.exports = { facadeOf, sessionOf };
