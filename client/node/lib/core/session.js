// The framework-independent session of one request. Each method has taken effect when it resolves,
// and calls must not overlap. The caller must then send `cookie` to the browser, even after an
// error.
'use strict';
const { monotonicNow } = require('../clock');
const { eitherId, newId, placeholderId } = require('../ids');
const { invariant } = require('../invariant');
const { DISK_FULL, noSession, unless } = require('../link');
const { saveChanges } = require('./changes');
const { ConcurrentChanges } = require('./concurrent-changes');
const { increment } = require('./counter');
const { create } = require('./create');
const { changedKeys, changesIn, decode, encode, withChanges } = require('./fields');
const { shownUserOf } = require('./impersonator');
const { logIn, logInDevice } = require('./login');
const { checkLoginMarker } = require('./login-marker');
const { discard, end, logOutDevice, removeUser } = require('./logout');
const { Reason } = require('./reasons');
const { checkForRenewal, dropExpiredUndo, endCopies, renew } = require('./renewal');
const { CookieSession, State, isRecent, notStored } = require('./state');
const { idleOption } = require('./timeouts');
const { showChanges } = require('./update-all');
const { mayHideLogin, noLogin } = require('./users');

/** @import { Arg } from '../link' */
/** @import { Data } from './fields' */
/** @import { Purpose, Sessions } from './sessions' */
/** @import { Stored } from './state' */

const COOKIE_IN_TRANSIT_MS = 30000;

class Session {
  /** Returns the metadata for the device list. @type {() => import('../../core').Meta} */
  meta = () => ({});
  /** Returns the label of a user who logs in. @type {(user: string) => Promise<string>} */
  findLabel = async () => '';
  /** The label that the running login stores. */
  loginLabel = '';
  /** Whether the request was known to be passive when it read the session. */
  isPassive = false;
  /**
   * Describes the request, so that a login can derive its id.
   * @type {() => import('./duplicate-login').Form | void}
   */
  form = () => {};
  /**
   * The ids with which the request arrived, even without a session. Of two, only the one that was
   * last valid remains, once that is known.
   * @type {string[]}
   */
  cookieIds = [];
  /** @type {typeof CookieSession[keyof CookieSession]} */
  cookieSession = CookieSession.NONE;
  /** Whether the request is late, and has found the login marker of its cookie id. */
  hasLoginMarker = false;
  isBearer = false;
  /** Whether a browser may show the response as a page. False if the headers are unknown. */
  isPage = () => false;
  /** The `readAt` of the session that the request has left, if any. @type {number | undefined} */
  abandonedReadAt;
  /** Whether the request itself has ended a session. */
  hasEndedOwnSession = false;
  /** Whether the request has ended the user's other devices, and `endCopies` has yet to follow. */
  hasEndedOthers = false;
  /** Whether a login or an impersonation of this request has ended all earlier ids. */
  hasEndedEarlierIds = false;
  /** The id from the cookie, if that session is bound to another device. */
  refusedId = '';
  /** Whether the next commit must write the device metadata. */
  lacksMeta = false;
  /** The latest time until which the previous session id may work, or 0 without a renewal. */
  graceUntil = 0;
  /** Whether a socket or stream uses this session, possibly even after its id is renewed. */
  hasSocketAccess = false;
  /**
   * The device binding, which is notified of logins and logouts.
   * @type {import('../device-state').Device | undefined}
   */
  device;
  /** The request context, required for logins. @type {import('./scope').Scope | undefined} */
  scope;
  concurrent = new ConcurrentChanges();

  /** @param {Sessions} sessions @param {Stored} [stored] */
  constructor(sessions, stored = notStored()) {
    this.sessions = sessions;
    this.stored = stored;
    /** The id, if it was already superseded when the request arrived. It may then be stolen. */
    this.outdatedId = stored.state === State.SUPERSEDED ? stored.id : undefined;
    /** The data that `commit`, `login`, `removeUser` and `renew` store. */
    this.data = decode(stored.fields);
  }

  /** Attaches this session to a request's scope. @param {import('./scope').Scope} scope */
  join(scope) {
    this.scope = scope;
    scope.session = this;
  }

  get id() {
    return this.stored.id;
  }

  /** The cookie value: the session id, or two ids if a login or renewal has an unknown outcome. */
  get cookie() {
    const { id, unconfirmedId } = this.stored;
    return id && unconfirmedId ? eitherId(unconfirmedId, id) : id;
  }

