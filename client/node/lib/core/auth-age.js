// Sends a login command with the age of its request. The server rejects it with REVOKED if another
// caller has revoked all of the user's sessions since. The web server's wall clock is not used.
'use strict';
const { isReady } = require('../clients');
const { monotonicNow, realNow } = require('../clock');
const { CloakroomError, hasCode, option, sender } = require('../link');
const { revokedAt } = require('./scope');

/** @import { Send, Word } from '../link' */
/** @typedef {{user: string, scope: import('./scope').Scope}} Login */

const ASK_AGAIN_MS = 60000; // How often to check whether an old server has been upgraded.
// A margin for login times. Client and server both round to milliseconds, and the server rejects a
// login that has the same time as a revocation.
const ROUNDING_MS = 2;

class AuthAge {
  #client;
  #send;
  #namespace;
  #isUnknownUntil = 0;

  /** @param {unknown} client @param {string} namespace */
  constructor(client, namespace) {
    this.#client = client;
    this.#send = sender(client);
    this.#namespace = namespace;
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
    if (monotonicNow() >= this.#isUnknownUntil) {
      try {
        return await send(['AUTHAGE', Math.floor(monotonicNow() - start)]);
      } catch (error) {
        if (!hasCode(error, 'ERR') || !error.message.includes('AUTHAGE')) throw error;
        this.#isUnknownUntil = monotonicNow() + ASK_AGAIN_MS;
      }
    }
    // Omit AUTHAT if this request revoked the user itself. TIME may come from another node's clock,
    // which could date the login before that revocation.
    if (start > scope.start) return send([]);
    const age = monotonicNow() - start;
    // If the account may not run TIME, the drop-in store uses the local clock, and the other stores
    // omit AUTHAT.
    const now = await this.#serverTime(key) ?? (words[0] === 'SESSION.SAVE' ? realNow() : null);
    return send(option('AUTHAT', now && Math.floor(now - age) + ROUNDING_MS));
  }

  /**
   * Returns the server's time in Unix milliseconds, or undefined if TIME is not allowed.
   * @param {Word | undefined} key
   */
  #serverTime(key) {
    return this.#send(key, ['TIME']).then(([seconds, micros]) => seconds * 1000 + micros / 1000,
      (error) => (hasCode(error, 'NOPERM') ? undefined : Promise.reject(error)));
  }
}

module.exports = { ASK_AGAIN_MS, AuthAge };
