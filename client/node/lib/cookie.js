// Parses the Cookie header and formats Set-Cookie headers.
'use strict';

/** @import * as api from '../core' */

const COOKIE_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const ATTRIBUTE_VALUE = /^[!-:<-~]*$/; // Matches printable ASCII except for the semicolon.
/** @type {Record<string, string | undefined>} */
const SAME_SITE = { lax: 'Lax', strict: 'Strict', none: 'None' };

/** @param {api.CookieOptions} options */
function withDefaults(options) {
  const { name = 'sid', path = '/', domain = '', sameSite = 'lax', httpOnly = true, secure,
    partitioned = false, ...unknown } = options;
  const site = SAME_SITE[String(sameSite).toLowerCase()];
  return { name, path, domain, site, httpOnly, secure, partitioned, unknown };
}
/** @typedef {ReturnType<typeof withDefaults>} Settings */

/** @param {Settings} settings */
function checkValues({ name, path, domain, site, secure, partitioned, unknown }) {
  const invalid = (/** @type {string} */ option) => (
    new TypeError(`the option cookie.${option} is unknown or invalid`));
  const [unknownName] = Object.keys(unknown);
  if (unknownName) throw invalid(unknownName);
  if (!COOKIE_NAME.test(name)) throw invalid('name');
  if (!ATTRIBUTE_VALUE.test(path)) throw invalid('path');
  if (!ATTRIBUTE_VALUE.test(domain)) throw invalid('domain');
  if (!site) throw invalid('sameSite');
  if (secure !== undefined && typeof secure !== 'boolean') throw invalid('secure');
  if (typeof partitioned !== 'boolean') throw invalid('partitioned');
}

/** @param {Settings} settings */
const needsSecure = ({ name, partitioned }) => partitioned || /^__(Host|Secure|Http)-/i.test(name);

/** Throws if browsers would drop the cookie. @param {Settings} settings */
function checkBrowserRules(settings) {
  const { name, path, domain, httpOnly, secure, partitioned } = settings;
  const kind = partitioned ? 'partitioned cookie' : 'cookie';
  const needs = (/** @type {string} */ setting) => (
    new TypeError(`browsers accept the ${kind} ${name} only with ${setting}`));
  if (needsSecure(settings) && secure === false) throw needs('secure: true');
  if (/^__Host-/i.test(name)) {
    if (path !== '/') throw needs("path: '/'");
    if (domain) throw needs('no domain');
  }
  if (/^__(Host-)?Http-/i.test(name) && !httpOnly) throw needs('httpOnly: true');
}

class CookieFormat {
  #pattern;
  #attributes;
  /**
   * The Secure attribute, or undefined if it depends on the request.
   * @type {boolean | undefined}
   */
  #secure;

  /** @param {api.CookieOptions} [options] */
  constructor(options = {}) {
    const settings = withDefaults(options);
    checkValues(settings);
    checkBrowserRules(settings);
    const { name, path, domain, site, httpOnly, secure, partitioned } = settings;
    this.name = name;
    this.#pattern = RegExp(`(?:^|;)\\s*${name.replace(/\W/g, '\\$&')}=([^;]*)`);
    this.#attributes = [`Path=${path}`, domain && `Domain=${domain}`, httpOnly && 'HttpOnly',
      `SameSite=${site}`, partitioned && 'Partitioned'];
    this.#secure = secure;
    if (secure === undefined && (needsSecure(settings) || site === 'None')) this.#secure = true;
  }

  /** The value of the first cookie with this name. @param {string} [header] */
  parse(header = '') {
    return this.#pattern.exec(header)?.[1].trimEnd();
  }

  /** @param {boolean} [isHttps] */
  attributes(isHttps) {
    return [...this.#attributes, (this.#secure ?? isHttps) && 'Secure'].filter(Boolean).join('; ');
  }

  /** @param {api.Cookie} cookie @param {boolean} [isHttps] */
  serialize({ value, maxAge }, isHttps) {
    const age = maxAge === undefined ? '' : `Max-Age=${maxAge}; `;
    return `${this.name}=${value}; ${age}${this.attributes(isHttps)}`;
  }
}

module.exports = { COOKIE_NAME, CookieFormat };
