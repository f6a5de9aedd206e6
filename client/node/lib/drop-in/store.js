// The drop-in store, as express-session, @fastify/session and applications call it. index.d.ts
// describes the calls.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');
const { EventEmitter } = require('node:events');
const { answer } = require('../answer');
const { defaultMeta, withExpiry } = require('../express/data');
const { counted, record, text } = require('../link');
const { Records, keyOf, nothing } = require('./records');
const { Request } = require('./request');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Read } from './records' */

/** @type {any} A site with Fastify need not have express-session. */
let Store = EventEmitter;
try {
  ({ Store } = /** @type {any} */ (require('express-session')));
} catch (error) {
  if (/** @type {any} */ (error).code !== 'MODULE_NOT_FOUND') throw error;
}

/** @fastify/session keeps the id at `regenerate`, and replaces this. @param {any} session */
const generationOf = (session) => session?.__fastifySessionMetadata?.generation;

/** The request of a session. That of @fastify/session has it under a symbol. @param {any} session
 * @returns {any} */
const requestIn = (session) => Object.getOwnPropertySymbols(session)
  .map((key) => session[key]).concat(session.req).find((value) => value?.headers);

class DropInStore extends Store {
  #options;
  #records;
  /** @type {WeakMap<object, Read>} by session object */
  #reads = new WeakMap();
  /** @type {WeakMap<object, Request>} by the request of express-session */
  #requests = new WeakMap();
  /** @type {AsyncLocalStorage<Request>} tells the request of calls that get only an id or a user */
  #running = new AsyncLocalStorage();
  /** @type {Map<string, Promise<unknown>>} by id: the last write that is under way */
  #writing = new Map();
  /** @type {((req: any) => void) | undefined} */
  #generate;

  /** @param {api.DropInOptions} options */
  constructor(options) {
    super();
    this.#options = options;
    this.#records = new Records(options);
  }

  /** @param {string} sid @param {Callback} [callback] */
  get(sid, callback) {
    const id = String(sid);
    const getting = async (/** @type {Request | undefined} */ request) => {
      await this.#writing.get(id);
      const read = await this.#records.load(id);
      if (!read.handle) return null;
      const session = await this.#records.decode(read.fields);
      if (read.isManaged && !('expires' in Object(session.cookie))) withExpiry(session);
      if (Object(session) === session) this.#reads.set(session, read);
      // @fastify/session copies the session, so only the request leads back to the read.
      if (request && !request.req && generationOf(session)) request.remember(read);
      return session;
    };
    if (this.#generate || !callback) return answer(getting(undefined), callback);
    const request = this.#running.getStore() ?? new Request(this.#records, Date.now() + 1);
    return this.#running.run(request, () => answer(getting(request), callback));
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  set(sid, session, callback) {
    const id = String(sid);
    return answer(this.#save(id, session, async (request, write) => {
      const restarts = generationOf(session) !== undefined;
      return request.write(id, restarts ? undefined : this.#readOf(id, session, request),
        { ...write, restarts });
    }), callback);
  }

