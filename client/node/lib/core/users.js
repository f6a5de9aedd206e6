// Determines a session's user from its data.
'use strict';
const { CloakroomError, text } = require('../link');
const { LIFETIME } = require('./fields');

/** @import { Data } from './fields' */
/** @import { Session } from './session' */
/**
 * @typedef {(data: Data) => string} UserOf Returns the user id, which is empty for an anonymous
 *     session
 */

/** Extracts the user id from the result of Passport's serializer. @param {any} user */
function passportId(user) {
  if (typeof user !== 'object' || user === null) return user;
  const id = user.id ?? user._id ?? user.sub ?? user.username ?? user.email;
  if (id === undefined) throw new TypeError("Passport's user has no id: set the option `user`");
  return id;
}

/**
 * Calls the option `user`, which may throw for anonymous sessions, as `(s) => s.user.id` does. If
 * it also throws for an empty session, the error only means that nobody is logged in.
 * @param {(data: any) => unknown} find @param {Data} data
 */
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
function userFinder(find) {
  return (data) => {
    const user = callUser(find, data);
    return user || user === 0 ? text(user) : '';
  };
}

/**
 * Returns the keys of `data` that identify someone other than `user`.
 * @param {Data} data @param {UserOf} userOf @param {string} user
 */
function keysOfOtherUser(data, userOf, user) {
  const namesOther = (/** @type {Data} */ part) => ![user, ''].includes(userOf(part));
  if (!namesOther(data)) return [];
  const keys = Object.keys(data).filter((key) => key !== 'cookie');
  const naming = keys.filter((key) => namesOther({ [key]: data[key] }));
  return naming.length ? naming : keys;
}

/** Hides session keys that identify a user who is not logged in on the server.
 * @param {Session} session @param {UserOf} userOf @param {string} user whom the data may name */
function hideFalseUser(session, userOf, user) {
  for (const key of keysOfOtherUser(session.data, userOf, user)) session.ignore(key);
}

/**
 * Whether the data could hold a login that the store does not recognize. What the frameworks store
 * for every visitor could not, nor could the empty object that Passport's logout leaves.
 * @param {Data} data
 */
const mayHideLogin = (data) => Object.entries(data).some(([key, value]) => (
  key !== 'cookie' && key !== LIFETIME && JSON.stringify(value) !== '{}'));

const noLogin = () => new CloakroomError('NOLOGIN this session has data but no user, so the store '
  + 'cannot log out its devices. If somebody is logged in, set the option `user` to find the id');

/** @param {(data: Data) => unknown} find @param {Data} data */
function userOrNobody(find, data) {
  try {
    return String(find(data) ?? '');
  } catch {
    return '';
  }
}

/**
 * Returns the first of `keys` whose change would switch the user of the store or Passport.
 * @param {((data: Data) => unknown) | undefined} userOf @param {string} user @param {string[]} keys
 * @param {Data | undefined} before the data before the update. If it is unknown, any changed key
 *   that `userOf` reads must still identify `user`.
 * @param {Data} after
 */
function keyChangingUser(userOf = () => '', user, keys, before, after) {
  if (!before) {
    const read = new Set();
    const spy = new Proxy(after, {
      get(data, key) {
        read.add(key);
        return Reflect.get(data, key);
      },
    });
    return userOrNobody(userOf, spy) === user ? undefined : keys.find((key) => read.has(key));
  }
  const ofPassport = (/** @type {Data} */ { passport }) => passportId(passport?.user ?? passport);
  const data = { ...before };
  return keys.find((key) => {
    data[key] = after[key];
    return [userOf, ofPassport].some((find) => (
      userOrNobody(find, data) !== userOrNobody(find, before)));
  });
}

module.exports = {
  callUser, hideFalseUser, keyChangingUser, keysOfOtherUser, mayHideLogin, noLogin, passportId,
  userFinder,
};
