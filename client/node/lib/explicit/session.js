// The session object that applications use, documented in core.d.ts. It runs their calls one at a
// time on the internal `Session` of ../core, and issues the cookie after each.
'use strict';
const { tokenHeaders } = require('../bearer');
const { secondsLeft, timeLeft } = require('../core/extension');
const { reasonIn } = require('../core/reasons');
const { beginLogin } = require('../core/scope');
const { updateAll } = require('../core/update-all');
const { noCookie } = require('../headers');
const { idsOf, newId } = require('../ids');
const { CloakroomError, isRefusedLogin, text } = require('../link');
const { Draft } = require('./draft');

/** @import * as api from '../../core' */
/** @import { Data } from '../core/fields' */
/** @import { Scope } from '../core/scope' */
/** @import * as core from '../core/session' */
/** @import { UserOf } from '../core/users' */
/** @import { Device } from '../device-state' */
/** @typedef {api.OpenOptions & {isSkipped?: boolean, device?: Device, scope?: Scope}} Options */
/**
 * @typedef {Omit<Options, 'meta'> & {cookie: string, meta: () => api.Meta | undefined,
 *   isBearer: boolean, maxAge?: number | null, userOf?: UserOf,
 *   labelOf: (data: Data, user: string) => Promise<string>}} Settings
 */

/**
 * Describes the session format for `updateAllDevices`. The key `user` is reserved, because
 * `session.user` holds the login and is not part of the data.
 * @param {UserOf} [userOf]
 */
const formatOf = (userOf) => ({ userOf, reserved: ['user'] });

class PublicSession {
  #core;
  #draft;
  #settings;
  #wasRefused;
  /** @type {Promise<unknown>} */
  #lastCall = Promise.resolve();
  #pendingCalls = 0;
  #hasRefusedLogin = false;
  /** @type {Data} */
  data = {};

  /** @param {core.Session} stored @param {Settings} settings */
  constructor(stored, settings) {
    stored.device = settings.device;
    this.#core = stored;
    this.#settings = settings;
    this.#wasRefused = stored.isRefused;
    this.#draft = new Draft(stored, this, settings);
  }

  /** @param {PublicSession} session */
  static coreOf(session) {
    return session.#core;
  }

  /**
   * Runs Passport's login, whose `regenerate` then leaves it to the login to replace the id.
   * @param {PublicSession} session @param {() => Promise<unknown>} logIn
   */
  static async runPassportLogin(session, logIn) {
    const draft = session.#draft;
    draft.isInPassportLogin = true;
    try {
      await logIn();
    } finally {
      draft.isInPassportLogin = false;
    }
  }

  /**
   * Applies the changes of `updateAllDevices` to the calling request's session.
   * @param {PublicSession} session @param {import('../core/update-all').Update} update
   */
  static async applyOwnUpdate(session, update) {
    const core = session.#core;
    if (!update.user || ![core.user, core.actingAs].includes(update.user)) return;
    await session.#enqueue(() => core.applyOwnUpdate(update, session.data));
  }

  /** Whether a call has failed because a login was refused. @param {PublicSession} session */
  static hasRefusedLogin(session) {
    return session.#hasRefusedLogin;
  }

  get id() {
    return this.#core.id || null;
  }

  get wrongDevice() {
    return this.#wasRefused;
  }

  get isBearer() {
    return this.#settings.isBearer;
  }