  /** The id with which the request arrived. A login derives its id and its placeholder from it. */
  get cookieId() {
    return this.cookieIds.at(-1) ?? '';
  }

  /** The session's owner, even while he impersonates another user. */
  get user() {
    return this.stored.user;
  }

  /** The user whom the owner impersonates, or empty. */
  get actingAs() {
    return (this.user && this.stored.actingAs) || '';
  }

  /** The user whom the application sees, and on whose devices the device calls act. */
  get shownUser() {
    return shownUserOf(this);
  }

  get replaced() {
    return this.stored.replaced;
  }

  /** Whether the request has failed the device check. */
  get isRefused() {
    return Boolean(this.refusedId);
  }

  // state.js compares the words outdated, stale, superseded, replaced and late.

  /** Whether the request arrived with a superseded id, and still has it. */
  get isOutdated() {
    return this.id === this.outdatedId;
  }

  /** Whether this is a socket that opened in time, and so outlasts the grace period. */
  get followsRenewals() {
    return this.hasSocketAccess && !this.isOutdated;
  }

  get hasEnded() {
    return this.stored.state === State.ENDED;
  }

  /**
   * Whether another request has renewed or ended the session. By the rule "a late response keeps
   * the newer cookie", the id must not be sent again.
   */
  get isStale() {
    return this.stored.state === State.SUPERSEDED || this.hasEnded;
  }

  /**
   * Whether the request is late: another one has replaced the cookie id a moment ago. The cookie of
   * a new session would overwrite the one that the browser has just received.
   */
  get cookieWasReplaced() {
    return isRecent(this.replaced);
  }

  /** Whether the rule "a replaced id starts no session" applies, and its exception does not. */
  get isDeniedNewSession() {
    return this.cookieWasReplaced && !(this.hasLoginMarker && this.isPage());
  }

  /** Whether this is a late page, in the anonymous session that it has started. */
  get hasLateSession() {
    return this.hasLoginMarker && this.id !== '' && !this.user;
  }

  /** Whether the response must carry a new id, if it can: see `endCopies`. */
  get mustEndCopies() {
    return this.hasEndedOthers && !this.hasEndedEarlierIds && this.user !== '' && !this.isStale;
  }

  /** Whether a socket should reconnect, because the browser may not have had its new cookie yet. */
  get awaitsCookie() {
    return Number(this.replaced?.agoMs) < COOKIE_IN_TRANSIT_MS;
  }

  /** How a socket rereads this session. @returns {Purpose} */
  get socketPurpose() {
    return this.isOutdated ? 'outdated' : 'reload';
  }

  /** Returns the handle of the user's session. Only a new session has to fetch it. */
  async handle() {
    if (!this.user) return undefined;
    const { stored } = this;
    if (stored.handle === undefined) {
      const found = await this.sessions.peek(this.id, 'NODATA', 'NOTOUCH');
      stored.handle = found.handle;
    }
    return this.stored.handle;
  }

  /** Lets the server detect token reuse, unless the id was only just replaced. Not for sockets. */
  async reportReuse() {
    const { replaced } = this;
    if (!replaced || isRecent(replaced)) return;
    this.stored.replaced = undefined;
    await this.sessions.onToken('GET', replaced.id, 'NODATA');
  }

  /** Records that the id no longer opens the session, and finds out whether it was replaced. */
  async markEnded() {
    this.stored.state = State.ENDED;
    this.stored.replaced = await this.sessions.replacementOf(this.id);
    if (!this.hasSocketAccess) await this.reportReuse();
  }

  /** Finds out whether a login has just rotated the placeholder of one of the cookie's ids. */
  async checkPlaceholders() {
    for (const id of this.cookieIds) {
      if (this.cookieWasReplaced) return;
      const replaced = await this.sessions.replacementOf(placeholderId(id));
      if (!isRecent(replaced)) continue;
      this.stored.replaced = replaced;
      this.cookieIds = [id];
    }
  }

  /** Reads the session again. Fails with NOSESSION if the id no longer opens it. */
  async reload() {
    const stored = await this.read();
    if (!stored) throw noSession();
    this.stored = stored;
    this.data = decode(stored.fields);
    this.concurrent.forget();
  }

  /**
   * Records concurrent changes before the data are copied to another session.
   * @returns {Promise<Stored | undefined>} the session, if its user is still logged in
   */
  async fetchConcurrentChanges() {
    if (!this.user) return undefined;
    const purpose = this.hasSocketAccess ? this.socketPurpose : 'noTouch';
    const found = await this.sessions.readUpdates(this.id, purpose, this.stored.seen);
    this.concurrent.record(this.stored, found);
    return found?.user === this.user ? found : undefined;
  }

