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
    let running;
    if (this.pending) running = this.pending.then(step);
    else running = step();
    const result = running.finally(() => {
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
    let done = last;
    // Wait one turn of the event loop, so that errors from earlier steps arrive.
    if (!done) done = this.pending?.then(() => promisify(setImmediate)());
    return Promise.resolve(done).finally(() => {
      const error = this.#unreported;
      this.#unreported = undefined;
      if (error) throw error;
    });
  }
}

module.exports = { Steps };
