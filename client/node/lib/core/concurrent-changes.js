// Tracks what other requests have stored since this one read the session.
//
// Suppose that this request reads `role: admin`, `updateAllDevices` takes that role away, and this
// request then logs in again and copies its data to a new session. The copy would bring the role
// back, against the rule "an update of all sessions stays". The same happens if the request removes
// a key and restores it. The server's option SEEN protects updates only within one session. So the
// request reads the session again before it copies, and replaces its outdated values.
'use strict';
const { WHOLE, changedNames, withChanges } = require('./fields');

/** @import { Fields } from './fields' */

/**
 * Whether a write copies a field: into a new session, or back after the request has removed it.
 * @param {string} name @param {Fields} fields @param {Fields} [stored]
 */
const isCopied = (name, fields, stored) => !stored || (fields.has(name) && !stored.has(name));

class ConcurrentChanges {
  #user = '';
  /** Concurrent changes, by field name. @type {Map<string, {known?: string, current?: string}>} */
  #changes = new Map();
  /** The values that `updateAllDevices` has set. @type {import('./fields').Changes} */
  #updates = new Map();

  /**
   * Records how the server's session differs from the request's copy.
   * @param {{user: string, fields: Fields}} known the request's copy of the session
   * @param {{user: string, fields: Fields, updated?: string[]}} [current] the session on the server
   */
  record(known, current) {
    if (!known.user || known.user !== current?.user || current.fields.has(WHOLE)) return;
    if (known.user !== this.#user) this.forget();
    this.#user = known.user;
    for (const name of [...this.#updates.keys(), ...current.updated ?? []]) {
      this.#updates.set(name, current.fields.get(name));
    }
    for (const name of known.fields.keys()) this.#changes.delete(name);
    for (const name of changedNames(known.fields, current.fields)) {
      this.#changes.set(name, { known: known.fields.get(name), current: current.fields.get(name) });
    }
  }

  /**
   * Discards the recorded concurrent changes to the given fields.
   * @param {Iterable<string>} names the fields for which the request now has current values
   */
  forget(names = [...this.#changes.keys(), ...this.#updates.keys()]) {
    for (const name of names) {
      this.#changes.delete(name);
      this.#updates.delete(name);
    }
  }

  /**
   * Returns the request's fields, with outdated values replaced by those of concurrent writes. It
   * returns the same object if nothing is outdated.
   * @param {string} user @param {Fields} fields
   * @param {Fields} [stored] the fields that the request has already saved; omitted for a new login
   */
  applyConcurrentChanges(user, fields, stored) {
    if (!user || user !== this.#user) return fields;
    /** @type {import('./fields').Changes} */
    const corrections = new Map();
    // Another request's value wins only if this one merely copies what it has read.
    for (const [name, { known, current }] of this.#changes) {
      if (isCopied(name, fields, stored) && fields.get(name) === known) {
        corrections.set(name, current);
      }
    }
    // An update of all sessions wins over whatever this request would write.
    for (const [name, current] of this.#updates) {
      const isWritten = !stored || fields.get(name) !== stored.get(name);
      if (isWritten) corrections.set(name, current);
    }
    return corrections.size ? withChanges(fields, corrections) : fields;
  }
}

module.exports = { ConcurrentChanges };
