// The session object that applications use, documented in core.d.ts. It forwards method calls to
// the underlying session one at a time, and decides when to send a cookie.
'use strict';
const { updateAll } = require('../core/update');
const { keysOfOtherUser } = require('../core/users');
const { noCookie } = require('../headers');
const { idsOf, newId, slotOf } = require('../ids');
const { CloakroomError, option, record, text } = require('../link');
const { addOlderNames } = require('../older-names');
const { LIFETIME, checkMaxAge, cookieAgeOf, isAging, startingNow } = require('./lifetime');

/** @import * as api from '../../core' */
/** @import { Data } from '../core/fields' */
/** @import { Scope } from '../core/scope' */
/** @import * as core from '../core/session' */
/** @import { Sessions } from '../core/sessions' */
/** @import { UserOf } from '../core/users' */
/** @import { Device } from '../device' */
/** @typedef {api.OpenOptions & {isSkipped?: boolean, device?: Device, scope?: Scope}} Options */

/**
 * Describes the session format for `updateAllDevices`. The key `user` is reserved, because
 * `session.user` holds the login and is not part of the data.
 * @param {UserOf} [userOf]
 */
const formatOf = (userOf) => ({ userOf, reserved: ['user'] });

class Session {
  #sessions;
  #core;
  #options;
  /** The cookie value that the browser has or is about to receive. Empty without a session. */
  #value;
  /** The cookie that the next `commit` returns. @type {api.Cookie | undefined} */
  #newCookie;
  /** @type {Promise<unknown>} */
  #lastCall = Promise.resolve();
  #pendingCalls = 0;
  /**
   * The value assigned to `user`, until the next write saves that login or logout.
   * @type {string | undefined}
   */
  #assignedUser;
  /**
   * The id that `sessionId` returned for a session that is not stored yet.
   * @type {string | undefined}
   */
  #nextId;
  /** Whether the stored data identify the user, so that changing the data can log the user out. */
  #isNamedByData;
  /** Whether `regenerate` kept the user. Assigning the same user then counts as a new login. */
  #isRegenerated = false;
  /** The user whose session had already been ended elsewhere when `regenerate` ran. */
  #loggedOutUser = '';
  /** Whether `regenerate` has deferred its logout to the next write, which may be a login. */
  #isLeaving = false;
  #wasRefused;
  /** The id that stays in the session cookie while the request fails the device check. */
  #refusedId;
  /** @type {Data} */
  data = {};

  /** @param {Sessions} sessions @param {core.Session} stored
   * @param {Omit<Options, 'meta'> & {cookie: string, meta: () => api.Meta | undefined,
   *   maxAge?: number | null, userOf?: UserOf}} options */
  constructor(sessions, stored, options) {
    this.#sessions = sessions;
    this.#core = Object.assign(stored, { device: options.device });
    this.#options = options;
    this.#wasRefused = stored.isRefused;
    this.#refusedId = stored.refusedId;
    const { device } = options;
    this.#value = stored.id && ((device?.isGuest && device.guestCookie) || options.cookie);
    this.#isNamedByData = Boolean(stored.user && options.userOf?.(stored.data));
    this.#show(stored.data);
  }

  /** @param {Session} session */
  static coreOf(session) {
    return session.#core;
  }

  get id() {
    return this.#core.id || null;
  }

  get wrongDevice() {
    return this.#wasRefused;
  }

