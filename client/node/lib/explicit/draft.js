// The unsaved state of an application's session, and the writes that store it. Calls must not
// overlap.
'use strict';
const { droppedLogin } = require('../core/auth-age');
const { applyChanges, changesIn } = require('../core/fields');
const { copyData } = require('../core/lazy');
const { shortened } = require('../core/meta');
const { warnOfChange } = require('../core/passive');
const { replacementReason } = require('../core/reasons');
const { keysOfOtherUser } = require('../core/users');
const { noCookie } = require('../headers');
const { newId, slotOf } = require('../ids');
const { hasCode, noSession, option, record, text, unless } = require('../link');
const { BrowserCookie } = require('./browser-cookie');
const { LIFETIME, checkMaxAge, cookieLeftMs, isAging, startingNow } = require('./lifetime');
const { PendingUser, Regeneration } = require('./pending-user');

/** @import { Meta } from '../../core' */
/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @import { Settings } from './session' */

const SaveKind = Object.freeze({
  /** The user stays the same. The changed keys are stored, in a new session if there is none. */
  MERGE: 'merge',
  /** The application has assigned a user, or has put one into the data. */
  LOGIN: 'login',
  /** It has removed the user. The session goes on anonymously. */
  END_LOGIN: 'end login',
});

/** What `regenerate` does. */
const RegenerateKind = Object.freeze({
  /** The request has failed the device check, so only its guest session is affected. */
  GUEST: 'guest',
  /** Passport is logging in, and that login will replace the id. */
  PASSPORT_LOGIN: 'passport login',
  /** The kept keys still name the user, so the id is renewed. */
  KEEP_USER: 'keep user',
  /** Nobody is logged in, so the id is renewed. */
  ANONYMOUS: 'anonymous',
  /** The session ends. */
  LOG_OUT: 'log out',
});

/**
 * @typedef {object} Regenerating
 * @property {string[]} keys the session keys to keep
 * @property {Data} kept their values
 * @property {string | null | undefined} keptUser the user whom they name
 * @property {boolean} canSetCookie
 */

/** The NOSESSION of a login that has checked a credential. @param {unknown} cause */
const refusedLogin = (cause) => Object.assign(noSession({ cause }), { isRefusedLogin: true });

/**
 * Handles the error of an automatic save. If another request has logged out meanwhile, the changes
 * are dropped by the rule "what has ended stays ended", and the page is sent all the same. That
 * includes a login which may only have copied the user, and so is a renewal. An announced login
 * fails the request, as in Express, because its page would tell the user that she is logged in.
 * @param {any} error
 */
