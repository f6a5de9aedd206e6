// The stored form of a session: one JSON field per top-level key, plus private fields. The Python
// and Go packages share it, and client/FORMAT.md describes it.
'use strict';
const { createHash } = require('node:crypto');
const { monotonicNow, realNow } = require('../clock');
const { CloakroomError, record } = require('../link');
const { assignJson, parse, unparsedJson } = require('./lazy');
const { ACTING_AS, LABEL } = require('./meta');
const { State, liveState } = require('./state');

/** @typedef {Map<string, string>} Fields */
/**
 * @typedef {Map<string, string | undefined>} Changes New values by field name, where undefined
 *   deletes the field.
 */
/** @typedef {Record<string, any>} Data */
/**
 * @typedef {Pick<import('./state').Stored, 'user' | 'handle' | 'fields' | 'updated' | 'actingAs'
 *   | 'label' | 'unextendedMs'> & {version: string}} Found A reply to SESSION.GET.
 */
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
// first. Requests with a replaced id read these values, so they gain no new privileges. No key of
// the application can have this name.
const UNDO = '__proto__';
// The field in which the other packages list the digests of the ids that they have renewed.
const DIGESTS = '_replaced_tokens';
/** The fields that show whether an id has been renewed. */
const MARKS = [NEWEST, UNDO, DIGESTS];
// The field in which the core and its adapters store the cookie's lifetime.
const LIFETIME = '.lifetime';
// The fields in which Python stores it: the seconds of a login, and the cookie's expiry time.
const PYTHON_LIFETIME = ['_cookie_max_age', '_cookie_expires'];
// The single field of a record that cannot be split by key, such as an array or encrypted text.
const WHOLE = '.text';
const PRIVATE = new Set([...MARKS, LIFETIME, ...PYTHON_LIFETIME, WHOLE, '_valid_until']);
const OLD_IDS_MAX = 8; // How many replaced ids the server remembers per session.

/** @param {string} id */
const tagOf = (id) => JSON.stringify(id.slice(3, 7));

/** @param {string} id */
const digestOf = (id) => createHash('sha256').update(id).digest('hex').slice(0, 12);

/** Whether a valid JSON text is this string, without escapes. @param {string} json
 * @param {unknown} value */
const isQuoted = (json, value) => typeof value === 'string' && json.length === value.length + 2
  && json[0] === '"' && json.endsWith('"') && json.slice(1, -1) === value && !value.includes('\\');

/**
 * Returns the text to store for a key, or undefined if the key is not stored.
 * @param {Data} data @param {string} name
 * @param {string} [old] An unchanged value keeps this stored text, because another language may
 *   have written it with other spacing, or with more digits than a number holds.
 */
function encodeKey(data, name, old) {
  let json = unparsedJson(data, name);
  if (json === undefined) {
    const value = data[name];
    if (old !== undefined && isQuoted(old, value)) return old;
    json = JSON.stringify(value);
  }
  if (json === undefined || (PRIVATE.has(name) && name !== LIFETIME)) return undefined;
  return old === json || (old !== undefined && JSON.stringify(parse(old)) === json) ? old : json;
}

/** @param {Data} data @param {Fields} [stored] @returns {Fields} */
function encode(data, stored) {
  const fields = new Map();
  for (const name of Object.keys(data)) {
    const json = encodeKey(data, name, stored?.get(name));
    if (json !== undefined) fields.set(name, json);
  }
  return fields;
}

/**
 * Returns the changes that turn the stored fields into the data.
 * @param {Data} data @param {Fields} stored @param {string} [ignored] a key to leave out
 */
function changesIn(data, stored, ignored = undefined) {
  /** @type {Changes} */
  const changes = new Map();
  let found = 0;
  for (const name of Object.keys(data)) {
    const old = stored.get(name);
    if (old !== undefined) found++;
    const json = name === ignored ? old : encodeKey(data, name, old);
    if (json !== old) changes.set(name, json);
  }
  if (found === stored.size) return changes;
  for (const name of stored.keys()) {
    const isKept = name === ignored || Object.prototype.propertyIsEnumerable.call(data, name);
    if (!isKept) changes.set(name, undefined);
  }
  return changes;
}

/** Returns the keys of `changesIn`. @param {Parameters<typeof changesIn>} args */
const changedKeys = (...args) => [...changesIn(...args).keys()];

