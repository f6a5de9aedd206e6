// One request's session, without a framework. Each call has had its effect when it resolves, and
// calls must not overlap. Afterwards, also after an error, the browser needs `cookie`.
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

const CLOCK_SKEW_MS = 60000; // between workers
const COOKIE_IN_TRANSIT_MS = 30000;

class Session {
  /** @type {() => import('../../core').Meta} what the list of devices shows */
  meta = () => ({});
  /** Whether the next commit must write the meta. */
  lacksMeta = false;
  /** Up to when an id that this request has renewed may be in its grace; else 0. */
  graceUntil = 0;
  /** Whether a socket or a stream holds the session, and so outlives its id. */
  isHeld = false;
  /** @type {{id: string, agoMs: number} | undefined} a cookie's id that a newer one has replaced */
  replaced;
  /** @type {import('../device').Device | undefined} learns of logins and logouts */
  device;
  /** @type {import('./scope').Scope | undefined} of the request, which a login needs */
  scope;
  /** The id of the request's cookie, if that is bound to another device. */
  refusedId = '';
  missed = new MissedChanges();

  /** @param {Sessions} sessions @param {Stored} [stored] */
  constructor(sessions, stored = nothing()) {
    this.sessions = sessions;
    this.stored = stored;
    /** What `commit`, `login`, `logout` and `renew` store. */
    this.data = decode(stored.fields);
  }

  /** Makes this the session of a request. @param {import('./scope').Scope} scope */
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

  /** The id, or both possible ids if the outcome of a login or renewal is unknown. */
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

  /** Whether the browser may have a newer cookie, which `id` must not replace. */
  get isStale() {
    return this.stored.state === State.SUPERSEDED || this.hasEnded;
  }

  /** Whether the cookie's id was replaced so recently that the new one may be on its way. */
  get awaitsCookie() {
    return Number(this.replaced?.agoMs) < COOKIE_IN_TRANSIT_MS;
  }

  /** Makes this the session of a socket, and asks the server for its login. Fails with REPLACED if
   * the id no longer reaches it.
   * @param {...string} options @returns {Promise<Record<string, any>>} empty if it has ended */
  async hold(id = this.id, ...options) {
    this.isHeld = true;
    const found = record(await this.sessions.follow('GET', id, 'NODATA', 'NOTOUCH', ...options));
    if (id === this.id && found.user) this.stored.handle ??= found.handle;
    return found;
  }

  /** Makes this the session of a socket. Asks for the handle only if that is needed. */
  async holdHandle() {
    this.isHeld = true;
    if (this.user && !this.stored.handle) await this.hold();
    return this.stored.handle;
  }

  /** Lets the server count the cookie as reuse, once the request is known to be no socket. */
  async reportReuse() {
    const id = this.replaced?.id;
    this.replaced = undefined;
    if (id) await this.sessions.read(id);
  }

  /** Reads the session again. Fails with NOSESSION if it has ended or is out of reach. */
  async reload() {
    const stored = await this.read();
    if (!stored) throw new CloakroomError('NOSESSION the session has ended');
    this.stored = stored;
    this.data = decode(stored.fields);
    this.missed.forget();
  }

  /** Looks for the changes of others, before the data may be copied to another session. Resolves to
   * whether the login lasts. */
  async noteMissed() {
    const found = this.user ? await this.read('socket') : undefined;
    this.missed.note(this.stored, found);
    return found?.user === this.user;
  }

  /** Adopts changes that the server has already.
   * @param {Changes} changes @param {...Data} copies of the data, which get them too */
  adopt(changes, ...copies) {
    this.stored.fields = withChanges(this.stored.fields, changes);
    this.missed.forget(changes.keys());
    for (const data of [this.data, ...copies]) showChanges(data, changes, this.storedData());
  }

  /** The keys in which `data` differs from what is stored. @param {Data} data */
  changedKeys(data) {
    return changedNames(this.stored.fields, encode(data));
  }

  /** A copy of what is stored. */
  storedData() {
    return decode(this.stored.fields);
  }

  /** Treats a key as if it were not stored. @param {string} key */
  ignore(key) {
    this.stored.fields.delete(key);
    delete this.data[key];
  }

