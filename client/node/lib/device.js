// Implements the options bindToDevice and recordAddresses. The server runs the Device Bound Session
// Credentials protocol, so this file only translates between its commands and HTTP.
'use strict';
const { realNow } = require('./clock');
const { COOKIE_NAME, CookieFormat } = require('./cookie');
const { Sessions } = require('./core/sessions');
const { CloakroomError, hasCode, option, record } = require('./link');

/** @import * as api from '../core' */
/** @import { Header } from './headers' */
/** @import { Word } from './link' */

/**
 * @typedef {object} Http
 * @property {string} method
 * @property {string} url
 * @property {() => string} [mount] returns the path or route pattern at which the store is mounted
 * @property {(name: string) => string | undefined} header looks up a request header
 */
/** @typedef {{status: number, headers: Record<string, string>, body?: string}} Answer */
/** @typedef {ReturnType<Binding['begin']>} Device */

const COOKIE_SECONDS_MAX = 400 * 86400;
const PATH = /^(\/\.?[\w~-][\w.~-]*)+$/;
// The host patterns that Chromium accepts. It drops a registration with any other.
const HOST_PATTERN = /^(\*|(\*\.)?[a-z0-9_-]+(\.[a-z0-9_-]+)*|\[[0-9a-f:]+\])$/;
const FAILED_REFRESH = /(^|,)\s*(unreachable|server_error|quota_exceeded)\b/;
// Chromium retries a failed device cookie refresh within this many seconds.
const WAIT_SECONDS_MAX = 600;
const WAIT_COOKIE_SECONDS = 86400;
/** The options for which a store must see the request. */
const REQUEST_OPTIONS = /** @type {const} */ (['bindToDevice', 'recordAddresses', 'bearer']);

/** @param {api.DeviceOptions} options */
function settingsOf({ bindToDevice = false }) {
  if (bindToDevice === false) return undefined;
  if (bindToDevice !== true && (!bindToDevice || typeof bindToDevice !== 'object')) {
    throw new TypeError('the option bindToDevice must be a boolean or an object');
  }
  const { reportOnly = false, maxAge = 600, path = '/.cloakroom/device', cookie,
    allowedRefreshInitiators: initiators = ['*'], ...unknown } =
    bindToDevice === true ? {} : bindToDevice;
  const fault = Object.keys(unknown).map((name) => `${name} is unknown`)[0] ?? Object.entries({
    'reportOnly must be a boolean': typeof reportOnly === 'boolean',
    [`maxAge must be 1 to ${COOKIE_SECONDS_MAX} whole seconds`]:
      Number.isInteger(maxAge) && maxAge > 0 && maxAge <= COOKIE_SECONDS_MAX,
    'path must be a path such as /auth/device': PATH.test(path),
    'cookie must be the name of a cookie':
      cookie === undefined || (typeof cookie === 'string' && COOKIE_NAME.test(cookie)),
    'allowedRefreshInitiators must be an array of hosts such as *.example.com, in lower case':
      Array.isArray(initiators)
      && initiators.every((host) => typeof host === 'string' && HOST_PATTERN.test(host)),
  }).find(([, isValid]) => !isValid)?.[0];
  if (fault) throw new TypeError(`the option bindToDevice.${fault}`);
  return { reportOnly, maxAge, path, cookie, allowedRefreshInitiators: initiators };
}

/**
 * Returns a function that builds the device options for a request's SESSION.GET.
 * @param {api.DeviceOptions} options
 * @returns {(deviceCookie: string | null | undefined, meta: () => api.Meta | undefined,
 *   isBearer?: boolean) => Word[]}
 */
function deviceCheck(options) {
  const settings = settingsOf(options);
  const { recordAddresses = false, bearer = false } = options;
  for (const [name, value] of Object.entries({ recordAddresses, bearer })) {
    if (typeof value !== 'boolean') throw new TypeError(`the option ${name} must be a boolean`);
  }
  // With any options, a bearer token opens no bound session.
  return (deviceCookie, meta, isBearer) => [
    ...(settings || isBearer ? ['DEVICE', isBearer ? '' : deviceCookie ?? ''] : []),
    ...(settings?.reportOnly && !isBearer ? ['REPORTONLY'] : []),
    ...(recordAddresses ? option('FROM', meta()?.ip) : []),
  ];
}

/**
 * Rejects unsupported device options, because ignoring them would give a false sense of security.
 * @param {string} subject @param {any} options @param {readonly string[]} names
 */
function refuseDeviceOptions(subject, options, names = REQUEST_OPTIONS) {
  const name = names.find((each) => options[each]);
  if (!name) return;
  throw new TypeError(`${subject} does not support the option ${name}: use CloakroomStore, or the `
    + 'adapter for Fastify, Hono, Next.js or Fetch');
}