/** Makes the changes in decoded data, and returns those. @param {Data} data
 * @param {Changes} changes */
function applyChanges(data, changes) {
  for (const [name, json] of changes) {
    if (json === undefined) delete data[name];
    else assignJson(data, name, json);
  }
  return data;
}

/**
 * Removes unreadable fields from `fields`, so that a later write leaves them on the server.
 * @param {Fields} fields @param {Iterable<string>} [names] the keys to decode
 */
function decode(fields, names = fields.keys()) {
  /** @type {Data} */
  const data = {};
  for (const name of names) {
    const json = fields.get(name);
    if (json !== undefined && !assignJson(data, name, json)) fields.delete(name);
  }
  return data;
}

/** @param {unknown} reply a map of field names and values @returns {Fields} */
const fieldsOf = (reply) => new Map(Object.entries(record(reply)));

/** Whether the first item of a JOINED reply is this one. @param {string} reply
 * @param {string} item */
const beginsWith = (reply, item) => reply.startsWith(item + reply[0], 1);

/**
 * Splits a JOINED reply, which clients parse fastest. They decode it as UTF-8, which only an ASCII
 * separator survives. With another the result is undefined, and the caller reads without JOINED.
 * @param {string | string[]} reply
 */
function splitJoined(reply) {
  if (typeof reply !== 'string') return reply;
  return reply[0] > '\x7f' ? undefined : reply.slice(1).split(reply[0]);
}

/** Checks a `GET ... JOINED` reply against the session id. Returns undefined if inconclusive.
 * @param {unknown} reply @param {string} id */
function hasTag(reply, id) {
  if (typeof reply !== 'string') return undefined;
  if (beginsWith(reply, id)) return false; // This is the reply to a drop-in store's LOAD.
  const name = reply[0] + NEWEST + reply[0];
  const at = reply.lastIndexOf(name);
  if (at < 0) return undefined;
  return reply.startsWith(tagOf(id), at + name.length);
}

/** @returns {Undo[]} */
const parseUndo = (undo = '[]') => JSON.parse(undo);

/** @param {string} [undo] */
const liveUndo = (undo) => parseUndo(undo).filter(({ until }) => until > realNow());

/** @param {Fields} fields @param {string} id */
const isSuperseded = (fields, id) => (fields.has(NEWEST) && fields.get(NEWEST) !== tagOf(id))
  || Boolean(fields.get(DIGESTS)?.includes(digestOf(id)));

/**
 * Whether an id must see nothing, because another package may have renewed it without keeping the
 * earlier values.
 * @param {Fields} fields @param {string} id @param {boolean} isFollowed see `hiddenFields`
 */
const isShutOut = (fields, id, isFollowed) => (
  !isFollowed && fields.has(DIGESTS) && isSuperseded(fields, id));

/**
 * Returns the fields that renewals after the given id have changed, with their earlier values.
 * @param {Fields} fields must include NEWEST and UNDO @param {string} id
 * @param {boolean} isFollowed whether the server accepts the id beyond its grace period
 * @returns {Changes}
 */
function hiddenFields(fields, id, isFollowed) {
  if (!isSuperseded(fields, id)) return new Map();
  // If the server accepts a page's old id, the grace period is not over, whatever the local clock
  // says. It accepts an open socket's id for longer, so only the clock can tell in that case.
  const all = parseUndo(fields.get(UNDO));
  const isInGrace = !isFollowed && all.at(-1)?.tag === fields.get(NEWEST);
  const entries = isInGrace ? all : liveUndo(fields.get(UNDO));
  const later = entries.slice(entries.findIndex(({ tag }) => tag === tagOf(id)) + 1);
  return new Map(later.reverse().flatMap((entry) => entry.fields)
    .map(([name, json]) => [name, json ?? undefined]));
}

/** Interprets the reply to WITHTTL. @param {unknown} ttl @param {unknown} quiet */
const unextendedMsOf = (ttl, quiet) => (Number(quiet) === 0 ? Number(ttl) : undefined);

/**
 * Parses a reply to `GET ... JOINED`.
 * @param {string[]} items @param {boolean} [hasTtl] @returns {Found}
 */
