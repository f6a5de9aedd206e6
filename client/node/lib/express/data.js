// What the data of express-session mean: the cookie's lifetime, and who is logged in.
'use strict';
const { text } = require('../link');

/** @import { Data } from '../core/fields' */
/** @import { Session } from '../core/session' */
/** @typedef {(data: Data) => string} UserOf empty for a visitor */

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
 * @param {Data} data @returns {Data} */
function storable(data) {
  const seconds = secondsOf(data);
  const originalMaxAge = seconds === undefined ? null : seconds * 1000;
  const cookie = { ...(data.cookie?.data ?? data.cookie), originalMaxAge, expires: undefined };
  return { ...data, cookie };
}

/** A deep copy, as the next request will see it. @param {Data} data @returns {Data} */
const snapshot = (data) => JSON.parse(JSON.stringify(storable(data)));

/** Adds what `storable` leaves out. @param {Data} data */
function withExpiry(data) {
  const ms = (data.cookie ??= {}).originalMaxAge;
  data.cookie.expires = typeof ms === 'number' ? new Date(Date.now() + ms) : null;
  return data;
}

/** @param {Data} data */
function passportUser({ passport }) {
  const user = passport?.user;
  if (typeof user !== 'object' || user === null) return user;
  const id = user.id ?? user._id ?? user.sub ?? user.username ?? user.email;
  if (id === undefined) throw new TypeError("Passport's user has no id: set the option `user`");
  return id;
}

/** The option `user` may throw for anonymous sessions, as `(session) => session.user.id` does.
 * @param {(data: any) => unknown} find @param {Data} data */
function callUser(find, data) {
  try {
    return find(data);
  } catch (error) {
    if (error instanceof ReferenceError) throw error;
    try {
      find({ cookie: data?.cookie });
    } catch {
      return undefined;
    }
    throw error;
  }
}

/** @param {(data: any) => unknown} find the option `user` @returns {UserOf} */
function userFinder(find = passportUser) {
  return (data) => {
    const user = callUser(find, data);
    return user || user === 0 ? text(user) : '';
  };
}

/** @param {any} req */
const defaultMeta = (req) => ({
  agent: req.headers['user-agent']?.slice(0, 256),
  ip: req.ip ?? req.socket?.remoteAddress,
});

/** Hides keys that name a user whom the server has not logged in.
 * @param {Session} session @param {UserOf} userOf */
function hideFalseUser(session, userOf) {
  const isFalse = (/** @type {Data} */ part) => ![session.user, ''].includes(userOf(part));
  if (!isFalse(session.data)) return;
  const keys = Object.keys(session.data).filter((key) => key !== 'cookie');
  const naming = keys.filter((key) => isFalse({ [key]: session.data[key] }));
  for (const key of naming.length ? naming : keys) session.ignore(key);
}

module.exports = {
  callUser, defaultMeta, hideFalseUser, isEmpty, isExpired, secondsOf, snapshot, storable,
  userFinder, withExpiry,
};
