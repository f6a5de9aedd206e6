// Falls back when a server is too old for a command's option, and notices a later upgrade.
'use strict';
const { monotonicNow } = require('../clock');

/** @import { Arg } from '../link' */

const ASK_AGAIN_MS = 60000;

/** A group of options that one release of the server has added. */
class Feature {
  #refusal;
  #lackedUntil = 0;

  /** @param {...string} options */
  constructor(...options) {
    // Match only the start of the error, because the rest lists the options that the server knows.
    // If only some shards lack the option, their error is quoted in a PARTIAL.
    this.#refusal = RegExp(`^(PARTIAL [^:]*: )?ERR (unknown option ')?(${options.join('|')})\\b`);
  }

  /** Returns the feature of a whole command, which an older account may not be allowed either. */
  static ofCommand() {
    const feature = new Feature();
    feature.#refusal = /^(ERR unknown command|NOPERM)/;
    return feature;
  }

  /** Whether an error says that the server lacks one of the options. @param {any} error */
  isRefusal(error) {
    return this.#refusal.test(error?.message);
  }

  /**
   * Calls `send`, or `fallback` if the server lacks the options.
   * @template T @param {() => Promise<T>} send @param {() => Promise<T>} fallback
   */
  use(send, fallback) {
    if (this.#lackedUntil && monotonicNow() < this.#lackedUntil) return fallback();
    return send().catch((error) => {
      if (!this.isRefusal(error)) throw error;
      this.#lackedUntil = monotonicNow() + ASK_AGAIN_MS;
      return fallback();
    });
  }

  /**
   * Calls `send` with the options, or with none if the server lacks them.
   * @template T @param {Arg[]} options @param {(options: Arg[]) => Promise<T>} send
   */
  optional(options, send) {
    return this.use(() => send(options), () => send([]));
  }
}

module.exports = { Feature };
