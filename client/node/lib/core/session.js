// The framework-independent session of one request. Each method has taken effect when it resolves,
// and calls must not overlap. The caller must then send `cookie` to the browser, even after an
// error.
'use strict';
const { monotonicNow, realNow } = require('../clock');
const { eitherId, newId, standInId } = require('../ids');
const { hasCode, noSession, unless } = require('../link');
const { changedNames, decode, encode, hiddenFields, isShutOut, withChanges } = require('./fields');
const { logIn, logInDevice } = require('./login');
const { MissedChanges } = require('./missed');
const { State, isRecent, nothing } = require('./state');
const { showChanges } = require('./update');
const {
  Change, checkNewest, create, dropExpiredUndo, failWrite, idleOption, update,
} = require('./writes');

/** @import { Word } from '../link' */
/** @import { Changes, Data } from './fields' */
/** @import { Purpose, Sessions } from './sessions' */
/** @import { Stored } from './state' */

const CLOCK_SKEW_MS = 60000; // The tolerated clock difference between workers.
const COOKIE_IN_TRANSIT_MS = 30000;

class Session {
  /** Returns the metadata for the device list. @type {() => import('../../core').Meta} */
  meta = () => ({});
  /** Describes the request, if it can have twins. @type {() => import('./twins').Form | void} */
  form = () => {};
  /**
   * The ids with which the request arrived, even without a session. Of two, only the one that was
   * last valid remains, once that is known.
   * @type {string[]}
   */
  cookieIds = [];
  /** The `readAt` of the session that the request has left, if any. @type {number | undefined} */
  abandonedReadAt;
  /** Whether the request itself has ended a session. */
  hasLeft = false;
  /** The id from the cookie, if that session is bound to another device. */
  refusedId = '';
  /** Whether the next commit must write the device metadata. */
  lacksMeta = false;
  /** The latest time until which the previous session id may work, or 0 without a renewal. */
  graceUntil = 0;
  /** Whether a socket or stream uses this session, possibly even after its id is renewed. */
  isHeld = false;
  /**
   * The device binding, which is notified of logins and logouts.
   * @type {import('../device').Device | undefined}
   */
  device;
  /** The request context, required for logins. @type {import('./scope').Scope | undefined} */
  scope;
  missed = new MissedChanges();

