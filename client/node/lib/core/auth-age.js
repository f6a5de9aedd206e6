// Upholds the rule "a revocation refuses earlier logins". Each login command carries the age of its
// request, and the server rejects it with REVOKED if another caller has revoked all of the user's
// sessions since that request began.
'use strict';
const { isReady } = require('../clients');
const { monotonicNow } = require('../clock');
const { CloakroomError, hasCode, sender } = require('../link');
const { revokedAt } = require('./scope');

/** @import { Arg, Send } from '../link' */
/** @typedef {{user: string, scope: import('./scope').Scope}} Login */

const ADVICE = 'If another service has reset the password, call beginLogin after that';

/** The log line for a login that the store has not saved. */
const droppedLogin = (why = "the request's session had ended") => (
  `cloakroom-session: a login was refused, because ${why}. ${ADVICE}`);

class AuthAge {
  #client;
  #send;
  #namespace;
  #warn;

  /** @param {unknown} client @param {string} namespace @param {(message: string) => void} warn */
  constructor(client, namespace, warn) {
    this.#client = client;
    this.#send = sender(client);
    this.#namespace = namespace;
    this.#warn = warn;
  }

  /** @param {Login & {isRetry: boolean}} login @param {Parameters<Send>} command */
  async send({ user, scope, isRetry }, ...[key, args, recognize]) {
    if (isRetry || !isReady(this.#client)) await this.#awaitConnection(key);
    // A request that has revoked the user itself, as a password reset does, counts from then on.
    const start = Math.max(scope.start, revokedAt(scope, this.#namespace, user));
    const ageMs = Math.floor(monotonicNow() - start);
    try {
      return await this.#send(key, [...args, 'AUTHAGE', ageMs], recognize);
    } catch (cause) {
      if (!hasCode(cause, 'REVOKED')) throw cause;
      // Log the refusal here, because an automatic save has no caller that would see the error.
      const why = 'the user was logged out everywhere after the request began';
      this.#warn(droppedLogin(why));
      throw new CloakroomError(`REVOKED ${why}. ${ADVICE}`, { cause });
    }
  }

  /**
   * Waits until the server answers. A login that waited in the client's queue instead would arrive
   * with too small an age, and could slip past a revocation.
   * @param {Arg | undefined} key
   */
  async #awaitConnection(key) {
    try {
      await this.#send(key, ['PING']);
    } catch (error) {
      const isReply = error instanceof CloakroomError;
      if (!isReply) throw error;
    }
  }
}

module.exports = { AuthAge, droppedLogin };