  get sessionId() {
    return this.id ?? (this.#nextId ??= newId(this.user ?? undefined));
  }

  /** @returns {string | null} */
  get user() {
    return (this.#pendingUser() ?? (!this.#core.hasEnded && this.#core.user)) || null;
  }

  /** @param {unknown} who */
  set user(who) {
    if (who && typeof who !== 'string' && typeof who !== 'number') {
      throw new TypeError("session.user takes only an id: keep the profile under another key");
    }
    const user = who || who === 0 ? text(who) : '';
    if (!this.#canSetCookie()) {
      throw user ? noCookie('a login') : new CloakroomError(
        'NOCOOKIE no response would store this logout, so call session.logout()');
    }
    const isChange = user !== this.#core.user || this.#isRegenerated || this.#isLeaving
      || this.#core.isRefused;
    this.#assignedUser = isChange ? user : undefined;
  }

  /** @param {string} key @param {unknown} value */
  set(key, value) {
    if (key === 'user') this.user = value;
    else if (value === undefined) delete this.data[key];
    else this.data[key] = value;
    if (this.#isRegenerated && this.#options.userOf?.({ [key]: value }) === this.#core.user) {
      this.#assignedUser = this.#core.user;
    }
  }

  get needsCommit() {
    try {
      return this.#pendingCalls > 0 || Boolean(this.#newCookie) || this.#isCookieOutdated()
        || this.#isCookieAging() || this.isModified();
    } catch {
      return true; // `commit` will report the value that cannot be serialized as JSON.
    }
  }

  isModified() {
    return this.#assignedUser !== undefined || this.#isLeaving || Boolean(this.#nextId && !this.id)
      || this.#core.changedKeys(this.data).some((key) => key !== LIFETIME);
  }

  save() {
    return this.#write((canSetCookie) => this.#save(canSetCookie));
  }

  /** @type {api.Session['commit']} */
  commit({ extendCookie = true } = {}) {
    return this.#write(async (canSetCookie) => {
      await this.#save(canSetCookie);
      if (canSetCookie && extendCookie && this.#isCookieAging()) await this.#extendCookie();
    }).then(() => {
      const cookie = this.#newCookie;
      this.#newCookie = undefined;
      return cookie;
    });
  }

  /** @type {api.Session['login']} */
  login(who, { maxAge = this.#options.maxAge, meta } = {}) {
    return this.#write(async (canSetCookie) => {
      const user = text(who);
      if (!user) throw new TypeError('the user must not be empty');
      if (!canSetCookie) throw noCookie('a login');
      if (this.#core.user && this.#core.user !== user && !this.#isLeaving) this.#show({});
      await this.#login(user, maxAge, meta);
    });
  }

  reauth() {
    return this.#write(async (canSetCookie) => {
      if (!this.user) throw new CloakroomError('NOSESSION nobody is logged in');
      if (!canSetCookie) throw noCookie('a login');
      await (this.#changesUser() ? this.#save(canSetCookie) : this.#stage().reauth());
    });
  }

  renew() {
    return this.#write(async (canSetCookie) => {
      if (!canSetCookie) throw noCookie('a new id');
      if (this.#changesUser()) await this.#save(canSetCookie);
      await (this.id ? this.#stage().renew() : this.#save(canSetCookie));
    });
  }