  /** @returns {Record<string, string>} */
  get bearerHeaders() {
    const headers = tokenHeaders(this.#draft.cookie.bearerValue, this.#settings.cookie);
    return Object.fromEntries(headers.length ? [...headers, ['cache-control', 'no-store']] : []);
  }

  get sessionId() {
    if (this.id) return this.id;
    this.#draft.nextId ??= newId(this.user ?? undefined);
    return this.#draft.nextId;
  }

  /** @returns {string | null} */
  get user() {
    return this.#draft.user;
  }

  /** @param {unknown} who */
  set user(who) {
    if (who && typeof who !== 'string' && typeof who !== 'number') {
      throw new TypeError("session.user takes only an id: keep the profile under another key");
    }
    const user = who || who === 0 ? text(who) : '';
    if (!this.#canSetCookie()) {
      if (user) throw noCookie('a login');
      throw new CloakroomError(
        'NOCOOKIE no response would store this logout, so call session.logout()');
    }
    this.#draft.pending.assign(user);
  }

  get impersonator() {
    const { actingAs, user } = this.#core;
    return actingAs && actingAs === this.user ? user : null;
  }

  /** @param {string} key @param {unknown} value */
  set(key, value) {
    if (key === 'user') this.user = value;
    else if (value === undefined) delete this.data[key];
    else this.data[key] = value;
    this.#draft.pending.observeSet(key, value);
  }

  get needsCommit() {
    const draft = this.#draft;
    try {
      return this.#pendingCalls > 0 || Boolean(draft.cookie.unsent) || draft.cookie.needsIssuing
        || draft.isCookieAging || draft.mustEndCopies || draft.isModified;
    } catch {
      return true; // `commit` will report the value that cannot be serialized as JSON.
    }
  }

  isModified() {
    return this.#draft.isModified;
  }

  save() {
    return this.#write((draft, canSetCookie) => draft.save(canSetCookie));
  }

  /** @type {api.Session['commit']} */
  commit({ extendCookie = true } = {}) {
    return this.#write((draft, canSetCookie) => {
      const isDue = canSetCookie && extendCookie && draft.isCookieAging && !draft.changesUser;
      if (isDue && !draft.mustEndCopies) return draft.saveAndExtendCookie();
      return draft.save(canSetCookie);
    }).then(() => this.#draft.cookie.take());
  }

  beginLogin() {
    beginLogin(this.#core.scope);
  }

  /** @type {api.Session['login']} */
  login(who, { maxAge = this.#settings.maxAge, meta, label } = {}) {
    return this.#write(async (draft, canSetCookie) => {
      const user = text(who);
      if (!user) throw new TypeError('the user must not be empty');
      if (!canSetCookie) throw noCookie('a login');
      // Another user's data must not pass to this one, unless `regenerate` has chosen to keep them.
      const switchesUser = this.#core.user && (this.#core.user !== user || this.#core.actingAs);
      if (switchesUser && !draft.pending.isLeaving) draft.show({});
      await draft.logIn(user, { maxAge, meta, label });
    });
  }

