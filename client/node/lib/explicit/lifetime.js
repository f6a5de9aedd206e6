// Tracks the session cookie's lifetime, which is stored in a hidden session field.
'use strict';
const { LIFETIME } = require('../core/fields');

/**
 * @typedef {{maxAge?: number, sentAt: number}} Lifetime `maxAge` is in seconds, and `sentAt` in
 *     Unix milliseconds.
 */

// The cookie's lifetime if maxAge is unset. The policy then sets the session's lifetime.
const DEFAULT_COOKIE_AGE = 14 * 86400;
const BROWSER_AGE_MAX = 400 * 86400; // Browsers cap Max-Age at 400 days (RFC 6265bis).

/** @param {import('../core/fields').Data} data @returns {number | undefined} */
const maxAgeOf = (data) => data[LIFETIME]?.maxAge;

/** @param {number | null} [maxAge] @returns {Lifetime | undefined} */
const startingNow = (maxAge) => (maxAge === null ? undefined : { maxAge, sentAt: Date.now() });

/** @param {Lifetime} [lifetime] */
const cookieAgeOf = (lifetime) => lifetime && (lifetime.maxAge ?? DEFAULT_COOKIE_AGE);

/** Whether half of the time for which browsers keep the cookie has passed.
 * @param {Lifetime} [lifetime] */
function isAging(lifetime) {
  const seconds = Math.min(cookieAgeOf(lifetime) ?? 0, BROWSER_AGE_MAX);
  return lifetime !== undefined && Date.now() - lifetime.sentAt > seconds * 1000 / 2;
}

/** @param {number | null} [maxAge] */
function checkMaxAge(maxAge) {
  if (maxAge === undefined || maxAge === null) return maxAge;
  if (Number.isSafeInteger(maxAge) && maxAge > 0) return maxAge;
  throw new TypeError(`maxAge must be a positive whole number of seconds, got ${maxAge}`);
}

module.exports = { LIFETIME, checkMaxAge, cookieAgeOf, isAging, maxAgeOf, startingNow };
