// Implements `updateAllDevices`, which sets and removes keys in each of a user's sessions.
'use strict';
const { CloakroomError, hasCode, pages, record } = require('../link');
const {
  PRIVATE, UNDO, WHOLE, changeOptions, decode, encode, fieldsOf, undoWith, withChanges,
} = require('./fields');
const { ACTING_AS } = require('./meta');
const { keyChangingUser } = require('./users');

/** @import { Changes, Data, Fields } from './fields' */
/** @import { Sessions } from './sessions' */

/**
 * @typedef {object} Format Describes how a store encodes its sessions.
 * @property {unknown[]} reserved the session keys that the framework reserves
 * @property {(data: Data) => unknown} [userOf]
 * @property {{encode(data: Data): Fields, decode(fields: Fields): Data | Promise<Data>}} [codec]
 */

/**
 * @typedef {object} Update What `updateAll` has done.
 * @property {string} user
 * @property {number} count how many sessions it has reached
 * @property {Changes} changes
 * @property {Changes} removals its changes to a session in which the user impersonates somebody
 */

const PAGE_SIZE = 1000;
const LISTINGS_MAX = 4;

/** @param {string} key @param {string} why */
const refusal = (key, why) => new TypeError(`updateAllDevices cannot change '${key}': ${why}`);

const storedWhole = () => new CloakroomError('STOREDWHOLE updateAllDevices cannot change a session '
  + 'that is stored whole: the serializer must write a compact JSON object with the same keys');

/** Throws unless the key can get the value. @param {unknown} key @param {unknown} value
 * @param {unknown[]} reserved */
function checkKey(key, value, reserved) {
  if (typeof key !== 'string') throw refusal(String(key), 'a key must be a string');
  if (PRIVATE.has(key) || reserved.includes(key)) throw refusal(key, 'the key is reserved');
  if (['function', 'symbol'].includes(typeof value)) throw refusal(key, 'the value is not JSON');
}

/** The new value of each key; undefined removes it.
 * @param {any} set @param {unknown} remove @param {unknown[]} reserved */
function parseArguments(set, remove, reserved) {
  if (typeof set !== 'object' || Array.isArray(set) || !Array.isArray(remove)) {
    throw new TypeError('updateAllDevices takes an object to set, and an array of keys to remove');
  }
  /** @type {Map<string, unknown>} */
  const values = new Map(set instanceof Map ? set : Object.entries(set ?? {}));
  for (const key of remove) {
    if (values.get(key) !== undefined) throw refusal(key, 'it is both set and removed');
    values.set(key, undefined);
  }
  for (const [key, value] of values) checkKey(key, value, reserved);
  return values;
}

/**
 * Reads each of the user's sessions. Pagination can skip a session that is in use, so a multi-page
 * listing is repeated.
 * @param {Sessions} sessions
 * @param {string} user
 */
async function* sessionsOf(sessions, user) {
  const seen = new Set();
  for (let listing = 0; listing < LISTINGS_MAX; listing++) {
    const handles = [];
    let pageCount = 0;
    const page = (/** @type {string} */ cursor) => {
      pageCount++;
      return sessions.inNamespace('LIST', user, 'CURSOR', cursor, 'COUNT', PAGE_SIZE);
    };
    for await (const reply of pages(page)) {
      const { handle } = record(reply);
      if (!seen.has(handle)) handles.push(handle);
      seen.add(handle);
    }
    for (let at = 0; at < handles.length; at += PAGE_SIZE) {
      const reads = handles.slice(at, at + PAGE_SIZE)
        .map((each) => sessions.readDevice(user, each));
      const results = await Promise.all(reads);
      yield* results.flatMap((found) => found ?? []);
    }
    if (pageCount === 1 || !handles.length) return;
  }
}

/**
 * Decodes the application's part of a stored session.
 * @param {NonNullable<Format['codec']>} codec @param {Fields} fields loses its private fields
 */
function decodeStored(codec, fields) {
  if (fields.has(WHOLE)) throw storedWhole();
  for (const name of PRIVATE) fields.delete(name);
  return codec.decode(fields);
}

/**
 * Whether a serializer has put any of the data's keys somewhere else than in a field of that name.
 * @param {string[]} keys @param {Fields} fields
 */
const isWrapped = (keys, fields) => keys.some((key) => !fields.has(key));

/**
 * Encodes the new values, and throws if they cannot be applied to the session.
 * @param {Format} format @param {string} user @param {Map<string, unknown>} values
 * @param {Fields} [fields] the session's stored fields, if the user has a session
 * @returns {Promise<Changes>}
 */
