// The class `Sessions` of cloakroom-session/core. core.d.ts describes its calls.
'use strict';
const core = require('../core/sessions');
const { text } = require('../link');
const { closeWith } = require('../sockets/close-with');
const { Watcher } = require('../sockets/watcher');
const { Session, checkMaxAge, maxAgeOf } = require('./session');

/** @import * as api from '../../core' */

// Cookies are not signed, so a browser can send anything. Other values are treated as unknown ids.
const COOKIE_VALUE = /^[\w.~-]{22,256}$/;

class Sessions {
  #core;
  #maxAge;
  #watcher;

  /** @param {api.SessionsOptions} options */
  constructor({ maxAge, ...options }) {
    this.#core = new core.Sessions({ ...options, lifetime: maxAgeOf });
    this.#maxAge = checkMaxAge(maxAge);
    this.#watcher = new Watcher(this.#core, options);
  }

  /** @param {string | null} [value] @param {api.OpenOptions} [options] */
  async open(value, options) {
    const cookie = value && COOKIE_VALUE.test(text(value)) ? value : '';
    const stored = await this.#core.open(cookie);
    return new Session(this.#core, stored, { ...options, cookie, maxAge: this.#maxAge });
  }

  /** @type {api.Sessions['devices']} */
  async devices(user) {
    return this.#core.devices(text(user));
  }

  /** @type {api.Sessions['endDevice']} */
  async endDevice(user, handle) {
    return this.#core.endDevice(text(user), handle);
  }

  /** @type {api.Sessions['endAll']} */
  async endAll(user) {
    return this.#core.endAll(text(user));
  }

  /** @type {api.Sessions['ended']} */
  async ended(user) {
    return this.#core.ended(text(user));
  }

  /** @type {api.Sessions['watch']} */
  watch(session, onEnd) {
    return this.#watcher.watch(Session.loginOf(session), onEnd);
  }

  /** @type {api.Sessions['closeWith']} */
  closeWith(socket, session) {
    return closeWith(this.#watcher, socket, Session.loginOf(session));
  }
}

module.exports = { Sessions };
