// A session as the server has it: one field of JSON for each top-level key.
'use strict';
const { counted } = require('./link');

/** @typedef {Map<string, string>} Fields */

/**
 * The cookie's lifetime in seconds, if it has one. express-session loses a millisecond of it now
 * and then.
 * @param {any} cookie @returns {number | undefined}
 */
function secondsOf(cookie) {
  const ms = cookie?.originalMaxAge;
  return typeof ms === 'number' ? Math.ceil(ms / 1000) : undefined;
}

/** The cookie goes without `expires`, which changes with each request. @param {any} cookie */
function encodeCookie(cookie) {
  const seconds = secondsOf(cookie);
  const originalMaxAge = seconds === undefined ? null : seconds * 1000;
  return JSON.stringify({ ...(cookie?.data ?? cookie), originalMaxAge, expires: undefined });
}

/** @param {any} session @returns {Fields} */
function encode(session) {
  const fields = new Map();
  for (const name of Object.keys(session)) {
    const json = name === 'cookie' ? encodeCookie(session.cookie) : JSON.stringify(session[name]);
    if (json !== undefined) fields.set(name, json);
  }
  return fields;
}

/** @param {Fields} fields @returns {any} */
function decode(fields) {
  /** @type {any} */
  const data = { cookie: {} };
  for (const [name, json] of fields) if (name !== '__proto__') data[name] = JSON.parse(json);
  const ms = data.cookie.originalMaxAge;
  data.cookie.expires = typeof ms === 'number' ? new Date(Date.now() + ms) : null;
  return data;
}

/** Whether a session, apart from its cookie, has just these fields. @param {any} session
 * @param {Fields} fields */
function matches(session, fields) {
  for (const name of fields.keys()) if (!Object.hasOwn(session, name)) return false;
  return Object.keys(session)
    .every((name) => name === 'cookie' || JSON.stringify(session[name]) === fields.get(name));
}

/** The options that turn `before` into `after`. @param {Fields} before @param {Fields} after */
function difference(before, after) {
  const deleted = [...before.keys()].filter((name) => !after.has(name));
  const changed = [...after].filter(([name, json]) => before.get(name) !== json);
  return [
    ...(deleted.length ? counted('DEL', deleted) : []),
    ...(changed.length ? counted('FIELDS', changed) : []),
  ];
}

module.exports = { decode, difference, encode, matches, secondsOf };
