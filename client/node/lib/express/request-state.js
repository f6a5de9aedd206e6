// What the store remembers about a WebSocket, or a request that exchange.js has handed over. It
// turns the application's calls into writes, and queues them. save.js decides what each one means.
'use strict';
const { promisify } = require('node:util');
const { extendIfDue } = require('../core/extension');
const { changedNames } = require('../core/fields');
const { NOBODY, isNewUser, shownUserOf } = require('../core/impersonator');
const { warnOfChange } = require('../core/passive');
const { isBackgroundRequest, isEventStream, noCookie } = require('../headers');
const { DISK_FULL, hasCode } = require('../link');
const { hasChanges, isEmpty, isExpired, keysChangedSince, snapshot } = require('./data');
const { isMarked, seemsPassive, unmark, wasMarked } = require('./passive');
const { coreOf, resetSession, setCore } = require('./request');
const { canSetCookie } = require('./response');
const {
  Announced, DataSource, isDroppedSilently, renewAsStored, writeForRequest,
} = require('./save');
const { isPoll, readFor } = require('./sockets');
const { Steps } = require('./steps');

/** @import { Data } from '../core/fields' */
/** @import { Identity } from '../core/impersonator' */
/** @import { Session } from '../core/session' */
/** @import { Callback } from '../answer' */
/** @import { Exchange } from './exchange' */
/** @import { Write } from './save' */

class RequestState {
  steps = new Steps();
  /** The session data of queued writes. @type {Set<Data>} */
  #queued = new Set();
  /** Where `req.session` comes from. @type {Write['dataSource']} */
  #dataSource = DataSource.STORED;
  /** What the application has announced for the next save. @type {Write['event']} */
  #event;
  /** The most recent login of this request's session. */
  #lastLogin = NOBODY;
  /** Whether the request has called Passport's logout, even if nobody was logged in. */
  #hasLoggedOut = false;
  /** Whether Passport's login is running. */
  #isLoggingIn = false;
  /** Whether Passport's latest login takes the employee to the next customer. */
  #goesOn = false;
  /**
   * What the request has read, until it regenerates the session or logs in or out.
   * @type {import('../core/fields').Fields | undefined}
   */
  #readFields;

  /** @param {Exchange} exchange */
  constructor(exchange) {
    this.exchange = exchange;
    this.site = exchange.site;
    this.req = exchange.req;
    this.res = exchange.res;
    this.ids = exchange.ids;
    this.isSocket = exchange.isSocket;
    this.device = exchange.device;
    this.scope = exchange.scope;
  }

  get core() {
    return this.exchange.core;
  }

  /** Continues a request that has been an ordinary one so far. */
  resume() {
    this.#rememberLogin({});
    this.#readFields = this.exchange.loadedFields ?? new Map();
    this.#settleKind();
  }

  /**
   * Makes such a request's save the first step, and resolves like `finish`.
   * @param {Promise<void>} saving @param {any} session the `req.session` that it stores
   */
  resumeSave(saving, session) {
    return this.steps.finish(this.steps.add(() => saving.catch((error) => {
      if (isDroppedSilently({ isImplicit: true, dataSource: DataSource.STORED }, error)) return;
      if (session === this.req.session) this.#rollBack();
      throw error;
    })));
  }

  /** Switches the request to a newly loaded session. @param {Session} core @param {Data} data */
  load(core, data) {
    if (core !== this.core) this.#carryOver(core);
    this.#rememberLogin(data);
    this.#readFields = core.stored.fields;
    this.#dataSource = DataSource.STORED;
    this.ids.assigned = undefined;
    this.#settleKind();
    return this.exchange.showSession(data);
  }

