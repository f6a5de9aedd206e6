// The store's public API for express-session and applications. index.d.ts documents the methods.
'use strict';
const expressSession = /** @type {any} */ (require('express-session'));
const { answer } = require('../answer');
const { beginLogin, currentScope, runningScope, scopeOf } = require('../core/scope');
const { Sessions } = require('../core/sessions');
const { updateAll } = require('../core/update');
const { hideFalseUser, passportId, userFinder } = require('../core/users');
const { takeOver } = require('../core/writes');
const { REQUEST_OPTIONS, deviceCheck } = require('../device');
const { isOwnId } = require('../ids');
const { CloakroomError, record, text, unless } = require('../link');
const { addOlderNames } = require('../older-names');
const { Sockets } = require('../sockets/sockets');
const { stopOnClose } = require('../sockets/watcher');
const { warnIfOld } = require('../versions');
const {
  RESERVED_KEYS, defaultMeta, isExpired, secondsOf, snapshot, withExpiry,
} = require('./data');
const { HeldIds } = require('./held-ids');
const { showingRequests } = require('./middleware');
const { OldKeys } = require('./old-keys');
const { coreOf, setCore, visitOf } = require('./request');
const { Secret } = require('./secret');
const { forSockets } = require('./sockets');
const { Visit } = require('./visit');
const { write } = require('./write');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Purpose } from '../core/sessions' */
/** @import { Opening } from './middleware' */

/**
 * @typedef {object} Site The state shared by all requests of one store.
 * @property {import('../core/users').UserOf} userOf
 * @property {(message: string) => void} warn
 * @property {(req: any) => Record<string, string | undefined>} meta
 * @property {Secret} secret
 * @property {(req: any) => void} generate express-session's function that creates a session
 * @property {{req: any, isSaved: boolean}} [ending] set only during the synchronous `res.end` of
 *   express-session, to tell its calls of the store from the application's
 * @property {Purpose} [purpose] the reason for the upcoming `get` call
 * @property {Opening} [opening] the request details for the upcoming `get`
 * @property {import('./presented').PresentedTokens} [presented] checks session ids found in
 *   requests, if `bindToDevice` is on
 * @property {WeakMap<object, import('../device').Device>} devices each request's device binding
 */

class CloakroomStore extends expressSession.Store {
  #options;
  #sessions;
  #sockets;
  #held = new HeldIds();
  /** @type {OldKeys | undefined} */
  #oldKeys;
  /** @type {Site} */
  #site;
  /**
   * Passes the result of a failed lookup from `get` to `generate`, which express-session calls
   * next. Of the two, only `generate` receives the request.
   * @type {import('../core/session').Session | undefined}
   */
  #missed;
  #isMakingMiddleware = false;

