// Interprets express-session's data, mainly the cookie's lifetime, and describes its requests.
'use strict';
const { changedKeys, decode } = require('../core/fields');
const { assignJson, copyData, unparsedJson } = require('../core/lazy');
const { runningScope } = require('../core/scope');

/** @import { Data } from '../core/fields' */

/** The keys that express-session keeps for itself. */
const RESERVED_KEYS = ['cookie', 'id', 'req'];

/** The cookie's lifetime, if it has one. It is rounded up because express-session sometimes loses a
 * millisecond of it. @param {Data} data */
function secondsOf({ cookie }) {
  const ms = cookie?.originalMaxAge
    ?? (cookie?.expires ? Number(new Date(cookie.expires)) - Date.now() : cookie?.maxAge);
  return typeof ms === 'number' ? Math.ceil(ms / 1000) : undefined;
}

/** @param {Data} data */
const isExpired = (data) => Number(secondsOf(data)) <= 0;

/** @param {Data} data */
const isEmpty = (data) => Object.keys(data).every((key) => key === 'cookie');

/** The cookie is stored without `expires`, which changes with each request.
 * @param {Data} data */
function storableCookie(data) {
  const seconds = secondsOf(data);
  const originalMaxAge = seconds === undefined ? null : seconds * 1000;
  return { ...(data.cookie?.data ?? data.cookie), originalMaxAge, expires: undefined };
}

/** Whether a session's cookie is still the stored one, and has not expired.
 * @param {Data} session @param {import('../core/fields').Fields} fields */
const hasStoredCookie = (session, fields) => (
  JSON.stringify(storableCookie(session)) === fields.get('cookie') && !isExpired(session));

/** @param {Data} data @returns {Data} */
const storable = (data) => Object.assign(copyData({}, data), { cookie: storableCookie(data) });

/**
 * Returns a deep copy of the session data, as the next request will see them.
 * @param {Data} data @returns {Data}
 */
function snapshot(data) {
  const copy = storable(data);
  for (const key of Object.keys(copy)) {
    if (unparsedJson(copy, key) || typeof copy[key] === 'string') continue;
    const json = JSON.stringify(copy[key]);
    if (json === undefined) delete copy[key];
    else assignJson(copy, key, json);
  }
  return copy;
}

/** @param {import('../core/fields').Fields} fields @param {Data} session */
const hasOtherLifetime = (fields, session) => (
  secondsOf(session) !== secondsOf(decode(fields, ['cookie'])));

/**
 * Whether a session differs from what is stored. Under the id that the browser already has, a
 * change of the cookie counts only if it changes the lifetime.
 * @param {import('../core/session').Session} core @param {Data} session
 * @param {string | undefined} originalId the id with which the request began
 */
function hasChanges(core, session, originalId) {
  try {
    if (core.id !== originalId) return core.changedKeys(storable(session)).length > 0;
    return core.changedKeys(session, 'cookie').length > 0
      || hasOtherLifetime(core.stored.fields, session);
  } catch {
    return true; // Ignore the error here, because saving the session will report it.
  }
}

/**
 * Returns the keys that the application has changed. The cookie counts only for its lifetime.
 * @param {import('../core/fields').Fields} fields as they were read @param {Data} session
 */
function keysChangedSince(fields, session) {
  try {
    const keys = changedKeys(session, fields, 'cookie');
    return fields.size > 0 && hasOtherLifetime(fields, session) ? ['cookie', ...keys] : keys;
  } catch {
    return []; // Saving the session will report the error.
  }
}

/** Restores the cookie's `expires`, which is not stored. @param {Data} data */
function withExpiry(data) {
  data.cookie ??= {};
  const ms = data.cookie.originalMaxAge;
  data.cookie.expires = typeof ms === 'number' ? new Date(Date.now() + ms) : null;
  return data;
}

/** @param {any} req */
const defaultMeta = (req) => ({
  agent: req.headers['user-agent']?.slice(0, 256),
  ip: req.ip ?? req.socket?.remoteAddress,
});

/**
 * The forms of an id in a cookie. `@fastify/session` encodes a list that begins with the id.
 * @param {string} id
 */
const cookieForms = (id) => [
  encodeURIComponent(id), Buffer.from(JSON.stringify([id])).toString('base64url').slice(0, -2)];

/**
 * Returns Node's running request if it has brought this session id. A page may also read the
 * sessions of other browsers.
 * @param {string} id
 */
function presentingRequest(id) {
  const req = runningScope()?.req;
  const isOwn = req?.sessionID === id
    || cookieForms(id).some((form) => req?.headers.cookie?.includes(form));
  return isOwn ? req : undefined;
}

/**
 * Describes the device before its request has a session. The application's `meta` may fail then.
 * @param {(req: any) => import('../../core').Meta} meta @param {any} [req]
 */
function earlyMeta(meta, req) {
  try {
    return req ? meta(req) : {};
  } catch {
    return {};
  }
}

module.exports = {
  RESERVED_KEYS, defaultMeta, earlyMeta, hasChanges, hasStoredCookie, isEmpty, isExpired,
  keysChangedSince, presentingRequest, secondsOf, snapshot, withExpiry,
};
