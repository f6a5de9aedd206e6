// The store as express-session and applications call it. index.d.ts describes the calls.
'use strict';
const { Session, Store } = /** @type {any} */ (require('express-session'));
const { newId, tokenOf } = require('./ids');
const { option, pages, record, text } = require('./link');
const { Sessions, nothing } = require('./sessions');
const { Visit } = require('./visit');

/** @import * as api from '../index' */
/** @import { Stored } from './sessions' */

/** @param {any} req */
const defaultMeta = (req) => ({
  agent: req.headers['user-agent']?.slice(0, 256),
  ip: req.ip ?? req.socket?.remoteAddress,
});

/** @param {Promise<any>} promise @param {(error: any, value?: any) => void} [callback] */
function answer(promise, callback = () => {}) {
  // On a tick of its own, so that what the callback throws is no rejection of ours.
  promise.then((value) => process.nextTick(callback, null, value),
    (error) => process.nextTick(callback, error));
}

/** Gives `req` a Session whose id, unlike that of express-session's, a login can replace.
 * @param {any} req @param {any} data */
function attach(req, data) {
  const session = Object.create(Session.prototype);
  Object.defineProperty(session, 'req', { value: req });
  Object.defineProperty(session, 'id', { value: req.sessionID, writable: true });
  for (const name of Object.keys(data)) if (!(name in session)) session[name] = data[name];
  req.session = session;
  return session;
}

/** @param {any} reply @param {...string} times @returns {any} */
function loginOf(reply, ...times) {
  const login = record(reply);
  const meta = record(login.meta);
  const dates = ['created', 'seen', ...times].map((name) => [name, new Date(Number(login[name]))]);
  const { agent, ip } = meta;
  return { handle: login.handle, agent, ip, meta, ...Object.fromEntries(dates) };
}

/** @param {any} reply @returns {api.EndedLogin} */
function endedOf(reply) {
  const { user, reason, by } = record(reply);
  return { ...loginOf(reply, 'ended'), user, reason, by };
}

