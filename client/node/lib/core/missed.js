// Tracks concurrent changes made to a session after a request read it. If the request copies its
// data to a new session, or removes a key and restores it, these changes replace its outdated
// values.
'use strict';
const { WHOLE, changedNames, withChanges } = require('./fields');

/** @import { Fields } from './fields' */

class MissedChanges {
  #user = '';
  /** Concurrent changes, by field name. @type {Map<string, {known?: string, current?: string}>} */
  #changes = new Map();

  /**
   * Records how the server's session differs from the request's copy.
   * @param {{user: string, fields: Fields}} known the request's copy of the session
   * @param {{user: string, fields: Fields}} [current] the same session on the server
   */
  note(known, current) {
    if (!known.user || known.user !== current?.user || current.fields.has(WHOLE)) return;
    if (known.user !== this.#user) this.forget();
    this.#user = known.user;
    this.forget(known.fields.keys());
    for (const name of changedNames(known.fields, current.fields)) {
      this.#changes.set(name, { known: known.fields.get(name), current: current.fields.get(name) });
    }
  }

  /**
   * Discards the recorded concurrent changes to the given fields.
   * @param {Iterable<string>} names the fields for which the request now has current values
   */
  forget(names = this.#changes.keys()) {
    for (const name of names) this.#changes.delete(name);
  }

  /**
   * Returns the request's fields, with stale values replaced by those of concurrent writes.
   * @param {string} user @param {Fields} fields
   * @param {Fields} [stored] the fields that the request has already saved; omitted for a new login
   */
  applyTo(user, fields, stored) {
    if (user !== this.#user) return fields;
    const outdated = [...this.#changes].filter(([name, { known }]) => fields.get(name) === known
      && (!stored || (fields.has(name) && !stored.has(name))));
    if (!outdated.length) return fields;
    return withChanges(fields, new Map(outdated.map(([name, { current }]) => [name, current])));
  }
}

module.exports = { MissedChanges };
