// Implements the options bindToDevice and recordAddresses. The server runs the Device Bound Session
// Credentials protocol, so this file only translates between its commands and HTTP.
'use strict';
const { COOKIE_NAME, CookieFormat } = require('./cookie');
const { Sessions } = require('./core/sessions');
const { Device } = require('./device-state');
const { hasCode, option, record } = require('./link');

/** @import * as api from '../core' */
/** @import { Arg } from './link' */

/**
 * @typedef {object} Http
 * @property {string} method
 * @property {string} url
 * @property {() => string} [mount] returns the path or route pattern at which the store is mounted
 * @property {(name: string) => string | undefined} header looks up a request header
 */
/** @typedef {{status: number, headers: Record<string, string>, body?: string}} Answer */

const COOKIE_SECONDS_MAX = 400 * 86400;
const PATH = /^(\/\.?[\w~-][\w.~-]*)+$/;
// The host patterns that Chromium accepts. It drops a registration with any other.
const HOST_PATTERN = /^(\*|(\*\.)?[a-z0-9_-]+(\.[a-z0-9_-]+)*|\[[0-9a-f:]+\])$/;
/** The options for which a store must see the request. */
const REQUEST_OPTIONS = /** @type {const} */ (['bindToDevice', 'recordAddresses', 'bearer']);

/** @param {api.DeviceOptions} options */
function settingsOf({ bindToDevice = false }) {
  if (bindToDevice === false) return undefined;
  if (bindToDevice === true) return checkedSettings({});
  if (!bindToDevice || typeof bindToDevice !== 'object') {
    throw new TypeError('the option bindToDevice must be a boolean or an object');
  }
  return checkedSettings(bindToDevice);
}

/** @param {unknown} host */
const isHostPattern = (host) => typeof host === 'string' && HOST_PATTERN.test(host);

/** @param {number} seconds */
const isCookieAge = (seconds) => (
  Number.isInteger(seconds) && seconds > 0 && seconds <= COOKIE_SECONDS_MAX);

/** @param {unknown} name */
const isCookieName = (name) => typeof name === 'string' && COOKIE_NAME.test(name);

/** Checks the option bindToDevice, and adds its defaults. @param {api.BindingOptions} given */
function checkedSettings(given) {
  const { reportOnly = false, maxAge = 600, path = '/.cloakroom/device', cookie,
    allowedRefreshInitiators = ['*'], ...unknown } = given;
  const check = (/** @type {boolean} */ isValid, /** @type {string} */ fault) => {
    if (!isValid) throw new TypeError(`the option bindToDevice.${fault}`);
  };
  const [unknownName] = Object.keys(unknown);
  check(unknownName === undefined, `${unknownName} is unknown`);
  check(typeof reportOnly === 'boolean', 'reportOnly must be a boolean');
  check(isCookieAge(maxAge), `maxAge must be 1 to ${COOKIE_SECONDS_MAX} whole seconds`);
  check(PATH.test(path), 'path must be a path such as /auth/device');
  check(cookie === undefined || isCookieName(cookie), 'cookie must be the name of a cookie');
  check(Array.isArray(allowedRefreshInitiators) && allowedRefreshInitiators.every(isHostPattern),
    'allowedRefreshInitiators must be an array of hosts such as *.example.com, in lower case');
  return { reportOnly, maxAge, path, cookie, allowedRefreshInitiators };
}

/**
 * Returns a function that builds the device options for a request's SESSION.GET.
 * @param {api.DeviceOptions} options
 * @returns {(deviceCookie: string | null | undefined, meta: () => api.Meta | undefined,
 *   isBearer?: boolean) => Arg[]}
 */
