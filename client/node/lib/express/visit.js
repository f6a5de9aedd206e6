// Tracks the session of one request or WebSocket, and decides which session id the browser gets.
'use strict';
const { promisify } = require('node:util');
const { Cookie } = /** @type {any} */ (require('express-session'));
const { setImmediate } = require('../clock');
const { enterScope, scopeOf } = require('../core/scope');
const { isEventStream, noCookie } = require('../headers');
const { idsOf, newId } = require('../ids');
const { hasCode } = require('../link');
const { isEmpty, secondsOf, snapshot, storable, withExpiry } = require('./data');
const { attachSession, attachVisit, coreOf, setCore } = require('./request');
const { canSetCookie, responseOf, saveBeforeSending } = require('./response');
const { isPoll, isSocket, readFor } = require('./sockets');
const { write } = require('./write');

/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @import { Callback } from '../answer' */
/** @import { Write } from './write' */

/**
 * @typedef {object} Site The state shared by all requests of one store.
 * @property {import('../core/users').UserOf} userOf
 * @property {(message: string) => void} warn
 * @property {(req: any) => Record<string, string | undefined>} meta
 * @property {(req: any) => void} generate express-session's function that creates a session
 * @property {{req: any, isSaved: boolean}} [ending] set only during the synchronous `res.end` of
 *   express-session, to tell its calls of the store from the application's
 * @property {import('../core/sessions').Purpose} [purpose] the reason for the upcoming `get` call
 * @property {import('./middleware').Opening} [opening] the request details for the upcoming `get`
 * @property {import('./presented').PresentedTokens} [presented] checks session ids found in
 *   requests, if `bindToDevice` is on
 * @property {WeakMap<object, import('../device').Device>} devices each request's device binding
 */

class Visit {
  #req;
  #res;
  #isSocket;
  /** Whether the cookie holds both an old and a new session id, because a reply was lost. */
  #hasTwoIds;
  /** The last queued step, until it completes. @type {Promise<unknown> | undefined} */
  #pending;
  /** @type {Set<Data>} the session data of queued writes */
  #queued = new Set();
  /** @type {unknown} an error that no callback has received */
  #unreported;
  /**
   * A new id that is not stored yet, but is final because the application has seen it.
   * @type {string | undefined}
   */
  #nextId;
  /**
   * The provisional id of a new session. A login replaces it if nobody has read it yet.
   * @type {string | undefined}
   */
  #draftId;
  /**
   * The session id that express-session reads before the application runs. express-session sets the
   * cookie if the id has changed by the time of the response.
   * @type {string | undefined}
   */
  #firstId;
  /** The new id that was sent in the response headers. @type {string | undefined} */
  #sentId;
  /** @type {Write['event']} */
  #event;
  #isRegenerated = false;
  /** The most recent logged-in user of this request's session. */
  lastUser = '';
  /** Whether the request has called Passport's logout, even if nobody was logged in. */
  #hasLoggedOut = false;
  /** An override for `req.sessionID`. @type {{id: unknown} | undefined} */
  assigned;
  /** @type {any} Passport's session manager */
  passport;