  /** @param {string} sid @param {string} expected @param {any} session
   * @param {Callback} [callback] */
  compareAndSet(sid, expected, session, callback) {
    const id = String(sid);
    const isExpected = async (/** @type {Read | undefined} */ read) => read?.handle !== undefined
      && (generationOf(await this.#records.decode(read.fields)) ?? id) === expected;
    return answer(this.#save(id, session, async (request, write) => {
      // A new generation is a new session, so a handle never outlives its generation.
      const restarts = (generationOf(session) ?? id) !== expected;
      let read = this.#readOf(id, session, request) ?? request.reads.get(id);
      if (!await isExpected(read)) read = await this.#records.load(id);
      if (await isExpected(read)) {
        const saved = await request.write(id, read, { ...write, restarts });
        if (saved || (!restarts && await isExpected(await this.#records.load(id)))) return saved;
      }
      throw Object.assign(new Error('the session has ended or was replaced'), { code: 'ENOENT' });
    }), callback);
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  touch(sid, session, callback) {
    const [id, request] = [String(sid), this.#requestOf(session)];
    const touching = async () => {
      if (this.#options.disableTouch || this.#options.disableTTL) return null;
      const idle = this.#records.lifetime(session);
      if (!idle) return this.#destroy(id, request);
      await this.#writing.get(id);
      const read = this.#readOf(id, session, request) ?? await this.#records.load(id);
      if (!read.handle || (idle === read.idle && Date.now() < Number(read.quietUntil))) return null;
      read.idle = undefined;
      await this.#records.save(id, idle, 'IFHANDLE', read.handle);
      return null;
    };
    return answer(touching(), callback);
  }

  /** @param {string} sid @param {Callback} [callback] */
  destroy(sid, callback) {
    return answer(this.#destroy(String(sid), this.#requestOf()), callback);
  }

  /** @param {Callback} [callback] */
  length(callback) {
    const counting = Promise.all(this.#writing.values())
      .then(() => this.#records.sessions.inNamespace('STATS'));
    return answer(counting.then((reply) => Number(record(reply).live)), callback);
  }

  /** @param {Callback} [callback] */
  clear(callback) {
    const request = this.#requestOf();
    const clearing = async () => {
      await Promise.all(this.#writing.values());
      const { sessions } = this.#records;
      await request.destroy([...request.reads.keys()], () => sessions.inNamespace('REVOKEALL'));
      request.began = undefined;
      return null;
    };
    return answer(clearing(), callback);
  }

  /** express-session assigns this, and calls it for a request without a session.
   * @param {(req: any) => void} generate */
  set generate(generate) {
    this.#generate = generate;
  }

  get generate() {
    return (/** @type {any} */ req) => {
      const [request, unknownId] = [this.#enter(req), req.sessionID];
      this.#generate?.(req);
      if (req.sessionID === unknownId) request.remember(nothing(unknownId));
    };
  }

  /** @param {any} req @param {Callback} callback */
  regenerate(req, callback) {
    answer(this.#destroy(String(req.sessionID), this.#enter(req)), (error) => {
      this.generate(req);
      callback(error);
    });
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const [session, read] = [super.createSession(req, data), this.#reads.get(data)];
    // `load` has no real request.
    const own = read && req.headers && this.#enter(req, read.time).remember(read);
    if (read) this.#reads.set(session, own || read);
    return session;
  }

  /** @type {api.DropInStore['devices']} */
  async devices(who) {
    const { user, key } = await this.#identify(who);
    return this.#records.sessions.devices(user, key);
  }

  /** @type {api.DropInStore['endDevice']} */
  async endDevice(who, handle) {
    const { user, request } = await this.#identify(who);
    return request.revoke(user, false, () => this.#records.sessions.endDevice(user, handle));
  }

  /** @type {api.DropInStore['endOthers']} */
  async endOthers(req) {
    const { user, key, request } = await this.#identify(req);
    if (!key) throw new TypeError('endOthers needs a request with a session');
    return request.revoke(user, true, () => this.#records.sessions.endAll(user, key));
  }

  /** @type {api.DropInStore['endAll']} */
  async endAll(who) {
    const { user, request } = await this.#identify(who);
    return request.revoke(user, true, () => this.#records.sessions.endAll(user));
  }

  /** @type {api.DropInStore['ended']} */
  async ended(who) {
    return this.#records.sessions.ended((await this.#identify(who)).user);
  }

  /** @param {any} who a request or a user */
  async #identify(who) {
    if (!this.#records.hasUser) throw new TypeError('the calls for devices need the option `user`');
    if (!who?.headers) return { user: text(who), request: this.#requestOf() };
    const [{ session }, request] = [who, this.#requests.get(who) ?? this.#requestOf()];
    const id = session?.sessionStoreId ?? who.sessionID;
    await this.#writing.get(id);
    const fields = session && this.#records.encode(session);
    const user = fields ? await this.#records.userOf(fields) : request.lastUser;
    return { user, key: id && keyOf(id), request };
  }

  /** Begins or continues the request of express-session. @param {any} req */
  #enter(req, began = Date.now() + 1) {
    const request = this.#requests.get(req) ?? new Request(this.#records, began, req);
    this.#requests.set(req, request);
    this.#running.enterWith(request);
    return request;
  }

  /** The request that a call belongs to, or else one for this call alone. @param {any} [session] */
  #requestOf(session) {
    const running = this.#running.getStore();
    return this.#requests.get(session?.req)
      // Connections and pools can carry the context of a request beyond its end.
      ?? (running && !running.req?.res?.writableEnded ? running : undefined)
      ?? new Request(this.#records, this.#reads.get(session)?.time);
  }

  /** @param {string} id @param {any} session @param {Request} request */
  #readOf(id, session, request) {
    const read = (request.req && request.reads.get(id)) || this.#reads.get(session);
    return read?.id === id && !read.isForgotten ? read : undefined;
  }

  /**
   * Stores the session as it is at this moment.
   * @param {string} id @param {any} session
   * @param {(request: Request, write: import('./request').Write) => Promise<Read | undefined>} send
   */
  async #save(id, session, send) {
    const [request, idle] = [this.#requestOf(session), this.#records.lifetime(session)];
    if (!idle) return this.#destroy(id, request);
    const req = requestIn(Object(session));
    const meta = () => counted('META', /** @type {string[][]} */ (
      Object.entries(req ? (this.#options.meta ?? defaultMeta)(req) : {}).filter(([, v]) => v)));
    const write = { fields: this.#records.encode(session), idle, meta, isOwn: Boolean(req) };
    const source = this.#reads.get(session);
    if (source && source.id !== id && !request.reads.has(source.id)) request.remember(source);
    return this.#inTurn(id, async () => {
      const saved = await send(request, write);
      if (saved && req) this.#reads.set(session, request.remember(saved));
      return null;
    });
  }

  /** @param {string} id @param {Request} request */
  #destroy(id, request) {
    return this.#inTurn(id, () => request.destroy([id], () => this.#records.destroy(id)));
  }

  /** Writes of one id take effect in the order of their calls, also if nobody waits for them.
   * @param {string} id @param {() => Promise<null>} write */
  #inTurn(id, write) {
    const result = this.#writing.get(id)?.then(write) ?? write();
    const done = result.catch(() => {}).then(() => {
      if (this.#writing.get(id) === done) this.#writing.delete(id);
    });
    this.#writing.set(id, done);
    return result;
  }
}

module.exports = { DropInStore };