  /** Stores the changes. Fails with NOSESSION if the session has ended.
   * @param {string} [id] for a session that has none */
  async commit(id) {
    // A refused request that cannot set the guest cookie stores nothing.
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
      // The session whose key the browser has lost must not keep its owner out.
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
      if (this.id === id) await this.device?.offer(id); // a login can stand despite an error
    }
  }

  /** @param {string} user @param {string} id @param {Word[]} options */
  async #login(user, id, options) {
    if (this.id && (!this.user || this.user === user)) {
      const rotation = update(this, user, id, ['USER', user, ...options]);
      // This may be no password check, so it must not trade a bound session for an unbound one.
      if (this.user && this.device?.cookie) return void await rotation;
      if (await this.#ifLive(rotation)) return;
      await this.noteMissed();
      // An id in its grace cannot log in, and its session must not stay as a second device.
      if (this.user) await this.end();
    }
    // Another user's session ends last, so that a refused login leaves it alone.
    const replaced = this.user && this.user !== user && this.id;
    try {
      await this.#create(user, id);
    } finally {
      if (replaced && this.id === id) await this.sessions.destroy(replaced);
    }
  }

  /** As `login` for the present user, but fails with NOSESSION if the session has ended. */
  reauth(id = newId(this.user)) {
    return update(this, this.user, id, ['USER', this.user]);
  }

  /** Ends the login. Id and data stay, unless the session has ended already. */
  async logout() {
    if (this.isRefused) return void await this.destroy();
    await this.logOutDevice();
    if (await this.#ifLive(update(this, '', this.id, ['LOGOUT']))) return;
    const found = await this.read();
    if (found && !found.user) { // by another request, or by this command before it was repeated
      this.stored = { ...found, fields: this.stored.fields };
      return this.commit();
    }
    await this.end(); // also reaches a session that was renewed meanwhile
    Object.assign(this.stored, { user: '', fields: encode(this.data) });
  }

  /** Replaces the id, unless another request has just done so. A user's old id has a grace. */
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

  /** Ends the session, and resolves to whether it was live. A later commit begins another one. */
  async destroy() {
    if (this.device || this.isRefused) await this.logOutDevice();
    return this.discard();
  }

  /** The part of a logout that concerns a binding. It ends a refused session. */
  async logOutDevice() {
    this.device?.deleteCookie();
    if (this.refusedId) await this.sessions.destroy(this.refusedId, this.isHeld);
    this.refusedId = '';
    this.device?.endGuest();
  }

  /** As `destroy`, but it is no logout of a refused session. */
  async discard() {
    const wasLive = Boolean(this.id) && await this.end();
    this.stored = nothing();
    this.lacksMeta = false;
    return wasLive;
  }

  /** Restarts the idle time. @param {string} id */
  async touch(id = this.id) {
    await this.onToken('TOUCH', id, ...option('IDLE', secondsOf(this) || undefined));
  }

  /** The user's sessions, with this one as `current`. */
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

  /** Finds out whether the browser may get this id. A failure only withholds the cookie. */
  confirmId() {
    return checkNewest(this).catch(() => { this.stored.state = State.SUPERSEDED; });
  }

  /** Stores a session of another library, unless that was done before.
   * @param {string} user @param {string} id @param {number} authAt */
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

  /** @param {import('./sessions').Purpose} purpose unless a socket holds the session */
  async read(purpose = 'page') {
    return this.sessions.read(this.id, this.isHeld ? 'reload' : purpose).catch((error) => (
      hasCode(error, 'REPLACED') ? undefined : Promise.reject(error)));
  }

  /** As `destroy`, but this object keeps the id and the data. */
  async end() {
    const { id, user, isHeld } = this;
    if (await this.sessions.destroy(id, isHeld)) return true;
    if (!isHeld) return false;
    // Without a handle, this fails if the session lives on under an id that is out of reach.
    if (!this.stored.handle) await this.hold(id);
    const { handle } = this.stored;
    return handle && user ? this.sessions.logOutHandle(user, handle) : false;
  }

  /** Whether a write has found the session. @param {Promise<void>} write */
  #ifLive(write) {
    return write.then(() => true, (error) => (
      hasCode(error, 'NOSESSION') ? false : Promise.reject(error)));
  }

  /** @param {string} user @param {string} id */
  async #create(user, id) {
    const leftMs = await put(this, user, id, metaOption(this));
    await outlastCookie(this, leftMs);
    await this.commit(); // sends nothing, unless the id existed with other data
  }
}

module.exports = { Session };