  /**
   * Replaces the session id, and drops all data except `keys`.
   * @param {string[]} keys the session keys to keep
   */
  regenerate(keys = []) {
    return this.#write(async (canSetCookie) => {
      const { user } = this.#core;
      const kept = Object.fromEntries(
        Object.entries(this.data).filter(([key]) => keys.includes(key)));
      const keptUser = keys.includes('user') ? this.user : this.#options.userOf?.(kept);
      if (!canSetCookie && (keptUser || Object.keys(kept).length)) throw noCookie('a new session');
      if (user && user === keptUser) {
        this.#show(kept);
        await this.#stage().renew();
        this.#isRegenerated = true;
        return;
      }
      const isLive = canSetCookie && await this.#core.noteMissed();
      // Defer the logout, because a login may follow `regenerate`. Such a login must keep the
      // device binding, and must not end a session that is bound to another device.
      const { isRefused } = this.#core;
      if (isRefused ? canSetCookie || keys.length : isLive && this.#options.device) {
        this.#revert();
        this.#isLeaving = !isRefused || !keys.length;
      } else {
        if (!await this.#core.destroy()) this.#loggedOutUser ||= user;
        this.#clear();
      }
      this.#show(kept);
      if (isRefused && canSetCookie && keys.length && this.id) await this.#stage().renew();
      if (keptUser) this.#assignedUser = keptUser;
    });
  }

  reload() {
    return this.#write(async (canSetCookie) => {
      if (this.#isLeaving) await this.#save(canSetCookie);
      if (this.id) await this.#core.reload();
      this.#revert();
    });
  }

  touch() {
    if (this.id) this.#enqueue(() => this.#core.touch()).catch(() => {});
  }

  /** @type {api.Session['logout']} */
  logout({ keepData = false } = {}) {
    return this.#write(async () => {
      if (!keepData) {
        await this.#core.destroy();
        this.#clear();
      } else {
        await this.#logOut();
      }
    });
  }

  /** @type {api.Session['increment']} */
  increment(key, by = 1) {
    return this.#write(async (canSetCookie) => {
      if (!this.id) this.data[key] ??= 0;
      await this.#save(canSetCookie);
      const value = await this.#core.increment(key, by);
      this.data[key] = value;
      return value;
    });
  }

  devices() {
    return this.#asUser([], () => this.#core.devices());
  }

  /** @param {string} handle */
  endDevice(handle) {
    return this.#asUser(false, (user) => this.#sessions.endDevice(user, handle));
  }

  endOtherDevices() {
    return this.#asUser(0, () => this.#core.endOtherDevices());
  }

  endAllDevices() {
    return this.#write(async (canSetCookie) => {
      if (this.user && this.#changesUser()) await this.#save(canSetCookie);
      if (!this.#core.user) return 0;
      const count = await this.#sessions.endAll(this.#core.user, undefined, this.#core.scope);
      await this.#core.logOutDevice();
      this.#clear();
      return count;
    });
  }

  /** @type {api.Session['updateAllDevices']} */
  updateAllDevices(set, remove) {
    return this.#asUser(0, async (user) => {
      const format = formatOf(this.#options.userOf);
      const { count, changes } = await updateAll(this.#sessions, format, user, set, remove);
      this.#core.adopt(changes, this.data);
      return count;
    });
  }

  whyEnded() {
    return this.#enqueue(async () => {
      let ended = null;
      for (const id of idsOf(this.#options.cookie)) ended ??= await this.#sessions.why(id);
      return ended;
    });
  }

  endedDevices() {
    return this.#asUser([], (user) => this.#sessions.ended(user));
  }

  /**
   * Runs a call for the session's user, after saving any pending change of user.
   * @template T @param {T} otherwise @param {(user: string) => Promise<T>} call
   */
  async #asUser(otherwise, call) {
    if (this.#changesUser()) await this.save();
    return this.#enqueue(async () => {
      // For a socket, use the last known user, who may be logged in even though a write failed.
      const user = this.#core.isHeld ? this.#core.user : this.user;
      return user ? call(user) : otherwise;
    });
  }

  /** @template T @param {() => Promise<T>} call */
  async #enqueue(call) {
    if (this.#options.isSkipped) {
      throw new CloakroomError('SKIPPED the option skip leaves this request without a session');
    }
    this.#pendingCalls++;
    const result = this.#lastCall.then(call).finally(() => this.#pendingCalls--);
    this.#lastCall = result.catch(() => {});
    return result;
  }

  /** Runs a call that may change the data or the id.
   * @template T @param {(canSetCookie: boolean) => Promise<T>} call */
  #write(call) {
    const canSetCookie = this.#canSetCookie();
    return this.#enqueue(async () => {
      this.#core.isHeld ||= !canSetCookie;
      try {
        const result = await call(canSetCookie);
        // After a lost reply, the cookie holds both the old and the new session id. Before reducing
        // it to the valid id, check that no other request has renewed that id.
        const isSettling = canSetCookie && this.#isCookieOutdated()
          && this.id && idsOf(this.#value).includes(this.#core.cookie);
        if (isSettling) await this.#core.confirmId();
        return result;
      } catch (error) {
        // Discard the changes, or a later commit could save new privileges under the old id.
        this.#revert();
        throw error;
      } finally {
        if (canSetCookie && this.#isCookieOutdated()) this.#issueCookie();
        this.#isNamedByData =
          Boolean(this.#core.user && this.#options.userOf?.(this.#core.storedData()));
      }
    });
  }

  #canSetCookie() {
    return this.#options.canSetCookie?.() ?? true;
  }

  #revert() {
    this.#assignedUser = this.#nextId = undefined;
    this.#isRegenerated = this.#isLeaving = false;
    this.#core.data = this.#core.storedData();
    this.#show(this.#core.data);
  }

  /** Replaces the contents of `data`, to which the application may hold a reference.
   * @param {Data} data */
  #show(data) {
    for (const key of Object.keys(this.data)) delete this.data[key];
    for (const key of Object.keys(data)) if (key !== LIFETIME) this.data[key] = data[key];
  }

  #clear() {
    const { device, missed, scope } = this.#core;
    this.#core = Object.assign(this.#sessions.blank(), { device, missed, scope });
    this.#revert();
  }

  /** @returns {import('./lifetime').Lifetime | undefined} */
  get #lifetime() {
    return this.#core.data[LIFETIME];
  }

  /**
   * Returns the unsaved user assigned through `user` or the data, or undefined if there is none.
   */
  #pendingUser() {
    if (this.#assignedUser !== undefined) return this.#assignedUser;
    const named = this.#options.userOf?.(this.data);
    if (named) return named === this.#core.user && !this.#isLeaving ? undefined : named;
    return this.#isNamedByData || this.#isLeaving ? '' : undefined;
  }

  #changesUser() {
    return this.#pendingUser() !== undefined;
  }

  /** @param {string} user @param {number | null} [maxAge] @param {api.Meta} [meta]
   * @param {string} [id] */
  async #login(user, maxAge, meta, id) {
    // Restore the policy's idle timeout, or this login would inherit the previous login's timeout.
    const idle = !maxAge && this.#core.user === user && this.#lifetime?.maxAge
      ? record(await this.#sessions.inNamespace('POLICY')).idle : undefined;
    const staged = this.#stageFor(user, meta);
    staged.data[LIFETIME] = startingNow(checkMaxAge(maxAge));
    await staged.login(user, id, option('IDLE', idle));
  }

  async #logOut() {
    const staged = this.#stageFor('');
    if (staged.user || staged.isRefused) await staged.logout();
  }

  /**
   * Prepares the underlying session for a login or logout.
   * @param {string} user @param {api.Meta} [meta]
   */
  #stageFor(user, meta) {
    const { userOf } = this.#options;
    for (const key of userOf ? keysOfOtherUser(this.data, userOf, user) : []) delete this.data[key];
    this.#assignedUser = undefined;
    this.#isRegenerated = this.#isLeaving = false;
    return this.#stage(meta);
  }

  /** Prepares the underlying session for a write. @param {api.Meta} [extraMeta] */
  #stage(extraMeta) {
    const { meta, maxAge } = this.#options;
    this.#core.data = { ...this.data, [LIFETIME]: this.id ? this.#lifetime : startingNow(maxAge) };
    this.#core.meta = () => ({ ...meta(), ...extraMeta });
    return this.#core;
  }

  /** @param {boolean} canSetCookie */
  async #save(canSetCookie) {
    if (this.#isLeaving && !this.user) {
      const data = { ...this.data };
      await this.#core.destroy();
      this.#clear();
      this.#show(data);
    }
    if (!this.isModified()) return;
    const { user } = this;
    const id = this.id ? undefined : this.#nextId;
    if (!this.#changesUser()) {
      if (!this.id && !canSetCookie && !this.#core.isRefused) throw noCookie('a new session');
      await this.#stage().commit(id);
    } else if (!user) {
      await this.#logOut();
    } else {
      if (!canSetCookie) throw noCookie('a login');
      // Reassigning the user after `regenerate` must not undo a concurrent logout.
      if (user === this.#loggedOutUser) throw new CloakroomError('NOSESSION the session has ended');
      const isAtHome = id && slotOf(id) === slotOf(user);
      await this.#login(user, this.#options.maxAge, undefined, isAtHome ? id : undefined);
    }
    this.#nextId = undefined;
  }

  /**
   * Whether the browser needs a new cookie. False if another request has replaced the session id,
   * so that its newer cookie is not overwritten.
   */
  #isCookieOutdated() {
    const { cookie, id, isStale, refusedId } = this.#core;
    if (refusedId !== this.#refusedId) return true;
    return cookie !== this.#value && !(isStale && idsOf(this.#value).includes(id));
  }

  #isCookieAging() {
    const { id, isStale } = this.#core;
    return id !== '' && !isStale && !this.#options.socket && isAging(this.#lifetime);
  }

  /**
   * Resends the cookie to extend its lifetime. A write first confirms that the session id is still
   * current. If that write fails, the next request tries again.
   */
  async #extendCookie() {
    const core = this.#core;
    core.data = { ...core.storedData(), [LIFETIME]: startingNow(this.#lifetime?.maxAge) };
    await core.commit().then(() => core.isStale || this.#issueCookie(), () => {
      core.data = core.storedData();
    });
  }

  #issueCookie() {
    this.#value = this.#core.cookie;
    this.#refusedId = this.#core.refusedId;
    this.#newCookie = { value: this.#value, maxAge: this.#value ? cookieAgeOf(this.#lifetime) : 0 };
    this.#options.onCookie?.(this.#newCookie);
  }
}

addOlderNames(Session);

module.exports = { Session, formatOf };