  /** Like `fetchConcurrentChanges`, but `concurrent` then protects these updates, and not SEEN. */
  async catchUp() {
    const found = await this.fetchConcurrentChanges();
    if (found) this.stored.seen = found.version;
    return found;
  }

  /**
   * Applies the request's own `updateAllDevices`, and lets it write those keys again.
   * @param {import('./update-all').Update} update
   * @param {...Data} copies other copies of the data to update
   */
  async applyOwnUpdate(update, ...copies) {
    if (this.actingAs && update.user === this.actingAs) {
      // This session is none of the customer's, so the request stores the changes as its own.
      const values = decode(withChanges(new Map(), update.changes));
      for (const data of copies) showChanges(data, update.changes, values);
    }
    if (!this.user || update.user !== this.user) return;
    const changes = this.actingAs ? update.removals : update.changes;
    this.stored.fields = withChanges(this.stored.fields, changes);
    for (const data of [this.data, ...copies]) showChanges(data, changes, this.storedData());
    await this.catchUp();
    this.concurrent.forget(changes.keys());
  }

  /** The keys in which `data` differs from what is stored. @param {Data} data
   * @param {string} [ignored] */
  changedKeys(data, ignored) {
    return changedKeys(data, this.stored.fields, ignored);
  }

  /** Returns a copy of the stored session data. @param {string[]} [keys] only these */
  storedData(keys) {
    return decode(this.stored.fields, keys);
  }

  /** Hides a key from this request, but keeps it on the server. @param {string} key */
  ignore(key) {
    this.stored.fields.delete(key);
    delete this.data[key];
  }

  /**
   * Stores the changes. Fails with NOSESSION if the session has ended, as after another request's
   * logout: see `failWrite` in failures.js.
   * @param {string} [id] the id to use if the session is new
   */
  async commit(id) {
    if (!this.id) return this.#startAnonymousSession(id);
    const changes = changesIn(this.data, this.stored.fields);
    if (changes.size || this.lacksMeta) await this.commitChanges(changes);
  }

  /**
   * The `commit` of a stored session, for a caller that has already compared the data.
   * @param {import('./fields').Changes} changes all in which `data` differs from what is stored
   */
  async commitChanges(changes) {
    const { version } = this.stored;
    await saveChanges(this, { changes });
    const othersHaveWritten = this.stored.version !== version + 1;
    if (othersHaveWritten) await checkForRenewal(this);
    else if (this.stored.undo) await dropExpiredUndo(this);
  }