async function changesFor({ userOf, codec = { encode, decode } }, user, values, fields) {
  /** @type {Data | undefined} */
  let before;
  if (fields) before = await decodeStored(codec, fields);
  const data = withChanges(new Map(Object.entries(before ?? { cookie: {} })), values);
  const encoded = codec.encode(Object.fromEntries(data));
  const after = await codec.decode(encoded);
  const keys = [...values.keys()];
  const setKeys = keys.filter((key) => values.get(key) !== undefined);
  if (encoded.has(WHOLE) || isWrapped(setKeys, encoded)) throw storedWhole();
  const storedKeys = keys.filter((key) => before && Object.hasOwn(before, key));
  if (fields && isWrapped(storedKeys, fields)) throw storedWhole();
  const key = keyChangingUser(userOf, user, keys, before, after);
  if (key !== undefined) throw refusal(key, "that would change the session's user");
  return new Map(keys.map((name) => [name, encoded.get(name)]));
}

/**
 * Returns the changes for a session in which the user impersonates somebody. A key may be meant for
 * either of the two, so it gets no value. Keys that hold the user stay.
 * @param {Format} format @param {string[]} keys @param {Record<string, any>} found
 * @returns {Promise<Changes>}
 */
async function removalsFor({ userOf, codec = { encode, decode } }, keys, { user, fields }) {
  const before = await decodeStored(codec, fieldsOf(fields));
  const removed = keys.filter((key) => keyChangingUser(userOf, user, [key], before, {}) !== key);
  return new Map(removed.map((key) => [key, undefined]));
}

/** @param {Record<string, any>} found */
const isImpersonating = ({ meta }) => Boolean(record(meta)[ACTING_AS]);

/**
 * Updates the sessions one by one, because they need different changes. It lists them again, until
 * no session has appeared meanwhile. Resolves to how many it has reached.
 * @param {Sessions} sessions @param {string} user
 * @param {(found: Record<string, any>) => Promise<Changes>} changesOf
 */
async function updateEach(sessions, user, changesOf) {
  const done = new Set();
  let count = 0;
  for (let listing = 0, before = -1; listing < LISTINGS_MAX && before < done.size; listing++) {
    before = done.size;
    for await (const found of sessionsOf(sessions, user)) {
      if (done.has(found.handle)) continue;
      done.add(found.handle);
      const options = changeOptions([...await changesOf(found)]);
      if (!options.length) continue;
      count += await sessions.updateDevices(user, 'HANDLE', found.handle, ...options);
    }
  }
  return count;
}

/**
 * Makes an update visible to requests that still use a replaced session id in its grace period.
 * @param {Sessions} sessions @param {Record<string, any> | undefined} found
 * @param {Changes} changes
 */
async function updateOldIds(sessions, found, changes) {
  while (found) {
    const { user, handle, version, fields } = found;
    const undo = undoWith(fieldsOf(fields).get(UNDO), changes);
    if (!undo) return;
    try {
      await sessions.updateDevices(user, 'HANDLE', handle, 'IFVER', version,
        'FIELDS', 1, UNDO, undo);
      return;
    } catch (error) {
      if (!hasCode(error, 'VERCONFLICT')) throw error;
    }
    found = await sessions.readDevice(user, handle);
  }
}

/** @param {Sessions} sessions @param {Format} format @param {string} user
 * @param {unknown} set @param {unknown} remove
 * @returns {Promise<Update>} */
async function updateAll(sessions, format, user, set = {}, remove = []) {
  const values = parseArguments(set, remove, format.reserved);
  if (!user || !values.size) return { user, count: 0, changes: new Map(), removals: new Map() };
  const keys = [...values.keys()];
  let checked, removals;
  for await (const found of sessionsOf(sessions, user)) {
    if (isImpersonating(found)) removals = await removalsFor(format, keys, found);
    else checked = await changesFor(format, user, values, fieldsOf(found.fields));
  }
  const changes = checked ?? await changesFor(format, user, values);
  const changesOf = async (/** @type {Record<string, any>} */ found) => (
    isImpersonating(found) ? removalsFor(format, keys, found) : changes);
  const count = removals ? await updateEach(sessions, user, changesOf)
    : await sessions.updateDevices(user, 'ALL', ...changeOptions([...changes]));
  for await (const found of sessionsOf(sessions, user)) {
    await updateOldIds(sessions, found, await changesOf(found));
  }
  return { user, count, changes, removals: removals ?? new Map() };
}

/**
 * Applies the changes to the calling request's own data.
 * @param {Data} data @param {Changes} changes @param {Data} updated the decoded new values
 */
function showChanges(data, changes, updated) {
  for (const [key, json] of changes) {
    if (json === undefined) delete data[key];
    else data[key] = updated[key];
  }
}

module.exports = { showChanges, updateAll };
