// One request's dealings with its session.
'use strict';
const { Cookie } = /** @type {any} */ (require('express-session'));
const { decode, matches } = require('./fields');
const { newId, slotOf } = require('./ids');
const { counted, hasCode } = require('./link');
const { nothing } = require('./sessions');

/** @import * as api from '../index' */
/** @import { Sessions, Stored, Wanted } from './sessions' */

class Visit {
  #sessions;
  #meta;
  #req;
  /** @type {Promise<unknown> | undefined} the last step, while it is under way */
  #pending;
  /** The session has ended meanwhile. The browser may have a newer cookie by now. */
  #isLate = false;
  #hasEnded = false;
  /** Whether an empty session is worth storing, as `saveUninitialized` wants it. */
  keepsEmpty = true;
  /** @type {Stored} */
  stored = nothing();

  /** @param {Sessions} sessions @param {NonNullable<api.StoreOptions['meta']>} meta
   * @param {any} req */
  constructor(sessions, meta, req) {
    this.#sessions = sessions;
    this.#meta = meta;
    this.#req = req;
    /** @type {string | undefined} */
    this.cookieId = req.sessionID;
    if (req.res && req.next) this.#watch(req.res);
  }

  /** Runs the steps of a request in order, also if it does not wait for each.
   * @template T @param {() => Promise<T>} step */
  #enqueue(step) {
    const result = this.#pending ? this.#pending.then(step) : step();
    const pending = result.catch(() => {}).then(() => {
      if (this.#pending === pending) this.#pending = undefined;
    });
    this.#pending = pending;
    return result;
  }

  /** A save that fails takes its changes back, so that an error page can use the session.
   * @param {any} session @param {boolean} [isReauth] */
  save(session, isReauth) {
    return this.#enqueue(async () => {
      if (session !== this.#req.session && this.#req.session) return; // it was regenerated
      try {
        await this.#save({ ...this.#name(session), isReauth });
      } catch (error) {
        this.#restore(session);
        throw error;
      }
    });
  }

  /** @param {Wanted} wanted */
  async #save(wanted) {
    const { id } = this.stored;
    const isEmpty = wanted.fields.size === 1 && wanted.id !== id && (id || !this.keepsEmpty);
    if (isEmpty || Number(wanted.seconds) <= 0) return this.discard();
    if (wanted.id === id && wanted.user && wanted.user !== this.stored.user) {
      throw new Error('a login needs a new cookie, so it must come before the headers are sent');
    }
    if (this.#req.headers) {
      const meta = Object.entries(this.#meta(this.#req)).filter(([, value]) => value);
      wanted.meta = counted('META', /** @type {string[][]} */ (meta));
    }
    this.#isLate = !await this.#sessions.save(this.stored, wanted);
  }

  /** Saves what has changed, if anything. */
  async flush() {
    if (!this.#isUnsaved()) return;
    const { session } = this.#req;
    await (session ? this.save(session) : this.#enqueue(() => this.discard()));
  }

  /** @param {string} key @param {number} by @returns {Promise<number>} */
  async increment(key, by) {
    const { session } = this.#req;
    if (!this.stored.id) session[key] ??= 0;
    await this.flush();
    return this.#enqueue(async () => {
      try {
        session[key] = Number(await this.#sessions.onToken('INCR', session.id, key, by));
        this.stored.fields.set(key, String(session[key]));
        await this.#sessions.checkNewest(this.stored, session.id);
      } catch (error) {
        if (!hasCode(error, 'NOSESSION', 'VERCONFLICT')) throw error;
        session[key] = (session[key] ?? 0) + by; // left to the save, which finds out the rest
      }
      return session[key];
    });
  }

  async reauth() {
    await this.flush();
    if (!this.stored.user || this.#isLate) return;
    if (!this.#canSetCookie()) throw new Error('reauth must come before the headers are sent');
    const { session } = this.#req;
    session.id = this.#req.sessionID = newId(this.stored.user);
    await this.save(session, true);
  }

  /** Ends the stored session. */
  async discard() {
    if (this.stored.id) await this.#sessions.destroy(this.stored.id);
    this.stored = nothing();
    this.keepsEmpty = false;
  }

  /** Gives a login a new id, and each new id the slot of its user, or else of the old id.
   * @param {any} session */
  #name(session) {
    const wanted = this.#sessions.describe(session, session.id);
    const { id, user } = wanted;
    const home = user || this.stored.id;
    const isUnfit = id === this.stored.id ? user && user !== this.stored.user
      : home && slotOf(id) !== slotOf(home);
    if (isUnfit && this.#canSetCookie()) {
      wanted.id = session.id = this.#req.sessionID = newId(home);
    }
    return wanted;
  }

  #canSetCookie() {
    const { headers, res } = this.#req;
    // Past the property that #watch puts on the response itself.
    return headers && !(res && Reflect.get(Object.getPrototypeOf(res), 'headersSent', res));
  }

  /** @param {any} session */
  #restore(session) {
    const { id, fields } = this.stored;
    const { cookie, ...data } = decode(fields);
    for (const name of Object.keys(session)) if (name !== 'cookie') delete session[name];
    Object.assign(session, data);
    this.keepsEmpty = false;
    if (!id) return;
    session.cookie = Object.assign(new Cookie(cookie), { originalMaxAge: cookie.originalMaxAge });
    session.id = this.#req.sessionID = id;
  }

  /** Whether the server has yet to learn something. */
  #isUnsaved() {
    const { session } = this.#req;
    const { id, fields, lacksMeta } = this.stored;
    if (this.#pending) return true;
    if (this.#isLate) return false;
    // Without a session, `regenerate` may still owe the end of the old one.
    if (!session) return Boolean(id) && id !== this.#req.sessionID;
    return Boolean(id && (id !== session.id || lacksMeta)) || !matches(session, fields);
  }

  /**
   * express-session saves after it has sent status and cookie. That is too late to report an
   * error, or to withhold the cookie of a session that has ended. So a response with changes
   * waits for the save.
   * @param {any} res
   */
  #watch(res) {
    const req = this.#req;
    const { end, writeHead } = res;
    let isWaiting = false;
    res.writeHead = (/** @type {unknown[]} */ ...args) => {
      if (!this.#hasEnded && req.session && !this.#pending) this.#name(req.session);
      if (this.#isLate || this.stored.isSuperseded) req.sessionID = undefined;
      return writeHead.apply(res, args);
    };
    const finish = (/** @type {unknown[]} */ args) => {
      this.#hasEnded = true;
      // Without an id, express-session neither saves nor sets a cookie.
      const { id, isSuperseded } = this.stored;
      if (req.session && (this.#isLate || isSuperseded || !(id || this.keepsEmpty))) {
        req.sessionID = undefined;
      }
      return end.apply(res, args);
    };
    res.end = (/** @type {unknown[]} */ ...args) => {
      if (isWaiting) return res;
      if (this.#hasEnded || !this.#isUnsaved()) return finish(args);
      isWaiting = true;
      const { next } = req;
      // To the application the response has gone.
      Object.defineProperty(res, 'headersSent', { configurable: true, value: true });
      this.flush().finally(() => {
        isWaiting = false;
        delete res.headersSent;
      }).then(() => finish(args)).catch((error) => {
        this.#hasEnded = true;
        if (!res.headersSent) {
          res.statusCode = 500;
          for (const name of ['Content-Length', 'Content-Type', 'ETag', 'Location']) {
            res.removeHeader(name);
          }
        }
        next(error);
      });
      return res;
    };
  }
}

module.exports = { Visit };
