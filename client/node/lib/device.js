// The options bindToDevice and recordAddresses. The server does the protocol of Device Bound
// Session Credentials, so this only translates between its commands and HTTP.
'use strict';
const { COOKIE_NAME, CookieFormat } = require('./cookie');
const { Sessions } = require('./core/sessions');
const { hasCode, option, record } = require('./link');

/** @import * as api from '../core' */
/** @import { Header } from './headers' */
/** @import { Word } from './link' */

/**
 * @typedef {object} Http
 * @property {string} method
 * @property {string} url
 * @property {() => string} [mount] the path below which the store sees requests, or its pattern
 * @property {(name: string) => string | undefined} header of the request
 */
/** @typedef {{status: number, headers: Record<string, string>, body?: string}} Answer */
/** @typedef {ReturnType<Binding['begin']>} Device */

const COOKIE_SECONDS_MAX = 400 * 86400;

/** @param {api.DeviceOptions} options */
function settingsOf({ bindToDevice = false }) {
  if (bindToDevice === false) return undefined;
  if (bindToDevice !== true && (!bindToDevice || typeof bindToDevice !== 'object')) {
    throw new TypeError('the option bindToDevice must be a boolean or an object');
  }
  const { reportOnly = false, maxAge = 600, path = '/.cloakroom/device', cookie, ...unknown } =
    bindToDevice === true ? {} : bindToDevice;
  const fault = Object.keys(unknown).map((name) => `${name} is unknown`)[0] ?? Object.entries({
    'reportOnly must be a boolean': typeof reportOnly === 'boolean',
    [`maxAge must be 1 to ${COOKIE_SECONDS_MAX} whole seconds`]:
      Number.isInteger(maxAge) && maxAge > 0 && maxAge <= COOKIE_SECONDS_MAX,
    'path must be a path such as /auth/device': /^(\/\.?[\w~-][\w.~-]*)+$/.test(path),
    'cookie must be the name of a cookie':
      cookie === undefined || (typeof cookie === 'string' && COOKIE_NAME.test(cookie)),
  }).find(([, isValid]) => !isValid)?.[0];
  if (fault) throw new TypeError(`the option bindToDevice.${fault}`);
  return { reportOnly, maxAge, path, cookie };
}

/** What a request adds to its one SESSION.GET. @param {api.DeviceOptions} options
 * @returns {(deviceCookie: string | null | undefined, meta: () => api.Meta | undefined) => Word[]}
 */
function deviceCheck(options) {
  const settings = settingsOf(options);
  const { recordAddresses = false } = options;
  if (typeof recordAddresses !== 'boolean') {
    throw new TypeError('the option recordAddresses must be a boolean');
  }
  return (deviceCookie, meta) => [
    ...(settings ? ['DEVICE', deviceCookie ?? ''] : []),
    ...(settings?.reportOnly ? ['REPORTONLY'] : []),
    ...(recordAddresses ? option('FROM', meta()?.ip) : []),
  ];
}

/** An option that is ignored would look like a protection.
 * @param {string} subject @param {any} options */
function refuseDeviceOptions(subject, options, names = ['bindToDevice', 'recordAddresses']) {
  const name = names.find((each) => options[each]);
  if (!name) return;
  throw new TypeError(`${subject} does not support the option ${name}: use CloakroomStore, or the `
    + 'adapter for Fastify, Hono or Fetch');
}

