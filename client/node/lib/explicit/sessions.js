// What applications import as `Sessions` from cloakroom-session/core, documented in core.d.ts. It
// wraps the internal `Sessions` of ../core, which the managed store for Express uses too.
'use strict';
const { bearerIdOf } = require('../bearer');
const { labelFinder } = require('../core/meta');
const { refusePassiveOption } = require('../core/passive');
const { reasonIn } = require('../core/reasons');
const { beginLogin, callerScope, currentScope } = require('../core/scope');
const core = require('../core/sessions');
const { updateAll } = require('../core/update-all');
const { hideFalseUser, userFinder } = require('../core/users');
const { deviceCheck, refuseDeviceOptions } = require('../device');
const { isBackgroundRequest } = require('../headers');
const { text } = require('../link');
const { Sockets } = require('../sockets/sockets');
const { facadeOf, sessionOf } = require('./facade');
const { checkMaxAge, lifetimeIn, maxAgeOf } = require('./lifetime');
const { PublicSession, formatOf } = require('./session');

/** @import * as api from '../../core' */
/** @import { Options, Settings } from './session' */

// The format of a valid cookie. Cookies are unsigned, so anything else counts as an unknown id.
const COOKIE_VALUE = /^[\w.~-]{22,256}$/;

/** @param {string | null} [value] */
const validCookie = (value) => (value && COOKIE_VALUE.test(text(value)) ? value : '');

/** @param {Options} options */
const isPage = ({ header, socket }) => (
  typeof header === 'function' && !socket && !isBackgroundRequest(header));

/** @param {Options} options */
function purposeOf({ passive, socket }) {
  if (socket) return 'socket';
  return passive ? 'passive' : 'page';
}

class PublicSessions {
  #core;
  #check;
  #acceptsBearer;
  #maxAge;
  #secret;
  #userOf;
  #labelOf;
  #sockets;
  /**
   * The adapter's cookie name, which the testing module's `login` needs.
   * @type {string | undefined}
   */
  cookieName;

  /** @param {api.SessionsOptions & api.DeviceOptions} options
   * @param {{hasAdapter?: boolean}} [use] device binding requires a framework adapter
   */
  constructor({ maxAge, secret, user, ...options }, { hasAdapter } = {}) {
    if (!hasAdapter) {
      refuseDeviceOptions('the core', options, ['bindToDevice']);
      refusePassiveOption(options, 'call sessions.open(cookie, { passive: true })');
    }
    this.#check = deviceCheck(options);
    this.#acceptsBearer = options.bearer;
    this.#core = new core.Sessions({
      ...options, lifetime: maxAgeOf, lifetimeIn: (fields) => lifetimeIn(fields, maxAge),
    });
    this.#maxAge = checkMaxAge(maxAge);
    if (secret !== undefined && (typeof secret !== 'string' || !secret)) {
      throw new TypeError('the option secret must be a string that is not empty');
    }
    this.#secret = secret;
    if (user !== undefined && typeof user !== 'function') {
      throw new TypeError("the option user must be a function of the session's data");
    }
    this.#userOf = user && userFinder(user);
    if ('impersonator' in options) {
      throw new TypeError('this store has no option impersonator: call session.impersonate(user)');
    }
    this.#labelOf = labelFinder(options);
    this.#sockets = new Sockets(options);
  }

  /** @param {string | null} [value] @param {Options} [options] */
  async open(value, options = {}) {
    const { scope = callerScope() } = options;
    const settings = this.#settingsFor(value, options);
    const { cookie, device, isBearer, isSkipped, meta, socket } = settings;
    const isCookieless = options.canSetCookie?.() === false;
    const purpose = purposeOf(options);
    let stored = await this.#core.open(cookie, purpose,
      () => this.#check(options.deviceCookie, meta, isBearer));
    if (isBearer && stored.isRefused) stored = this.#core.blank();
    if (device && !stored.id && !isSkipped) {
      stored = await device.choose(stored, validCookie(device.guestCookie), purpose);
    }
    stored.join(scope);
    stored.hasSocketAccess = socket || isCookieless;
    stored.isBearer = isBearer;
    stored.isPassive = Boolean(options.passive);
    const isForPage = () => !isBearer && isPage(options);
    stored.isPage = isForPage;
    this.#prepare(stored, options.form);
    const session = new PublicSession(stored, settings);
    scope.explicit = session;
    return facadeOf(session);
  }

  /** @param {string | null | undefined} value @param {Options} options @returns {Settings} */
  #settingsFor(value, options) {
    const { header, isSkipped, onCookie, socket } = options;
    const mayBeBearer = this.#acceptsBearer && header && !isSkipped;
    const hasCookie = typeof value === 'string';
    const bearer = mayBeBearer ? bearerIdOf(header, hasCookie) : undefined;
    const isBearer = bearer !== undefined;
    return {
      cookie: bearer ?? validCookie(value),
      device: isBearer ? undefined : options.device,
      canSetCookie: options.canSetCookie ?? (() => !socket),
      meta: () => (typeof options.meta === 'function' ? options.meta() : options.meta),
      isBearer, isSkipped, onCookie, socket,
      maxAge: this.#maxAge,
      userOf: this.#userOf,
      labelOf: this.#labelOf,
    };
  }

  /**
   * Applies the options `secret` and `user` to a session that has just been read.
   * @param {import('../core/session').Session} stored @param {Options['form']} form
   */
  #prepare(stored, form) {
    const secret = this.#secret;
    const describe = () => form && { ...form, secret };
    stored.form = describe;
    if (stored.id && this.#userOf) hideFalseUser(stored, this.#userOf, stored.shownUser);
  }

  beginLogin() {
    beginLogin(currentScope());
  }

  /** @type {api.Sessions['devices']} */
  async devices(user) {
    return this.#core.devices(text(user));
  }

  /** @type {api.Sessions['endDevice']} */
  async endDevice(user, handle, options) {
    return this.#core.endDevice(text(user), handle, reasonIn(options));
  }

  /** @type {api.Sessions['endAllDevices']} */
  async endAllDevices(user, options) {
    return this.#core.endAll(text(user), undefined, undefined, reasonIn(options));
  }

  /** @type {api.Sessions['updateAllDevices']} */
  async updateAllDevices(who, set, remove) {
    const user = text(who);
    const caller = currentScope()?.explicit;
    const format = formatOf(this.#userOf);
    const update = await updateAll(this.#core, format, user, set, remove);
    const isOwn = caller instanceof PublicSession
      && PublicSession.coreOf(caller).sessions === this.#core;
    if (isOwn) await PublicSession.applyOwnUpdate(caller, update);
    return update.count;
  }

  /** @type {api.Sessions['endedDevices']} */
  async endedDevices(user) {
    return this.#core.ended(text(user));
  }

  /** @type {api.Sessions['watch']} */
  watch(session, onEnd) {
    return this.#sockets.watcher.watch(PublicSession.coreOf(sessionOf(session)), onEnd);
  }

  /** @type {api.Sessions['closeWith']} */
  closeWith(socket, session) {
    return this.#sockets.closeWith(socket, PublicSession.coreOf(sessionOf(session)));
  }

  /** @type {api.Sessions['guard']} */
  guard(io) {
    this.#sockets.socketIo.guard(io);
  }
}

module.exports = { PublicSessions };
