// The framework-independent session of one request. Each method has taken effect when it resolves,
// and calls must not overlap. The caller must then send `cookie` to the browser, even after an
// error.
'use strict';
const { realNow } = require('../clock');
const { eitherId, newId } = require('../ids');
const { CloakroomError, hasCode, option, record } = require('../link');
const { changedNames, decode, encode, withChanges } = require('./fields');
const { MissedChanges } = require('./missed');
const { State, nothing } = require('./state');
const { showChanges } = require('./update');
const {
  checkNewest, dropExpiredUndo, metaOption, outlastCookie, put, secondsOf, update,
} = require('./writes');

/** @import { Word } from '../link' */
/** @import { Changes, Data } from './fields' */
/** @import { Sessions } from './sessions' */
/** @import { Stored } from './state' */

const CLOCK_SKEW_MS = 60000; // The tolerated clock difference between workers.
const COOKIE_IN_TRANSIT_MS = 30000;

class Session {
  /** Returns the metadata for the device list. @type {() => import('../../core').Meta} */
  meta = () => ({});
  /** Whether the next commit must write the device metadata. */
  lacksMeta = false;
  /** The latest time until which the previous session id may work, or 0 without a renewal. */
  graceUntil = 0;
  /** Whether a socket or stream uses this session, possibly even after its id is renewed. */
  isHeld = false;
  /**
   * The session id from the request's cookie, set only if that id has been replaced.
   * @type {{id: string, agoMs: number} | undefined}
   */
  replaced;
  /**
   * The device binding, which is notified of logins and logouts.
   * @type {import('../device').Device | undefined}
   */
  device;
  /** The request context, required for logins. @type {import('./scope').Scope | undefined} */
  scope;
  /** The session id from the cookie, if that session is bound to another device. */
  refusedId = '';
  missed = new MissedChanges();

  /** @param {Sessions} sessions @param {Stored} [stored] */
  constructor(sessions, stored = nothing()) {
    this.sessions = sessions;
    this.stored = stored;
    /**
     * How a socket rereads this session. An id that was superseded from the start may be stolen, so
     * it must not see the renewed session.
     * @type {import('./sessions').Purpose}
     */
    this.heldPurpose = stored.state === State.SUPERSEDED ? 'outdated' : 'reload';
    /** The data that `commit`, `login`, `logout` and `renew` store. */
    this.data = decode(stored.fields);
  }

  /** Attaches this session to a request's scope. @param {import('./scope').Scope} scope */
  join(scope) {
    this.scope = scope;
    scope.session = this;
  }

  get isRefused() {
    return Boolean(this.refusedId);
  }

  get id() {
    return this.stored.id;
  }

  /** The cookie value: the session id, or two ids if a login or renewal has an unknown outcome. */
  get cookie() {
    const { id, unconfirmedId } = this.stored;
    return id && unconfirmedId ? eitherId(unconfirmedId, id) : id;
  }

  get user() {
    return this.stored.user;
  }

  get hasEnded() {
    return this.stored.state === State.ENDED;
  }

  /** Whether the session was renewed or ended elsewhere, so its cookie must not be resent. */
  get isStale() {
    return this.stored.state === State.SUPERSEDED || this.hasEnded;
  }

  /** Whether the id was replaced so recently that the browser may lack the new cookie. */
  get awaitsCookie() {
    return Number(this.replaced?.agoMs) < COOKIE_IN_TRANSIT_MS;
  }

  /**
   * Marks the session as held by a socket, and fetches its user and handle. Fails with REPLACED if
   * the id no longer opens the session.
   * @param {...string} options
   * @returns {Promise<Record<string, any>>} the session's metadata, which is empty if the session
   *   has ended
   */
  async hold(id = this.id, ...options) {
    this.isHeld = true;
    const found = record(await this.sessions.follow('GET', id, 'NODATA', 'NOTOUCH', ...options));
    if (id === this.id && found.user) this.stored.handle ??= found.handle;
    return found;
  }

  /** Marks the session as held by a socket, and returns its handle, fetching it if needed. */
  async holdHandle() {
    this.isHeld = true;
    if (this.user && !this.stored.handle) await this.hold();
    return this.stored.handle;
  }

