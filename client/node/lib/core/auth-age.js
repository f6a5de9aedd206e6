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
// Client and server both round to milliseconds, and a revocation wins a tie with a login.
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
    // Omit AUTHAT after the request's own revocation: TIME may come from another node, so it cannot
    // order the two.
    if (start > scope.start) return send([]);
    const age = monotonicNow() - start;
    // If TIME is not allowed, the drop-in store uses the local clock, and others omit AUTHAT.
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
