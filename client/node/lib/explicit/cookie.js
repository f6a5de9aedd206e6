// The session cookie in the headers Cookie and Set-Cookie.
'use strict';

/** @import * as api from '../../core' */

const NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const ATTRIBUTE_VALUE = /^[!-:<-~]*$/; // printable ASCII without a semicolon
/** @type {Record<string, string | undefined>} */
const SAME_SITE = { lax: 'Lax', strict: 'Strict', none: 'None' };

class CookieFormat {
  #prefix;
  #attributes;
  /** @type {boolean | undefined} undefined if it depends on the request */
  #secure;

  /** @param {api.CookieOptions} [options] */
  constructor(options = {}) {
    const { name = 'sid', path = '/', domain = '', sameSite = 'lax', httpOnly = true, secure,
      ...unknown } = options;
    const site = SAME_SITE[String(sameSite).toLowerCase()];
    const invalid = Object.keys(unknown)[0] ?? Object.entries({
      name: NAME.test(name),
      path: ATTRIBUTE_VALUE.test(path),
      domain: ATTRIBUTE_VALUE.test(domain),
      sameSite: site,
      secure: secure === undefined || typeof secure === 'boolean',
    }).find(([, isValid]) => !isValid)?.[0];
    if (invalid) throw new TypeError(`the option cookie.${invalid} is unknown or invalid`);
    this.#prefix = `${name}=`;
    this.#attributes =
      [`Path=${path}`, domain && `Domain=${domain}`, httpOnly && 'HttpOnly', `SameSite=${site}`];
    // Browsers accept these cookies only with Secure.
    this.#secure = secure ?? (site === 'None' || /^__(Host|Secure)-/i.test(name) || undefined);
  }

  /** The value of the first cookie with this name. @param {string} [header] */
  parse(header = '') {
    return header.split(';').map((pair) => pair.trim())
      .find((pair) => pair.startsWith(this.#prefix))?.slice(this.#prefix.length);
  }

  /** @param {api.Cookie} cookie @param {boolean} isHttps */
  serialize({ value, maxAge }, isHttps) {
    return [this.#prefix + value, maxAge !== undefined && `Max-Age=${maxAge}`, ...this.#attributes,
      (this.#secure ?? isHttps) && 'Secure'].filter(Boolean).join('; ');
  }
}

module.exports = { CookieFormat };