  /**
   * Creates the request's first session. If it must not, as by the rule "a replaced id starts no
   * session", the data last only until the response.
   * @param {string} [id]
   */
  async #startAnonymousSession(id) {
    await this.checkPlaceholders();
    if (this.cookieWasReplaced && this.isPage()) await checkLoginMarker(this);
    // After a failed device check, data can only go into a guest session, which needs a cookie.
    const lacksGuestCookie = this.isRefused && (!this.device || (this.hasSocketAccess && !id));
    if (this.isDeniedNewSession || lacksGuestCookie) {
      this.stored.fields = encode(this.data);
      return;
    }
    await create(this, { user: '', id: id ?? newId() });
  }

  /**
   * Logs in under a new id. Earlier ids stop working at once.
   * @param {string} user @param {string} [id] the new id, if it is already decided
   * @param {Arg[]} [options] for the rotation of an existing session
   */
  login(user, id, options) {
    invariant(user, 'a login has a user');
    return logInDevice(this, { call: 'login', user, id, options });
  }

  /**
   * Logs the current user in again. Fails with NOSESSION if the login has ended.
   * @param {string} [id] the new id, if it is already decided
   */
  reauth(id) {
    invariant(this.user, 'only a logged-in session is reauthenticated');
    // The password is not the impersonator's, so only the id changes.
    if (this.actingAs) return this.impersonate(this.actingAs, id);
    return logIn(this, { call: 'reauth', user: this.user, id });
  }

  /**
   * Lets the owner act as another user, under a new id. Fails with NOSESSION if his login has
   * ended.
   * @param {string} user the owner himself, to end the impersonation
   * @param {string} [id] the new id, if it is already decided
   */
  impersonate(user, id) {
    invariant(this.user, 'only a logged-in session impersonates');
    const actingAs = user === this.user ? '' : user;
    return logIn(this, { call: 'impersonate', user: this.user, actingAs, id });
  }

  /**
   * Replaces the session id, unless another request just did. If logged in, the old id stays valid
   * for a grace period.
   */
  renew(id = newId(this.user || this.id)) {
    if (!this.id) return this.commit(id);
    return renew(this, id);
  }

  /** Replaces the id without a grace period. The caller checks `mustEndCopies`. */
  endCopies(id = newId(this.user)) {
    return endCopies(this, id);
  }

  /** Ends the login. The session keeps its id and data, unless it has already ended. */
  removeUser() {
    return removeUser(this);
  }

  /** Ends the session, and resolves to whether it existed. A later commit creates a new session. */
  async logOut() {
    if (this.device || this.isRefused) await logOutDevice(this);
    return discard(this);
  }

  /** Deletes the device cookie at logout, and ends a session that failed the device check. */
  logOutDevice() {
    return logOutDevice(this);
  }

  /** Ends the session. Unlike `logOut`, it leaves a session bound to another device intact. */
  discard() {
    return discard(this);
  }

  /** Continues without a session, and sends no command. */
  abandon() {
    if (this.id) this.abandonedReadAt = this.stored.readAt;
    this.stored = { ...notStored(), replaced: this.replaced };
    this.lacksMeta = false;
  }

  /** Ends the session, even under a renewed id. This object keeps the id and the data. */
  end() {
    return end(this);
  }

  /** Restarts the session's idle timeout. @param {Data} data determines the new timeout */
  async touch(data = this.data) {
    await this.send('TOUCH', idleOption(this.sessions, data)).catch(unless(DISK_FULL));
  }

  /** Lists the user's sessions, and marks the request's own session as `current`. */
  async devices() {
    const own = await this.handle();
    const devices = await this.sessions.devices(this.shownUser);
    return devices.map((device) => ({ ...device, current: device.handle === own }));
  }

  /**
   * Answers a call that ends all or all other devices, if the request has no user. Fails with
   * NOLOGIN if the session may hold a login all the same, which the call would silently miss.
   */
  async endNoDevices() {
    if (!this.id || this.user || !mayHideLogin(this.storedData())) return 0;
    const { handle } = await this.sessions.peek(this.id, 'NODATA', 'NOTOUCH');
    if (handle) throw noLogin();
    return 0;
  }

  /** @param {string} reason */
  async endOtherDevices(reason = Reason.OTHER_DEVICES) {
    if (!this.user) return this.endNoDevices();
    if (this.actingAs) return this.sessions.endAll(this.actingAs, undefined, this.scope, reason);
    const handle = await this.handle();
    if (!handle) throw noSession();
    const count = await this.sessions.endOthers(this.user, handle, this.scope, reason);
    this.hasEndedOthers = true;
    return count;
  }

  /** @param {string} key @param {number} by */
  increment(key, by) {
    return increment(this, key, by);
  }

  /**
   * Checks that no other request has replaced the session id. If the check fails, the request
   * counts as superseded, and so sends no cookie.
   */
  async confirmId() {
    try {
      return await checkForRenewal(this);
    } catch {
      this.stored.state = State.SUPERSEDED;
      return undefined;
    }
  }

  /**
   * Sends a command for this session.
   *
   * Suppose that another request logs in while this one runs. The server would take this request's
   * old id for a stolen token, unless the command has the option SEEN or FOLLOW. FOLLOW also lets
   * an id outlast its grace period, which only a socket may do. So a page whose grace period may be
   * over first asks whether its id was replaced.
   * @param {string} name @param {Arg[]} args @param {Arg[]} seen the option SEEN, if any
   */
  async send(name, args, seen = []) {
    const { id, sessions, stored } = this;
    if (this.followsRenewals) return sessions.follow(name, id, ...args, ...seen);
    if (seen.length) return sessions.onToken(name, id, ...args, ...seen);
    const mayBePastGrace = this.isStale || monotonicNow() - stored.readAt >= sessions.graceMs;
    if (this.user && mayBePastGrace) {
      const replaced = await sessions.replacementOf(id);
      if (replaced) throw noSession();
    }
    return sessions.follow(name, id, ...args);
  }

  /** Reads the stored session, or returns undefined if its id is no longer valid. */
  read() {
    if (this.hasSocketAccess) return this.sessions.find(this.id, this.socketPurpose);
    return this.sessions.find(this.id, this.isPassive ? 'passive' : 'page');
  }
}

module.exports = { Session };
