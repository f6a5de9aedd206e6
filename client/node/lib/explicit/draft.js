// The unsaved state of an application's session, and the writes that store it. Calls must not
// overlap.
'use strict';
const { droppedLogin } = require('../core/auth-age');
const { keysOfOtherUser } = require('../core/users');
const { noCookie } = require('../headers');
const { newId, slotOf } = require('../ids');
const { noSession, option, record, unless } = require('../link');
const { BrowserCookie } = require('./browser-cookie');
const { LIFETIME, checkMaxAge, isAging, startingNow } = require('./lifetime');
const { PendingUser, Regeneration } = require('./pending-user');

/** @import { Meta } from '../../core' */
/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @import { Settings } from './session' */

class Draft {
  #core;
  #view;
  #settings;
  /**
   * The id that `sessionId` returned for a session that is not stored yet.
   * @type {string | undefined}
   */
  nextId;
  isInPassportLogin = false;

  /** @param {Session} core @param {{data: Data}} view what the application sees
   * @param {Settings} settings */
  constructor(core, view, settings) {
    const { cookie, device, userOf } = settings;
    const value = (device?.isGuest && device.guestCookie) || cookie;
    this.#core = core;
    this.#view = view;
    this.#settings = settings;
    this.cookie = new BrowserCookie(core, value, settings);
    this.pending = new PendingUser(core, userOf);
    this.show(core.data);
  }