  /** @param {Sessions} sessions @param {Stored} [stored] */
  constructor(sessions, stored = nothing()) {
    this.sessions = sessions;
    this.stored = stored;
    /** The id, if it was already superseded when the request arrived. It may then be stolen. */
    this.outdatedId = stored.state === State.SUPERSEDED ? stored.id : undefined;
    /** The data that `commit`, `login`, `logout` and `renew` store. */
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

  /** The id from which twins derive their new id and their stand-in. */
  get cookieId() {
    return this.cookieIds.at(-1) ?? '';
  }

  get user() {
    return this.stored.user;
  }

  get replaced() {
    return this.stored.replaced;
  }

  get isRefused() {
    return Boolean(this.refusedId);
  }

  get isOutdated() {
    return this.id === this.outdatedId;
  }

  /** Whether this is a socket that opened in time, and so outlasts the grace period. */
  get followsRenewals() {
    return this.isHeld && !this.isOutdated;
  }

  get hasEnded() {
    return this.stored.state === State.ENDED;
  }

  /** Whether the session was renewed or ended elsewhere, so its cookie must not be resent. */
  get isStale() {
    return this.stored.state === State.SUPERSEDED || this.hasEnded;
  }

  /** Whether a new session's cookie could overwrite the one that has just replaced this id. */
  get isJustReplaced() {
    return isRecent(this.replaced);
  }

  /** Whether a socket should reconnect, because the browser may not have had its new cookie yet. */
  get awaitsCookie() {
    return Number(this.replaced?.agoMs) < COOKIE_IN_TRANSIT_MS;
  }

  /** How a socket rereads this session. @returns {Purpose} */
  get heldPurpose() {
    return this.isOutdated ? 'outdated' : 'reload';
  }

  /** Returns the handle of the user's session. Only a new session has to fetch it. */
  async handle() {
    if (!this.user) return undefined;
    this.stored.handle ??= (await this.sessions.peek(this.id, 'NODATA', 'NOTOUCH')).handle;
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
  async noteEnded() {
    this.stored.state = State.ENDED;
    this.stored.replaced = await this.sessions.replacementOf(this.id);
    if (!this.isHeld) await this.reportReuse();
  }

  /** Finds out whether a login has just replaced the stand-in of one of the cookie's ids. */
  async noteStandIn() {
    for (const id of this.cookieIds) {
      if (this.isJustReplaced) return;
      const replaced = await this.sessions.replacementOf(standInId(id));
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
    this.missed.forget();
  }

  /**
   * Records concurrent changes before the data are copied to another session.
   * @returns {Promise<Stored | undefined>} the session, if its user is still logged in
   */
  async noteMissed() {
    if (!this.user) return undefined;
    const purpose = this.isHeld ? this.heldPurpose : 'socket';
    const found = await this.sessions.readUpdates(this.id, purpose, this.stored.seen);
    this.missed.note(this.stored, found);
    return found?.user === this.user ? found : undefined;
  }

  /** Like `noteMissed`, but `missed` then protects the updates so far, in place of SEEN. */
  async catchUp() {
    const found = await this.noteMissed();
    if (found) this.stored.seen = found.version;
    return found;
  }

  /**
   * Applies the request's own `updateAllDevices`, and lets it write those keys again.
   * @param {Changes} changes @param {...Data} copies other copies of the data to update
   */
  async adopt(changes, ...copies) {
    this.stored.fields = withChanges(this.stored.fields, changes);
    for (const data of [this.data, ...copies]) showChanges(data, changes, this.storedData());
    await this.catchUp();
    this.missed.forget(changes.keys());
  }

  /** The keys in which `data` differs from what is stored. @param {Data} data */
  changedKeys(data) {
    return changedNames(this.stored.fields, encode(data, this.stored.fields));
  }

  /** Returns a copy of the stored session data. */
  storedData() {
    return decode(this.stored.fields);
  }

  /** Hides a key from this request, but keeps it on the server. @param {string} key */
  ignore(key) {
    this.stored.fields.delete(key);
    delete this.data[key];
  }

  /**
   * Stores the changes. Fails with NOSESSION if the session has ended. If the request must not
   * start a session, its data last only until the response.
   * @param {string} [id] the id to use if the session is new
   */
  async commit(id) {
    if (!this.id) {
      await this.noteStandIn();
      // After a failed device check, data can only go into a guest session, which needs a cookie.
      const lacksGuestCookie = this.isRefused && (!this.device || (this.isHeld && !id));
      if (this.isJustReplaced || lacksGuestCookie) this.stored.fields = encode(this.data);
      else await create(this, '', id ?? newId());
      return;
    }
    if (!this.lacksMeta && !this.changedKeys(this.data).length) return;
    const { version } = this.stored;
    await update(this, Change.SAVE);
    if (this.stored.version !== version + 1) await checkNewest(this);
    else await dropExpiredUndo(this);
  }

  /**
   * Logs in under a new id. Earlier ids stop working at once.
   * @param {string} user @param {string} [id] the new id, if it is already decided
   * @param {Word[]} [options] for the rotation of an existing session
   */
  login(user, id, options) {
    return logInDevice(this, { call: 'login', user, id, options });
  }

  /**
   * Logs the current user in again. Fails with NOSESSION if the login has ended.
   * @param {string} [id] the new id, if it is already decided
   */
  reauth(id) {
    return logIn(this, { call: 'reauth', user: this.user, id });
  }

  /** Logs the user out. The session keeps its id and data, unless it has already ended. */
  async logout() {
    if (this.isRefused) return void await this.destroy();
    await this.logOutDevice();
    await this.noteMissed(); // The request may log the same user in again, with copied data.
    try {
      return await update(this, Change.LOGOUT, { user: '' });
    } catch (error) {
      unless('NOSESSION')(error);
    }
    const found = await this.read();
    // Another request, or an earlier attempt of this command, has already logged out.
    if (found && !found.user) {
      this.stored = { ...found, fields: this.stored.fields };
      return this.commit();
    }
    await this.end(); // Ends the session even if it was renewed meanwhile.
    Object.assign(this.stored, { user: '', fields: encode(this.data) });
  }

  /**
   * Replaces the session id, unless another request just did. If logged in, the old id stays valid
   * for a grace period.
   */
  async renew(id = newId(this.user || this.id)) {
    if (!this.id) return this.commit(id);
    const grace = this.user ? this.sessions.graceMs : 0;
    if (grace) this.graceUntil = realNow() + grace + CLOCK_SKEW_MS;
    try {
      await update(this, Change.RENEWAL, { id, options: ['GRACE', grace] });
    } catch (error) {
      const found = hasCode(error, 'NOSESSION') ? await this.read() : undefined;
      if (found?.user !== this.user) throw error;
      const { fields, seen } = this.stored;
      this.stored = { ...found, fields, seen, state: State.SUPERSEDED, isBehind: true };
      await this.commit();
    }
  }

  /** Ends the session, and resolves to whether it existed. A later commit creates a new session. */
  async destroy() {
    if (this.device || this.isRefused) await this.logOutDevice();
    return this.discard();
  }

  /** Deletes the device cookie at logout, and ends a session that failed the device check. */
  async logOutDevice() {
    this.device?.deleteCookie();
    if (this.refusedId) await this.sessions.destroy(this.refusedId, this.isHeld);
    this.refusedId = '';
    this.device?.endGuest();
  }

  /** Ends the session. Unlike `destroy`, it leaves a session bound to another device intact. */
  async discard() {
    const wasLive = await this.end();
    this.hasLeft ||= wasLive;
    if (wasLive) this.stored.replaced = undefined;
    else if (this.id) await this.noteEnded();
    this.abandon();
    return wasLive;
  }

  /** Continues without a session, and sends no command. */
  abandon() {
    if (this.id) this.abandonedReadAt = this.stored.readAt;
    this.stored = { ...nothing(), replaced: this.replaced };
    this.lacksMeta = false;
  }

  /** Ends the session, even under a renewed id. This object keeps the id and the data. */
  async end() {
    const { user, stored: { handle } } = this;
    const id = this.id || (this.isJustReplaced && this.replaced?.id);
    if (!id) return false;
    const wasLive = await this.sessions.destroy(id, true);
    // A socket may have outlasted more renewals than the server can follow.
    const needsHandle = !wasLive && this.isHeld && user && handle;
    return needsHandle ? this.sessions.logOutHandle(user, handle) : wasLive;
  }

  /** Restarts the session's idle timeout. @param {Data} data determines the new timeout */
  async touch(data = this.data) {
    await this.send('TOUCH', idleOption(this.sessions, data));
  }

  /** Lists the user's sessions, and marks the request's own session as `current`. */
  async devices() {
    const own = await this.handle();
    const devices = await this.sessions.devices(this.user);
    return devices.map((device) => ({ ...device, current: device.handle === own }));
  }

  async endOtherDevices() {
    if (!this.user) return 0;
    const handle = await this.handle();
    if (!handle) throw noSession();
    return this.sessions.endOthers(this.user, { handle, id: this.id }, this.scope);
  }

  /** @param {string} key @param {number} by */
  async increment(key, by) {
    const expected = Number(this.stored.fields.get(key) ?? 0) + by;
    const isUnstored = !this.id && (this.isRefused || this.isJustReplaced);
    const value = isUnstored ? expected : await this.#incrementStored(key, by) ?? expected;
    this.stored.fields.set(key, String(value));
    this.data[key] = value;
    return value;
  }

  /**
   * Resolves to the counter's new value, or to undefined if a renewal may hide it from this id.
   * @param {string} key @param {number} by
   */
  async #incrementStored(key, by) {
    if (this.graceUntil) {
      this.data = this.storedData();
      await update(this, Change.SAVE, { alsoHidden: [key] });
    }
    const total = await this.send('INCR', [key, by]).catch((error) => failWrite(this, error));
    // No other request has a new visitor's id, and a check would count as the session's first read.
    if (!this.cookieId && !this.user) return Number(total);
    const marks = await this.confirmId();
    const isHidden = !marks || isShutOut(marks, this.id, this.followsRenewals)
      || hiddenFields(marks, this.id, this.followsRenewals).has(key);
    return isHidden ? undefined : Number(total);
  }

  /** Checks that no other request has replaced the session id. On failure, no cookie is sent. */
  confirmId() {
    return checkNewest(this).catch(() => void (this.stored.state = State.SUPERSEDED));
  }

  /**
   * Sends a command for this session, so that a login that has overtaken it causes no token reuse.
   * SEEN ensures that by itself. FOLLOW also ignores the end of a grace period, so a doubtful id is
   * checked first.
   * @param {string} name @param {Word[]} words @param {Word[]} seen the option SEEN, if any
   */
  async send(name, words, seen = []) {
    const { id, sessions, stored } = this;
    if (seen.length && !this.followsRenewals) return sessions.onToken(name, id, ...words, ...seen);
    const mayBePastGrace = this.isStale || monotonicNow() - stored.readAt >= sessions.graceMs;
    const isDoubtful = this.user && !this.followsRenewals && mayBePastGrace;
    if (isDoubtful && await sessions.replacementOf(id)) throw noSession();
    return sessions.follow(name, id, ...words, ...seen);
  }

  /**
   * Reads the stored session, or returns undefined if its id is no longer valid.
   * @param {Purpose} purpose the kind of read; ignored for sockets
   */
  read(purpose = 'page') {
    return this.sessions.find(this.id, this.isHeld ? this.heldPurpose : purpose);
  }
}

module.exports = { Session };