function parseJoined(items, hasTtl) {
  const [user, version, handle] = items;
  const metaAt = hasTtl ? 6 : 4;
  const fieldsAt = metaAt + 2 * Number(items[metaAt - 1]);
  let actingAs, label;
  for (let i = metaAt; i < fieldsAt; i += 2) {
    if (items[i] === ACTING_AS) actingAs = items[i + 1];
    else if (items[i] === LABEL) label = items[i + 1];
  }
  /** @type {Fields} */
  const fields = new Map();
  for (let i = fieldsAt; i < items.length; i += 2) fields.set(items[i], items[i + 1]);
  const unextendedMs = hasTtl ? unextendedMsOf(items[3], items[4]) : undefined;
  return { user, version, handle, fields, actingAs, label, unextendedMs };
}

/** Parses a full reply to `GET`. @param {unknown} reply @returns {Found} */
function parseFull(reply) {
  const { user, version, handle, meta, fields, updated, ttl, quiet } = record(reply);
  const { [ACTING_AS]: actingAs, [LABEL]: label } = record(meta);
  const unextendedMs = unextendedMsOf(ttl, quiet);
  return {
    user, version, handle, fields: fieldsOf(fields), updated, actingAs, label, unextendedMs,
  };
}

/**
 * Returns a session as the given id may see it. Fails with REPLACED if it may see nothing.
 * @param {Found} found @param {string} id @param {boolean} isFollowed see `hiddenFields`
 * @param {(fields: Fields) => string | undefined} [lifetimeIn] finds the value of LIFETIME, which
 *   otherwise stays hidden like the other private fields
 * @returns {import('./state').Stored}
 */
function viewOf(found, id, isFollowed, lifetimeIn) {
  const { user, handle, updated, actingAs, label, unextendedMs, fields: all } = found;
  const version = Number(found.version);
  if (!version || typeof user !== 'string') throw new Error('unexpected reply to SESSION.GET');
  if (isShutOut(all, id, isFollowed)) throw new CloakroomError('REPLACED 0');
  const newest = all.get(NEWEST);
  const undo = all.get(UNDO);
  const state = isSuperseded(all, id) ? State.SUPERSEDED : liveState(user);
  const fields = state === State.SUPERSEDED
    ? withChanges(all, hiddenFields(all, id, isFollowed)) : all;
  const lifetime = lifetimeIn?.(fields);
  for (const name of PRIVATE) fields.delete(name);
  if (lifetime) fields.set(LIFETIME, lifetime);
  const readAt = monotonicNow();
  return {
    state, id, user, handle, version, seen: version, readAt, fields, newest, undo, updated,
    actingAs, label, unextendedMs,
  };
}

/** @param {Fields} from @param {Fields} to */
function changedNames(from, to) {
  /** @type {string[]} */
  const names = [];
  from.forEach((json, name) => {
    if (json !== to.get(name)) names.push(name);
  });
  to.forEach((_, name) => {
    if (!from.has(name)) names.push(name);
  });
  return names;
}

/**
 * Returns a copy of the fields with the changes applied.
 * @template T @param {Map<string, T>} fields
 * @param {Map<string, T | undefined>} changes
 */
function withChanges(fields, changes) {
  /** @type {Map<string, T>} */
  const changed = new Map();
  fields.forEach((value, name) => changed.set(name, value)); // Faster than `new Map(fields)`.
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
  // A further write under the same id adds to that id's entry.
  const fields = new Map();
  const last = entries.at(-1);
  if (last?.tag === tag) {
    entries.pop();
    for (const [name, json] of last.fields) fields.set(name, json);
  }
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
  const deleted = [];
  const written = [];
  for (const [name, json] of changes) {
    if (json === undefined) deleted.push(String(name));
    else written.push(String(name), json);
  }
  return [
    ...(deleted.length ? ['DEL', deleted.length, ...deleted] : []),
    ...(written.length ? ['FIELDS', written.length / 2, ...written] : []),
  ];
}

module.exports = {
  LIFETIME, MARKS, NEWEST, PRIVATE, PYTHON_LIFETIME, UNDO, WHOLE, applyChanges, beginsWith,
  changeOptions, changedKeys, changedNames, changesIn, decode, encode, fieldsOf, hasTag,
  hiddenFields, isShutOut, isSuperseded, liveUndo, nextUndo, parseFull, parseJoined, splitJoined,
  tagOf, undoWith, viewOf, withChanges,
};
