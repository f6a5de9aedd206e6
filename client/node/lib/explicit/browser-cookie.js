// Tracks which session cookie the browser has, and decides when it needs a new one.
'use strict';
const { idsOf } = require('../ids');
const { LIFETIME, cookieAgeOf } = require('./lifetime');

/** @import * as api from '../../core' */
/** @import { Session } from '../core/session' */

class BrowserCookie {
  #core;
  #settings;
  /** The value that the browser has or is about to receive. Empty without a session. */
  #value;
  /** The id that stays in the session cookie while the request fails the device check. */
  #refusedId;
  /** The cookie that the next `commit` returns. @type {api.Cookie | undefined} */
  unsent;
  /** The value that a bearer request gets in place of a cookie. @type {string | undefined} */
  bearerValue;

  /** @param {Session} core @param {string} value @param {import('./session').Settings} settings */
  constructor(core, value, settings) {
    this.#core = core;
    this.#value = core.id && value;
    this.#refusedId = core.refusedId;
    this.#settings = settings;
  }

  /**
   * Whether the browser needs a new cookie. False if another request has replaced the session id,
   * so that its newer cookie is not overwritten.
   */
  get needsIssuing() {
    const { cookie, id, isStale, refusedId } = this.#core;
    if (refusedId !== this.#refusedId) return true;
    return cookie !== this.#value && !(isStale && idsOf(this.#value).includes(id));
  }

  /** Whether the new cookie would only drop the invalid one of two ids, after a lost reply. */
  get isSettling() {
    const { cookie, id } = this.#core;
    return this.needsIssuing && id !== '' && idsOf(this.#value).includes(cookie);
  }

  /** Does not delete the cookie of a session that is gone. The browser may have a newer one. */
  leaveAlone() {
    this.#value = '';
  }

  issue() {
    const { cookie: value, data, refusedId } = this.#core;
    this.#value = value;
    this.#refusedId = refusedId;
    if (this.#settings.isBearer) {
      this.bearerValue = value;
      return;
    }
    this.unsent = { value, maxAge: value ? cookieAgeOf(data[LIFETIME]) : 0 };
    this.#settings.onCookie?.(this.unsent);
  }

  take() {
    const { unsent } = this;
    this.unsent = undefined;
    return unsent;
  }
}

module.exports = { BrowserCookie };
