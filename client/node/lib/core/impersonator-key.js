// Reads and writes the session key that the option `impersonator` names. Its value is the "marker".
'use strict';
const { isDeepStrictEqual, types } = require('node:util');

/** @import { Data } from './fields' */

/** @param {unknown} marker */
const isSet = (marker) => Boolean(marker) || marker === 0;

/** @param {unknown} name */
const isName = (name) => typeof name === 'string' && name !== '' && name !== '__proto__';

/** Returns a value as the next request will see it. @param {unknown} value */
const asStored = (value) => (typeof value === 'object' ? JSON.parse(JSON.stringify(value)) : value);

/** @param {any} option @returns {{path: string[], id?: (marker: unknown) => unknown}} */
function parseOption(option) {
  if (option === undefined) return { path: [] };
  const isObject = typeof option === 'object' && option !== null && !Array.isArray(option);
  const { key, id, ...others } = isObject ? option : { key: option, id: undefined };
  const path = Array.isArray(key) ? [...key] : [key];
  if (!path.length || !path.every(isName) || Object.keys(others).length) {
    throw new TypeError('the option `impersonator` must be the name of a session key, an array of '
      + 'names for a nested key, or { key, id }');
  }
  if (isObject && (typeof id !== 'function' || types.isAsyncFunction(id))) {
    throw new TypeError("`impersonator.id` must be a synchronous function of the key's value");
  }
  return { path, id };
}

class ImpersonatorKey {
  #parents;
  #leaf;
  #findId;
  #warn;
  #hasWarned = false;
  /** The watched sessions whose key the application has read or assigned. @type {WeakSet<Data>} */
  #used = new WeakSet();

  /** @param {{impersonator?: unknown, warn?: (message: string) => void}} options */
  constructor({ impersonator, warn = console.warn }) {
    const { path, id } = parseOption(impersonator);
    this.#parents = path.slice(0, -1);
    this.#leaf = path.at(-1);
    this.#findId = id;
    this.#warn = warn;
    /** The top-level key that holds the marker, or undefined without the option. */
    this.key = path.at(0);
    this.name = path.join('.');
    this.hasFunction = id !== undefined;
  }

  /** Returns the object that holds the marker, if there is one. @param {Data} data */
  #holderIn(data) {
    return this.#parents.reduce((object, name) => object?.[name], data);
  }

  /** Returns a copy of the marker. @param {Data} data @returns {unknown} */
  markerIn(data) {
    if (this.#leaf === undefined) return undefined;
    const wasUsed = this.#used.has(data);
    const marker = this.#holderIn(data)?.[this.#leaf];
    if (!wasUsed) this.#used.delete(data); // The store's own read does not count.
    return asStored(marker);
  }

  /**
   * Begins to notice uses of an impersonated session's key, and forgets earlier ones. A read counts
   * only in a route, because a middleware may read the key on every page, as for a banner.
   * @param {{session?: Data, route?: unknown}} req
   */
  watch(req) {
    const { key } = this;
    const { session } = req;
    if (!session || !key || !Object.hasOwn(session, key)) return;
    let value = session[key];
    Object.defineProperty(session, key, {
      get: () => {
        if (req.route) this.#used.add(session);
        return value;
      },
      set: (given) => {
        this.#used.add(session);
        value = given;
      },
    });
    this.#used.delete(session);
  }

  /** Whether the application has used the key since `watch`. @param {Data} session */
  wasUsed(session) {
    return this.#used.has(session);
  }

  /** @param {Data} data @param {unknown} marker */
  hasMarker(data, marker) {
    return isDeepStrictEqual(this.markerIn(data) ?? '', marker ?? '');
  }

  /** Gives the key the value that it must have. @param {Data} data
   * @param {{marker?: unknown}} identity */
  correct(data, { marker }) {
    if (!this.#leaf || !isSet(this.markerIn(data)) || this.hasMarker(data, marker)) return;
    if (marker === undefined) delete this.#holderIn(data)[this.#leaf];
    else this.#holderIn(data)[this.#leaf] = asStored(marker);
  }

  /** Returns the employee's id, or undefined if the marker names nobody. @param {unknown} marker */
  idOf(marker) {
    if (!isSet(marker)) return undefined;
    const id = this.#findId ? this.#callFunction(this.#findId, marker) : marker;
    const isId = typeof id === 'string' || typeof id === 'bigint' || Number.isSafeInteger(id);
    return (isId && String(id)) || undefined;
  }

  /** @param {(marker: unknown) => unknown} findId @param {unknown} marker */
  #callFunction(findId, marker) {
    try {
      return findId(asStored(marker));
    } catch (error) {
      // The error's message may quote the session's data.
      if (!this.#hasWarned) {
        this.#warn(`cloakroom-session: the session key '${this.name}' names nobody, as `
          + `\`impersonator.id\` has thrown: ${Object(error).name ?? typeof error}`);
      }
      this.#hasWarned = true;
      return undefined;
    }
  }
}

module.exports = { ImpersonatorKey, isSet };