function dropIfEnded(error) {
  if (!hasCode(error, 'NOSESSION') || Object(error).isRefusedLogin) throw error;
}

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
  /**
   * The login that `regenerate` has ended, in case another follows.
   * @type {{id: string, user: string, label?: string} | undefined}
   */
  #left;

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
    const pendingUser = this.pending.userIn(this.#view.data);
    if (pendingUser !== undefined) return pendingUser || null;
    return core.hasEnded ? null : core.shownUser || null;
  }

  get changesUser() {
    return this.pending.userIn(this.#view.data) !== undefined;
  }

  get isModified() {
    return this.pending.isDue || Boolean(this.nextId && !this.#core.id)
      || this.#changedKeys.length > 0;
  }

  get #changedKeys() {
    return this.#core.changedKeys(this.#view.data, LIFETIME);
  }

  /** Call it before a change that is no login or logout. @param {string[]} [keys] */
  warnIfPassive(keys) {
    if (this.#core.isPassive) warnOfChange(this.#core.sessions.warn, keys ?? this.#changedKeys);
  }

  get isCookieAging() {
    const { id, isPassive, isStale } = this.#core;
    const { isBearer, socket } = this.#settings;
    return id !== '' && !isStale && !socket && !isBearer && isAging(this.#lifetime)
      && (!isPassive || this.isModified);
  }

  /** The milliseconds until the browser drops its cookie, unless this response extends it. */
  get cookieLeftMs() {
    return this.#settings.isBearer || this.isCookieAging ? Infinity : cookieLeftMs(this.#lifetime);
  }

  /** @returns {import('./lifetime').Lifetime | undefined} */
  get #lifetime() {
    return this.#core.data[LIFETIME];
  }

  /** Replaces the contents of `data`, to which the application may have a reference.
   * @param {Data} data */
  show(data) {
    const shown = this.#view.data;
    for (const key of Object.keys(shown)) delete shown[key];
    copyData(shown, data, (key) => key === LIFETIME);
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

  /**
   * Prepares the underlying session for a write, which makes the request an ordinary one.
   * @param {Meta} [extraMeta]
   */
  stage(extraMeta) {
    const core = this.#core;
    const { meta, maxAge } = this.#settings;
    const lifetime = core.id ? this.#lifetime : startingNow(maxAge);
    core.data = Object.assign(copyData({}, this.#view.data), { [LIFETIME]: lifetime });
    const allMeta = () => ({ ...meta(), ...extraMeta });
    core.meta = allMeta;
    core.isPassive = false;
    return core;
  }

  /** Prepares it for a login or logout. @param {string} user @param {Meta} [meta] */
  #stageFor(user, meta) {
    const { data } = this.#view;
    const { userOf } = this.#settings;
    for (const key of userOf ? keysOfOtherUser(data, userOf, user) : []) delete data[key];
    this.pending.reset();
    return this.stage(meta);
  }

  /** Stores the changes, and any pending login or logout. @param {boolean} canSetCookie */
  async save(canSetCookie) {
    const core = this.#core;
    // The ordinary request keeps its session, its id and its user, and only merges its changes.
    if (core.id && !core.isPassive && !core.mustEndCopies && !this.pending.isDue) {
      const changes = changesIn(this.#view.data, core.stored.fields, LIFETIME);
      if (!changes.size) return undefined;
      if (!this.changesUser) {
        applyChanges(core.data, changes);
        return core.commitChanges(changes);
      }
    }
    return this.#classifyAndSave(canSetCookie);
  }

  /** @param {boolean} canSetCookie */
  async #classifyAndSave(canSetCookie) {
    if (this.pending.isLeaving && !this.user) await this.logOut({ ...this.#view.data });
    if (canSetCookie && this.mustEndCopies) await this.stage().endCopies();
    if (!this.isModified) return;
    const shownId = this.#core.id ? undefined : this.nextId;
    switch (this.#classifySave()) {
      case SaveKind.MERGE:
        await this.#merge(shownId, canSetCookie);
        break;
      case SaveKind.LOGIN:
        if (!canSetCookie) throw noCookie('a login');
        await this.#logInPending(String(this.user), shownId);
        break;
      case SaveKind.END_LOGIN:
        await this.removeUser();
        break;
    }
    this.nextId = undefined;
  }

  /** Whether the next save must replace the id, which a pending login would do anyway. */
  get mustEndCopies() {
    return this.#core.mustEndCopies && !this.changesUser && !this.pending.isLeaving;
  }

  #classifySave() {
    const pendingUser = this.pending.userIn(this.#view.data);
    if (pendingUser === undefined) return SaveKind.MERGE;
    return pendingUser ? SaveKind.LOGIN : SaveKind.END_LOGIN;
  }

  /** @param {string | undefined} shownId the id for a new session @param {boolean} canSetCookie */
  #merge(shownId, canSetCookie) {
    const { id, isRefused } = this.#core;
    if (!id && !canSetCookie && !isRefused) throw noCookie('a new session');
    this.warnIfPassive();
    return this.stage().commit(shownId);
  }

  /**
   * Resends the cookie to extend its lifetime. The write confirms that the session id is still
   * current. If it fails and had no changes to save, the next request tries again.
   */
  async saveAndExtendCookie() {
    const hasChanges = this.isModified;
    this.warnIfPassive();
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

  /**
   * @param {string} user
   * @param {{maxAge?: number | null, meta?: Meta, label?: string | null, id?: string}} options
   */
  async logIn(user, { maxAge, meta, label, id }) {
    const core = this.#core;
    const left = this.#left;
    const given = shortened(text(label ?? ''));
    const findLabel = async () => given || await this.#settings.labelOf(core.data, user)
      || (left?.user === user && left.label) || '';
    core.findLabel = findLabel;
    // Restore the policy's idle timeout, or this login would inherit the previous login's timeout.
    let idle;
    if (maxAge === null && core.user === user && this.#lifetime) {
      const policy = await core.sessions.inNamespace('POLICY');
      idle = record(policy).idle;
    }
    this.#stageFor(user, meta).data[LIFETIME] = startingNow(checkMaxAge(maxAge));
    await core.login(user, id, option('IDLE', idle));
    this.#left = undefined;
    if (left) await core.sessions.explain(left.id, replacementReason(left.user, user));
  }

  /** @param {string} user whom the application sees from now on. It may be the owner again. */
  impersonate(user) {
    return this.#stageFor(user).impersonate(user);
  }

  /** @param {string} user @param {string} [shownId] the id that `sessionId` has returned */
  async #logInPending(user, shownId) {
    const { endedUser, isAnnounced } = this.pending;
    // Suppose that this request reads Ana's session, another request logs her out, and this one
    // calls `regenerate` and assigns her again. Unless it has announced a login, it may only have
    // copied the user, and storing that would undo the logout.
    if (user === endedUser && !isAnnounced) {
      this.#core.sessions.warn(droppedLogin());
      throw noSession();
    }
    // During an impersonation, a copy of the customer must not become her own login, nor must the
    // way back pass for the employee's password check.
    const { actingAs, user: owner } = this.#core;
    if (actingAs && [actingAs, owner].includes(user) && !isAnnounced) {
      await this.impersonate(user);
      return;
    }
    // A copy has checked no password, so it gets a random id, which no other request can join.
    const mayBeCopy = user === owner && !isAnnounced;
    let id;
    if (mayBeCopy) id = newId(user);
    else if (shownId && slotOf(shownId) === slotOf(user)) id = shownId;
    try {
      await this.logIn(user, { maxAge: this.#settings.maxAge, id });
    } catch (error) {
      if (isAnnounced && hasCode(error, 'NOSESSION')) throw refusedLogin(error);
      throw error;
    }
  }

  /** Ends the login, and keeps the id and the data. */
  async removeUser() {
    const core = this.#stageFor('');
    if (core.user || core.isRefused) await core.removeUser();
  }

  /** Ends the session, and goes on with unsaved data. Resolves to whether the session existed.
   * @param {Data} kept */
  async logOut(kept) {
    this.#core.isPassive = false;
    const wasLive = await this.#core.logOut();
    if (!wasLive) this.cookie.leaveAlone();
    this.#restart(kept);
    // Otherwise a save would take data without a user for another logout, and not store them.
    this.pending.markStored();
    return wasLive;
  }

  /** @param {string[]} keys the session keys to keep @param {boolean} canSetCookie */
  async regenerate(keys, canSetCookie) {
    const kept = Object.fromEntries(
      Object.entries(this.#view.data).filter(([key]) => keys.includes(key)));
    const keptUser = keys.includes('user') ? this.user : this.#settings.userOf?.(kept);
    const keepsSomething = keptUser || Object.keys(kept).length > 0;
    if (keepsSomething && !canSetCookie) throw noCookie('a new session');
    const call = { keys, kept, keptUser, canSetCookie };
    const kind = this.#classifyRegenerate(call);
    await this.#regenerateAs(kind, call);
    // The kept user is logged in again by the next write, unless the login has lived on. Passport
    // keeps its key only to overwrite it, so that user is not the one who logs in.
    if (kind === RegenerateKind.KEEP_USER || kind === RegenerateKind.PASSPORT_LOGIN) return;
    if (keptUser) this.pending.assigned = keptUser;
  }

  /** @param {Regenerating} call */
  #classifyRegenerate({ keys, keptUser, canSetCookie }) {
    const { id, isRefused, shownUser: user } = this.#core;
    if (isRefused && (canSetCookie || keys.length)) return RegenerateKind.GUEST;
    if (!canSetCookie) return RegenerateKind.LOG_OUT;
    if (this.isInPassportLogin) return RegenerateKind.PASSPORT_LOGIN;
    if (user) return user === keptUser ? RegenerateKind.KEEP_USER : RegenerateKind.LOG_OUT;
    return id ? RegenerateKind.ANONYMOUS : RegenerateKind.LOG_OUT;
  }

  /** @param {typeof RegenerateKind[keyof RegenerateKind]} kind @param {Regenerating} call */
  #regenerateAs(kind, call) {
    switch (kind) {
      case RegenerateKind.GUEST: return this.#regenerateGuest(call);
      case RegenerateKind.PASSPORT_LOGIN: return this.#restart(call.kept, Regeneration.LOGGING_IN);
      case RegenerateKind.KEEP_USER: return this.#renewWithUser(call.kept);
      case RegenerateKind.ANONYMOUS: return this.#renewAnonymous(call.kept);
      case RegenerateKind.LOG_OUT: return this.#leave(call);
    }
  }

  /**
   * A login may follow, and must not end the session that is bound to another device.
   * @param {Regenerating} call
   */
  async #regenerateGuest({ keys, kept, canSetCookie }) {
    if (!keys.length) {
      this.#restart(kept, Regeneration.LEAVING);
      return;
    }
    this.#restart(kept);
    if (canSetCookie && this.#core.id) await this.stage().renew();
  }

  /** @param {Data} kept */
  async #renewWithUser(kept) {
    this.show(kept);
    await this.stage().renew();
    this.pending.regeneration = Regeneration.KEPT_USER;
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

  /** Ends the login for `regenerate`. @param {Regenerating} call */
  async #leave({ kept, canSetCookie }) {
    const { actingAs, device, id, shownUser, stored: { user, label } } = this.#core;
    // A login can follow only if a cookie can be set. It may copy the data.
    if (canSetCookie) {
      const stillLoggedIn = await this.#core.fetchConcurrentChanges();
      // That login must keep the device binding, and may only continue an impersonation. So the
      // logout waits for the next write.
      if (actingAs || (stillLoggedIn && device)) {
        this.#restart(kept, Regeneration.LEAVING);
        return;
      }
    }
    const wasLive = await this.logOut(kept);
    if (!wasLive) this.pending.endedUser ||= shownUser;
    else if (user) this.#left = { id, user, label };
  }
}

module.exports = { Draft, dropIfEnded };
