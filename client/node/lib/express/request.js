// Implements `req.session`, `req.sessionID` and the hook for Passport's login. They delegate to the
// Visit object, which holds the per-request state.
'use strict';
const { Cookie, Session } = /** @type {any} */ (require('express-session'));
const { answer } = require('../answer');
const { nextTick } = require('../clock');
const { noteHandshakeCookie } = require('./cookie');
const { withExpiry } = require('./data');

/** @import * as core from '../core/session' */
/** @import { Visit } from './visit' */
/** @import { Callback } from '../answer' */

const VISIT = Symbol('visit');
const CORE = Symbol('core session');
const MANAGER = Symbol("Passport's session manager");

/** @param {any} req @returns {Visit} */
const visitOf = (req) => req?.[VISIT];

/** The core session from which these data were loaded. @param {any} data
 * @returns {core.Session | undefined} */
const coreOf = (data) => data[CORE];

/** @param {any} data @param {core.Session | undefined} value */
const setCore = (data, value) => Object.defineProperty(data, CORE, { value, configurable: true });

/** A session whose id, unlike in express-session, can change at login. */
class RequestSession extends Session {
  get id() {
    return visitOf(this.req).id;
  }

  /** @param {Callback} [callback] */
  save(callback) {
    const visit = visitOf(this.req);
    // express-session wraps `save` in a function that reads the id, but only for its debug log.
    if (this === this.req.session && Object.hasOwn(this, 'save')) visit.ids.countReads(-1);
    this.req.sessionStore.set(visit.idToSave(this), this, callback ?? visit.failResponse);
    return this;
  }

  /** @param {Callback} callback */
  reload(callback) {
    const { req } = this;
    const { core } = visitOf(req);
    // A request that may start no session has none to reload, even after a save.
    if (!core.id && (core.isRefused || core.isJustReplaced)) nextTick(callback);
    else visitOf(req).reload(this, (id) => super.reload.call({ req, id }, callback));
    return this;
  }

  /** @param {Callback} [callback] */
  destroy(callback) {
    const visit = visitOf(this.req);
    answer(visit.destroy(), callback ?? visit.failResponse);
    return this;
  }

  touch() {
    noteHandshakeCookie(visitOf(this.req));
    return super.touch();
  }
}

/** Sets `req.session`. @param {any} req @param {any} data @param {core.Session} from */
function attachSession(req, data, from) {
  // Bypass the constructor, which would make the id read-only.
  const session = Object.create(RequestSession.prototype, { req: { value: req } });
  for (const key of Object.keys(data)) if (!(key in session)) session[key] = data[key];
  req.session = setCore(session, from);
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
      const visit = visitOf(this);
      return visit.ids.assigned ? visit.ids.assigned.id : visit.id;
    },
    set(id) {
      visitOf(this).ids.assigned = { id };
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
        answer(visitOf(this).login((done) => manager.logIn(...args, done)), callback);
      };
      const logOut = (/** @type {any[]} */ ...args) => {
        visitOf(this).announceLogout();
        manager.logOut(...args);
      };
      return Object.assign(Object.create(manager), { logIn, logOut });
    },
    set(manager) {
      this[MANAGER] = manager;
    },
  },
};

/** @param {any} req @param {Visit} visit */
function attachVisit(req, visit) {
  if (!visitOf(req) && req._sessionManager) req[MANAGER] = req._sessionManager;
  Object.defineProperties(req, ACCESSORS);
  req[VISIT] = visit;
}

module.exports = { attachSession, attachVisit, coreOf, resetSession, setCore, visitOf };
