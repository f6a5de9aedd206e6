// One request's session, without a framework. Each call has had its effect when it resolves, and
// calls must not overlap. Afterwards, also after an error, the browser needs `cookie`.
'use strict';
const { realNow } = require('../clock');
const { eitherId, isOwnId, newId, tokenOf } = require('../ids');
const { CloakroomError, counted, hasCode, option, record } = require('../link');
const {
  NEWEST, UNDO, changeOptions, changedNames, decode, encode, liveUndo, nextUndo, tagOf, withChanges,
} = require('./fields');
const { MissedChanges } = require('./missed');
const { showChanges } = require('./update');

/** @import { Word } from '../link' */
/** @import { Changes, Data, Fields } from './fields' */
/** @import { Sessions } from './sessions' */

/**
 * @typedef {object} Stored What this request knows of the session on the server.
 * @property {string} id empty if there is none
 * @property {string} user empty if anonymous
 * @property {number} version
 * @property {Fields} fields
 * @property {string} [handle] known only to a socket
 * @property {string} [newest] the field NEWEST
 * @property {string} [undo] the field UNDO
 * @property {string} [unconfirmedId] may have replaced `id`; the server could not be asked
 * @property {string} [refusedId] the cookie's id, if its session is bound to another device
 * @property {boolean} [isBehind] `fields` and `undo` may lack what others wrote before `version`
 * @property {boolean} [isSuperseded] another request has renewed the id, which is in its grace
 * @property {boolean} [hasEnded] the id or its login has ended since it was loaded
 */

const SECONDS_MAX = 315360000;
const CLOCK_SKEW_MS = 60000; // between workers
const COOKIE_IN_TRANSIT_MS = 30000;
const UNDO_CONFLICTS_MAX = 8;
const LOGIN_REFUSALS = ['NOSESSION', 'REVOKED', 'SESSLIMIT', 'BLOCKED'];

/** @returns {Stored} */
const nothing = () => ({ id: '', user: '', version: 0, fields: new Map() });

class Session {
  #sessions;
  #stored;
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
  missed = new MissedChanges();

  /** @param {Sessions} sessions @param {Stored} [stored] */
  constructor(sessions, stored = nothing()) {
    this.#sessions = sessions;
    this.#stored = stored;
    /** What `commit`, `login`, `logout` and `renew` store. */
    this.data = decode(stored.fields);
  }

  /** For a request that lacks the device cookie of this id. It has no user, and stores nothing
   * unless it logs in or out. @param {Sessions} sessions @param {string} refusedId */
  static refused(sessions, refusedId) {
    return new Session(sessions, { ...nothing(), refusedId });
  }