  /** Continues with a session that was read again. @param {Session} core */
  #carryOver(core) {
    const { cookieIds, cookieSession, hasLoginMarker } = this.core;
    Object.assign(core, { cookieIds, cookieSession, hasLoginMarker });
    const { graceUntil, hasSocketAccess, outdatedId, refusedId } = this.core;
    Object.assign(core, { graceUntil, hasSocketAccess, outdatedId });
    const { hasEndedEarlierIds, hasEndedOthers } = this.core;
    Object.assign(core, { hasEndedEarlierIds, hasEndedOthers });
    core.join(this.scope);
    if (core.id === this.core.id) core.refusedId = refusedId;
    else this.ids.forget();
    this.exchange.core = core;
  }

  /** @param {Data} data what the session stores */
  #rememberLogin(data) {
    const { user, actingAs } = this.core;
    if (user) this.#lastLogin = { user, actingAs, marker: this.site.impersonator.markerIn(data) };
  }

  /** The user whom the application has last seen logged in. */
  get lastUser() {
    return shownUserOf(this.#lastLogin);
  }

  /** Whether the request is marked as passive, and has changed nothing. */
  isPassive() {
    const { core, ids, req } = this;
    if (!isMarked(req) || !req.session) return false;
    return (!core.id || core.id === ids.original) && !this.#isUnsaved();
  }

  /**
   * Whether a key other than `cookie` has changed. After the last save, the fields tell that.
   * @param {import('../core/fields').Fields} loaded
   */
  differsFrom(loaded) {
    const keys = this.site.ending?.isSaved ? changedNames(loaded, this.core.stored.fields)
      : keysChangedSince(loaded, this.req.session);
    return keys.some((key) => key !== 'cookie');
  }

  /** Starts a new session for a request that has none. */
  begin() {
    this.clear();
    this.#readFields = new Map();
    this.#dataSource = DataSource.STORED;
    this.ids.begin();
    this.#settleKind();
  }

  /** Finishes opening the session, once it is known whether the request belongs to a socket. */
  #settleKind() {
    const { core, req } = this;
    core.isBearer = Boolean(req.isBearer);
    core.isPage = () => this.#isPage();
    const keepsCookie = core.replaced || this.device?.isGuest;
    // A long poll must not set the cookie: the browser may get a newer one before the poll ends.
    if (isPoll(req) || (this.isSocket && keepsCookie)) {
      this.ids.assigned = { id: undefined };
    } else if (this.isSocket) {
      core.hasSocketAccess = true;
    } else if (core.replaced && !isEventStream(req.method, req.headers?.accept)) {
      this.#enqueue(() => core.reportReuse()).catch(() => {});
    }
  }

  #isPage() {
    const { req } = this;
    if (this.isSocket || req.isBearer || !req.headers) return false;
    return !isBackgroundRequest((name) => req.headers[name]);
  }

  /** Gives the request an empty session object. The old one keeps its id, and cannot be saved. */
  clear() {
    const { req } = this;
    if (req.session && coreOf(req.session)) this.#detach();
    this.exchange.generateSession();
    this.ids.forget();
    this.#dataSource = DataSource.REGENERATED;
    this.#readFields = undefined;
  }

  /** Cuts `req.session` off from the stored session, and returns the id that it keeps. */
  #detach() {
    const value = this.ids.next?.id ?? (this.core.id || this.id);
    Object.defineProperty(setCore(this.req.session, undefined), 'id', { value });
    return value;
  }

  get #isRegenerated() {
    return this.#dataSource === DataSource.REGENERATED;
  }

  /**
   * The session id for the cookie. A new id is generated as late as possible, because it should
   * hash to the cluster slot of the user who logs in.
   * @returns {string}
   */
  get id() {
    const { core, ids } = this;
    const first = ids.takeFirst();
    if (first) return first;
    if (ids.cookieOverride) return ids.cookieOverride;
    // Hide the id created by `regenerate` until the next save, because it still opens the old data.
    const isHidden = this.#isRegenerated && !ids.isDelivered(core.id);
    if (core.id && !this.req.session && !isHidden) return core.id;
    const id = this.#chooseId({ isWanted: this.#isRegenerated && !core.isStale }) ?? core.id;
    ids.countReads(1);
    return id;
  }

  /**
   * Returns a new session id if the next save needs one.
   * @param {{isWanted?: boolean}} [options] whether to choose one even if no save needs it
   */
  #chooseId({ isWanted } = {}) {
    const { core, ids } = this;
    if (ids.isDecided(core) || (core.id && !this.#canSetCookie())) return ids.next?.id;
    const identity = this.#currentIdentity();
    if (isWanted || this.#needsNewId(identity)) ids.reserve(identity.user, core);
    return ids.next?.id;
  }

  /** @param {Identity} identity according to the data */
  #needsNewId({ user, actingAs }) {
    const { core } = this;
    if (!core.id || this.#eventFor(user) || (user && this.#mustEndCopies)) return true;
    if (user) return user !== core.user || actingAs !== core.actingAs;
    // After `regenerate`, anonymous data cannot stay under an id that has been replaced or ended.
    return this.#isRegenerated && core.isStale;
  }

  get #mustEndCopies() {
    return this.core.mustEndCopies && !this.isSocket && this.#canSetCookie();
  }

  /** After `beginLogin`, a regenerated session's user has checked a password, and is no copy.
   * @param {string} user */
  #eventFor(user) {
    const isLogin = user && this.#isRegenerated && this.scope.hasBegunLogin;
    return this.#event ?? (isLogin ? Announced.LOGIN : undefined);
  }

  /** @param {Data} data */
  #identityOf(data) {
    const named = this.site.userOf(data);
    const isAnnounced = this.#eventFor(named) === Announced.LOGIN
      && !(this.#isLoggingIn && this.#goesOn);
    const isLogin = isAnnounced || (this.scope.hasBegunLogin && isNewUser(named, this.#lastLogin));
    return this.site.impersonator.identify(named, data, this.#lastLogin, isLogin);
  }

  /** Whether the stored session has this owner and shows this user. @param {Identity} identity */
  #isStored({ user, actingAs }) {
    return user === this.core.user && actingAs === this.core.actingAs;
  }

  /** Returns whose session `req.session` describes. @returns {Identity} */
  #currentIdentity() {
    const { core, req: { session } } = this;
    try {
      const identity = this.#identityOf(session);
      if (this.#isStored(identity)) return identity;
    } catch { /* An id such as MongoDB's ObjectId only becomes a string in the snapshot. */ }
    try {
      return this.#identityOf(snapshot(session));
    } catch {
      return core; // Ignore the error here, because saving the session will report it.
    }
  }

  /** Returns the owner of the session according to its data. */
  currentUser() {
    return this.#currentIdentity().user;
  }

  #canSetCookie() {
    return canSetCookie(this.req, this.res);
  }

  /** @param {any} session @returns {string} */
  idToSave(session) {
    if (session !== this.req.session) return session.id;
    const newId = this.#chooseId();
    return newId ?? this.core.id;
  }

  /**
   * Reloads the session after all pending steps.
   * @param {any} session @param {(id: string) => void} load express-session's own reload function
   */
  async reload(session, load) {
    if (this.#event === Announced.DELAYED_LOGIN) await this.save().catch(this.failResponse);
    await this.steps.pending;
    const id = (!this.#isRegenerated && coreOf(session)?.id) || session.id;
    if (this.res?.headersSent) this.core.hasSocketAccess = true;
    const ofPage = isMarked(this.req) ? 'passive' : 'page';
    const purpose = this.core.hasSocketAccess ? this.core.socketPurpose : ofPage;
    readFor(this.site, purpose, () => load(id));
  }

  /** @template T @param {() => Promise<T>} step */
  #enqueue(step) {
    const { core, req, site } = this;
    if (this.res?.headersSent) core.hasSocketAccess = true;
    core.device = this.device;
    if (req.headers) core.meta = () => site.meta(req);
    core.findLabel = () => site.labelOf(core.data, req);
    core.form = () => (
      { ...site.secret.keysFor(req), method: req.method, url: req.originalUrl ?? req.url });
    return this.steps.add(step);
  }

  /** The default callback, which fails the response or logs a socket's error. @type {Callback} */
  failResponse = (error) => {
    if (!error) return;
    if (this.isSocket) this.site.warn(`cloakroom-session: a socket's call has failed: ${error}`);
    else if (!hasCode(error, 'NOSESSION')) this.steps.reportLater(error);
  };

  /**
   * Saves a snapshot of the session's current data.
   * @param {{isImplicit?: boolean}} [options] whether the store saves without having been asked
   */
  async save({ isImplicit } = {}) {
    const { session } = this.req;
    try {
      const data = snapshot(session);
      const identity = this.#identityOf(data);
      if (this.#isLoggingIn
        && this.site.impersonator.delaysLogin(identity, this.core.user, this.#goesOn)) {
        this.#delayLogin(identity);
        return;
      }
      this.site.impersonator.correct(data, identity);
      const isDiscarded = this.#isLeftEmpty(data, isImplicit);
      let id;
      if (!isDiscarded) id = this.#deliverableId();
      const { user, actingAs, hasLoggedIn } = identity;
      // Without a user, the request keeps the key, or a customer who follows would be logged in.
      if (user) this.site.impersonator.correct(session, identity);
      const event = this.#eventFor(user);
      const wanted = {
        data, user, actingAs, hasLoggedIn, id, isImplicit, isDiscarded, mayDeriveId: false,
        event, dataSource: this.#dataSource, hadUser: this.lastUser !== '',
        endsCopies: this.#mustEndCopies && !event && user === this.core.user,
      };
      if (event || !this.#isStored(identity)) this.#readFields = undefined;
      this.#event = undefined;
      this.#queued.add(data);
      await this.#enqueue(() => this.#write(wanted, session));
    } catch (error) {
      if (session === this.req.session) this.#rollBack();
      throw error;
    }
  }

  /** Leaves Passport's login to the next save, and removes a key that it has merely kept.
   * @param {Identity} identity */
  #delayLogin(identity) {
    this.site.impersonator.correct(this.req.session, identity);
    this.#event = Announced.DELAYED_LOGIN;
    this.ids.forget(); // The new id belongs in the cluster slot of whoever will own the session.
  }

  /** Returns the new id for a save, unless it needs none or the browser can no longer get it. */
  #deliverableId() {
    const id = this.#chooseId();
    return this.#canSetCookie() || id === this.ids.sent ? id : undefined;
  }

  /** Whether a logout has left nothing to save. @param {Data} data @param {boolean} [isImplicit] */
  #isLeftEmpty(data, isImplicit) {
    const { core, ids } = this;
    if (!isEmpty(data)) return false;
    // A logout that ends nothing must not replace the cookie, which may be a newer one by now.
    if (this.#hasLoggedOut && ids.original && !core.id && !ids.sent) return true;
    return Boolean(isImplicit) && this.#isRegenerated && this.lastUser !== '' && !ids.next;
  }

  /** @param {Write} wanted @param {any} session the `req.session` that the data came from */
  async #write(wanted, session) {
    const { core, ids } = this;
    wanted.mayDeriveId = !ids.isFinal(wanted.id);
    this.#queued.delete(wanted.data);
    const before = core.stored;
    await writeForRequest(this, wanted);
    if (core.stored !== before) unmark(this.req);
    this.#rememberLogin(wanted.data);
    if (session !== this.req.session) return;
    ids.afterWrite(core, wanted);
    this.#dataSource = DataSource.STORED;
  }

  /** Reverts unsaved changes, so that an error page can use the session. */
  #rollBack() {
    this.ids.forget();
    this.#event = undefined;
    this.#dataSource = DataSource.STORED;
    if (this.req.session) resetSession(this.req.session, this.core);
  }

  /**
   * Replaces the session id immediately. The stored data remain until the next save, because the
   * application may keep the same user logged in.
   */
  async regenerate() {
    const isInTime = this.#canSetCookie();
    if (!isInTime && this.core.id && !this.#isLoggingOut()) throw noCookie('a new session');
    this.clear();
    if (this.#event) return; // Inside `req.login`, the login command replaces the id.
    if (this.core.isRefused && !isInTime) return;
    await this.#enqueue(async () => {
      try {
        if (!isInTime) await this.core.logOut();
        else if (this.core.id) await renewAsStored(this.core);
      } catch (error) {
        // Passport's logout has ended the login by now, and only the anonymous id is left as it is.
        if (this.#hasLoggedOut && !this.core.user && hasCode(error, DISK_FULL)) return;
        this.#rollBack();
        throw error;
      }
    });
  }

  /**
   * Whether a `regenerate` that can set no cookie is a logout, and so needs none. That is the case
   * on a socket, and inside Passport's logout.
   */
  #isLoggingOut() {
    if (!this.core.user) return this.#hasLoggedOut || this.lastUser !== '';
    const isStream = this.res && !this.res.writableEnded;
    return !isStream;
  }

  /**
   * Runs and saves a Passport login.
   * @param {(done: Callback) => void} logIn Passport's own login, which saves the session only in
   *   version 0.6 and later
   * @param {{keepSessionInfo?: unknown}} [options] those of `req.login`
   */
  async login(logIn, options) {
    if (!this.#canSetCookie()) throw noCookie('a login');
    this.#goesOn = !this.scope.hasBegunLogin
      && this.site.impersonator.goesOn(this.req.session, this.#lastLogin, options);
    this.#event = Announced.LOGIN;
    this.#isLoggingIn = true;
    try {
      await promisify(logIn)();
      if (this.#event === Announced.LOGIN) await this.save();
    } catch (error) {
      this.#rollBack();
      throw error;
    } finally {
      this.#isLoggingIn = false;
    }
  }

  /**
   * Records a call of Passport's logout. If the request failed the device check, its data contain
   * no user to remove, so the bound session is ended explicitly.
   */
  announceLogout() {
    this.#hasLoggedOut = true;
    this.#readFields = undefined;
    if (this.core.isRefused) this.#enqueue(() => this.core.logOutDevice()).catch(this.failResponse);
  }

  async reauth() {
    const { core, ids, req } = this;
    if (!req.session) return;
    if (this.currentUser()) {
      this.#event = Announced.REAUTH;
    } else {
      // An anonymous session is about to gain a privilege too, as in a login with several steps.
      if (!core.id) return;
      if (!this.#canSetCookie()) throw noCookie('a new id');
      ids.reserve('', core);
    }
    await this.save();
  }

  destroy() {
    if (this.req.session) this.ids.assigned = { id: this.#detach() };
    delete this.req.session;
    return this.#enqueue(() => this.core.logOut());
  }

  /** @param {string} key @param {number} by */
  async increment(key, by) {
    const { session } = this.req;
    unmark(this.req);
    if (!this.core.id) session[key] ??= 0;
    /** @type {Promise<void> | undefined} */
    let saving;
    if (this.#isUnsaved()) saving = this.save();
    const counting = this.#enqueue(async () => {
      await saving;
      const value = await this.core.increment(key, by);
      for (const data of [session, ...this.#queued]) data[key] = value;
      return value;
    });
    const [value] = await Promise.all([counting, saving]);
    return value;
  }

  /**
   * Applies the changes of `updateAllDevices` to the calling request's session.
   * @param {import('../core/update-all').Update} update
   */
  applyOwnUpdate(update) {
    return this.#enqueue(() => (
      this.core.applyOwnUpdate(update, this.req.session ?? {}, ...this.#queued)));
  }

  /** Saves a pending login or logout that the application made by changing the data. */
  async saveUser() {
    await this.steps.pending;
    if (!this.req.session) return;
    const identity = this.#currentIdentity();
    const isPending = !this.#isStored(identity) || (identity.user && this.#eventFor(identity.user));
    if (isPending) await this.save({ isImplicit: true });
  }

  #isUnsaved() {
    const { core, ids, req: { session } } = this;
    // As in express-session, a request without an id does not save.
    if (ids.assigned && typeof ids.assigned.id !== 'string') return false;
    if (this.#isRegenerated || this.#event || core.lacksMeta || this.#mustEndCopies) return true;
    if (!core.id) return !isEmpty(session);
    return Boolean(ids.next) || hasChanges(core, session, ids.original);
  }

  /** Saves the session when the response ends. Returns a promise only if work is pending. */
  finish() {
    /** @type {Promise<unknown> | undefined} */
    let last;
    if (this.req.session) last = this.#saveIfChanged();
    else last = this.#endUnsentSession();
    if (wasMarked(this.req)) this.#warnIfChanged();
    // The cookie has two ids after a lost reply, and the response replaces it with the valid one.
    // First make sure that no other request has renewed that id meanwhile.
    if (!last && this.ids.isPair && this.core.id) last = this.#enqueue(() => this.core.confirmId());
    // express-session calls `touch` only for the id of its own cookie, which a guest lacks.
    if (this.device?.isGuest && !seemsPassive(this.req)) extendIfDue(this.core);
    return this.steps.finish(last);
  }

  #warnIfChanged() {
    const { session } = this.req;
    if (!session || !this.#readFields || isExpired(session)) return;
    warnOfChange(this.site.warn, keysChangedSince(this.#readFields, session));
  }

  #saveIfChanged() {
    if (!this.#isUnsaved()) return undefined;
    return this.save({ isImplicit: true });
  }

  /** Without `req.session`, express-session sends no new id, so nobody could use its session. */
  #endUnsentSession() {
    const { core, ids } = this;
    if (!core.id || ids.isDelivered(core.id)) return undefined;
    if (core.isRefused) return this.#enqueue(() => this.core.discard());
    return this.destroy();
  }
}

module.exports = { RequestState };