function deviceCheck(options) {
  const settings = settingsOf(options);
  const { recordAddresses = false, bearer = false } = options;
  for (const [name, value] of Object.entries({ recordAddresses, bearer })) {
    if (typeof value !== 'boolean') throw new TypeError(`the option ${name} must be a boolean`);
  }
  return (deviceCookie, meta, isBearer) => {
    /** @type {Arg[]} */
    const args = [];
    if (isBearer) {
      args.push('DEVICE', ''); // With any options, a bearer token opens no bound session.
    } else if (settings) {
      args.push('DEVICE', deviceCookie ?? '');
      if (settings.reportOnly) args.push('REPORTONLY');
    }
    if (recordAddresses) args.push(...option('FROM', meta()?.ip));
    return args;
  };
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
 * Returns the prefix that a proxy has removed from the request's path, unless `path` includes it.
 * @param {Http['header']} header @param {string} path
 */
function proxyPrefix(header, path) {
  const forwarded = header('x-forwarded-prefix')?.replace(/\/$/, '') ?? '';
  return PATH.test(forwarded) && !path.startsWith(`${forwarded}/`) ? forwarded : '';
}

/** @param {Http['header']} header */
const hasProofHeader = (header) => (
  Boolean(header('secure-session-response') ?? header('sec-secure-session-id')));

/**
 * Locates the endpoint for device proofs. Forged headers affect only the sender's response.
 * @param {Http} http @param {string} setting the option `path`
 */
function locate({ url, mount, header }, setting) {
  const [, path, query] = /^(?:\w+:\/\/[^/]*)?([^?]*)(.*)/.exec(url) ?? [];
  const depth = mount?.().split('/').filter(Boolean).length ?? 0;
  const base = path.split('/', depth + 1).join('/');
  const local = setting.includes(`${base}/`) ? setting : base + setting;
  const prefix = proxyPrefix(header, local);
  // A proxy may also have stripped a prefix from the configured path, without saying so.
  const isStripped = setting.endsWith(path) && hasProofHeader(header);
  // A browser stores the path of its binding, and some bindings have the mount path twice.
  const isProof = path === local || isStripped || path === base + setting;
  // Escape the path, because it comes from the client and goes into a quoted header.
  const endpoint = (prefix + local).replace(/[^!-~]|["\\]/gu, encodeURI);
  return { isProof, query, endpoint, site: prefix + base };
}

class Binding {
  /** @type {import('./device-state').BindingSettings} */
  #settings;
  #initiators;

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
    const guest = guestNameOf(name);
    const wait = `${name}.wait`;
    if ([name, guest, wait].includes(cookie)) {
      throw new TypeError(`bindToDevice.cookie cannot be ${cookie}: another cookie has that name`);
    }
    const formatOf = (/** @type {string} */ each) => (
      new CookieFormat({ name: each, path, domain, sameSite, secure: true }));
    this.#settings = {
      deviceFormat: formatOf(cookie),
      guestFormat: formatOf(guest),
      waitFormat: formatOf(wait),
      sessions: new Sessions(options),
      sessionName: name,
      warn: options.warn ?? console.warn,
      maxAge: settings.maxAge,
      reportOnly: settings.reportOnly,
    };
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
      this.#settings.warn(`cloakroom-session: a device's proof could not be checked: ${error}`);
      // Avoid a 4xx status, which would make the browser discard its device key.
      return { status: 503, headers: {} };
    }).then((made) => ({ ...made, headers: { ...made.headers, 'cache-control': 'no-store' } }));
  }

  /** @param {Http} http @param {ReturnType<locate>} place @returns {Promise<Answer>} */
  async #prove(http, { query, endpoint, site }) {
    const id = new URLSearchParams(query).get('id') ?? '';
    const proof = http.header('secure-session-response');
    const { deviceFormat: format, maxAge: seconds, sessions } = this.#settings;
    let reply;
    if (/^[\w-]+$/.test(id)) {
      reply = await sessions.inNamespace('PROVE', id, ...option('PROOF', proof), 'FOR', seconds);
    }
    const known = http.header('sec-secure-session-id');
    // Answer a failed background refresh with 503. It may overlap a new login, and a 401 would make
    // the browser delete that login's device key.
    const isBackground = known !== undefined && format.parse(http.header('cookie'));
    if (!reply) return { status: isBackground ? 503 : 401, headers: {} };
    const { challenge, cookie: value, max_age: maxAge } = record(reply);
    // All logins at a site use one binding name, so a browser replaces its earlier binding.
    const siteName = `${http.header('host') ?? ''}${site}/${sessions.namespace}/${format.name}`;
    const name = (known ?? siteName).replace(/[^\w./-]/g, '');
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
    const endpoint = () => locate({ ...http, mount: () => mount }, this.path).endpoint;
    return new Device(this.#settings, http, endpoint);
  }
}

module.exports = { Binding, REQUEST_OPTIONS, deviceCheck, guestNameOf, refuseDeviceOptions };
