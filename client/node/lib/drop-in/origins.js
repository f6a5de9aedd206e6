// Finds the read and the request behind a call of the store, which names neither.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');
const { currentScope, newScope, runningScope, scopeOf } = require('../core/scope');
const { Request } = require('./request');

/** @import { Read, Records } from './records' */

// @fastify/session copies what `get` returns. Its session keeps the request and all options of the
// stored cookie under symbols, so a symbol in that cookie leads back to the read.
const ORIGIN = Symbol('the request that has read the session');

/** @param {any} value */
const isObject = (value) => typeof value === 'object' && value !== null;

/** @param {any} session @returns {any[]} */
const hiddenIn = (session) => Object.getOwnPropertySymbols(session ?? {}).map((at) => session[at]);

/** The framework's request, if this is its session. @param {any} session @returns {any} */
const reqOf = (session) => [session?.req, ...hiddenIn(session)].find((value) => value?.headers);

/** A caller outside of requests began with its read. @param {Read} [read] */
const scopeFor = (read) => runningScope() ?? (read && { start: read.time, outer: currentScope() });

class Origins {
  #records;
  /** @type {WeakMap<object, Read>} by session object */
  #reads = new WeakMap();
  /** @type {WeakMap<object, Read>} by each object among the values that `get` has returned */
  #parts = new WeakMap();
  /** @type {WeakMap<object, Request>} by the framework's request */
  #requests = new WeakMap();
  /** @type {AsyncLocalStorage<Request>} for calls that have only an id or a user */
  #running = new AsyncLocalStorage();

  /** @param {Records} records */
  constructor(records) {
    this.#records = records;
  }

  /** @param {any} session @param {Read} read */
  tie(session, read) {
    this.#reads.set(session, read);
  }

  /** Ties what `get` returns, and each object in it. @param {any} session @param {Read} read */
  tieWithParts(session, read) {
    if (!isObject(session)) return;
    this.tie(session, read);
    for (const value of Object.values(session)) if (isObject(value)) this.#parts.set(value, read);
  }

  /** The read from which a session stems, itself or as a copy. @param {any} session */
  sourceOf(session) {
    const read = this.#reads.get(session);
    if (read || !isObject(session) || reqOf(session)) return { read, isCopy: false };
    const part = Object.values(session).map((value) => this.#parts.get(value)).find(Boolean);
    return { read: part, isCopy: part !== undefined };
  }

  /** Begins or continues a request of express-session. @param {any} req */
  enter(req, scope = scopeOf(req, req.res)) {
    const request = this.#requests.get(req) ?? new Request(this.#records, scope, req);
    this.#requests.set(req, request);
    this.#running.enterWith(request);
    return request;
  }

  /** Gives a request of express-session its session. On a socket, each reload begins a request.
   * @param {any} req @param {Read} read */
  load(req, read) {
    const isSocket = req.upgrade || !req.socket || req.res?.writableEnded;
    if (isSocket) this.#requests.delete(req);
    const request = this.enter(req, isSocket ? newScope(currentScope()) : undefined);
    request.missed.forget();
    request.expires = read.expires;
    return request.remember(read);
  }

  /** Begins a request of Fastify. @param {any} session as `get` returns it @param {Read} read
   * @param {() => void} next */
  run(session, read, next) {
    const request = new Request(this.#records, scopeFor(read));
    request.lastUser = request.remember(read).user;
    if (isObject(session.cookie)) session.cookie[ORIGIN] = request;
    this.#running.run(request, next);
  }

  /** The request that a call belongs to, or else one for this call alone. @param {any} [session]
   * @returns {Request} */
  requestOf(session) {
    const req = reqOf(session);
    const running = this.#running.getStore();
    // Connections and pools can carry the context of a request beyond its end.
    const isRunning = !req && running?.req && !running.req.res?.writableEnded;
    const request = hiddenIn(session).map((options) => options?.[ORIGIN]).find(Boolean)
      ?? (isRunning ? running : this.#requests.get(req))
      ?? new Request(this.#records,
        req?.raw ? scopeOf(req.raw) : scopeFor(this.sourceOf(session).read));
    if (req) this.#requests.set(req, request);
    return request;
  }

  /** The request that revokes sessions, in either framework. @param {any} [req] */
  revoker(req) {
    if (req?.session) return this.requestOf(req.session);
    return this.#requests.get(req) ?? this.#running.getStore() ?? this.requestOf();
  }
}

module.exports = { Origins, reqOf };
