// What others have changed in a session since a request read it. If the request copies its data
// to a new session, or removes a key and restores it, these changes replace its outdated values.
'use strict';
const { WHOLE, changedNames, withChanges } = require('./fields');

/** @import { Fields } from './fields' */

class MissedChanges {
  #user = '';
  /** The missed changes, by field name. @type {Map<string, {known?: string, current?: string}>} */
  #changes = new Map();

  /**
   * Records how the server's session differs from the request's copy.
   * @param {{user: string, fields: Fields}} known to the request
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
   * Drops missed changes.
   * @param {Iterable<string>} names of fields whose current values the request has learned
   */
  forget(names = this.#changes.keys()) {
    for (const name of names) this.#changes.delete(name);
  }

  /**
   * Returns the request's fields, with stale values replaced by the changes that it missed.
   * @param {string} user @param {Fields} fields
   * @param {Fields} [stored] what the request has stored for this login, unless that is new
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
