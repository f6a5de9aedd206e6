// The store's public API for express-session and applications. index.d.ts documents the methods.
'use strict';
const expressSession = /** @type {any} */ (require('express-session'));
const { answer } = require('../answer');
const { extendIfDue, secondsLeft, timeLeft } = require('../core/extension');
const { Impersonator } = require('../core/impersonator');
const { checkLoginMarker } = require('../core/login-marker');
const { labelFinder } = require('../core/meta');
const { refusePassiveOption } = require('../core/passive');
const { reasonIn } = require('../core/reasons');
const { beginLogin, currentScope, runningScope, scopeOf } = require('../core/scope');
const { Sessions } = require('../core/sessions');
const { updateAll } = require('../core/update-all');
const { passportId, userFinder } = require('../core/users');
const { REQUEST_OPTIONS, deviceCheck } = require('../device');
const { CloakroomError, record, text, unless } = require('../link');
const { Sockets } = require('../sockets/sockets');
const { stopOnClose } = require('../sockets/watcher');
const {
  RESERVED_KEYS, defaultMeta, isExpired, secondsOf, snapshot, withExpiry,
} = require('./data');
const { Exchange } = require('./exchange');
const { showingRequests } = require('./middleware');
const { OldKeys } = require('./old-keys');
const { isMarked, markPassive, seemsPassive } = require('./passive');
const { Reader } = require('./reader');
const { coreOf, exchangeOf, setCore } = require('./request');
const { write } = require('./save');
const { Secret } = require('./secret');
const { SocketSessions } = require('./socket-sessions');
const { forSockets } = require('./sockets');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Purpose } from '../core/sessions' */
/** @import { Opening } from './middleware' */

/**
 * @typedef {object} Site The state shared by all requests of one store.
 * @property {import('../core/users').UserOf} userOf
 * @property {Impersonator} impersonator
 * @property {(data: object, req: any) => Promise<string>} labelOf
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
 * @property {WeakMap<object, import('../device-state').Device>} devices by request
 */

/**
 * With `unset: 'destroy'`, express-session would mistake a failed read for a logout. Without an id,
 * it destroys nothing.
 * @param {any} req @param {string} sid
 */
function forgetUnreadId(req, sid) {
  if (req && !req.session && req.sessionID === sid) req.sessionID = undefined;
}

/** Returns the purpose of a `get` with a callback, which express-session may have made.
 * @param {any} req the running request, if it is known @returns {Purpose} */
const purposeFor = (req) => (isMarked(req) && !req.session ? 'passive' : 'undecided');

class CloakroomStore extends expressSession.Store {
  #options;
  #sessions;
  #sockets;
  #reader;
  #socketSessions = new SocketSessions();
  /** @type {OldKeys | undefined} */
  #oldKeys;
  /** @type {Site} */
  #site;
  /**
   * Passes the result of a failed lookup from `get` to `generate`, which express-session calls
   * next. Of the two, only `generate` receives the request.
   * @type {import('../core/session').Session | undefined}
   */
  #notFound;
  #isMakingMiddleware = false;

