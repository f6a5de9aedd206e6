// Falls back when a server is too old for a command's option, and notices a later upgrade.
'use strict';
const { monotonicNow } = require('../clock');

const ASK_AGAIN_MS = 60000;

/** A group of options that one release of the server has added. */
class Feature {
  #refusal;
  #lackedUntil = 0;

  /** @param {...string} options */
  constructor(...options) {
    // Match only the start of the error, because the rest lists the options that the server knows.
    this.#refusal = RegExp(`^ERR (unknown option ')?(${options.join('|')})\\b`);
  }

  /** Whether an error says that the server lacks one of the options. @param {any} error */
  isRefusal(error) {
    return this.#refusal.test(error?.message);
  }

  /**
   * Calls `send(true)`, or `send(false)` if the server lacks the options.
   * @template T @param {(isKnown: boolean) => Promise<T>} send
   */
  use(send) {
    if (this.#lackedUntil && monotonicNow() < this.#lackedUntil) return send(false);
    return send(true).catch((error) => {
      if (!this.isRefusal(error)) throw error;
      this.#lackedUntil = monotonicNow() + ASK_AGAIN_MS;
      return send(false);
    });
  }
}

module.exports = { Feature };