  /** @param {api.StoreOptions} options */
  constructor(options) {
    super();
    warnIfOld('express', options.warn);
    warnIfOld('express-session', options.warn);
    deviceCheck(options); // Validates the device options.
    this.#options = options;
    this.#sessions = new Sessions({
      ...options, lifetime: secondsOf, retire: (id) => this.#oldKeys?.delete(id),
    });
    this.#sockets = new Sockets(options, (middleware) => this.forSockets(middleware));
    if (options.takeOver) this.#oldKeys = new OldKeys(options.takeOver, this.#sessions, options);
    this.#site = {
      userOf: userFinder(options.user ?? ((data) => passportId(data.passport?.user))),
      warn: options.warn ?? console.warn,
      meta: options.meta ?? defaultMeta,
      secret: new Secret(this),
      devices: new WeakMap(),
      generate() {
        throw new Error('the store is not in use: pass it to express-session as `store`');
      },
    };
  }

  /** @param {any} req */
  #findVisit(req) {
    return visitOf(req)?.site === this.#site ? visitOf(req) : undefined;
  }

  /** @param {any} req */
  #visit(req) {
    const visit = this.#findVisit(req);
    if (!visit) throw new TypeError('the request has no session of this store');
    return visit;
  }

  /** @type {api.CloakroomStore['middleware']} */
  middleware(options) {
    this.#isMakingMiddleware = true;
    try {
      const middleware = expressSession({ ...options, store: this });
      this.#site.secret.middleware = middleware;
      return showingRequests(this.#site, this.#options, options ?? {}, middleware);
    } finally {
      this.#isMakingMiddleware = false;
    }
  }

  /**
   * express-session assigns this function, and calls it for a request without a session.
   * @param {(req: any) => void} generate
   */
  set generate(generate) {
    const name = REQUEST_OPTIONS.find((each) => this.#options[each]);
    if (name && !this.#isMakingMiddleware) {
      throw new TypeError(`with ${name}, the store must see the request: `
        + 'replace session({ store, ...options }) with store.middleware(options)');
    }
    this.#site.generate = generate;
  }

  get generate() {
    return (/** @type {any} */ req) => {
      const visit = this.#findVisit(req);
      if (visit) return void visit.regenerate().catch(visit.failResponse);
      const core = this.#missed ?? this.#sessions.blank();
      this.#missed = undefined;
      new Visit(this.#site, req, core).begin();
    };
  }

  /** @param {any} req @param {Callback} [callback] */
  regenerate(req, callback) {
    const visit = this.#findVisit(req);
    if (visit) answer(visit.regenerate(), callback ?? visit.failResponse);
    else super.regenerate(req, callback);
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const known = this.#findVisit(req);
    const core = coreOf(data) ?? known?.core;
    if (!core) return super.createSession(req, data);
    const { expires, originalMaxAge } = data.cookie;
    data.cookie = new expressSession.Cookie(data.cookie);
    if (typeof expires === 'string') data.cookie.expires = new Date(expires);
    data.cookie.originalMaxAge = originalMaxAge;
    const session = (known ?? new Visit(this.#site, req, core)).load(core, data);
    if (core.isHeld) this.#held.add(req, core);
    return session;
  }

  /** @param {string} sid @param {Callback} [callback] */
  get(sid, callback) {
    const purpose = this.#site.purpose ?? (callback ? 'unknown' : undefined);
    /** @type {import('../core/session').Session | undefined} */
    let missed;
    const { opening } = this.#site;
    // The request is reading its own session if the middleware or `session.reload` called `get`.
    const isOwn = opening || purpose === 'page' || purpose === 'reload' || purpose === 'outdated';
    const found = isOwn ? this.#open(sid, purpose, opening) : this.#openById(sid, purpose);
    const reading = found.then((core) => {
      if (!core.id && (opening || !core.isRefused)) missed = core;
      return core.id ? setCore(withExpiry(core.data), core) : null;
    });
    return answer(reading, callback && ((error, data) => {
      const req = error && (opening?.req ?? currentScope()?.req);
      // With `unset: 'destroy'`, express-session would mistake a failed read for a logout.
      if (req && !req.session && req.sessionID === sid) req.sessionID = undefined;
      this.#missed = missed;
      try {
        callback(error, data);
      } finally {
        if (purpose === 'unknown' && this.#missed && !this.#held.get(sid)) {
          this.#missed.reportReuse().catch(() => {});
        }
        this.#missed = undefined;
      }
    }));
  }

  /**
   * Opens a session by id, with a device check if the id may have come from the request.
   * @param {string} id @param {Purpose} [purpose]
   */
  #openById(id, purpose) {
    const { presented } = this.#site;
    return presented ? presented.open(this.#sessions, id, (check) => (
      this.#open(id, purpose, { check }))) : this.#open(id, purpose);
  }

  /** @param {string} id @param {Purpose} [purpose] @param {Opening} [opening] */
  async #open(id, purpose = this.#held.get(id) ? 'unknown' : 'page', opening = {}) {
    const { check, device, guestId, isBearer } = opening;
    const ownId = opening.hasNoId ? '' : id;
    let core = await this.#sessions.open(ownId, purpose, check);
    if (isBearer && core.isRefused) return this.#sessions.blank();
    // An id from `genid` may be easy to guess, so it needs its signature to migrate.
    const mayBeOld = ownId && !isBearer && !isOwnId(id);
    if (!core.id && !core.replaced && !core.isRefused && this.#oldKeys && mayBeOld) {
      core = await this.#takeOver(id, this.#oldKeys, check);
    }
    if (device && !core.id) core = await device.choose(core, guestId, purpose);
    if (core.id) hideFalseUser(core, this.#site.userOf);
    return core;
  }

  /** @param {string} id @param {OldKeys} oldKeys @param {Opening['check']} check */
  async #takeOver(id, oldKeys, check) {
    const convert = (/** @type {any} */ old) => (
      { data: snapshot(old), user: this.#site.userOf(old) });
    const hadKey = await oldKeys.move(id, convert, async ({ data, user }) => {
      const moving = Object.assign(this.#sessions.blank(), { data });
      if (!isExpired(data)) await takeOver(moving, user, id, oldKeys.since);
    });
    // Reread the session even if it had no connect-redis key: another worker may have migrated it.
    const core = await this.#sessions.open(id, 'page', check);
    if (core.id) core.lacksMeta = hadKey;
    else if (hadKey) await oldKeys.delete(id);
    return core;
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  set(sid, session, callback) {
    const { ending } = this.#site;
    if (ending?.isSaved && ending.req.session === session) return callback?.();
    const visit = this.#findVisit(session.req);
    const isCurrent = visit && session === session.req.session && sid === visit.idToSave(session);
    return answer(isCurrent ? visit.save() : this.#setById(sid, session), callback);
  }

  /** @param {string} sid @param {any} session */
  async #setById(sid, session) {
    const data = snapshot(session);
    const loaded = coreOf(session);
    if (!loaded && this.#findVisit(session.req) && session.id === sid) {
      throw new CloakroomError('NOSESSION the session was destroyed or regenerated');
    }
    const core = loaded?.id === sid ? loaded : await this.#openById(sid);
    if (!core.id && (core.isRefused || core.replaced)) {
      throw new CloakroomError('NOSESSION no such session');
    }
    await write(core, { data, user: this.#site.userOf(data), id: sid });
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  touch(sid, session, callback) {
    // The request's own session needs no touch, because loading it restarted its idle timeout.
    if (this.#site.ending?.req.sessionID === sid) return callback?.();
    const data = { cookie: session?.cookie };
    if (isExpired(data)) return this.destroy(sid, callback);
    return answer(this.#touchById(sid, data).catch(unless('NOSESSION')), callback);
  }

  /** @param {string} sid @param {import('../core/fields').Data} data */
  async #touchById(sid, data) {
    const isRefused = this.#site.presented && (await this.#openById(sid, 'socket')).isRefused;
    if (isRefused) return;
    await (this.#held.get(sid)?.touch(data) ?? this.#sessions.touch(sid, data));
  }

  /** @param {string} sid @param {Callback} [callback] */
  destroy(sid, callback) {
    const req = this.#site.ending?.req;
    const unset = req && !req.session ? this.#findVisit(req) : undefined;
    unset?.device?.deleteCookie();
    unset?.device?.endGuest();
    const destroying = unset?.core.isRefused || unset?.core.id === sid ? unset.destroy()
      : this.#held.get(sid)?.end() ?? this.#sessions.destroy(sid);
    // With `unset: 'destroy'`, express-session writes the response before the logout completes.
    // Cork the socket until `res.end`, so that a failed logout cannot look like a success.
    const socket = unset && req.httpVersionMajor === 1 ? req.socket : undefined;
    socket?.cork();
    destroying.catch(() => socket?.destroy());
    return answer(destroying, callback);
  }

  /** @param {Callback} [callback] */
  length(callback) {
    const stats = this.#sessions.inNamespace('STATS');
    return answer(stats.then((reply) => Number(record(reply).live)), callback);
  }

  /** @param {Callback} [callback] */
  clear(callback) {
    return answer(this.#sessions.clear(), callback);
  }

  /** @type {api.CloakroomStore['increment']} */
  async increment(req, key, by = 1) {
    return this.#visit(req).increment(key, by);
  }

  /** @type {api.CloakroomStore['beginLogin']} */
  beginLogin(req) {
    beginLogin(req ? scopeOf(req) : currentScope());
  }

  /** @type {api.CloakroomStore['reauth']} */
  async reauth(req) {
    return this.#visit(req).reauth();
  }

  /** @param {any} who
   * @returns {Promise<{user: string, core?: import('../core/session').Session}>} */
  async #identify(who) {
    if (typeof who !== 'object') return { user: text(who) };
    const visit = this.#visit(who);
    await visit.saveUser();
    const { core } = visit;
    // After `req.session.destroy()`, the request still identifies its former user.
    return who.session ? { user: core.user, core } : { user: visit.lastUser };
  }

  /** @type {api.CloakroomStore['devices']} */
  async devices(who) {
    const { user, core } = await this.#identify(who);
    return core ? core.devices() : this.#sessions.devices(user);
  }

  /** @type {api.CloakroomStore['endDevice']} */
  async endDevice(who, handle) {
    return this.#sessions.endDevice((await this.#identify(who)).user, handle);
  }

  /** @type {api.CloakroomStore['endOtherDevices']} */
  async endOtherDevices(req) {
    const { core } = await this.#identify(req);
    return core ? core.endOtherDevices() : this.endAllDevices(req);
  }

  /** @type {api.CloakroomStore['endAllDevices']} */
  async endAllDevices(who) {
    const { user, core } = await this.#identify(who);
    const count = await this.#sessions.endAll(user, undefined, this.#findVisit(who)?.scope);
    if (user && core) {
      const visit = this.#visit(who);
      core.hasLeft ||= count > 0;
      await visit.destroy().finally(() => visit.clear());
    }
    return count;
  }

  /** @type {api.CloakroomStore['updateAllDevices']} */
  async updateAllDevices(who, set, remove) {
    const { user } = await this.#identify(who);
    const format = { userOf: this.#site.userOf, reserved: RESERVED_KEYS };
    const { count, changes } = await updateAll(this.#sessions, format, user, set, remove);
    const caller = this.#findVisit(typeof who === 'object' ? who : runningScope()?.req);
    await caller?.adopt(user, changes);
    return count;
  }

  /** @type {api.CloakroomStore['whyEnded']} */
  async whyEnded(req) {
    return this.#sessions.why(this.#findVisit(req)?.ownId);
  }

  /** @type {api.CloakroomStore['endedDevices']} */
  async endedDevices(who) {
    return this.#sessions.ended((await this.#identify(who)).user);
  }

  /** @type {api.CloakroomStore['watch']} */
  async watch(req, onEnd) {
    const visit = this.#visit(req);
    await visit.saveUser();
    const watching = this.#sockets.watcher.watch(visit.core, onEnd);
    if (visit.core.isHeld) this.#held.add(req, visit.core);
    // Keep watching after a Socket.IO polling response ends, because the socket outlives it.
    const { res, _query: isSocketIo } = /** @type {any} */ (req);
    if (!res?.once || isSocketIo) return watching;
    // A stalled stream stays open after `res.end`, and writing to it would crash the process.
    res.on('error', () => {});
    return stopOnClose(watching, res, res.destroyed);
  }

  /** @type {api.CloakroomStore['closeWith']} */
  closeWith(socket, req = /** @type {any} */ (socket)?.request) {
    if (!req) throw new TypeError('closeWith needs the request of a ws socket');
    return this.#sockets.closeWith(socket, this.#findVisit(req)?.core);
  }

  /** @type {api.CloakroomStore['forSockets']} */
  forSockets(middleware) {
    return forSockets(this.#site, middleware);
  }

  /** @type {api.CloakroomStore['guard']} */
  guard(io) {
    this.#sockets.socketIo.guard(io);
  }
}

addOlderNames(CloakroomStore);

module.exports = { CloakroomStore };
