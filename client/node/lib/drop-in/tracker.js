// Finds the request that made a store call, and the session snapshot that the request loaded. The
// frameworks pass neither of them to the store.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');
const { shownUserOf } = require('../core/impersonator');
const { currentScope, newScope, runningScope, scopeOf } = require('../core/scope');
const { RequestState } = require('./request-state');

/** @import { Read, Records } from './records' */

// Leads from a loaded session to the request that read it. @fastify/session copies the result of
// `get` but keeps the stored cookie's options, so this symbol is set on the cookie.
const READER = Symbol('the request that has read the session');

/** @param {any} value */
const isObject = (value) => typeof value === 'object' && value !== null;

/** @param {any} session @returns {any[]} */
const hiddenIn = (session) => Object.getOwnPropertySymbols(session ?? {}).map((at) => session[at]);

/**
 * Returns the framework's request that owns a session object, if any.
 * @param {any} session @returns {any}
 */
const reqOf = (session) => (
  session?.req?.headers ? session.req : hiddenIn(session).find((value) => value?.headers));

/**
 * Returns the running request's context. Outside of a request, returns a context whose start time
 * is when the session was read.
 * @param {Read} [read]
 */
const scopeFor = (read) => runningScope() ?? (read && { start: read.time, outer: currentScope() });

/** Leaves the rest of a request to the long way. @param {RequestState} request */
function handOver(request) {
  request.ordinary = undefined;
  return request;
}

class Tracker {
  #records;
  /**
   * Maps each session object to the snapshot from which it was loaded.
   * @type {WeakMap<object, Read>}
   */
  #reads = new WeakMap();
  /**
   * Maps each nested object to the snapshot of its session, to recognize shallow copies.
   * @type {WeakMap<object, Read>}
   */
  #parts = new WeakMap();
  /** The property of a framework's request that holds its RequestState. See ../README.md. */
  #state = Symbol('request state');
  /**
   * The current request, for calls that pass only an id or a user.
   * @type {AsyncLocalStorage<RequestState>}
   */
  #running = new AsyncLocalStorage();

  /** @param {Records} records */
  constructor(records) {
    this.#records = records;
  }

  /** @param {any} session @param {Read} read */
  setSource(session, read) {
    this.#reads.set(session, read);
  }

  /**
   * Associates a session, and each object in it, with the read that produced it.
   * @param {any} session @param {Read} read
   */
  setSourceWithParts(session, read) {
    if (!isObject(session)) return;
    this.setSource(session, read);
    // With many keys, `Object.values` is several times slower.
    for (const key of Object.keys(session)) {
      if (isObject(session[key])) this.#parts.set(session[key], read);
    }
  }

  /**
   * Returns the snapshot from which a session object was loaded, even for a shallow copy.
   * @param {any} session
   */
  sourceOf(session) {
    const read = this.#reads.get(session);
    if (read || !isObject(session) || reqOf(session)) return { read, isCopy: false };
    const part = Object.values(session).map((value) => this.#parts.get(value)).find(Boolean);
    return { read: part, isCopy: part !== undefined };
  }

  /**
   * Returns the store's state for an express-session request, creating it if needed.
   * @param {any} req
   */
  enter(req, scope = scopeOf(req, req.res)) {
    req[this.#state] ??= new RequestState(this.#records, scope, req);
    this.#running.enterWith(req[this.#state]);
    return handOver(req[this.#state]);
  }

  /**
   * Returns the state of an express-session request that has loaded a session. Each socket reload
   * counts as a new request.
   * @param {any} req @param {Read} read
   */
  load(req, read) {
    const isSocket = req.upgrade || !req.socket || req.res?.writableEnded;
    if (isSocket) req[this.#state] = undefined;
    const request = this.enter(req, isSocket ? newScope(currentScope()) : undefined);
    request.concurrent.forget();
    request.expires = read.expires;
    return request;
  }

  /**
   * Runs the rest of a Fastify request with the store's state for it.
   * @param {any} session as `get` returns it @param {Read} read
   * @param {() => void} next
   */
  run(session, read, next) {
    const request = new RequestState(this.#records, scopeFor(read));
    request.lastUser = shownUserOf(request.remember(read));
    if (isObject(session.cookie)) session.cookie[READER] = request;
    this.#running.run(request, next);
  }

  /**
   * Returns the request that a store call belongs to, or a temporary one if there is none.
   * @param {any} [session]
   * @returns {RequestState}
   */
  requestOf(session) {
    const req = reqOf(session);
    let request = this.#knownRequestOf(session, req);
    if (!request) {
      const scope = req?.raw ? scopeOf(req.raw) : scopeFor(this.sourceOf(session).read);
      request = new RequestState(this.#records, scope);
    }
    if (req) req[this.#state] = request;
    return handOver(request);
  }

  /**
   * Returns the short way for a save or touch, if its request is an ordinary one.
   * @param {string} id @param {any} session
   */
  ordinaryOf(id, session) {
    /** @type {RequestState['ordinary']} */
    const ordinary = session?.req?.[this.#state]?.ordinary;
    return ordinary?.covers(id, session) ? ordinary : undefined;
  }

  /** @param {any} session @param {any} req its owner @returns {RequestState | undefined} */
  #knownRequestOf(session, req) {
    const fastifyRequest = hiddenIn(session).map((options) => options?.[READER]).find(Boolean);
    if (fastifyRequest) return fastifyRequest;
    if (req) return req[this.#state];
    // Ignore a finished request, whose async context a connection or pool may have kept alive.
    const running = this.#running.getStore();
    return running?.req && !running.req.res?.writableEnded ? running : undefined;
  }

  /** Returns the Express or Fastify request that is revoking sessions. @param {any} [req] */
  revoker(req) {
    if (req?.session) return this.requestOf(req.session);
    return handOver(req?.[this.#state] ?? this.#running.getStore() ?? this.requestOf());
  }
}

module.exports = { Tracker, reqOf };
