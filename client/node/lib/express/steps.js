// Runs a request's calls of the store in order, even if the application does not await them.
'use strict';
const { promisify } = require('node:util');
const { setImmediate } = require('../clock');

class Steps {
  /** The last step, until it completes. It never rejects. @type {Promise<unknown> | undefined} */
  pending;
  /** An error that no callback has received. @type {unknown} */
  #unreported;

  /** @template T @param {() => Promise<T>} step */
  add(step) {
    const result = (this.pending ? this.pending.then(step) : step()).finally(() => {
      if (this.pending === pending) this.pending = undefined;
    });
    /** @type {Promise<unknown>} */
    const pending = result.catch(() => {});
    this.pending = pending;
    return result;
  }

  /** Keeps the first such error for `finish`. @param {unknown} error */
  reportLater(error) {
    this.#unreported ??= error;
  }

  /**
   * Waits for all steps, and throws an unreported error. Returns no promise if there are neither.
   * @param {Promise<unknown>} [last] the final step, whose error is thrown too
   */
  finish(last) {
    if (!last && !this.pending && !this.#unreported) return undefined;
    // Wait one turn of the event loop, so that errors from earlier steps arrive.
    const done = last ?? this.pending?.then(() => promisify(setImmediate)());
    return Promise.resolve(done).finally(() => {
      const error = this.#unreported;
      this.#unreported = undefined;
      if (error) throw error;
    });
  }
}

module.exports = { Steps };
