// The ids that this process's sockets hold. The store's calls that take only an id look it up here,
// so that they reach the socket's session after a renewal, and do not count as token reuse.
'use strict';

/** @import { Session } from '../core/session' */

class HeldIds {
  /** @type {Map<string, WeakRef<Session>>} */
  #sessions = new Map();
  /**
   * Keeps each held session alive for as long as a request refers to it.
   * @type {WeakMap<object, Session>}
   */
  #owners = new WeakMap();
  #collected = new FinalizationRegistry((/** @type {string} */ id) => {
    if (!this.get(id)) this.#sessions.delete(id);
  });

  /** @param {object} req @param {Session} session */
  add(req, session) {
    if (!session.id) return;
    const known = this.get(session.id);
    this.#owners.set(req, known ?? session);
    if (known) return;
    this.#sessions.set(session.id, new WeakRef(session));
    this.#collected.register(session, session.id);
  }

  /** @param {string} id */
  get(id) {
    const session = this.#sessions.get(id)?.deref();
    return session?.id === id ? session : undefined;
  }
}

module.exports = { HeldIds };
