// Parses a session's large values only when the application uses them. Until then, such a key is an
// accessor, which turns into a plain property at its first use. A value that nobody has seen cannot
// have changed, so a save need not serialize it either.
'use strict';
const { inspect } = require('node:util');

/** @import { Data } from './fields' */

// Shorter values are parsed faster than an accessor is set up.
const LAZY_LENGTH_MIN = 1000;

/** The text of each value that is still unparsed, by its getter. @type {WeakMap<object, string>} */
const texts = new WeakMap();
/** The objects that were given such a value. @type {WeakSet<Data>} */
const holders = new WeakSet();

/** Returns a field's value, or undefined if it is not JSON. @param {string} json */
function parse(json) {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

/** Python may write NaN and Infinity, whose fields must be hidden at once. @param {string} json */
const mayWait = (json) => json.length >= LAZY_LENGTH_MIN && '[{'.includes(json[0])
  && !json.includes('NaN') && !json.includes('Infinity');

/** @param {object} data @param {string} name @param {unknown} value */
const definePlain = (data, name, value) => Reflect.defineProperty(data, name,
  { value, writable: true, enumerable: true, configurable: true });

/** Lets `console.log` show values instead of accessors. @this {Data} */
function parseAll() {
  Object.values(this);
  return this;
}

/** @param {Data} data @param {string} name @param {string} json */
function defineLazy(data, name, json) {
  /** @type {unknown} */
  let value;
  // The accessor stays in use if the application has sealed the object.
  function settle(/** @type {unknown} */ given) {
    value = given;
    texts.delete(get);
    definePlain(data, name, given);
  }
  function get() {
    // A damaged text stays unparsed, and so stays stored.
    const parsed = texts.has(get) ? parse(json) : undefined;
    if (parsed !== undefined) settle(parsed);
    return value;
  }
  /** @this {Data} @param {unknown} given */
  function set(given) {
    if (this === data) settle(given);
    else definePlain(this, name, given);
  }
  texts.set(get, json);
  Object.defineProperty(data, name, { get, set, enumerable: true, configurable: true });
  if (holders.has(data)) return;
  holders.add(data);
  Object.defineProperty(data, inspect.custom, { value: parseAll });
}

/**
 * Gives a key the value of a JSON text. Returns false if that is no JSON.
 * @param {Data} data @param {string} name @param {string} json
 */
function assignJson(data, name, json) {
  if (mayWait(json)) {
    defineLazy(data, name, json);
    return true;
  }
  const value = parse(json);
  if (value !== undefined) data[name] = value;
  return value !== undefined;
}

/** Returns a key's JSON if nobody has used the key yet. @param {Data} data @param {string} name */
function unparsedJson(data, name) {
  const get = holders.has(data) && Object.getOwnPropertyDescriptor(data, name)?.get;
  return get ? texts.get(get) : undefined;
}

/**
 * Like `Object.assign`, but parses nothing.
 * @template {Data} T @param {T} to @param {Data} from @param {(name: string) => boolean} [skips]
 */
function copyData(to, from, skips) {
  for (const name of Object.keys(from)) {
    if (name === '__proto__' || skips?.(name)) continue;
    const json = unparsedJson(from, name);
    if (json === undefined) /** @type {Data} */ (to)[name] = from[name];
    else defineLazy(to, name, json);
  }
  return to;
}

module.exports = { assignJson, copyData, parse, unparsedJson };