class CloakroomStore extends Store {
  #sessions;
  #meta;
  /** @type {(req: any) => void} express-session's way to begin a session */
  #generate = () => {
    throw new Error('the store has not been given to express-session');
  };
  #visitKey = Symbol('visit');
  #storedKey = Symbol('stored');

  /** @param {api.StoreOptions} options */
  constructor(options) {
    super();
    this.#sessions = new Sessions(options);
    this.#meta = options.meta ?? defaultMeta;
  }

  /** @param {any} req @returns {Visit} */
  #visit(req) {
    return req[this.#visitKey] ??= new Visit(this.#sessions, this.#meta, req);
  }

  /** @param {(req: any) => void} generate */
  set generate(generate) {
    this.#generate = generate;
  }

  get generate() {
    return (/** @type {any} */ req) => {
      this.#visit(req); // notes the cookie's id
      this.#generate(req);
      req.sessionID = newId();
      attach(req, req.session);
    };
  }

  /** The old id lives until the save, which renews it in one step, or finds that it has ended.
   * @param {any} req @param {(error?: unknown) => void} [callback] */
  regenerate(req, callback) {
    const visit = this.#visit(req);
    visit.keepsEmpty = false;
    this.generate(req);
    Object.defineProperty(req.session, 'destroy', {
      configurable: true,
      /** @param {() => void} done */
      value(done) {
        this.id = visit.stored.id ?? this.id;
        return Session.prototype.destroy.call(this, done);
      },
    });
    answer(Promise.resolve(), callback);
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const visit = this.#visit(req);
    visit.stored = data[this.#storedKey] ?? visit.stored;
    return attach(req, super.createSession(req, data));
  }

  /** @type {api.CloakroomStore['get']} */
  get(sid, callback) {
    answer(this.#sessions.load(sid).then((found) => found
      && Object.defineProperty(found.data, this.#storedKey, { value: found.stored })), callback);
  }

  /** @param {string} sid @param {any} session @param {(error?: unknown) => void} [callback] */
  set(sid, session, callback) {
    const visit = session.id === sid && session.req?.[this.#visitKey];
    answer(visit ? visit.save(session) : this.#setOutsideRequest(sid, session), callback);
  }

  /** @param {string} sid @param {any} data */
  async #setOutsideRequest(sid, data) {
    /** @type {Stored} */
    const stored = data[this.#storedKey]?.id === sid ? data[this.#storedKey]
      : (await this.#sessions.load(sid))?.stored ?? nothing();
    const wanted = this.#sessions.describe(data, sid);
    if (stored.id && wanted.user && wanted.user !== stored.user) {
      throw new Error('a login needs a new cookie, so it must be made in a request');
    }
    if (Number(wanted.seconds) <= 0) await this.#sessions.destroy(sid);
    else await this.#sessions.save(stored, wanted);
  }

  /** @type {api.CloakroomStore['destroy']} */
  destroy(sid, callback) {
    answer(this.#sessions.destroy(sid), callback);
  }

  /** @type {api.CloakroomStore['length']} */
  length(callback) {
    const stats = this.#sessions.inNamespace('STATS');
    answer(stats.then((reply) => Number(record(reply).live)), callback);
  }

  /** @type {api.CloakroomStore['clear']} */
  clear(callback) {
    answer(this.#sessions.inNamespace('REVOKEALL').then(() => {}), callback);
  }

  /** @type {api.CloakroomStore['increment']} */
  async increment(req, key, by = 1) {
    return this.#visit(req).increment(key, by);
  }

  /** @type {api.CloakroomStore['reauth']} */
  async reauth(req) {
    return this.#visit(req).reauth();
  }

  /** @param {any} who @returns {Promise<{user: string, token?: string}>} */
  async #identify(who) {
    if (typeof who !== 'object') return { user: text(who) };
    /** @type {Visit | undefined} */
    const visit = who?.[this.#visitKey];
    if (!visit) throw new TypeError('the request has no session of this store');
    await visit.flush(); // it may have logged in or out
    const { id, user } = visit.stored;
    return { user, token: id && tokenOf(id) };
  }

  /** @type {api.CloakroomStore['devices']} */
  async devices(who) {
    const { user, token } = await this.#identify(who);
    if (!user) return [];
    const devices = [];
    const page = (/** @type {string} */ cursor) => this.#sessions
      .inNamespace('LIST', user, 'CURSOR', cursor, ...option('CURRENT', token));
    for await (const reply of pages(page)) {
      devices.push({ ...loginOf(reply, 'deadline'), current: Number(record(reply).current) === 1 });
    }
    return devices;
  }

  /** @type {api.CloakroomStore['endDevice']} */
  async endDevice(who, handle) {
    const { user } = await this.#identify(who);
    return await this.#revoke(user, 'HANDLE', 1, handle) > 0;
  }

  /** @type {api.CloakroomStore['endOthers']} */
  async endOthers(req) {
    const { user, token } = await this.#identify(req);
    return this.#revoke(user, 'ALL', ...option('EXCEPT', token));
  }

  /** @type {api.CloakroomStore['endAll']} */
  async endAll(who) {
    const { user, token } = await this.#identify(who);
    const count = await this.#revoke(user, 'ALL');
    if (user && token) { // the request goes on with an empty session
      await this.#visit(who).discard();
      this.generate(who);
    }
    return count;
  }

  /** @param {string} user @param {...(string | number)} words */
  async #revoke(user, ...words) {
    return user ? Number(await this.#sessions.inNamespace('REVOKE', user, ...words)) : 0;
  }

  /** @type {api.CloakroomStore['why']} */
  async why(req) {
    const { cookieId } = this.#visit(req);
    const reply = cookieId && await this.#sessions.onToken('WHY', cookieId);
    return reply ? endedOf(reply) : null;
  }

  /** @type {api.CloakroomStore['ended']} */
  async ended(who) {
    const { user } = await this.#identify(who);
    return user ? (await this.#sessions.inNamespace('ENDED', user)).map(endedOf) : [];
  }
}

module.exports = { CloakroomStore };