  /** @type {api.Session['impersonate']} */
  impersonate(who) {
    return this.#write(async (draft, canSetCookie) => {
      const user = text(who);
      if (!user) throw new TypeError('the user must not be empty');
      if (!this.#core.user) throw new CloakroomError('NOSESSION nobody is logged in');
      if (!canSetCookie) throw noCookie('an impersonation');
      await draft.impersonate(user);
    });
  }

  stopImpersonating() {
    return this.#write(async (draft, canSetCookie) => {
      if (!this.#core.actingAs) return;
      if (!canSetCookie) throw noCookie('the end of an impersonation');
      await draft.impersonate(this.#core.user);
    });
  }

  reauth() {
    return this.#write(async (draft, canSetCookie) => {
      if (!this.user) throw new CloakroomError('NOSESSION nobody is logged in');
      if (!canSetCookie) throw noCookie('a login');
      if (draft.changesUser) await draft.save(canSetCookie);
      else await draft.stage().reauth();
    });
  }

  renew() {
    return this.#write(async (draft, canSetCookie) => {
      if (!canSetCookie) throw noCookie('a new id');
      if (draft.changesUser) await draft.save(canSetCookie);
      if (this.id) await draft.stage().renew();
      else await draft.save(canSetCookie);
    });
  }

  /** @param {string[]} keys the session keys to keep */
  regenerate(keys = []) {
    return this.#write((draft, canSetCookie) => draft.regenerate(keys, canSetCookie));
  }

  reload() {
    return this.#write(async (draft, canSetCookie) => {
      if (draft.pending.isLeaving) await draft.save(canSetCookie);
      if (this.id) await this.#core.reload();
      draft.revert();
    });
  }

  touch() {
    this.#core.isPassive = false;
    if (this.id) this.#enqueue(() => this.#core.touch()).catch(() => {});
  }

  endsIn() {
    return this.#enqueue(async () => {
      const leftMs = await timeLeft(this.#core.sessions, this.#core.id);
      return secondsLeft(leftMs, this.#draft.cookieLeftMs);
    });
  }

  /** @type {api.Session['logout']} */
  logout({ keepData = false } = {}) {
    return this.#write(async (draft) => {
      if (keepData) await draft.removeUser();
      else await draft.logOut({});
    });
  }

  /** @type {api.Session['increment']} */
  increment(key, by = 1) {
    return this.#write(async (draft, canSetCookie) => {
      if (!this.id) this.data[key] ??= 0;
      await draft.save(canSetCookie);
      draft.warnIfPassive([key]);
      this.#core.isPassive = false;
      const value = await this.#core.increment(key, by);
      this.data[key] = value;
      return value;
    });
  }

  devices() {
    return this.#asUser([], () => this.#core.devices());
  }

  /** @type {api.Session['endDevice']} */
  endDevice(handle, options) {
    return this.#asUser(false, (user) => (
      this.#core.sessions.endDevice(user, handle, reasonIn(options))));
  }

  /** @type {api.Session['endOtherDevices']} */
  async endOtherDevices(options) {
    const count = await this.#asUser(null, () => this.#core.endOtherDevices(reasonIn(options)));
    return count ?? this.#enqueue(() => this.#core.endNoDevices());
  }

  /** @type {api.Session['endAllDevices']} */
  endAllDevices(options) {
    return this.#write(async (draft, canSetCookie) => {
      const core = this.#core;
      if (this.user && draft.changesUser) await draft.save(canSetCookie);
      if (!core.user) return core.endNoDevices();
      const reason = reasonIn(options);
      const count = await core.sessions.endAll(core.shownUser, undefined, core.scope, reason);
      if (core.actingAs) return count;
      await core.logOutDevice();
      core.abandon();
      draft.revert();
      return count;
    });
  }

  /** @type {api.Session['updateAllDevices']} */
  updateAllDevices(set, remove) {
    return this.#asUser(0, async (user) => {
      const format = formatOf(this.#settings.userOf);
      const update = await updateAll(this.#core.sessions, format, user, set, remove);
      await this.#core.applyOwnUpdate(update, this.data);
      return update.count;
    });
  }

  whyEnded() {
    return this.#enqueue(async () => {
      for (const id of idsOf(this.#settings.cookie)) {
        const ended = await this.#core.sessions.why(id);
        if (ended) return ended;
      }
      return null;
    });
  }

  endedDevices() {
    return this.#asUser([], (user) => this.#core.sessions.ended(user));
  }

  /**
   * Runs a call for the session's user, after saving any pending change of user.
   * @template T @param {T} otherwise @param {(user: string) => Promise<T>} call
   */
  async #asUser(otherwise, call) {
    if (this.#draft.changesUser) await this.save();
    return this.#enqueue(async () => {
      // For a socket, use the last known user, who may be logged in even though a write failed.
      const user = this.#core.hasSocketAccess ? this.#core.shownUser : this.user;
      if (!user) return otherwise;
      return call(user);
    });
  }

  /** @template T @param {() => Promise<T>} call */
  async #enqueue(call) {
    if (this.#settings.isSkipped) {
      throw new CloakroomError('SKIPPED the option skip leaves this request without a session');
    }
    this.#pendingCalls++;
    const result = this.#lastCall.then(call).finally(() => this.#pendingCalls--);
    this.#lastCall = result.catch(() => {});
    return result;
  }

  /** Runs a call that may change the data or the id.
   * @template T @param {(draft: Draft, canSetCookie: boolean) => Promise<T>} call */
  #write(call) {
    const draft = this.#draft;
    const canSetCookie = this.#canSetCookie();
    return this.#enqueue(async () => {
      if (!canSetCookie) this.#core.hasSocketAccess = true;
      try {
        const result = await call(draft, canSetCookie);
        // After a lost reply, the cookie holds both the old and the new session id. Before reducing
        // it to the valid id, check that no other request has renewed that id.
        if (canSetCookie && draft.cookie.isSettling) await this.#core.confirmId();
        return result;
      } catch (error) {
        // Discard the changes, or a later commit could save new privileges under the old id.
        draft.revert();
        this.#hasRefusedLogin ||= isRefusedLogin(error);
        throw error;
      } finally {
        // A failed call may have changed the id too, as when a login's reply was lost.
        if (canSetCookie && draft.cookie.needsIssuing) draft.cookie.issue();
        draft.pending.markStored();
      }
    });
  }

  #canSetCookie() {
    return this.#settings.canSetCookie?.() ?? true;
  }
}

module.exports = { PublicSession, formatOf };