/** @param {Http} http */
function locate({ url, mount }) {
  const [, path, query] = /^(?:\w+:\/\/[^/]*)?([^?]*)(.*)/.exec(url) ?? [];
  const depth = mount?.().split('/').filter(Boolean).length ?? 0;
  const base = path.split('/', depth + 1).join('/');
  // The base is the client's text, and goes into a quoted header.
  return { query, below: path.slice(base.length), base: base.replace(/[^!-~]|["\\]/gu, encodeURI) };
}

class Binding {
  #sessions;
  #namespace;
  #warn;
  #maxAge;
  #format;

  /** @param {import('./core/sessions').Options & api.DeviceOptions} options with `bindToDevice`
   * @param {api.CookieOptions} [sessionCookie] */
  constructor(options, { name = 'sid', path, domain, sameSite, partitioned } = {}) {
    const settings = /** @type {Required<api.BindingOptions>} */ (settingsOf(options));
    const { cookie = `${name}.device` } = settings;
    if (partitioned) throw new TypeError('browsers cannot bind a partitioned cookie to a device');
    if (cookie === name) throw new TypeError("bindToDevice.cookie is the session cookie's name");
    this.#format = new CookieFormat({ name: cookie, path, domain, sameSite, secure: true });
    this.#sessions = new Sessions(options);
    this.#namespace = options.namespace;
    this.#warn = options.warn ?? console.warn;
    this.#maxAge = settings.maxAge;
    this.path = settings.path;
  }

  /** Answers a browser's registration or refresh. Returns nothing for any other request.
   * @param {Http} http @returns {Promise<Answer> | undefined} */
  answer(http) {
    if (http.method !== 'POST') return undefined;
    const { base, below, query } = locate(http);
    if (below !== this.path) return undefined;
    return this.#prove(http, new URLSearchParams(query).get('id') ?? '', base).catch((error) => {
      if (hasCode(error, 'BADPROOF')) return { status: 401, headers: {} };
      if (hasCode(error, 'RATELIMIT')) return { status: 429, headers: {} };
      this.#warn(`cloakroom-session: a device's proof could not be checked: ${error}`);
      return { status: 503, headers: {} }; // after a 4xx, the browser would discard its key
    }).then((made) => ({ ...made, headers: { ...made.headers, 'cache-control': 'no-store' } }));
  }

  /** @param {Http} http @param {string} id @param {string} base @returns {Promise<Answer>} */
  async #prove(http, id, base) {
    const proof = http.header('secure-session-response');
    const words = [id, ...option('PROOF', proof), 'FOR', this.#maxAge];
    const reply = /^[\w-]+$/.test(id) && await this.#sessions.inNamespace('PROVE', ...words);
    if (!reply) return { status: 401, headers: {} };
    const { challenge, cookie: value, max_age: maxAge } = record(reply);
    const format = this.#format;
    const known = http.header('sec-secure-session-id');
    // All logins at a site use one name, so a browser replaces its earlier binding.
    const name = (known ?? `${http.header('host') ?? ''}${base}/${this.#namespace}/${format.name}`)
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
        refresh_url: `${base}${this.path}?id=${id}`,
        scope: { include_site: false },
        allowed_refresh_initiators: ['*'],
        credentials: [{ type: 'cookie', name: format.name, attributes: format.attributes() }],
      }),
    };
  }

  /** The binding's part in any other request. @param {Http} http */
  begin(http) {
    const { base } = locate(http);
    const cookie = this.#format.parse(http.header('cookie'));
    /** @type {Map<string, string>} */
    const headers = new Map();
    let isSent = false;
    return {
      cookie,
      /** Asks the browser to register its key. Never rejects. @param {string} token of the login */
      offer: async (token) => {
        try {
          const { id, challenge } = record(await this.#sessions.onToken('BIND', token));
          if (!id) return;
          if (isSent) throw new Error('the headers were sent before the session was saved');
          headers.set('secure-session-registration',
            `(ES256 RS256);path="${base}${this.path}?id=${id}";challenge="${challenge}"`);
        } catch (error) {
          this.#warn(`cloakroom-session: a login is not bound to its device: ${error}`);
        }
      },
      /** Without its device cookie, a browser asks for a new one or learns of the logout. */
      deleteCookie: () => {
        if (cookie === undefined) return;
        headers.set('set-cookie', this.#format.serialize({ value: '', maxAge: 0 }));
      },
      /** Call it when the response's headers are final. @returns {Header[]} */
      headers() {
        isSent = true;
        return [...headers];
      },
    };
  }
}

module.exports = { Binding, deviceCheck, refuseDeviceOptions };
