// A session as the server has it: one field of JSON for each top-level key, and two hidden fields.
'use strict';
const { isOwnId } = require('../ids');
const { counted } = require('../link');

/** @typedef {Map<string, string>} Fields */
/** @typedef {Record<string, any>} Data */

// Four letters of the session's newest id. Any other id that reaches the session is in its grace.
const NEWEST = '.newest';
// What the request of a renewal has overwritten: {"until": unix ms, "fields": [[name, JSON|null]]}.
// An id in its grace sees these values, so it gains none of the rights that came with the new id.
const BEFORE = '.before';
const RESERVED = [NEWEST, BEFORE, '__proto__'];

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

/** Whether a reply to `GET ... BRIEF` has the tag of this id; undefined if it cannot tell.
 * @param {any} reply @param {string} id */
function hasTag(reply, id) {
  const at = Array.isArray(reply) ? reply.indexOf(NEWEST, 2) : -1;
  if (at < 0) return undefined;
  return isOwnId(id) && reply[at + 1] === tagOf(id);
}

/** Parses a reply to `GET ... BRIEF`. @param {any} reply @param {string} id */
function parseBrief(reply, id) {
  const version = Number(reply[1]);
  if (!Array.isArray(reply) || !version) throw new Error('unexpected reply to SESSION.GET');
  /** @type {Fields} */
  const fields = new Map();
  for (let i = 2; i < reply.length; i += 2) fields.set(reply[i], reply[i + 1]);
  const isSuperseded = fields.has(NEWEST) && fields.get(NEWEST) !== tagOf(id);
  const before = fields.get(BEFORE);
  for (const [name, json] of isSuperseded && before ? JSON.parse(before).fields : []) {
    if (json === null) fields.delete(name);
    else fields.set(name, json);
  }
  for (const name of RESERVED) fields.delete(name);
  return { user: String(reply[0]), version, fields, before, isSuperseded };
}

/** @param {Fields} from @param {Fields} to */
const changedNames = (from, to) => [...new Set([...from.keys(), ...to.keys()])]
  .filter((name) => from.get(name) !== to.get(name));

/**
 * The value of BEFORE after a write, if it is still needed.
 * @param {string | undefined} before @param {Fields} from @param {Fields} to
 * @param {number} until up to when older ids must not see this write; 0 if they may
 */
function nextBefore(before, from, to, until) {
  const kept = before && JSON.parse(before).until > Date.now() ? before : undefined;
  const overwritten = changedNames(from, to).map((name) => [name, from.get(name) ?? null]);
  if (!until || !overwritten.length) return kept;
  const fields = new Map([...overwritten, ...(kept ? JSON.parse(kept).fields : [])]);
  return JSON.stringify({ until, fields: [...fields] });
}

/** The options `DEL` and `FIELDS`. @param {(string | undefined)[][]} changes names and values */
function changeOptions(changes) {
  const deleted = changes.filter(([, json]) => json === undefined).map(([name]) => String(name));
  const written = /** @type {string[][]} */ (changes.filter(([, json]) => json !== undefined));
  return [
    ...(deleted.length ? counted('DEL', deleted) : []),
    ...(written.length ? counted('FIELDS', written) : []),
  ];
}

module.exports = {
  BEFORE, NEWEST, changeOptions, changedNames, decode, encode, hasTag, nextBefore, parseBrief,
  tagOf,
};
