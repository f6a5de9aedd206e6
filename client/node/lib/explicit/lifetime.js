// Tracks the session cookie's lifetime, which is stored in a hidden session field.
'use strict';
const { LIFETIME, PYTHON_LIFETIME } = require('../core/fields');
const { advancedNow } = require('../test-clock');

/**
 * @typedef {{maxAge?: number, sentAt: number}} Lifetime `maxAge` is in seconds, and `sentAt` in
 *     Unix milliseconds.
 */

// The lifetime of the cookie and its session if maxAge is unset.
const DEFAULT_COOKIE_AGE = 14 * 86400;
// How much earlier than its session a cookie may expire. The server's idle timeout has the same
// precision by default. Beside the default lifetime, an hour matters little and saves writes.
const EARLY_SHARE_MAX = 0.05;
const EARLY_SECONDS_MAX = 60;
const DEFAULT_COOKIE_EARLY_SECONDS = 3600;

/** @param {number | null} [maxAge] @returns {Lifetime | undefined} */
const startingNow = (maxAge) => (maxAge === null ? undefined : { maxAge, sentAt: advancedNow() });

/** @param {Lifetime} [lifetime] */
const cookieAgeOf = (lifetime) => lifetime && (lifetime.maxAge ?? DEFAULT_COOKIE_AGE);

/** @param {import('../core/fields').Data} data @returns {number | undefined} */
const maxAgeOf = (data) => cookieAgeOf(data[LIFETIME]);

/**
 * Returns a session's LIFETIME field, or else converts Python's fields.
 * @param {import('../core/fields').Fields} fields @param {number | null} [usualMaxAge] the option
 */
function lifetimeIn(fields, usualMaxAge) {
  if (fields.has(LIFETIME)) return fields.get(LIFETIME);
  const [seconds, expires] = PYTHON_LIFETIME.map((name) => Number(fields.get(name)));
  if (!expires) return undefined;
  const maxAge = seconds || (usualMaxAge ?? undefined);
  return JSON.stringify({ maxAge, sentAt: (expires - (maxAge ?? DEFAULT_COOKIE_AGE)) * 1000 });
}

/** Whether the cookie must be sent again, to last as long as its session.
 * @param {Lifetime} [lifetime] */
function isAging(lifetime) {
  if (!lifetime) return false;
  const { maxAge, sentAt } = lifetime;
  const seconds = maxAge ? Math.min(maxAge * EARLY_SHARE_MAX, EARLY_SECONDS_MAX)
    : DEFAULT_COOKIE_EARLY_SECONDS;
  return advancedNow() - sentAt > seconds * 1000;
}

/** The milliseconds until the browser drops the cookie. @param {Lifetime} [lifetime] */
const cookieLeftMs = (lifetime) => (
  lifetime ? lifetime.sentAt + Number(cookieAgeOf(lifetime)) * 1000 - advancedNow() : Infinity);

/** @param {number | null} [maxAge] */
function checkMaxAge(maxAge) {
  if (maxAge === undefined || maxAge === null) return maxAge;
  if (Number.isSafeInteger(maxAge) && maxAge > 0) return maxAge;
  throw new TypeError(`maxAge must be a positive whole number of seconds, got ${maxAge}`);
}

module.exports = {
  LIFETIME, checkMaxAge, cookieAgeOf, cookieLeftMs, isAging, lifetimeIn, maxAgeOf, startingNow,
};
