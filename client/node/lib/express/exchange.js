// One request and its response, from the moment that express-session has asked for its session.
//
// The ordinary request stays in this file. It is a page that keeps its stored session, its user and
// its id, or that has no session and stores nothing. At the first sign of anything else, `handOver`
// builds the RequestState, which knows logins, renewals, impersonation and sockets.
'use strict';
const { answer } = require('../answer');
const { extendIfDue, extendIfSlow } = require('../core/extension');
const { applyChanges, changesIn } = require('../core/fields');
const { enterScope, scopeOf } = require('../core/scope');
const { mayNeedAdjusting, sendHeaders, withdrawCookieIfLate } = require('./cookie');
const { hasStoredCookie, isEmpty } = require('./data');
const { endWith, seemModified, writeHeadUnmodified } = require('./hashing');
const { Ids } = require('./ids');
const { hasStayedPassive, rememberExpiry, seemsPassive, unmark, wasMarked } = require('./passive');
const { attachExchange, attachSession } = require('./request');
const { RequestState } = require('./request-state');
const { responseOf, saveBeforeSending } = require('./response');
const { isPoll, isSocket } = require('./sockets');

/** @import { Changes, Data, Fields } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @import { Callback } from '../answer' */
/** @import { Site } from './store' */

class Exchange {
  /** Missing until the hand-over. @type {RequestState | undefined} */
  #state;
  /** The `req.session` that the ordinary request has got. @type {any} */
  #session;
  /** The ordinary request's save, while it runs. @type {Promise<void> | undefined} */
  #saving;
  /** The same save, if it was handed over meanwhile. @type {Promise<unknown> | undefined} */
  #handedSave;
  /**
   * What the page has loaded, if express-session does not hash its session: see hashing.js.
   * @type {Fields | undefined}
   */
  loadedFields;
  /** Whether the ordinary request has saved a change. */
  #hasSavedChanges = false;

  /** @param {Site} site @param {any} req @param {Session} core */
  constructor(site, req, core) {
    this.site = site;
    this.req = req;
    this.res = responseOf(req);
    this.core = core;
    this.ids = new Ids(req.sessionID, core);
    this.isSocket = isSocket(req, this.res);
    this.device = site.devices.get(req);
    this.scope = enterScope(scopeOf(req, this.res));
    /** The id in the session cookie, even if the request has a guest session. */
    this.ownId = this.device?.isGuest ? req.sessionID : this.ids.original;
    core.join(this.scope);
    if (core.isRefused) req.wrongDevice = true;
    attachExchange(req, this);
    if (this.res) saveBeforeSending(req, this.res, this);
  }

  // 1. express-session calls `begin` or `load`.

  /** Gives the request an empty session. */
  begin() {
    if (this.req.session || !this.#beginsAsOrdinary()) {
      this.handOver().begin();
      return;
    }
    this.#session = this.generateSession();
    this.ids.begin();
  }

  /** Keeps express-session from hashing the data that `load` gets next. @param {Data} data */
  stopHashing(data) {
    if (Object.hasOwn(data, 'toJSON')) return;
    seemModified(this.ids, this.core.id, data);
    this.loadedFields = this.core.stored.fields;
  }

  /** Gives the request a stored session. @param {Session} core @param {Data} data */
  load(core, data) {
    const isOrdinary = this.loadedFields && !this.#session && this.#beginsAsOrdinary()
      && !core.actingAs && this.site.impersonator.markerIn(data) === undefined;
    if (!isOrdinary) return this.handOver().load(core, data);
    this.#session = this.showSession(data);
    return this.#session;
  }