  get isRefused() {
    return Boolean(this.#stored.refusedId);
  }

  get id() {
    return this.#stored.id;
  }

  /** The id, or both possible ids if the outcome of a login or renewal is unknown. */
  get cookie() {
    const { id, unconfirmedId } = this.#stored;
    return id && unconfirmedId ? eitherId(unconfirmedId, id) : id;
  }

  get user() {
    return this.#stored.user;
  }

  get hasEnded() {
    return Boolean(this.#stored.hasEnded);
  }

  /** Whether the browser may have a newer cookie, which `id` must not replace. */
  get isStale() {
    return Boolean(this.#stored.isSuperseded) || this.hasEnded;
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
    const found = record(await this.#sessions.follow('GET', id, 'NODATA', 'NOTOUCH', ...options));
    if (id === this.id && found.user) this.#stored.handle ??= found.handle;
    return found;
  }

  /** Makes this the session of a socket. Asks for the handle only if that is needed. */
  async holdHandle() {
    this.isHeld = true;
    if (this.user && !this.#stored.handle) await this.hold();
    return this.#stored.handle;
  }

  /** Lets the server count the cookie as reuse, once the request is known to be no socket. */
  async reportReuse() {
    const id = this.replaced?.id;
    this.replaced = undefined;
    if (id) await this.#sessions.read(id);
  }

  /** Reads the session again. Fails with NOSESSION if it has ended or is out of reach. */
  async reload() {
    const stored = await this.#read();
    if (!stored) throw new CloakroomError('NOSESSION the session has ended');
    this.#stored = stored;
    this.data = decode(stored.fields);
    this.missed.forget();
  }

  /** Looks for the changes of others, before the data may be copied to another session. Resolves to
   * whether the login lasts. */
  async noteMissed() {
    const found = this.user ? await this.#read('socket') : undefined;
    this.missed.note(this.#stored, found);
    return found?.user === this.user;
  }

  /** Adopts changes that the server has already.
   * @param {Changes} changes @param {...Data} copies of the data, which get them too */
  adopt(changes, ...copies) {
    this.#stored.fields = withChanges(this.#stored.fields, changes);
    this.missed.forget(changes.keys());
    for (const data of [this.data, ...copies]) showChanges(data, changes, this.storedData());
  }

  /** The keys in which `data` differs from what is stored. @param {Data} data */
  changedKeys(data) {
    return changedNames(this.#stored.fields, encode(data));
  }

  /** A copy of what is stored. */
  storedData() {
    return decode(this.#stored.fields);
  }

  /** Treats a key as if it were not stored. @param {string} key */
  ignore(key) {
    this.#stored.fields.delete(key);
    delete this.data[key];
  }

  /** Stores the changes. Fails with NOSESSION if the session has ended.
   * @param {string} [id] for a session that has none */
  async commit(id) {
    if (this.isRefused) return void (this.#stored.fields = encode(this.data));
    if (!this.id) return this.#create('', id ?? newId());
    if (!this.lacksMeta && !this.changedKeys(this.data).length) return;
    const { version } = this.#stored;
    await this.#update(this.user, this.id, []);
    if (this.#stored.version !== version + 1) await this.#checkNewest();
    else await this.#dropExpiredUndo();
  }

  /** Logs in under a new id. Earlier ids stop working at once. @param {string} user
   * @param {Word[]} options for the rotation of an existing session */
  async login(user, id = newId(user), options = []) {
    try {
      await this.#login(user, id, options);
    } finally {
      if (this.id === id) await this.device?.offer(id); // a login can stand despite an error
    }
  }

  /** @param {string} user @param {string} id @param {Word[]} options */
  async #login(user, id, options) {
    if (this.id && (!this.user || this.user === user)) {
      const rotation = this.#update(user, id, ['USER', user, ...options]);
      // This may be no password check, so it must not trade a bound session for an unbound one.
      if (this.user && this.device?.cookie) return void await rotation;
      if (await this.#ifLive(rotation)) return;
      await this.noteMissed();
      // An id in its grace cannot log in, and its session must not stay as a second device.
      if (this.user) await this.destroy();
    }
    // Another user's session ends last, so that a refused login leaves it alone.
    const replaced = this.user && this.id;
    try {
      await this.#create(user, id);
    } finally {
      if (replaced && this.id === id) await this.#sessions.destroy(replaced);
    }
  }

  /** As `login` for the present user, but fails with NOSESSION if the session has ended. */
  reauth(id = newId(this.user)) {
    return this.#update(this.user, id, ['USER', this.user]);
  }

  /** Ends the login. Id and data stay, unless the session has ended already. */
  async logout() {
    if (this.isRefused) return void await this.destroy();
    this.device?.deleteCookie();
    if (await this.#ifLive(this.#update('', this.id, ['LOGOUT']))) return;
    const found = await this.#read();
    if (found && !found.user) { // by another request, or by this command before it was repeated
      this.#stored = { ...found, fields: this.#stored.fields };
      return this.commit();
    }
    await this.end(); // also reaches a session that was renewed meanwhile
    Object.assign(this.#stored, { user: '', fields: encode(this.data) });
  }

  /** Replaces the id, unless another request has just done so. A user's old id has a grace. */
  async renew(id = newId(this.user || this.id)) {
    if (!this.id) return this.commit(id);
    const grace = this.user ? this.#sessions.graceMs : 0;
    if (grace) this.graceUntil = realNow() + grace + CLOCK_SKEW_MS;
    try {
      await this.#update(this.user, id, ['GRACE', grace]);
    } catch (error) {
      if (!hasCode(error, 'NOSESSION')) throw error;
      const found = await this.#sessions.read(this.id);
      if (found?.user !== this.user) throw error;
      this.#stored = { ...found, fields: this.#stored.fields, isSuperseded: true, isBehind: true };
      await this.commit();
    }
  }

  /** Ends the session, and resolves to whether it was live. A later commit begins another one. */
  async destroy() {
    const { refusedId } = this.#stored;
    this.device?.deleteCookie();
    const wasLive = refusedId ? await this.#sessions.destroy(refusedId, this.isHeld)
      : Boolean(this.id) && await this.end();
    this.#stored = nothing();
    this.lacksMeta = false;
    return wasLive;
  }

  /** Restarts the idle time. @param {string} id */
  async touch(id = this.id) {
    await this.#onToken('TOUCH', id, ...option('IDLE', this.#seconds() || undefined));
  }

  /** The user's sessions, with this one as `current`. */
  async devices() {
    if (!this.isHeld) return this.#sessions.devices(this.user, this.id);
    const own = await this.holdHandle();
    const devices = await this.#sessions.devices(this.user);
    return devices.map((device) => ({ ...device, current: device.handle === own }));
  }

  async endOtherDevices() {
    if (!this.isHeld || !this.user) return this.#sessions.endAll(this.user, this.id);
    const handle = await this.holdHandle();
    if (!handle) throw new CloakroomError('NOSESSION the session has ended');
    return this.#sessions.endAllButHandle(this.user, handle, this.id);
  }

  /** @param {string} key @param {number} by */
  async increment(key, by) {
    if (this.isRefused) return (this.data[key] = Number(this.data[key] ?? 0) + by);
    const value = Number(await this.#onToken('INCR', this.id, key, by));
    this.#stored.fields.set(key, String(value));
    this.data[key] = value;
    // The counter has counted, so a failure here only withholds a cookie that might be outdated.
    await this.#checkNewest().catch(() => { this.#stored.isSuperseded = true; });
    return value;
  }

  /** Stores a session of another library, unless that was done before or its login has ended.
   * @param {string} user @param {string} id @param {number} authAt */
  async takeOver(user, id, authAt) {
    try {
      await this.#put(user, id, ['AUTHAT', authAt]);
      await this.#outlastCookie();
    } catch (error) {
      if (!hasCode(error, ...LOGIN_REFUSALS, 'VERCONFLICT')) throw error;
    }
  }

  /** @param {string} name @param {string} id @param {...Word} words */
  #onToken(name, id, ...words) {
    const follows = this.isHeld && name !== 'ROTATE';
    return this.#sessions[follows ? 'follow' : 'onToken'](name, id, ...words);
  }

  /** @param {import('./sessions').Purpose} purpose unless a socket holds the session */
  async #read(purpose = 'page') {
    return this.#sessions.read(this.id, this.isHeld ? 'reload' : purpose).catch((error) => (
      hasCode(error, 'REPLACED') ? undefined : Promise.reject(error)));
  }

  /** As `destroy`, but this object keeps the id and the data. */
  async end() {
    const { id, user, isHeld } = this;
    if (await this.#sessions.destroy(id, isHeld)) return true;
    if (!isHeld) return false;
    // Without a handle, this fails if the session lives on under an id that is out of reach.
    if (!this.#stored.handle) await this.hold(id);
    const { handle } = this.#stored;
    return handle && user ? this.#sessions.logOutHandle(user, handle) : false;
  }

  /** Whether a write has found the session. @param {Promise<void>} write */
  #ifLive(write) {
    return write.then(() => true, (error) => (
      hasCode(error, 'NOSESSION') ? false : Promise.reject(error)));
  }

  /** @param {string} user @param {string} id */
  async #create(user, id) {
    const leftMs = await this.#put(user, id, this.#metaOption());
    await this.#outlastCookie(leftMs);
    await this.commit(); // sends nothing, unless the id existed with other data
  }

  /** @param {string} user @param {string} id @param {Word[]} options
   * @returns {Promise<number>} the milliseconds that the session has left, or 0 if unknown */
  async #put(user, id, options) {
    const fields = encode(this.data);
    const sent = this.missed.applyTo(user, fields);
    const tag = isOwnId(id) ? [[NEWEST, tagOf(id)]] : [];
    const began = realNow();
    const reply = await this.#sessions.inNamespace('PUT', tokenOf(id), user, 'NX', ...options,
      ...this.#lifetimeOptions(user, true), ...changeOptions([...sent, ...tag]))
      .catch((error) => this.#recover(id, error));
    const { version, deadline = began } = record(reply);
    const stored = reply ? { id, user, version: Number(version), fields }
      : await this.#sessions.read(id);
    if (stored?.user !== user) throw new CloakroomError('NOSESSION the session has ended');
    this.#stored = sent === fields ? stored : { ...stored, fields, isBehind: true };
    this.graceUntil = 0;
    return deadline - began;
  }

  /** Stores the changes in one command, with which the session gets this user and id.
   * @param {string} user @param {string} id @param {Word[]} options */
  async #update(user, id, options) {
    const old = this.#stored;
    const isRotation = id !== old.id;
    const isLoginOrLogout = options[0] === 'USER' || options[0] === 'LOGOUT';
    const fields = encode(this.data);
    const sent = this.missed.applyTo(user, fields, old.fields);
    const names = changedNames(old.fields, sent);
    const changes = names.map((name) => [name, sent.get(name)]);
    if (isRotation) changes.push([NEWEST, tagOf(id)]);
    const gained = this.#seconds() - this.#seconds(this.storedData());
    const words = [...(isRotation ? ['TO', id] : []), ...options,
      ...this.#lifetimeOptions(user, isLoginOrLogout || gained !== 0),
      ...(isRotation || this.lacksMeta ? this.#metaOption() : [])];
    if (isRotation || isLoginOrLogout) await this.#sessions.retire?.(old.id);
    const began = realNow();
    const newestIn = (/** @type {Stored} */ base) => (!isRotation && base.newest) || tagOf(id);
    const undoAfter = (/** @type {Stored} */ base) => {
      if (isLoginOrLogout) return undefined;
      return this.graceUntil ? nextUndo(base, names, newestIn(base), this.graceUntil) : base.undo;
    };
    const { reply, undo } = await this
      .#writeWithUndo(isRotation ? 'ROTATE' : 'SET', words, changes, undoAfter)
      .catch((error) => (isRotation ? this.#recover(id, error) : Promise.reject(error)));
    const { version, deadline = began } = isRotation ? record(reply) : { version: reply };
    const isSuperseded = old.isSuperseded && !isRotation;
    const hasEnded = isSuperseded && isLoginOrLogout; // a logout ends the grace
    this.#stored = {
      id, user, version: Number(version), fields, newest: newestIn(old), undo, isSuperseded,
      hasEnded, isBehind: old.isBehind || Number(version) > old.version + 1,
      handle: user === old.user ? old.handle : undefined,
      unconfirmedId: isRotation ? undefined : old.unconfirmedId,
    };
    this.lacksMeta = false;
    if (isLoginOrLogout) this.graceUntil = 0;
    if (user && (isLoginOrLogout || gained > 0)) await this.#outlastCookie(deadline - began);
  }

  /**
   * UNDO holds copies of stored values, which `updateAllDevices` may have changed. So it is written
   * only to the version from which it was made, unless the session is too busy for that.
   * @param {'SET' | 'ROTATE'} name @param {Word[]} options
   * @param {(string | undefined)[][]} changes
   * @param {(base: Stored) => string | undefined} undoAfter
   */
  async #writeWithUndo(name, options, changes, undoAfter) {
    let base = this.#stored;
    for (let triesLeft = UNDO_CONFLICTS_MAX; ; triesLeft--) {
      const undo = undoAfter(base);
      const isChanged = undo !== base.undo;
      const words = options.concat(changeOptions(isChanged ? [...changes, [UNDO, undo]] : changes));
      if (!isChanged || !undo || triesLeft <= 0) {
        return { undo, reply: await this.#write(name, ...words) };
      }
      const reply = !base.isBehind && await this
        .#onToken(name, this.id, ...words, 'IFVER', base.version)
        .catch((error) => (hasCode(error, 'VERCONFLICT') ? undefined : this.#failWrite(error)));
      if (reply) return { undo, reply };
      const found = await this.#read('socket');
      this.missed.note(this.#stored, found);
      if (found?.user === this.user) base = found;
      else triesLeft = 0; // the write reports that the login has ended
    }
  }

  /**
   * A session that has had a logout demands a version, and refuses one from before the logout.
   * Other sessions get no version, so that writes to different fields do not conflict.
   * @param {'SET' | 'ROTATE'} name @param {...Word} words
   */
  #write(name, ...words) {
    return this.#onToken(name, this.id, ...words).catch((error) => {
      if (!hasCode(error, 'VERCONFLICT')) throw error;
      return this.#onToken(name, this.id, ...words, 'IFVER', this.#stored.version);
    }).catch((error) => this.#failWrite(error));
  }

  /** @param {unknown} cause @returns {never} */
  #failWrite(cause) {
    if (!hasCode(cause, 'NOSESSION', 'VERCONFLICT')) throw cause;
    this.#stored.hasEnded = true;
    throw new CloakroomError('NOSESSION the session has ended', { cause });
  }

  /** A command can fail although it has made its id, as with NOREPLICAS. The browser needs that id.
   * @param {string} id @param {unknown} error @returns {Promise<never>} */
  async #recover(id, error) {
    if (!hasCode(error, ...LOGIN_REFUSALS, 'QUOTA', 'TOOBIG', 'EXISTS')) {
      const unconfirmed = () => ({ ...this.#stored, unconfirmedId: id });
      this.#stored = await this.#sessions.read(id).catch(unconfirmed) ?? this.#stored;
    }
    throw error;
  }

  /** The version protects the entry of a concurrent renewal. A later write tries again. */
  async #dropExpiredUndo() {
    const { id, undo, version } = this.#stored;
    if (!undo || liveUndo(undo).length) return;
    await this.#onToken('SET', id, 'IFVER', version, 'DEL', 1, UNDO).catch(() => {});
  }

  /** Finds out whether another request has renewed the id. */
  async #checkNewest() {
    const reply = await this.#onToken('GET', this.id, 'FIELDS', 1, NEWEST);
    const newest = reply && (record(record(reply).fields)[NEWEST] ?? tagOf(this.id));
    this.#stored.isSuperseded = newest !== tagOf(this.id);
  }

  #metaOption() {
    const meta = Object.entries(this.meta()).filter(([, value]) => value);
    return counted('META', /** @type {string[][]} */ (meta));
  }

  /** The lifetime of the cookie, or 0 if it has none. */
  #seconds(data = this.data) {
    return Math.min(this.#sessions.lifetime?.(data) ?? 0, SECONDS_MAX);
  }

  /** A page that only reads can prolong the cookie, but cannot move the absolute end. So an
   * anonymous session gets the latest possible one.
   * @param {string} user @param {boolean} withIdle */
  #lifetimeOptions(user, withIdle) {
    const seconds = this.#seconds();
    if (!seconds) return [];
    return [...(withIdle ? ['IDLE', seconds] : []), ...(user ? [] : ['ABS', SECONDS_MAX])];
  }

  /** Moves the absolute end of a login if it comes before that of the cookie.
   * @param {number} leftMs by our clock, if known. In doubt the server's clock decides. */
  async #outlastCookie(leftMs = 0) {
    const seconds = this.#seconds();
    if (!seconds || leftMs >= seconds * 1000) return;
    const times = async () => record(await this.#onToken('GET', this.id, 'NODATA'));
    const isCut = (/** @type {any} */ { deadline, seen }) => deadline - seen < seconds * 1000 - 999;
    const found = await times();
    if (!isCut(found)) return;
    if (this.user) {
      const age = Math.ceil((found.seen - Math.max(found.created, found.auth_at)) / 1000);
      await this.#write('SET', 'ABS', Math.min(age + seconds, SECONDS_MAX));
      if (!isCut(await times())) return;
    }
    this.#sessions.warnOfPreset(seconds);
  }
}

module.exports = { Session };
