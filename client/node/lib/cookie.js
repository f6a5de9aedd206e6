// Parses the Cookie header and formats Set-Cookie headers.
'use strict';

/** @import * as api from '../core' */

const COOKIE_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const ATTRIBUTE_VALUE = /^[!-:<-~]*$/; // Matches printable ASCII except for the semicolon.
/** @type {Record<string, string | undefined>} */
const SAME_SITE = { lax: 'Lax', strict: 'Strict', none: 'None' };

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
    const { name = 'sid', path = '/', domain = '', sameSite = 'lax', httpOnly = true, secure,
      partitioned = false, ...unknown } = options;
    const site = SAME_SITE[String(sameSite).toLowerCase()];
    const invalid = Object.keys(unknown)[0] ?? Object.entries({
      name: COOKIE_NAME.test(name),
      path: ATTRIBUTE_VALUE.test(path),
      domain: ATTRIBUTE_VALUE.test(domain),
      sameSite: site,
      secure: secure === undefined || typeof secure === 'boolean',
      partitioned: typeof partitioned === 'boolean',
    }).find(([, isValid]) => !isValid)?.[0];
    if (invalid) throw new TypeError(`the option cookie.${invalid} is unknown or invalid`);
    const needsSecure = partitioned || /^__(Host|Secure|Http)-/i.test(name);
    const isForHost = /^__Host-/i.test(name);
    const unmet = Object.entries({
      'secure: true': needsSecure && secure === false,
      "path: '/'": isForHost && path !== '/',
      'no domain': isForHost && domain,
      'httpOnly: true': /^__(Host-)?Http-/i.test(name) && !httpOnly,
    }).find(([, isUnmet]) => isUnmet)?.[0];
    if (unmet) {
      const kind = partitioned ? 'partitioned cookie' : 'cookie';
      throw new TypeError(`browsers accept the ${kind} ${name} only with ${unmet}`);
    }
    this.name = name;
    this.#pattern = RegExp(`(?:^|;)\\s*${name.replace(/\W/g, '\\$&')}=([^;]*)`);
    this.#attributes = [`Path=${path}`, domain && `Domain=${domain}`, httpOnly && 'HttpOnly',
      `SameSite=${site}`, partitioned && 'Partitioned'];
    this.#secure = secure ?? (needsSecure || site === 'None' || undefined);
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
