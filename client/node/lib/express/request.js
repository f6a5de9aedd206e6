// Implements `req.session`, `req.sessionID` and the hook for Passport's login. They delegate to the
// request's Exchange, and through it to its RequestState.
'use strict';
const { Cookie, Session } = /** @type {any} */ (require('express-session'));
const { answer } = require('../answer');
const { nextTick } = require('../clock');
const { copyData } = require('../core/lazy');
const { recordHandshakeCookie } = require('./cookie');
const { withExpiry } = require('./data');

/** @import * as core from '../core/session' */
/** @import { Exchange } from './exchange' */
/** @import { Callback } from '../answer' */

const EXCHANGE = Symbol('exchange');
const CORE = Symbol('core session');
const MANAGER = Symbol("Passport's session manager");

/** @param {any} req @returns {Exchange} */
const exchangeOf = (req) => req?.[EXCHANGE];

/** Hands an ordinary request over. @param {any} req */
const stateOf = (req) => exchangeOf(req).handOver();

/** The core session from which these data were loaded. @param {any} data
 * @returns {core.Session | undefined} */
const coreOf = (data) => data[CORE];

/** @param {any} data @param {core.Session | undefined} value */
const setCore = (data, value) => Object.defineProperty(data, CORE, { value, configurable: true });

/** A session whose id, unlike in express-session, can change at login. */
class RequestSession extends Session {
  get id() {
    return exchangeOf(this.req).id;
  }

  /** @param {Callback} [callback] */
  save(callback) {
    const state = stateOf(this.req);
    // express-session wraps `save` in a function that reads the id, but only for its debug log.
    if (this === this.req.session && Object.hasOwn(this, 'save')) state.ids.countReads(-1);
    this.req.sessionStore.set(state.idToSave(this), this, callback ?? state.failResponse);
    return this;
  }

  /** @param {Callback} callback */
  reload(callback) {
    const { req } = this;
    const { core } = stateOf(req);
    // A request that may start no session has none to reload, even after a save.
    if (!core.id && (core.isRefused || core.cookieWasReplaced)) nextTick(callback);
    else stateOf(req).reload(this, (id) => super.reload.call({ req, id }, callback));
    return this;
  }

  /** @param {Callback} [callback] */
  destroy(callback) {
    const state = stateOf(this.req);
    answer(state.destroy(), callback ?? state.failResponse);
    return this;
  }

  touch() {
    recordHandshakeCookie(exchangeOf(this.req));
    return super.touch();
  }
}

/** Sets `req.session`. @param {any} req @param {any} data @param {core.Session} from */
function attachSession(req, data, from) {
  // Bypass the constructor, which would make the id read-only.
  const session = Object.create(RequestSession.prototype, { req: { value: req } });
  req.session = copyData(setCore(session, from), data, (key) => key in session);
  return session;
}

/** Gives `req.session` the stored data again. @param {any} session @param {core.Session} from */
function resetSession(session, from) {
  const { cookie, ...data } = withExpiry(from.storedData());
  for (const key of Object.keys(session)) if (key !== 'cookie') delete session[key];
  for (const key of Object.keys(data)) if (!(key in session)) session[key] = data[key];
  const { originalMaxAge } = cookie;
  if (from.id) session.cookie = Object.assign(new Cookie(cookie), { originalMaxAge });
}

/** @type {PropertyDescriptorMap & ThisType<any>} */
const ACCESSORS = {
  sessionID: {
    configurable: true,
    enumerable: true,
    get() {
      return exchangeOf(this).sessionID;
    },
    set(id) {
      exchangeOf(this).sessionID = id;
    },
  },
  // Intercept Passport's session manager to detect logins. Passport emits no login event, and a
  // repeated login by the same user leaves the data unchanged. `req.login` calls the manager unless
  // it is given `session: false`.
  _sessionManager: {
    configurable: true,
    get() {
      const manager = this[MANAGER];
      if (!manager || !this.session) return manager;
      const logIn = (/** @type {any[]} */ ...args) => {
        const callback = args.pop();
        answer(stateOf(this).login((done) => manager.logIn(...args, done), args[2]), callback);
      };
      const logOut = (/** @type {any[]} */ ...args) => {
        stateOf(this).announceLogout();
        manager.logOut(...args);
      };
      return Object.assign(Object.create(manager), { logIn, logOut });
    },
    set(manager) {
      this[MANAGER] = manager;
      const { core, site } = exchangeOf(this);
      if (core.actingAs) site.impersonator.watch(this);
    },
  },
};

/** @param {any} req @param {Exchange} exchange */
function attachExchange(req, exchange) {
  if (!exchangeOf(req) && req._sessionManager) req[MANAGER] = req._sessionManager;
  Object.defineProperties(req, ACCESSORS);
  req[EXCHANGE] = exchange;
}

module.exports = { attachExchange, attachSession, coreOf, exchangeOf, resetSession, setCore };