  /** @param {api.StoreOptions} options */
  constructor(options) {
    super();
    deviceCheck(options); // Validates the device options.
    refusePassiveOption(options, 'put store.passive in front of the route');
    this.#options = options;
    this.passive = this.passive.bind(this);
    this.#sessions = new Sessions({
      ...options, lifetime: secondsOf, retire: (id) => this.#oldKeys?.delete(id),
    });
    this.#sockets = new Sockets(options, (middleware) => this.forSockets(middleware));
    if (options.takeOver) this.#oldKeys = new OldKeys(options.takeOver, this.#sessions, options);
    this.#site = {
      userOf: userFinder(options.user ?? ((data) => passportId(data.passport?.user))),
      impersonator: new Impersonator(options),
      labelOf: labelFinder(options),
      warn: options.warn ?? console.warn,
      meta: options.meta ?? defaultMeta,
      secret: new Secret(this),
      devices: new WeakMap(),
      generate() {
        throw new Error('the store is not in use: pass it to express-session as `store`');
      },
    };
    this.#reader = new Reader(this.#site, this.#sessions, this.#socketSessions, this.#oldKeys);
  }

  /** @param {any} req */
  #findExchange(req) {
    const exchange = exchangeOf(req);
    return exchange?.site === this.#site ? exchange : undefined;
  }

  /** Hands an ordinary request over. @param {any} req */
  #findState(req) {
    return this.#findExchange(req)?.handOver();
  }

  /** @param {any} req */
  #requireState(req) {
    const state = this.#findState(req);
    if (!state) throw new TypeError('the request has no session of this store');
    return state;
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
      const state = this.#findState(req);
      if (state) {
        state.regenerate().catch(state.failResponse);
        return;
      }
      const core = this.#notFound ?? this.#sessions.blank();
      this.#notFound = undefined;
      new Exchange(this.#site, req, core).begin();
    };
  }

  /** @param {any} req @param {Callback} [callback] */
  regenerate(req, callback) {
    const state = this.#findState(req);
    if (state) answer(state.regenerate(), callback ?? state.failResponse);
    else super.regenerate(req, callback);
  }

  /** @param {any} req @param {any} data */
  createSession(req, data) {
    const known = this.#findExchange(req);
    const core = coreOf(data) ?? known?.core;
    if (!core) return super.createSession(req, data);
    const { expires, originalMaxAge } = data.cookie;
    data.cookie = new expressSession.Cookie(data.cookie);
    if (typeof expires === 'string') data.cookie.expires = new Date(expires);
    data.cookie.originalMaxAge = originalMaxAge;
    const isCookiesSession = !known && req.sessionStore === this && req.sessionID === core.id;
    const exchange = known ?? new Exchange(this.#site, req, core);
    // Only express-session knows its option `resave`, which decides whether it calls `touch`.
    const hasOwnTouch = this.touch === OWN_TOUCH;
    const isPage = exchange.res && !exchange.isSocket;
    if (isCookiesSession && hasOwnTouch && isPage) exchange.stopHashing(data);
    const session = exchange.load(core, data);
    if (core.hasSocketAccess) this.#socketSessions.add(req, core);
    return session;
  }

  /** @param {string} sid @param {Callback} [callback] */
  get(sid, callback) {
    const { opening } = this.#site;
    const req = opening?.req ?? currentScope()?.req;
    const purpose = this.#site.purpose ?? (callback && purposeFor(req));
    /** @type {import('../core/session').Session | undefined} */
    let notFound;
    const reading = this.#open(sid, purpose, opening).then((core) => {
      if (core.id) return setCore(withExpiry(core.data), core);
      if (opening || !core.isRefused) notFound = core;
      if (!core.cookieWasReplaced || purpose === 'socket') return null;
      // A page may write its headers before it saves, and must know by then if it gets a cookie.
      return checkLoginMarker(core).then(() => null);
    });
    return answer(reading, callback && ((error, data) => {
      if (error) forgetUnreadId(req, sid);
      this.#notFound = notFound;
      try {
        callback(error, data);
      } finally {
        // If `generate` has not taken the result, the application has called `get` itself.
        if (purpose === 'undecided' && this.#notFound && !this.#socketSessions.get(sid)) {
          this.#notFound.reportReuse().catch(() => {});
        }
        this.#notFound = undefined;
        if (data) this.#extendUnlessPage(coreOf(data));
      }
    }));
  }

  /**
   * Extends a session at once unless it is a page's, whose response does that when it ends.
   * @param {any} core the session that `get` has read
   */
  #extendUnlessPage(core) {
    if (core.stored.unextendedMs === undefined) return;
    const own = this.#findExchange(core.scope?.req ?? currentScope()?.req);
    if (!own?.res || own.core.id !== core.id) extendIfDue(core);
  }

  /** @param {string} id @param {Purpose} [purpose] @param {Opening} [opening] */
  #open(id, purpose, opening) {
    // The request is reading its own session if the middleware or `session.reload` called `get`.
    const isOwn = opening || (this.#site.purpose && purpose !== 'socket');
    if (isOwn) return this.#reader.open(id, purpose, opening);
    return this.#reader.openById(id, purpose);
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  set(sid, session, callback) {
    const { ending } = this.#site;
    if (ending?.isSaved && ending.req.session === session) {
      return exchangeOf(ending.req).extendAtEnd(callback);
    }
    const state = this.#findState(session.req);
    if (state && session === session.req.session) {
      const ownId = state.idToSave(session);
      if (sid === ownId) return answer(state.save(), callback);
    }
    return answer(this.#setById(sid, session), callback);
  }

  /** @param {string} sid @param {any} session */
  async #setById(sid, session) {
    const data = snapshot(session);
    const loaded = coreOf(session);
    if (!loaded && this.#findState(session.req) && session.id === sid) {
      throw new CloakroomError('NOSESSION the session was destroyed or regenerated');
    }
    let core = loaded;
    if (core?.id !== sid) core = await this.#reader.openById(sid);
    if (!core.id && (core.isRefused || core.replaced)) {
      throw new CloakroomError('NOSESSION no such session');
    }
    const { impersonator, labelOf, userOf } = this.#site;
    const identity = impersonator.identify(userOf(data), data);
    impersonator.correct(data, identity);
    if (core !== loaded) core.findLabel = () => labelOf(data, undefined);
    await write(this.#site, core, { data, ...identity, id: sid });
  }

  /** @param {string} sid @param {any} session @param {Callback} [callback] */
  touch(sid, session, callback) {
    const { ending } = this.#site;
    if (ending?.req.sessionID === sid) return exchangeOf(ending.req).extendAtEnd(callback);
    const data = { cookie: session?.cookie };
    if (isExpired(data)) return this.destroy(sid, callback);
    return answer(this.#touchById(sid, data).catch(unless('NOSESSION')), callback);
  }

  /** @param {string} sid @param {import('../core/fields').Data} data */
  async #touchById(sid, data) {
    if (this.#site.presented) {
      const { isRefused } = await this.#reader.openById(sid, 'noTouch');
      if (isRefused) return;
    }
    const ofSocket = this.#socketSessions.get(sid);
    if (ofSocket) await ofSocket.touch(data);
    else await this.#sessions.touch(sid, data);
  }

  /** @param {string} sid @param {Callback} [callback] */
  destroy(sid, callback) {
    const req = this.#site.ending?.req;
    const unset = req && !req.session ? this.#findState(req) : undefined;
    if (unset) return answer(this.#destroyUnset(unset, sid), callback);
    return answer(this.#destroyById(sid), callback);
  }

  /** @param {string} sid */
  #destroyById(sid) {
    const ofSocket = this.#socketSessions.get(sid);
    if (ofSocket) return ofSocket.end();
    return this.#sessions.destroy(sid);
  }

  /**
   * Logs out a request that has unset `req.session`, under the option `unset: 'destroy'`.
   * @param {import('./request-state').RequestState} state @param {string} sid
   */
  #destroyUnset(state, sid) {
    const { core, device, req } = state;
    device?.deleteCookie();
    device?.endGuest();
    let destroying;
    if (core.isRefused || core.id === sid) destroying = state.destroy();
    else destroying = this.#destroyById(sid);
    // express-session writes the response before the logout completes. Cork the socket until
    // `res.end`, so that a failed logout cannot look like a success.
    const socket = req.httpVersionMajor === 1 ? req.socket : undefined;
    socket?.cork();
    destroying.catch(() => socket?.destroy());
    return destroying;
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
    return this.#requireState(req).increment(key, by);
  }

  /** @type {api.CloakroomStore['beginLogin']} */
  beginLogin(req) {
    beginLogin(req ? scopeOf(req) : currentScope());
  }

  /** @type {api.CloakroomStore['reauth']} */
  async reauth(req) {
    return this.#requireState(req).reauth();
  }

  /** @param {any} req @param {unknown} [_] @param {() => void} [next] */
  passive(req, _, next) {
    markPassive(req, this.#site.warn);
    next?.();
  }

  /** @type {api.CloakroomStore['endsIn']} */
  async endsIn(req) {
    const state = this.#requireState(req);
    await state.steps.pending;
    const { id, stored } = state.core;
    const isAboutToExtend = stored.unextendedMs !== undefined && !seemsPassive(req);
    return secondsLeft(await timeLeft(this.#sessions, id, isAboutToExtend));
  }

  /** @param {any} who
   * @returns {Promise<{user: string, core?: import('../core/session').Session}>} */
  async #identify(who) {
    if (typeof who !== 'object') return { user: text(who) };
    const state = this.#requireState(who);
    await state.saveUser();
    const { core } = state;
    // After `req.session.destroy()`, the request still identifies its former user.
    return who.session ? { user: core.shownUser, core } : { user: state.lastUser };
  }

  /** @type {api.CloakroomStore['devices']} */
  async devices(who) {
    const { user, core } = await this.#identify(who);
    if (core) return core.devices();
    return this.#sessions.devices(user);
  }

  /** @type {api.CloakroomStore['endDevice']} */
  async endDevice(who, handle, options) {
    const { user } = await this.#identify(who);
    return this.#sessions.endDevice(user, handle, reasonIn(options));
  }

  /** @type {api.CloakroomStore['endOtherDevices']} */
  async endOtherDevices(req, options) {
    const { core } = await this.#identify(req);
    if (core) return core.endOtherDevices(reasonIn(options));
    return this.endAllDevices(req, options);
  }

  /** @type {api.CloakroomStore['endAllDevices']} */
  async endAllDevices(who, options) {
    const { user, core } = await this.#identify(who);
    if (core && !user) return core.endNoDevices();
    const scope = this.#findState(who)?.scope;
    const count = await this.#sessions.endAll(user, undefined, scope, reasonIn(options));
    if (user && core?.user === user) {
      const state = this.#requireState(who);
      if (count > 0) core.hasEndedOwnSession = true;
      await state.destroy().finally(() => state.clear());
    }
    return count;
  }

  /** @type {api.CloakroomStore['updateAllDevices']} */
  async updateAllDevices(who, set, remove) {
    const { user } = await this.#identify(who);
    const { impersonator, userOf } = this.#site;
    const format = { userOf, reserved: [...RESERVED_KEYS, impersonator.key] };
    const update = await updateAll(this.#sessions, format, user, set, remove);
    const caller = this.#findState(typeof who === 'object' ? who : runningScope()?.req);
    await caller?.applyOwnUpdate(update);
    return update.count;
  }

  /** @type {api.CloakroomStore['whyEnded']} */
  async whyEnded(req) {
    return this.#sessions.why(this.#findExchange(req)?.ownId);
  }

  /** @type {api.CloakroomStore['endedDevices']} */
  async endedDevices(who) {
    const { user } = await this.#identify(who);
    return this.#sessions.ended(user);
  }

  /** @type {api.CloakroomStore['watch']} */
  async watch(req, onEnd) {
    const state = this.#requireState(req);
    await state.saveUser();
    const watching = this.#sockets.watcher.watch(state.core, onEnd);
    if (state.core.hasSocketAccess) this.#socketSessions.add(req, state.core);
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
    return this.#sockets.closeWith(socket, this.#findState(req)?.core);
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

const OWN_TOUCH = CloakroomStore.prototype.touch;

module.exports = { CloakroomStore };
