// Sends a login command with the age of its request. The server rejects it with REVOKED if another
// caller has revoked all of the user's sessions since. The web server's wall clock counts
// only if a server before 0.5.0 denies the account its TIME.
'use strict';
const { isReady } = require('../clients');
const { monotonicNow, realNow } = require('../clock');
const { CloakroomError, hasCode, sender, unless } = require('../link');
const { Feature } = require('./feature');
const { revokedAt } = require('./scope');

/** @import { Send, Word } from '../link' */
/** @typedef {{user: string, scope: import('./scope').Scope}} Login */

// A margin for login times. Client and server both round to milliseconds, and the server rejects a
// login that has the same time as a revocation.
const ROUNDING_MS = 2;
const ADVICE = 'If another service has reset the password, call beginLogin after that';

/** The log line for a login that the store has not saved. */
const droppedLogin = (why = "the request's session had ended") => (
  `cloakroom-session: a login was refused, because ${why}. ${ADVICE}`);

class AuthAge {
  #client;
  #send;
  #namespace;
  #warn;
  #option = new Feature('AUTHAGE');

  /** @param {unknown} client @param {string} namespace @param {(message: string) => void} warn */
  constructor(client, namespace, warn) {
    this.#client = client;
    this.#send = sender(client);
    this.#namespace = namespace;
    this.#warn = warn;
  }

  /** @param {Login} login @param {boolean} isRetry @param {Parameters<Send>} command */
  async send({ user, scope }, isRetry, ...[key, words, recognize]) {
    // Wait for the connection with a PING, so that the request's age includes that wait.
    if (isRetry || !isReady(this.#client)) {
      await this.#send(key, ['PING']).catch((error) => {
        if (!(error instanceof CloakroomError)) throw error;
      });
    }
    const send = (/** @type {Word[]} */ more) => this.#send(key, [...words, ...more], recognize);
    const start = Math.max(scope.start, revokedAt(scope, this.#namespace, user));
    try {
      return await this.#option.use(async (isKnown) => {
        if (isKnown) return send(['AUTHAGE', Math.floor(monotonicNow() - start)]);
        // Omit AUTHAT if this request revoked the user itself. TIME may come from another node's
        // clock, which could date the login before that revocation.
        return send(start > scope.start ? [] : await this.#authAt(start, key));
      });
    } catch (cause) {
      if (!hasCode(cause, 'REVOKED')) throw cause;
      // Log the refusal here, because an automatic save has no caller that would see the error.
      const why = 'the user was logged out everywhere after the request began';
      this.#warn(droppedLogin(why));
      throw new CloakroomError(`REVOKED ${why}. ${ADVICE}`, { cause });
    }
  }

  /**
   * Builds the option that replaces AUTHAGE on a server before 0.5.0.
   * @param {number} start @param {Word | undefined} key
   */
  async #authAt(start, key) {
    const age = monotonicNow() - start;
    const now = await this.#serverTime(key) ?? realNow();
    return ['AUTHAT', Math.floor(now - age) + ROUNDING_MS];
  }

  /**
   * Returns the server's time in Unix milliseconds, or undefined if TIME is not allowed.
   * @param {Word | undefined} key
   */
  #serverTime(key) {
    return this.#send(key, ['TIME']).then(([seconds, micros]) => seconds * 1000 + micros / 1000,
      unless('NOPERM'));
  }
}

module.exports = { AuthAge, droppedLogin };