  #beginsAsOrdinary() {
    const { core, req } = this;
    return !this.#state && Boolean(this.res) && !this.isSocket && !isPoll(req) && !req.isBearer
      && !this.device && !core.isRefused && !core.replaced && !core.isStale && !core.lacksMeta;
  }

  /** Sets `req.session` to an empty session, with a cookie from express-session's options. */
  generateSession() {
    const { core, ids, req, site } = this;
    site.generate(req);
    ids.assigned = undefined;
    return attachSession(req, req.session, core);
  }

  /** Sets `req.session` to the session that was read. @param {Data} data */
  showSession(data) {
    const { core, req, res } = this;
    const session = attachSession(req, data, core);
    rememberExpiry(req);
    if (res) extendIfSlow(core, res, () => seemsPassive(req));
    return session;
  }

  // 2. The application runs. Each method of the session or the store that it calls hands over.

  /** `req.sessionID`, which the application may assign. @returns {unknown} */
  get sessionID() {
    return this.ids.assigned ? this.ids.assigned.id : this.id;
  }

  set sessionID(id) {
    if (this.#session) this.handOver();
    this.ids.assigned = { id };
  }

  /** `req.session.id`. @returns {string} */
  get id() {
    const { core, ids, req, site } = this;
    if (this.#isOrdinary()) {
      const first = ids.takeFirst();
      if (first) return first;
      if (site.ending?.req === req) return ids.provisional ?? core.id;
      if (core.id && this.#namesSameUser(req.session)) return core.id;
    }
    return this.handOver().id;
  }

  #isOrdinary() {
    const { core, req } = this;
    return !this.#state && req.session === this.#session && !wasMarked(req) && !core.isStale;
  }

  /** @param {Data} data */
  #namesSameUser(data) {
    const { impersonator, userOf } = this.site;
    try {
      return userOf(data) === this.core.user && impersonator.markerIn(data) === undefined;
    } catch {
      return false;
    }
  }

  // 3. It calls `res.end`, which response.js delays until `finish` is done.

  /** Saves the changed keys. Returns a promise only if work is pending. */
  finish() {
    const changes = this.#isOrdinary() ? this.#ordinaryChanges() : undefined;
    if (!changes) return this.handOver().finish();
    if (!changes.size) return undefined;
    this.#saving = this.core.commitChanges(changes);
    return this.#saving.then(() => {
      this.#saving = undefined;
      this.#hasSavedChanges = true;
      unmark(this.req); // A mark may have come during the save, which has extended the session.
      return this.#handedSave;
    }, () => {
      this.handOver();
      return this.#handedSave;
    });
  }

  /** Returns what the page has changed, or undefined if that needs more than a merge. */
  #ordinaryChanges() {
    const { core, req: { session }, res } = this;
    if (res.headersSent) return undefined;
    try {
      if (!core.id) return isEmpty(session) ? /** @type {Changes} */ (new Map()) : undefined;
      if (!hasStoredCookie(session, core.stored.fields)) return undefined;
      const changes = changesIn(session, core.stored.fields, 'cookie');
      if (!changes.size) return changes;
      // The user is found in the data as the next request will see them.
      return this.#namesSameUser(applyChanges(core.data, changes)) ? changes : undefined;
    } catch {
      return undefined; // The RequestState's save will report the value that is no JSON.
    }
  }

  // 4. express-session ends the response, and writes the headers on its way.

  /**
   * Ends the response, and keeps express-session from saving the session again.
   * @param {{hasSaved: boolean}} outcome @param {() => unknown} end express-session's `res.end`
   */
  sendEnd({ hasSaved }, end) {
    const { core, ids, req, site } = this;
    const state = this.#isOrdinary() ? undefined : this.handOver();
    if (state) withdrawCookieIfLate(state);
    // express-session's own save is needed only for an empty session under `saveUninitialized`.
    site.ending = { req, isSaved: hasSaved || !ids.provisional || Boolean(state?.isPassive()) };
    // Pin the session id, so that changes made after `res.end` cannot replace it.
    if (req.session && !ids.provisional) ids.assigned ??= { id: core.id || this.id };
    try {
      if (!req.session || !site.ending.isSaved) return end();
      return endWith(req, this.isUnmodified(req.sessionID) ? 'touch' : 'set', end);
    } finally {
      site.ending = undefined;
    }
  }

  /**
   * Whether express-session takes the session for modified only because it does not hash it.
   * @param {unknown} id what it finds in `req.sessionID`
   */
  isUnmodified(id) {
    if (!this.loadedFields || id !== this.ids.original) return false;
    return this.#state ? !this.#state.differsFrom(this.loadedFields) : !this.#hasSavedChanges;
  }

  /**
   * Answers the `touch` or needless save with which express-session ends a response.
   * @param {Callback} [callback]
   */
  extendAtEnd(callback) {
    const extending = hasStayedPassive(this.req) ? undefined : extendIfDue(this.core);
    return extending ? answer(extending, callback) : callback?.();
  }

  /** @param {unknown[]} args @param {() => unknown} writeHead express-session's, with `args` */
  sendHeaders(args, writeHead) {
    const { core, req, site } = this;
    const isOrdinary = this.#isOrdinary() && site.ending?.req === req
      && (core.id ? !mayNeedAdjusting(this, args) : isEmpty(req.session));
    if (!isOrdinary) return sendHeaders(this.handOver(), args, writeHead);
    return this.isUnmodified(core.id) ? writeHeadUnmodified(req.session, writeHead) : writeHead();
  }

  /** Leaves the rest of the request to its RequestState. */
  handOver() {
    if (this.#state) return this.#state;
    this.#state = new RequestState(this);
    if (this.#session) this.#state.resume();
    if (this.#saving) this.#handedSave = this.#state.resumeSave(this.#saving, this.#session);
    return this.#state;
  }
}

module.exports = { Exchange };
