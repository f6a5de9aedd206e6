// Maps session ids to the sessions of this process's open sockets. Store methods that receive only
// an id use this map, so that a socket's outdated id still works and does not count as token reuse.
'use strict';

/** @import { Session } from '../core/session' */

class SocketSessions {
  /** @type {Map<string, WeakRef<Session>>} */
  #sessions = new Map();
  /**
   * Keeps a socket's session from being garbage-collected while its request exists.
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

module.exports = { SocketSessions };
