// What device binding remembers about one request: its device and guest cookies, and the headers
// that its response needs.
'use strict';
const { realNow } = require('./clock');
const { CloakroomError, record } = require('./link');

/** @import { CookieFormat } from './cookie' */
/** @import { Session } from './core/session' */
/** @import { Purpose, Sessions } from './core/sessions' */
/** @import { Http } from './device' */
/** @import { Header } from './headers' */

/**
 * @typedef {object} BindingSettings What all requests with one session cookie share.
 * @property {Sessions} sessions
 * @property {string} sessionName the session cookie's name
 * @property {(message: string) => void} warn
 * @property {number} maxAge the device cookie's lifetime in seconds
 * @property {boolean} reportOnly
 * @property {CookieFormat} deviceFormat
 * @property {CookieFormat} guestFormat
 * @property {CookieFormat} waitFormat of the cookie that says since when refreshes have failed
 */

const FAILED_REFRESH = /(^|,)\s*(unreachable|server_error|quota_exceeded)\b/;
// Chromium retries a failed device cookie refresh within this many seconds.
const WAIT_SECONDS_MAX = 600;
const WAIT_COOKIE_SECONDS = 86400;

class Device {
  #settings;
  #endpoint;
  #hasGuestCookie;
  #waitingSince;
  #hasFailedRefresh;
  /**
   * The response headers to add: one per cookie, and the registration offer.
   * @type {Map<unknown, Header>}
   */
  #headers = new Map();
  #areHeadersSent = false;
  /** Whether the session id is sent in the guest cookie instead of the session cookie. */
  isGuest = false;

  /**
   * @param {BindingSettings} settings @param {Http} http
   * @param {() => string} endpoint returns the path to which the browser sends its proofs
   */
  constructor(settings, http, endpoint) {
    const cookies = http.header('cookie');
    const guestCookie = settings.guestFormat.parse(cookies);
    this.#settings = settings;
    this.#endpoint = endpoint;
    this.#hasGuestCookie = guestCookie !== undefined;
    this.#waitingSince = settings.waitFormat.parse(cookies);
    this.#hasFailedRefresh = FAILED_REFRESH.test(http.header('secure-session-skipped') ?? '');
    this.sessionName = settings.sessionName;
    this.cookie = settings.deviceFormat.parse(cookies);
    this.guestCookie = settings.reportOnly ? undefined : guestCookie;
    const isWaitOver = this.#waitingSince !== undefined && !this.#hasFailedRefresh;
    if (isWaitOver) this.#clearCookie(settings.waitFormat);
  }

  /**
   * Chooses between the session cookie's session and a guest session.
   * @param {Session} found the session loaded from the session cookie
   * @param {string | undefined} guestId @param {Purpose} [purpose]
   */
  async choose(found, guestId, purpose) {
    const { refusedId, sessions } = found;
    if (refusedId) {
      if (this.#hasFailedRefresh) this.#failWhileWaiting();
      this.deleteCookie();
    } else if (found.id || found.replaced || !guestId) {
      return found;
    }
    this.isGuest = true;
    const guest = await sessions.openGuest(guestId, purpose);
    guest.refusedId = refusedId;
    return guest;
  }

  /** Fails a request whose browser could not refresh its device cookie, for a limited time. */
  #failWhileWaiting() {
    const { maxAge, waitFormat } = this.#settings;
    const now = Math.floor(realNow() / 1000);
    if (/^\d{1,12}$/.test(this.#waitingSince ?? '')) {
      const limit = Math.min(WAIT_SECONDS_MAX, 10 * maxAge);
      if (Math.abs(now - Number(this.#waitingSince)) >= limit) return;
    } else {
      this.#setCookie(waitFormat, String(now), WAIT_COOKIE_SECONDS);
    }
    const message = 'REFRESHPENDING the browser could not refresh its device cookie';
    throw Object.assign(new CloakroomError(message), { status: 503, statusCode: 503 });
  }

  /** Switches from the guest cookie back to the session cookie after a login or logout. */
  endGuest() {
    this.isGuest = false;
    if (this.#hasGuestCookie) this.#clearCookie(this.#settings.guestFormat);
  }

  /**
   * Asks the browser to register its key. Never rejects.
   * @param {string} token the new session token
   */
  async offer(token) {
    const { deviceFormat, maxAge, sessions, warn } = this.#settings;
    try {
      const { id, challenge } = record(await sessions.onToken('BIND', token));
      if (!id) return;
      if (this.#areHeadersSent) {
        throw new Error('the headers were sent before the session was saved');
      }
      this.#headers.set('offer', ['secure-session-registration',
        `(ES256 RS256);path="${this.#endpoint()}?id=${id}";challenge="${challenge}"`]);
      // Keep a device cookie set. Without one, the browser would try to refresh its previous
      // binding, get a 401, and delete the key that it has just registered.
      if (this.cookie === undefined && !this.#hasFailedRefresh) return;
      const value = this.cookie && /^[\w-]+$/.test(this.cookie) ? this.cookie : 'none';
      this.#setCookie(deviceFormat, value, maxAge);
    } catch (error) {
      warn(`cloakroom-session: a login is not bound to its device: ${error}`);
    }
  }

  /** Deletes the device cookie, so that the browser refreshes it or learns of the logout. */
  deleteCookie() {
    this.#headers.delete('offer');
    if (this.cookie !== undefined) this.#clearCookie(this.#settings.deviceFormat);
  }

  /**
   * Returns the headers for the response.
   * @param {{areFinal?: boolean}} [options] whether they are being sent, so that none can follow
   */
  headers({ areFinal = true } = {}) {
    if (areFinal) this.#areHeadersSent = true;
    return [...this.#headers.values()];
  }

  /** @param {CookieFormat} format @param {string} value @param {number} maxAge */
  #setCookie(format, value, maxAge) {
    this.#headers.set(format, ['set-cookie', format.serialize({ value, maxAge })]);
  }

  /** @param {CookieFormat} format */
  #clearCookie(format) {
    this.#setCookie(format, '', 0);
  }
}

module.exports = { Device };
