// Implements `req.session`, `req.sessionID` and the hook for Passport's login. They delegate to the
// Visit object, which holds the per-request state.
'use strict';
const { Session } = /** @type {any} */ (require('express-session'));
const { answer } = require('../answer');
const { nextTick } = require('../clock');

/** @import * as core from '../core/session' */
/** @import { Visit } from './visit' */
/** @import { Callback } from '../answer' */

const VISIT = Symbol('visit');
const CORE = Symbol('core session');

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
    this.req.sessionStore.set(visit.idToSave(this), this, callback ?? visit.failResponse);
    return this;
  }

  /** @param {Callback} callback */
  reload(callback) {
    const { req } = this;
    const { core } = visitOf(req);
    // A request that failed the device check has no stored session to reload.
    if (core.isRefused && !core.id) nextTick(callback);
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
    visitOf(this.req).touched();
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

/** @type {PropertyDescriptorMap & ThisType<any>} */
const ACCESSORS = {
  sessionID: {
    configurable: true,
    enumerable: true,
    get() {
      const visit = visitOf(this);
      return visit.assigned ? visit.assigned.id : visit.id;
    },
    set(id) {
      visitOf(this).assigned = { id };
    },
  },
  // Intercept Passport's session manager to detect logins. Passport emits no login event, and a
  // repeated login by the same user leaves the data unchanged. `req.login` calls the manager unless
  // it is given `session: false`.
  _sessionManager: {
    configurable: true,
    get() {
      const manager = visitOf(this).passport;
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
      visitOf(this).passport = manager;
    },
  },
};

/** @param {any} req @param {Visit} visit */
function attachVisit(req, visit) {
  visit.passport = visitOf(req) ? visitOf(req).passport : req._sessionManager;
  Object.defineProperties(req, ACCESSORS);
  req[VISIT] = visit;
}

module.exports = { attachSession, attachVisit, coreOf, setCore, visitOf };
