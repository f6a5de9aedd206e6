// The per-request context ("scope"), which records the request's start time and the users whose
// sessions it revoked. Methods such as `endAllDevices(user)` take no request argument, so they look
// it up in async local storage.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');
const { channel } = require('node:diagnostics_channel');
const { monotonicNow } = require('../clock');
const { singleton } = require('../singleton');

/**
 * @typedef {object} Scope A request's context. Times come from `monotonicNow`.
 * @property {number} start when the request began, or last called `beginLogin`
 * @property {boolean} [hasBegunLogin] whether the request has called `beginLogin`
 * @property {Map<string, number>} [revoked] the time of the request's latest revocation, by
 *   namespace and user
 * @property {number} [gaveUpAt] when a command of the request last ran out of time for retries
 * @property {Scope} [outer] the enclosing context, whose revocations this one inherits
 * @property {import('./session').Session} [session] the request's session, in a managed store
 * @property {object} [explicit] the application's view of that session, in the adapters
 * @property {any} [req] Node's request
 * @property {import('node:http').ServerResponse} [res]
 */

const SCOPE = Symbol.for('cloakroom-session scope');
const REVOCATIONS_MAX = 10000; // How many revocations one scope remembers.

const requests = channel('http.server.request.start');
/**
 * The state shared by all copies of this file, which bundlers and Jest load many times. It is
 * attached to a diagnostics channel, because every copy gets the same channel object.
 * @type {{context: AsyncLocalStorage<Scope>, outside: Scope, isTracking?: boolean}}
 */
const shared = singleton(requests, 'cloakroom-session scope', () => (
  { context: new AsyncLocalStorage(), outside: { start: 0 } }));
const { context, outside } = shared;

/** @param {Scope} [outer] @returns {Scope} */
const newScope = (outer) => ({ start: monotonicNow(), outer });

/** @param {any} req @param {any} [res] @returns {Scope} */
function scopeOf(req, res) {
  req[SCOPE] ??= { start: monotonicNow(), req, res };
  return req[SCOPE];
}

const currentScope = () => context.getStore();

/** Returns the running request's context, ignoring one that has outlived its request. */
function runningScope() {
  const scope = currentScope();
  return scope?.res && !scope.res.headersSent ? scope : undefined;
}

/** Returns the caller's request context. Code outside of requests shares one parent context. */
const callerScope = () => runningScope() ?? newScope(currentScope() ?? outside);

/** @template T @param {Scope} scope @param {() => T} work */
const runIn = (scope, work) => context.run(scope, work);

/**
 * Makes `scope` the current scope for the rest of the caller's asynchronous work.
 * @param {Scope} scope
 */
function enterScope(scope) {
  if (currentScope() !== scope) context.enterWith(scope);
  return scope;
}

/**
 * Restarts a request's age, so that only later revocations refuse its login.
 * @param {Scope | undefined} scope
 */
function beginLogin(scope) {
  if (scope) Object.assign(scope, { start: monotonicNow(), hasBegunLogin: true });
}

/** Gives each request of node:http a scope, before any middleware can check a password. */
function trackRequests() {
  if (shared.isTracking) return;
  shared.isTracking = true;
  requests.subscribe((/** @type {any} */ { request, response }) => {
    const scope = scopeOf(request, response);
    const { emit } = request;
    context.enterWith(scope);
    // `enterWith` does not reach the events of the request's body.
    // A literal in the assignment would keep the request from dying young: see ../README.md.
    const emitInScope = (/** @type {unknown[]} */ ...args) => (
      runIn(currentScope() ?? scope, () => emit.apply(request, args)));
    request.emit = emitInScope;
  });
}

/**
 * Records that this request revoked the user, so that the request can still log the user in later.
 * A failed revocation is recorded too, because it may have taken effect.
 * @template T @param {Promise<T>} revoking @param {string} namespace
 * @param {string} user the user id, or empty if all users are revoked @param {Scope} scope
 */
function asOwnRevocation(revoking, namespace, user, scope = currentScope() ?? outside) {
  return revoking.finally(() => {
    scope.revoked ??= new Map();
    const { revoked } = scope;
    const key = `${namespace}\0${user}`;
    // Insert the key anew, so that the oldest revocation is always the first.
    revoked.delete(key);
    revoked.set(key, monotonicNow());
    const [oldest] = revoked.keys();
    if (revoked.size > REVOCATIONS_MAX) revoked.delete(oldest);
  });
}

/** Returns when the request last revoked all of the user's sessions, or 0 if it never did.
 * @param {Scope | undefined} scope @param {string} namespace @param {string} user
 * @returns {number} */
function revokedAt(scope, namespace, user) {
  if (!scope) return 0;
  const timeOf = (/** @type {string} */ name) => scope.revoked?.get(`${namespace}\0${name}`) ?? 0;
  return Math.max(timeOf(user), timeOf(''), revokedAt(scope.outer, namespace, user));
}

module.exports = {
  asOwnRevocation, beginLogin, callerScope, currentScope, enterScope, newScope, revokedAt, runIn,
  runningScope, scopeOf, trackRequests,
};