  /** Rereads a replaced session id so that the server detects token reuse. Not for sockets. */
  async reportReuse() {
    const id = this.replaced?.id;
    this.replaced = undefined;
    if (id) await this.sessions.read(id);
  }

  /** Reads the session again. Fails with NOSESSION if the id no longer opens it. */
  async reload() {
    const stored = await this.read();
    if (!stored) throw new CloakroomError('NOSESSION the session has ended');
    this.stored = stored;
    this.data = decode(stored.fields);
    this.missed.forget();
  }

  /**
   * Records concurrent changes before the data are copied to another session. Resolves to whether
   * the user is still logged in.
   */
  async noteMissed() {
    const found = this.user ? await this.read('socket') : undefined;
    this.missed.note(this.stored, found);
    return found?.user === this.user;
  }

  /**
   * Applies changes that are already stored on the server.
   * @param {Changes} changes @param {...Data} copies other copies of the data to update
   */
  adopt(changes, ...copies) {
    this.stored.fields = withChanges(this.stored.fields, changes);
    this.missed.forget(changes.keys());
    for (const data of [this.data, ...copies]) showChanges(data, changes, this.storedData());
  }

  /** The keys in which `data` differs from what is stored. @param {Data} data */
  changedKeys(data) {
    return changedNames(this.stored.fields, encode(data));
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

  /** Stores the changes. Fails with NOSESSION if the session has ended.
   * @param {string} [id] the id to use if the session is new */
  async commit(id) {
    // If the request failed the device check, its data can only go into an anonymous guest session.
    // Store nothing if that session's cookie cannot be set.
    if (this.isRefused && !this.id && (!this.device || (this.isHeld && !id))) {
      return void (this.stored.fields = encode(this.data));
    }
    if (!this.id) return this.#create('', id ?? newId());
    if (!this.lacksMeta && !this.changedKeys(this.data).length) return;
    const { version } = this.stored;
    await update(this, this.user, this.id, []);
    if (this.stored.version !== version + 1) await checkNewest(this);
    else await dropExpiredUndo(this);
  }

  /** Logs in under a new id. Earlier ids stop working at once. @param {string} user
   * @param {Word[]} options for the rotation of an existing session */
  async login(user, id = newId(user), options = []) {
    try {
      await this.#login(user, id, options);
    } catch (error) {
      // If a browser lost its device key, its old session still counts towards the session limit.
      // End that session and retry, so that the user is not locked out.
      const { refusedId, sessions } = this;
      const mayBeInTheWay = refusedId && hasCode(error, 'SESSLIMIT');
      if (!mayBeInTheWay || await sessions.userOf(refusedId) !== user) throw error;
      await sessions.destroy(refusedId);
      await this.#login(user, id, options);
    } finally {
      if (this.cookie.startsWith(id)) {
        this.refusedId = '';
        this.device?.endGuest();
      }
      // Offer device binding even after an error, if the login itself took effect.
      if (this.id === id) await this.device?.offer(id);
    }
  }

  /** @param {string} user @param {string} id @param {Word[]} options */
  async #login(user, id, options) {
    if (this.id && (!this.user || this.user === user)) {
      const rotation = update(this, user, id, ['USER', user, ...options]);
      // If rotating a device-bound session fails, do not fall back to a new, unbound session: the
      // application may not have checked a password for this login.
      if (this.user && this.device?.cookie) return void await rotation;
      if (await this.#ifLive(rotation)) return;
      await this.noteMissed();
      // Another request replaced the session id, so this login needs a new session. End the old
      // session, or it would be listed as a second device.
      if (this.user) await this.end();
    }
    // End the previous user's session last, so that a rejected login leaves it intact.
    const replaced = this.user && this.user !== user && this.id;
    try {
      await this.#create(user, id);
    } finally {
      if (replaced && this.id === id) await this.sessions.destroy(replaced);
    }
  }

  /** Logs the current user in again. Fails with NOSESSION if the session has ended. */
  reauth(id = newId(this.user)) {
    return update(this, this.user, id, ['USER', this.user]);
  }

  /** Logs the user out. The session keeps its id and data, unless it has already ended. */
  async logout() {
    if (this.isRefused) return void await this.destroy();
    await this.logOutDevice();
    if (await this.#ifLive(update(this, '', this.id, ['LOGOUT']))) return;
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
      await update(this, this.user, id, ['GRACE', grace]);
    } catch (error) {
      if (!hasCode(error, 'NOSESSION')) throw error;
      const found = await this.sessions.read(this.id);
      if (found?.user !== this.user) throw error;
      const { fields } = this.stored;
      this.stored = { ...found, fields, state: State.SUPERSEDED, isBehind: true };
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
    const wasLive = Boolean(this.id) && await this.end();
    this.stored = nothing();
    this.lacksMeta = false;
    return wasLive;
  }

  /** Restarts the session's idle timeout. @param {string} id */
  async touch(id = this.id) {
    await this.onToken('TOUCH', id, ...option('IDLE', secondsOf(this) || undefined));
  }

  /** Lists the user's sessions, and marks the request's own session as `current`. */
  async devices() {
    if (!this.isHeld) return this.sessions.devices(this.user, this.id);
    const own = await this.holdHandle();
    const devices = await this.sessions.devices(this.user);
    return devices.map((device) => ({ ...device, current: device.handle === own }));
  }

  async endOtherDevices() {
    if (!this.isHeld || !this.user) return this.sessions.endAll(this.user, this.id, this.scope);
    const handle = await this.holdHandle();
    if (!handle) throw new CloakroomError('NOSESSION the session has ended');
    return this.sessions.endAllButHandle(this.user, handle, this.id);
  }

  /** @param {string} key @param {number} by */
  async increment(key, by) {
    if (this.isRefused && !this.id) return (this.data[key] = Number(this.data[key] ?? 0) + by);
    const value = Number(await this.onToken('INCR', this.id, key, by));
    this.stored.fields.set(key, String(value));
    this.data[key] = value;
    await this.confirmId();
    return value;
  }

  /** Checks that no other request has replaced the session id. On failure, no cookie is sent. */
  confirmId() {
    return checkNewest(this).catch(() => { this.stored.state = State.SUPERSEDED; });
  }

  /**
   * Migrates a session from another library, unless it has already migrated.
   * @param {string} user @param {string} id @param {number} authAt
   */
  async takeOver(user, id, authAt) {
    try {
      await put(this, user, id, ['AUTHAT', authAt]);
      await outlastCookie(this);
    } catch (error) {
      if (!hasCode(error, 'NOSESSION', 'VERCONFLICT')) throw error;
    }
  }

  /** @param {string} name @param {string} id @param {...Word} words */
  onToken(name, id, ...words) {
    return this.sessions[this.isHeld ? 'follow' : 'onToken'](name, id, ...words);
  }

  /**
   * Reads the stored session, or returns undefined if its id is no longer valid.
   * @param {import('./sessions').Purpose} purpose the kind of read; ignored for sockets
   */
  async read(purpose = 'page') {
    return this.sessions.read(this.id, this.isHeld ? this.heldPurpose : purpose).catch((error) => (
      hasCode(error, 'REPLACED') ? undefined : Promise.reject(error)));
  }

  /** Ends the session on the server, but keeps the id and the data in this object. */
  async end() {
    const { id, user, isHeld } = this;
    if (await this.sessions.destroy(id, isHeld)) return true;
    if (!isHeld) return false;
    // `hold` fetches the session handle. It throws if the socket's id no longer opens the session.
    if (!this.stored.handle) await this.hold(id);
    const { handle } = this.stored;
    return handle && user ? this.sessions.logOutHandle(user, handle) : false;
  }

  /**
   * Waits for a write, and resolves to false if the session had ended.
   * @param {Promise<void>} write
   */
  #ifLive(write) {
    return write.then(() => true, (error) => (
      hasCode(error, 'NOSESSION') ? false : Promise.reject(error)));
  }

  /** @param {string} user @param {string} id */
  async #create(user, id) {
    const leftMs = await put(this, user, id, metaOption(this));
    await outlastCookie(this, leftMs);
    await this.commit(); // This commit writes only if the session already existed with other data.
  }
}

module.exports = { Session };
