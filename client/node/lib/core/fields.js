// The stored form of a session: one JSON field per top-level key, plus hidden fields.
'use strict';
const { realNow } = require('../clock');
const { isOwnId } = require('../ids');
const { counted } = require('../link');
const { State, liveState } = require('./state');

/** @typedef {Map<string, string>} Fields */
/**
 * @typedef {Map<string, string | undefined>} Changes New values by field name, where undefined
 *   deletes the field.
 */
/** @typedef {Record<string, any>} Data */
/**
 * @typedef {object} Undo
 * @property {string} tag identifies the id that the renewal created
 * @property {number} until when the grace period is over, in Unix milliseconds
 * @property {[string, string | null][]} fields the field names and their values before the renewal
 */

// The name of the field that holds four characters of the session's newest id. If a request's id is
// valid but does not match them, that id has been replaced and is in its grace period.
const NEWEST = '.newest';
// The name of the field that keeps the values overwritten by recent id renewals, as Undo[], oldest
// first. Requests with a replaced id read these values, so they gain no new privileges. `__proto__`
// is the only field name that version 0.2.0 hides from the application.
const UNDO = '__proto__';
const RESERVED = [NEWEST, UNDO];
// The field in which the core and its adapters store the cookie's lifetime.
const LIFETIME = '.lifetime';
// The single field of a record that cannot be split by key, such as an array or encrypted text.
const WHOLE = '.text';
const OLD_IDS_MAX = 8; // How many replaced ids the server remembers per session.

/** @param {string} id */
const tagOf = (id) => JSON.stringify(id.slice(3, 7));

/** @param {Data} data @returns {Fields} */
function encode(data) {
  const fields = new Map();
  for (const name of Object.keys(data)) {
    const json = JSON.stringify(data[name]);
    if (json !== undefined && !RESERVED.includes(name)) fields.set(name, json);
  }
  return fields;
}

/** @param {Fields} fields */
function decode(fields) {
  /** @type {Data} */
  const data = {};
  for (const [name, json] of fields) data[name] = JSON.parse(json);
  return data;
}

/** Checks a `GET ... BRIEF` reply against the session id. Returns undefined if inconclusive.
 * @param {any} reply @param {string} id */
function hasTag(reply, id) {
  const at = Array.isArray(reply) ? reply.indexOf(NEWEST, 2) : -1;
  if (at < 0) return undefined;
  return isOwnId(id) && reply[at + 1] === tagOf(id);
}

/** @returns {Undo[]} */
const parseUndo = (undo = '[]') => JSON.parse(undo);

/** @param {string} [undo] */
const liveUndo = (undo) => parseUndo(undo).filter(({ until }) => until > realNow());

/**
 * Reverts the field changes of all renewals that came after the given id.
 * @param {Fields} fields @param {string} id @param {boolean} isHeld
 */
function undoLater(fields, id, isHeld) {
  // If the server accepts a page's old id, the grace period is not over, whatever the local clock
  // says. It accepts an open socket's id for longer, so only the clock can tell in that case.
  const all = parseUndo(fields.get(UNDO));
  const isInGrace = !isHeld && all.at(-1)?.tag === fields.get(NEWEST);
  const entries = isInGrace ? all : liveUndo(fields.get(UNDO));
  const later = entries.slice(entries.findIndex(({ tag }) => tag === tagOf(id)) + 1);
  for (const [name, json] of later.reverse().flatMap((entry) => entry.fields)) {
    if (json === null) fields.delete(name);
    else fields.set(name, json);
  }
}

/** Parses a reply to `GET ... BRIEF`. @param {any} reply @param {string} id
 * @param {boolean} isHeld whether an open socket has read the session
 * @returns {import('./state').Stored} */
function parseBrief(reply, id, isHeld = false) {
  const version = Number(reply[1]);
  if (!Array.isArray(reply) || !version) throw new Error('unexpected reply to SESSION.GET');
  /** @type {Fields} */
  const fields = new Map();
  for (let i = 2; i < reply.length; i += 2) fields.set(reply[i], reply[i + 1]);
  const tag = tagOf(id);
  const newest = fields.get(NEWEST) ?? tag;
  const isSuperseded = newest !== tag;
  const undo = fields.get(UNDO);
  if (isSuperseded) undoLater(fields, id, isHeld);
  for (const name of RESERVED) fields.delete(name);
  const user = String(reply[0]);
  const state = isSuperseded ? State.SUPERSEDED : liveState(user);
  return { state, id, user, version, fields, newest, undo };
}

/** @param {Fields} from @param {Fields} to */
function changedNames(from, to) {
  const names = [];
  for (const [name, json] of from) if (json !== to.get(name)) names.push(name);
  for (const name of to.keys()) if (!from.has(name)) names.push(name);
  return names;
}

/**
 * Returns a copy of the fields with the changes applied.
 * @template T @param {Map<string, T>} fields
 * @param {Map<string, T | undefined>} changes
 */
function withChanges(fields, changes) {
  const changed = new Map(fields);
  for (const [name, value] of changes) {
    if (value === undefined) changed.delete(name);
    else changed.set(name, value);
  }
  return changed;
}

/**
 * Applies changes to the UNDO field, so that requests with a replaced session id see them too.
 * Returns the field's new value, or undefined if it is unaffected.
 * @param {string | undefined} undo @param {Changes} changes
 */
function undoWith(undo, changes) {
  const entries = parseUndo(undo);
  const outdated = entries.flatMap(({ fields }) => fields)
    .filter(([name, json]) => changes.has(name) && json !== (changes.get(name) ?? null));
  for (const field of outdated) field[1] = changes.get(field[0]) ?? null;
  return outdated.length ? JSON.stringify(entries) : undefined;
}

/**
 * Builds an UNDO field that preserves the values a write overwrites, for requests whose session id
 * is older than the one identified by `tag`.
 * @param {{undo?: string, fields: Fields}} before
 * @param {string[]} names the fields that the write changes
 * @param {string} tag @param {number} until
 */
function nextUndo({ undo, fields: from }, names, tag, until) {
  const entries = liveUndo(undo);
  const fields = new Map(entries.at(-1)?.tag === tag ? entries.pop()?.fields : []);
  for (const name of names) {
    if (!fields.has(name)) fields.set(name, from.get(name) ?? null);
  }
  if (!entries.length && !fields.size) return undefined;
  return JSON.stringify([...entries, { tag, until, fields: [...fields] }].slice(-OLD_IDS_MAX));
}

/**
 * Builds the options `DEL` and `FIELDS`.
 * @param {(string | undefined)[][]} changes pairs of field name and value
 */
function changeOptions(changes) {
  const deleted = changes.filter(([, json]) => json === undefined).map(([name]) => String(name));
  const written = /** @type {string[][]} */ (changes.filter(([, json]) => json !== undefined));
  return [
    ...(deleted.length ? counted('DEL', deleted) : []),
    ...(written.length ? counted('FIELDS', written) : []),
  ];
}

module.exports = {
  LIFETIME, NEWEST, UNDO, WHOLE, changeOptions, changedNames, decode, encode, hasTag, liveUndo,
  nextUndo, parseBrief, tagOf, undoWith, withChanges,
};