  /** The user after the next write, or null. */
  get user() {
    const core = this.#core;
    return (this.pending.userIn(this.#view.data) ?? (!core.hasEnded && core.user)) || null;
  }

  get changesUser() {
    return this.pending.userIn(this.#view.data) !== undefined;
  }

  get isModified() {
    return this.pending.isDue || Boolean(this.nextId && !this.#core.id)
      || this.#core.changedKeys(this.#view.data).some((key) => key !== LIFETIME);
  }

  get isCookieAging() {
    const { id, isStale } = this.#core;
    const { isBearer, socket } = this.#settings;
    return id !== '' && !isStale && !socket && !isBearer && isAging(this.#lifetime);
  }

  /** @returns {import('./lifetime').Lifetime | undefined} */
  get #lifetime() {
    return this.#core.data[LIFETIME];
  }

  /** Replaces the contents of `data`, to which the application may hold a reference.
   * @param {Data} data */
  show(data) {
    const shown = this.#view.data;
    for (const key of Object.keys(shown)) delete shown[key];
    for (const key of Object.keys(data)) if (key !== LIFETIME) shown[key] = data[key];
  }

  /** Drops all unsaved changes. */
  revert() {
    this.pending.reset();
    this.nextId = undefined;
    this.#core.data = this.#core.storedData();
    this.show(this.#core.data);
  }

  /** Drops all unsaved changes, and replaces the data.
   * @param {Data} data @param {PendingUser['regeneration']} regeneration */
  #restart(data, regeneration = Regeneration.NONE) {
    this.revert();
    this.show(data);
    this.pending.regeneration = regeneration;
  }

  /** Prepares the underlying session for a write. @param {Meta} [extraMeta] */
  stage(extraMeta) {
    const core = this.#core;
    const { meta, maxAge } = this.#settings;
    core.data = { ...this.#view.data, [LIFETIME]: core.id ? this.#lifetime : startingNow(maxAge) };
    core.meta = () => ({ ...meta(), ...extraMeta });
    return core;
  }

  /** Prepares it for a login or logout. @param {string} user @param {Meta} [meta] */
  #stageFor(user, meta) {
    const [{ data }, { userOf }] = [this.#view, this.#settings];
    for (const key of userOf ? keysOfOtherUser(data, userOf, user) : []) delete data[key];
    this.pending.reset();
    return this.stage(meta);
  }

  /** @param {boolean} canSetCookie */
  async save(canSetCookie) {
    const core = this.#core;
    if (this.pending.isLeaving && !this.user) await this.end({ ...this.#view.data });
    if (!this.isModified) return;
    const { user } = this;
    const id = core.id ? undefined : this.nextId;
    if (!this.changesUser) {
      if (!core.id && !canSetCookie && !core.isRefused) throw noCookie('a new session');
      await this.stage().commit(id);
    } else if (!user) {
      await this.logOut();
    } else {
      if (!canSetCookie) throw noCookie('a login');
      await this.#logInPending(user, id);
    }
    this.nextId = undefined;
  }

  /**
   * Resends the cookie to extend its lifetime. The write confirms that the session id is still
   * current. If it fails and had no changes to save, the next request tries again.
   */
  async saveAndExtendCookie() {
    const hasChanges = this.isModified;
    const core = this.stage();
    core.data[LIFETIME] = startingNow(this.#lifetime?.maxAge);
    try {
      await core.commit();
      if (!core.isStale) this.cookie.issue();
    } catch (error) {
      if (hasChanges) throw error;
      core.data = core.storedData();
    }
  }

  /** @param {string} user @param {{maxAge?: number | null, meta?: Meta, id?: string}} options */
  async logIn(user, { maxAge, meta, id }) {
    const core = this.#core;
    // Restore the policy's idle timeout, or this login would inherit the previous login's timeout.
    const idle = !maxAge && core.user === user && this.#lifetime?.maxAge
      ? record(await core.sessions.inNamespace('POLICY')).idle : undefined;
    this.#stageFor(user, meta).data[LIFETIME] = startingNow(checkMaxAge(maxAge));
    await core.login(user, id, option('IDLE', idle));
  }

  /** @param {string} user @param {string} [shownId] the id that `sessionId` has returned */
  async #logInPending(user, shownId) {
    const { endedUser, isAnnounced } = this.pending;
    // Reassigning the user after `regenerate` may be a mere renewal. It must not undo a concurrent
    // logout, and has no twins.
    if (user === endedUser && !isAnnounced) {
      this.#core.sessions.warn(droppedLogin());
      throw noSession();
    }
    const mayBeCopy = user === this.#core.user && !isAnnounced;
    const placedId = shownId && slotOf(shownId) === slotOf(user) ? shownId : undefined;
    const id = mayBeCopy ? newId(user) : placedId;
    await this.logIn(user, { maxAge: this.#settings.maxAge, id });
  }

  /** Logs out, and keeps the data. */
  async logOut() {
    const core = this.#stageFor('');
    if (core.user || core.isRefused) await core.logout();
  }

  /** Ends the session, and goes on with unsaved data. Resolves to whether the session existed.
   * @param {Data} kept */
  async end(kept) {
    const wasLive = await this.#core.destroy();
    if (!wasLive) this.cookie.leaveAlone();
    this.#restart(kept);
    return wasLive;
  }

  /** @param {string[]} keys the session keys to keep @param {boolean} canSetCookie */
  async regenerate(keys, canSetCookie) {
    const { id, isRefused, user } = this.#core;
    const kept = Object.fromEntries(
      Object.entries(this.#view.data).filter(([key]) => keys.includes(key)));
    const keptUser = keys.includes('user') ? this.user : this.#settings.userOf?.(kept);
    if (!canSetCookie && (keptUser || Object.keys(kept).length)) throw noCookie('a new session');
    if (isRefused && (canSetCookie || keys.length)) {
      // A login may follow, and must not end the session that is bound to another device.
      this.#restart(kept, keys.length ? Regeneration.NONE : Regeneration.LEAVING);
      if (canSetCookie && keys.length && id) await this.stage().renew();
    } else if (canSetCookie && this.isInPassportLogin) {
      this.#restart(kept, Regeneration.LOGGING_IN);
    } else if (user && user === keptUser) {
      this.show(kept);
      await this.stage().renew();
      this.pending.regeneration = Regeneration.KEPT_USER;
      return;
    } else if (canSetCookie && id && !user) {
      await this.#renewAnonymous(kept);
    } else {
      await this.#leave(kept, canSetCookie);
    }
    if (keptUser) this.pending.assigned = keptUser;
  }

  /**
   * Renews the session instead of ending it, because only a replaced id keeps overlapping requests
   * from setting their own cookies.
   * @param {Data} kept
   */
  async #renewAnonymous(kept) {
    this.#restart(kept);
    await this.stage().renew().catch(unless('NOSESSION'));
    if (!this.#core.hasEnded) return;
    this.#core.abandon();
    this.cookie.leaveAlone();
    this.#restart(kept);
  }

  /** Ends the login for `regenerate`. @param {Data} kept @param {boolean} mayLogIn */
  async #leave(kept, mayLogIn) {
    const { device, user } = this.#core;
    const isLive = mayLogIn && await this.#core.noteMissed();
    if (isLive && device) {
      this.#restart(kept, Regeneration.LEAVING); // A login that follows must keep the binding.
      return;
    }
    const wasLive = await this.end(kept);
    if (!wasLive) this.pending.endedUser ||= user;
  }
}

module.exports = { Draft };
