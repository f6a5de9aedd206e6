// Tracks concurrent changes made to a session after a request read it. If the request copies its
// data to a new session, or removes a key and restores it, these changes replace its outdated
// values. The server cannot do that with SEEN, which protects updates only within one session.
'use strict';
const { WHOLE, changedNames, withChanges } = require('./fields');

/** @import { Fields } from './fields' */

class MissedChanges {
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
  note(known, current) {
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
   * Returns the request's fields, with stale values replaced by those of concurrent writes.
   * @param {string} user @param {Fields} fields
   * @param {Fields} [stored] the fields that the request has already saved; omitted for a new login
   */
  applyTo(user, fields, stored) {
    if (!user || user !== this.#user) return fields;
    /** @type {import('./fields').Changes} */
    const corrections = new Map();
    for (const [name, { known, current }] of this.#changes) {
      const isCopied = !stored || (fields.has(name) && !stored.has(name));
      if (isCopied && fields.get(name) === known) corrections.set(name, current);
    }
    for (const [name, current] of this.#updates) {
      if (!stored || fields.get(name) !== stored.get(name)) corrections.set(name, current);
    }
    return corrections.size ? withChanges(fields, corrections) : fields;
  }
}

module.exports = { MissedChanges };