  /** @param {Site} site @param {any} req @param {Session} core */
  constructor(site, req, core) {
    this.site = site;
    this.core = core;
    /** @type {string | undefined} */
    this.cookieId = core.id || req.sessionID;
    this.#hasTwoIds = core.id !== '' && idsOf(String(req.sessionID)).length > 1;
    if (this.#hasTwoIds) this.#firstId = req.sessionID;
    this.#req = req;
    this.#res = responseOf(req);
    this.#isSocket = isSocket(req, this.#res);
    this.device = site.devices.get(req);
    /** The id in the session cookie, even if the request has a guest session. */
    this.ownId = this.device?.isGuest ? req.sessionID : this.cookieId;
    this.scope = enterScope(scopeOf(req, this.#res));
    core.join(this.scope);
    if (core.isRefused) req.wrongDevice = true;
    attachVisit(req, this);
    if (this.#res) saveBeforeSending(req, this.#res, this);
  }

  /** Switches the request to a newly loaded session. @param {Session} core @param {Data} data */
  load(core, data) {
    core.graceUntil = this.core.graceUntil;
    core.isHeld = this.core.isHeld;
    core.heldPurpose = this.core.heldPurpose;
    core.join(this.scope);
    if (core.id === this.core.id) core.refusedId = this.core.refusedId;
    else this.#nextId = this.#draftId = undefined;
    this.core = core;
    this.lastUser = core.user || this.lastUser;
    this.#isRegenerated = false;
    this.assigned = undefined;
    this.#settleKind();
    return attachSession(this.#req, data, core);
  }

  /** Starts a new session for a request that has none. */
  begin() {
    this.clear();
    this.#isRegenerated = false;
    this.#firstId = this.#draftId = newId();
    this.#settleKind();
  }

  /** Finishes opening the session, once it is known whether the request belongs to a socket. */
  #settleKind() {
    const { core } = this;
    const keepsCookie = core.replaced || this.device?.isGuest;
    // A long poll must not set the cookie: the browser may get a newer one before the poll ends.
    if (isPoll(this.#req) || (this.#isSocket && keepsCookie)) this.assigned = { id: undefined };
    else if (this.#isSocket) core.holdHandle().catch(() => {});
    // If fetching the handle fails, a logout fetches it again.
    else if (core.replaced && !isEventStream(this.#req.method, this.#req.headers?.accept)) {
      this.#enqueue(() => core.reportReuse()).catch(() => {});
    }
  }

  /** Gives the request an empty session object. The old one keeps its id, and cannot be saved. */
  clear() {
    const req = this.#req;
    if (req.session && coreOf(req.session)) this.#detach();
    this.site.generate(req);
    attachSession(req, req.session, this.core);
    this.#nextId = this.#draftId = this.assigned = undefined;
    this.#isRegenerated = true;
  }

  #detach() {
    const value = this.#nextId ?? (this.core.id || this.id);
    Object.defineProperty(setCore(this.#req.session, undefined), 'id', { value });
    return value;
  }

  /**
   * The session id for the cookie. A new id is generated as late as possible, because it should
   * hash to the cluster slot of the user who logs in.
   * @returns {string}
   */
  get id() {
    const first = this.#firstId;
    this.#firstId = undefined;
    if (first) return first;
    // Hide the id created by `regenerate` until the next save, because it still opens the old data.
    const isHidden = this.#isRegenerated && ![this.cookieId, this.#sentId].includes(this.core.id);
    if (this.core.id && !this.#req.session && !isHidden) return this.core.id;
    return this.#chooseId(this.#isRegenerated && !this.core.isStale) ?? this.core.id;
  }

  /** Returns a new session id if one is needed. @param {boolean} [isWanted] */
  #chooseId(isWanted) {
    const { core } = this;
    if (this.#nextId || (core.id && !this.#canSetCookie())) return this.#nextId;
    const user = this.#currentUser();
    const beginsAnew = this.#isRegenerated && !user && core.isStale;
    if (isWanted || !core.id || beginsAnew || this.#event || (user && user !== core.user)) {
      this.#nextId = user ? newId(user) : this.#draftId ?? newId(core.user || core.id);
    }
    return this.#nextId;
  }

  #currentUser() {
    const { session } = this.#req;
    try {
      if (this.site.userOf(session) === this.core.user) return this.core.user;
    } catch { /* An id such as MongoDB's ObjectId only becomes a string in the snapshot. */ }
    try {
      return this.site.userOf(snapshot(session));
    } catch {
      return this.core.user; // Ignore the error here, because saving the session will report it.
    }
  }

  #canSetCookie() {
    return canSetCookie(this.#req, this.#res);
  }

  /** @param {any} session @returns {string} */
  idToSave(session) {
    return session === this.#req.session ? this.#chooseId() ?? this.core.id : session.id;
  }

  /**
   * Reloads the session after all pending steps.
   * @param {any} session @param {(id: string) => void} load express-session's own reload function
   */
  async reload(session, load) {
    await this.#pending;
    const id = (!this.#isRegenerated && coreOf(session)?.id) || session.id;
    this.core.isHeld ||= Boolean(this.#res?.headersSent);
    readFor(this.site, this.core.isHeld ? this.core.heldPurpose : 'page', () => load(id));
  }

  /**
   * Runs a request's steps in order, even if the application does not await them.
   * @template T @param {() => Promise<T>} step
   */
  #enqueue(step) {
    this.core.isHeld ||= Boolean(this.#res?.headersSent);
    this.core.device = this.device;
    if (this.#req.headers) this.core.meta = () => this.site.meta(this.#req);
    const result = (this.#pending ? this.#pending.then(step) : step()).finally(() => {
      if (this.#pending === pending) this.#pending = undefined;
    });
    /** @type {Promise<unknown>} */
    const pending = result.catch(() => {});
    this.#pending = pending;
    return result;
  }

  /** The default callback, which fails the response or logs a socket's error. @type {Callback} */
  failResponse = (error) => {
    if (!error) return;
    if (this.#isSocket) this.site.warn(`cloakroom-session: a socket's call has failed: ${error}`);
    else if (!hasCode(error, 'NOSESSION')) this.#unreported ??= error;
  };

  /** Saves a snapshot of the session's current data. @param {boolean} [isImplicit] */
  async save(isImplicit) {
    const { session } = this.#req;
    try {
      const data = snapshot(session);
      const isRegenerated = this.#isRegenerated;
      const isDiscarded = isImplicit && isRegenerated && this.lastUser !== '' && !this.#nextId
        && isEmpty(data);
      const nextId = isDiscarded ? undefined : this.#chooseId();
      const id = this.#canSetCookie() || nextId === this.#sentId ? nextId : undefined;
      const user = this.site.userOf(data);
      const wanted = { data, user, id, event: this.#event, isRegenerated, isImplicit, isDiscarded };
      this.#event = undefined;
      this.#queued.add(data);
      await this.#enqueue(() => this.#write(wanted, session));
    } catch (error) {
      if (session === this.#req.session) this.#rollBack();
      throw error;
    }
  }

  /** @param {Write} wanted @param {any} session */
  async #write(wanted, session) {
    const { core } = this;
    const { data, id, isImplicit } = wanted;
    // If nothing changed, touch the session to keep a socket's session alive and detect a logout.
    const needsTouch = !isImplicit && !id && (core.user || !this.#canSetCookie())
      && !core.changedKeys(data).length;
    this.#queued.delete(data);
    try {
      await write(core, wanted);
      if (needsTouch && core.id) await core.touch();
    } catch (error) {
      if (core.id && id && id === this.#sentId && id !== core.id) {
        // The save failed, so drop the response if its headers are still buffered. If the new id
        // was already sent, move the session to that id without the changes.
        if (this.#res?._headerSent === false) this.#res.destroy();
        else await this.#renewAsStored(id);
      }
      const isLateWrite = isImplicit && !id && !wanted.isRegenerated && hasCode(error, 'NOSESSION');
      if (!isLateWrite) throw error;
    }
    this.lastUser = core.user || this.lastUser;
    if (session !== this.#req.session) return;
    if ((core.id || core.isRefused) && this.#nextId === id) this.#nextId = undefined;
    this.#draftId = undefined;
    this.#isRegenerated = false;
  }

  /** @param {string} [id] */
  async #renewAsStored(id) {
    this.core.data = this.core.storedData();
    await this.core.renew(id).catch((error) => {
      if (!hasCode(error, 'NOSESSION')) throw error;
    });
  }

  /** Reverts unsaved changes, so that an error page can use the session. */
  #rollBack() {
    const { session } = this.#req;
    const { cookie, ...data } = withExpiry(this.core.storedData());
    this.#nextId = this.#draftId = this.#event = undefined;
    this.#isRegenerated = false;
    if (!session) return;
    for (const key of Object.keys(session)) if (key !== 'cookie') delete session[key];
    for (const key of Object.keys(data)) if (!(key in session)) session[key] = data[key];
    const { originalMaxAge } = cookie;
    if (this.core.id) session.cookie = Object.assign(new Cookie(cookie), { originalMaxAge });
  }

  /**
   * Replaces the session id immediately. The stored data remain until the next save, because the
   * application may keep the same user logged in.
   */
  async regenerate() {
    const isInTime = this.#canSetCookie();
    // If no cookie can be set, `regenerate` is only allowed as a logout: on a socket, or inside
    // Passport's logout.
    const isStream = this.#res && !this.#res.writableEnded;
    const mayLogOut = this.core.user ? !isStream : this.#hasLoggedOut || this.lastUser !== '';
    if (!isInTime && this.core.id && !mayLogOut) throw noCookie('a new session');
    this.clear();
    if (this.#event) return; // Inside `req.login`, the login command replaces the id.
    if (this.core.isRefused && !isInTime) return;
    await this.#enqueue(async () => {
      try {
        if (!isInTime) await this.core.destroy();
        else if (this.core.id) await this.#renewAsStored();
      } catch (error) {
        this.#rollBack();
        throw error;
      }
    });
  }

  /**
   * Runs and saves a Passport login.
   * @param {(done: Callback) => void} logIn Passport's own login, which saves the session only in
   *   version 0.6 and later
   */
  async login(logIn) {
    if (!this.#canSetCookie()) throw noCookie('a login');
    this.#event = 'login';
    try {
      await promisify(logIn)();
    } catch (error) {
      this.#rollBack();
      throw error;
    }
    if (this.#event) await this.save();
  }

  /**
   * Records a call of Passport's logout. If the request failed the device check, its data contain
   * no user to remove, so the bound session is ended explicitly.
   */
  announceLogout() {
    this.#hasLoggedOut = true;
    if (this.core.isRefused) this.#enqueue(() => this.core.logOutDevice()).catch(this.failResponse);
  }

  async reauth() {
    if (!this.#req.session || !this.#currentUser()) return;
    this.#event = 'reauth';
    await this.save();
  }

  destroy() {
    if (this.#req.session) this.assigned = { id: this.#detach() };
    delete this.#req.session;
    return this.#enqueue(() => this.core.destroy());
  }

  /** @param {string} key @param {number} by */
  async increment(key, by) {
    const { session } = this.#req;
    if (!this.core.id) session[key] ??= 0;
    const saving = this.#isUnsaved() && this.save();
    const counting = this.#enqueue(async () => {
      await saving;
      const value = await this.core.increment(key, by);
      for (const data of [session, ...this.#queued]) data[key] = value;
      return value;
    });
    return (await Promise.all([counting, saving]))[0];
  }

  /**
   * Applies the changes of `updateAllDevices` to the calling request's session.
   * @param {string} user @param {import('../core/fields').Changes} changes
   */
  adopt(user, changes) {
    return this.#enqueue(async () => {
      if (this.core.user !== user) return;
      this.core.adopt(changes, this.#req.session ?? {}, ...this.#queued);
    });
  }

  /** Saves a pending login or logout that the application made by changing the data. */
  async saveUser() {
    await this.#pending;
    if (this.#req.session && this.#currentUser() !== this.core.user) await this.save(true);
  }

  #isUnsaved() {
    const { core } = this;
    const { session } = this.#req;
    // As in express-session, a request without an id does not save.
    if (this.assigned && typeof this.assigned.id !== 'string') return false;
    if (this.#isRegenerated || this.#event || core.lacksMeta) return true;
    if (!core.id) return !isEmpty(session);
    if (this.#nextId) return true;
    try {
      return core.changedKeys(storable(session)).some((key) => key !== 'cookie'
        || core.id !== this.cookieId || secondsOf(session) !== secondsOf(core.storedData()));
    } catch {
      return true; // Ignore the error here, because saving the session will report it.
    }
  }

  /** Saves the session when the response ends. Returns a promise only if work is pending. */
  finish() {
    let last;
    if (this.#req.session) last = this.#isUnsaved() && this.save(true);
    // Without `req.session`, express-session does not send a new id.
    else if (!['', this.cookieId, this.#sentId].includes(this.core.id)) {
      last = this.core.isRefused ? this.#enqueue(() => this.core.discard()) : this.destroy();
    }
    if (this.#hasTwoIds && this.core.id) last ||= this.#enqueue(() => this.core.confirmId());
    if (!last && !this.#pending && !this.#unreported) return undefined;
    // Wait one turn of the event loop, so that errors from earlier steps arrive.
    return Promise.resolve(last || this.#pending?.then(() => promisify(setImmediate)()))
      .finally(() => {
        const error = this.#unreported;
        this.#unreported = undefined;
        if (error) throw error;
      });
  }

  /** @param {() => unknown} end express-session's `res.end` @param {boolean} hasSaved */
  sendEnd(end, hasSaved) {
    // express-session's own save is needed only for an empty session under `saveUninitialized`.
    this.site.ending = { req: this.#req, isSaved: hasSaved || !this.#draftId };
    const { session } = this.#req;
    // Pin the session id, so that changes made after `res.end` cannot replace it.
    if (session && !this.#draftId) this.assigned ??= { id: this.core.id || this.id };
    try {
      return end();
    } finally {
      this.site.ending = undefined;
    }
  }

  /**
   * Sends the headers with the right session id.
   * @param {() => unknown} writeHead express-session's `writeHead`, which sets the cookie
   */
  sendHeaders(writeHead) {
    const { core, assigned } = this;
    const { session } = this.#req;
    if (!session || this.#res.headersSent) return writeHead();
    const isSaved = this.site.ending?.isSaved;
    const id = isSaved ? core.id : this.id;
    // Save a login, logout or new id now, because a stream may stay open for a long time.
    if (!isSaved && (this.#currentUser() !== core.user || (core.id && id !== core.id))) {
      this.save(true).catch((error) => { this.#unreported = error; });
    }
    // Without an id, express-session sets no cookie.
    if (id === core.id && (!id || core.isStale)) this.assigned = { id: undefined };
    const nextId = this.#nextId;
    if (core.cookie !== core.id && id === core.id) {
      this.#nextId = core.cookie;
      this.assigned = undefined;
    }
    try {
      // Switch from the guest cookie to the session cookie even if the login is still being saved.
      if (this.device?.isGuest && !isSaved && this.#currentUser()) this.device.endGuest();
      return writeHead();
    } finally {
      this.assigned = assigned;
      this.#nextId = isSaved && core.id ? undefined : nextId;
      if (id && String(this.#res.getHeader('set-cookie')).includes(id)) this.#sentId = id;
    }
  }

  /**
   * Records that the session id was sent in a Socket.IO WebSocket handshake. The store can only
   * tell because express-session calls `touch` when it sets the cookie.
   */
  touched() {
    if (this.#req.upgrade && this.#draftId && !this.#req.socket?.bytesWritten) {
      this.#sentId = this.id;
    }
  }
}

module.exports = { Visit };