/** Returns the guest cookie's name. @param {string} name the session cookie's name */
const guestNameOf = (name) => `${name}.guest`;

/**
 * Locates the endpoint for device proofs. Forged headers affect only the sender's response.
 * @param {Http} http @param {string} setting the option `path`
 */
function locate({ url, mount, header }, setting) {
  const [, path, query] = /^(?:\w+:\/\/[^/]*)?([^?]*)(.*)/.exec(url) ?? [];
  const depth = mount?.().split('/').filter(Boolean).length ?? 0;
  const base = path.split('/', depth + 1).join('/');
  const local = setting.includes(`${base}/`) ? setting : base + setting;
  const forwarded = header('x-forwarded-prefix')?.replace(/\/$/, '') ?? '';
  const prefix = PATH.test(forwarded) && !local.startsWith(`${forwarded}/`) ? forwarded : '';
  // Accept device proofs at two more paths: the configured path minus a prefix that a proxy
  // stripped, and the mount path plus the configured path, which version 0.4.0 used.
  const isProof = path === local || path === base + setting || (setting.endsWith(path)
    && Boolean(header('secure-session-response') ?? header('sec-secure-session-id')));
  // Escape the path, because it comes from the client and goes into a quoted header.
  const endpoint = (prefix + local).replace(/[^!-~]|["\\]/gu, encodeURI);
  return { isProof, query, endpoint, site: prefix + base };
}

class Binding {
  #sessions;
  #namespace;
  #sessionName;
  #warn;
  #maxAge;
  #reportOnly;
  #initiators;
  #format;
  #guestFormat;
  #waitFormat;

  /**
   * Sets up device binding for one session cookie.
   * @param {import('./core/sessions').Options & api.DeviceOptions} options the store's options,
   *   which must include `bindToDevice`
   * @param {api.CookieOptions} [sessionCookie]
   */
  constructor(options, { name = 'sid', path, domain, sameSite, partitioned } = {}) {
    const settings = /** @type {Required<api.BindingOptions>} */ (settingsOf(options));
    const { cookie = `${name}.device` } = settings;
    if (partitioned) throw new TypeError('browsers cannot bind a partitioned cookie to a device');
    const [guest, wait] = [guestNameOf(name), `${name}.wait`];
    if ([name, guest, wait].includes(cookie)) {
      throw new TypeError(`bindToDevice.cookie cannot be ${cookie}: another cookie has that name`);
    }
    const formatOf = (/** @type {string} */ each) => (
      new CookieFormat({ name: each, path, domain, sameSite, secure: true }));
    this.#format = formatOf(cookie);
    this.#guestFormat = formatOf(guest);
    this.#waitFormat = formatOf(wait);
    this.#sessions = new Sessions(options);
    this.#namespace = options.namespace;
    this.#sessionName = name;
    this.#warn = options.warn ?? console.warn;
    this.#maxAge = settings.maxAge;
    this.#reportOnly = settings.reportOnly;
    this.#initiators = settings.allowedRefreshInitiators;
    this.path = settings.path;
  }

  /** Answers a browser's registration or refresh. Returns nothing for any other request.
   * @param {Http} http @returns {Promise<Answer> | undefined} */
  answer(http) {
    if (http.method !== 'POST') return undefined;
    const place = locate(http, this.path);
    if (!place.isProof) return undefined;
    return this.#prove(http, place).catch((error) => {
      if (hasCode(error, 'BADPROOF')) return { status: 401, headers: {} };
      if (hasCode(error, 'RATELIMIT')) return { status: 429, headers: {} };
      this.#warn(`cloakroom-session: a device's proof could not be checked: ${error}`);
      // Avoid a 4xx status, which would make the browser discard its device key.
      return { status: 503, headers: {} };
    }).then((made) => ({ ...made, headers: { ...made.headers, 'cache-control': 'no-store' } }));
  }

  /** @param {Http} http @param {ReturnType<locate>} place @returns {Promise<Answer>} */
  async #prove(http, { query, endpoint, site }) {
    const id = new URLSearchParams(query).get('id') ?? '';
    const proof = http.header('secure-session-response');
    const words = [id, ...option('PROOF', proof), 'FOR', this.#maxAge];
    const reply = /^[\w-]+$/.test(id) && await this.#sessions.inNamespace('PROVE', ...words);
    const format = this.#format;
    const known = http.header('sec-secure-session-id');
    // Answer a failed background refresh with 503. It may overlap a new login, and a 401 would make
    // the browser delete that login's device key.
    const isBackground = known !== undefined && format.parse(http.header('cookie'));
    if (!reply) return { status: isBackground ? 503 : 401, headers: {} };
    const { challenge, cookie: value, max_age: maxAge } = record(reply);
    // All logins at a site use one binding name, so a browser replaces its earlier binding.
    const name = (known ?? `${http.header('host') ?? ''}${site}/${this.#namespace}/${format.name}`)
      .replace(/[^\w./-]/g, '');
    if (challenge) {
      const headers = { 'secure-session-challenge': `"${challenge}";id="${name}"` };
      return { status: 403, headers };
    }
    const headers = { 'set-cookie': format.serialize({ value, maxAge }) };
    if (known !== undefined) return { status: 200, headers };
    return {
      status: 200,
      headers: { ...headers, 'content-type': 'application/json' },
      body: JSON.stringify({
        session_identifier: name,
        refresh_url: `${endpoint}?id=${id}`,
        scope: { include_site: false },
        allowed_refresh_initiators: this.#initiators,
        credentials: [{ type: 'cookie', name: format.name, attributes: format.attributes() }],
      }),
    };
  }

  /** Creates the device-binding state for an ordinary request. @param {Http} http */
  begin(http) {
    const mount = http.mount?.() ?? ''; // Read the mount path now: routers change it later.
    const [cookie, guestCookie, waitingSince] = [this.#format, this.#guestFormat, this.#waitFormat]
      .map((format) => format.parse(http.header('cookie')));
    const hasFailedRefresh = FAILED_REFRESH.test(http.header('secure-session-skipped') ?? '');
    /**
     * The response headers to add: one per cookie, and the registration offer.
     * @type {Map<unknown, Header>}
     */
    const headers = new Map();
    const setCookie = (/** @type {CookieFormat} */ format, value = '', maxAge = 0) => (
      headers.set(format, ['set-cookie', format.serialize({ value, maxAge })]));
    if (waitingSince !== undefined && !hasFailedRefresh) setCookie(this.#waitFormat);
    let isSent = false;

    const failWhileWaiting = () => {
      const now = Math.floor(realNow() / 1000);
      if (!/^\d{1,12}$/.test(waitingSince ?? '')) {
        setCookie(this.#waitFormat, String(now), WAIT_COOKIE_SECONDS);
      } else {
        const limit = Math.min(WAIT_SECONDS_MAX, 10 * this.#maxAge);
        if (Math.abs(now - Number(waitingSince)) >= limit) return;
      }
      const message = 'REFRESHPENDING the browser could not refresh its device cookie';
      throw Object.assign(new CloakroomError(message), { status: 503, statusCode: 503 });
    };

    const device = {
      sessionName: this.#sessionName,
      cookie,
      guestCookie: this.#reportOnly ? undefined : guestCookie,
      /** Whether the session id is sent in the guest cookie instead of the session cookie. */
      isGuest: false,
      /**
       * Chooses between the session cookie's session and a guest session.
       * @param {import('./core/session').Session} found the session loaded from the session cookie
       * @param {string | undefined} guestId @param {import('./core/sessions').Purpose} [purpose]
       */
      async choose(found, guestId, purpose) {
        const { refusedId, sessions } = found;
        if (!refusedId && (found.id || found.replaced || !guestId)) return found;
        if (refusedId && hasFailedRefresh) failWhileWaiting();
        if (refusedId) device.deleteCookie();
        device.isGuest = true;
        return Object.assign(await sessions.openGuest(guestId, purpose), { refusedId });
      },
      /** Switches from the guest cookie back to the session cookie after a login or logout. */
      endGuest: () => {
        device.isGuest = false;
        if (guestCookie !== undefined) setCookie(this.#guestFormat);
      },
      /**
       * Asks the browser to register its key. Never rejects.
       * @param {string} token the new session token
       */
      offer: async (token) => {
        try {
          const { id, challenge } = record(await this.#sessions.onToken('BIND', token));
          if (!id) return;
          if (isSent) throw new Error('the headers were sent before the session was saved');
          const { endpoint } = locate({ ...http, mount: () => mount }, this.path);
          headers.set('offer', ['secure-session-registration',
            `(ES256 RS256);path="${endpoint}?id=${id}";challenge="${challenge}"`]);
          // Keep a device cookie set. Without one, the browser would try to refresh its previous
          // binding, get a 401, and delete the key that it has just registered.
          if (cookie === undefined && !hasFailedRefresh) return;
          setCookie(this.#format, /^[\w-]+$/.test(cookie ?? '') ? cookie : 'none', this.#maxAge);
        } catch (error) {
          this.#warn(`cloakroom-session: a login is not bound to its device: ${error}`);
        }
      },
      /** Deletes the device cookie, so that the browser refreshes it or learns of the logout. */
      deleteCookie: () => {
        headers.delete('offer');
        if (cookie !== undefined) setCookie(this.#format);
      },
      /** @returns {Header[]} */
      headers(areFinal = true) {
        isSent ||= areFinal;
        return [...headers.values()];
      },
    };
    return device;
  }
}

module.exports = { Binding, REQUEST_OPTIONS, deviceCheck, guestNameOf, refuseDeviceOptions };
