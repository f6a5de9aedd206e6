// Lets a method serve both callers with callbacks and callers with promises.
'use strict';
const { nextTick } = require('./clock');

/** @typedef {(error?: any, value?: any) => void} Callback */

/**
 * Delivers a promise's result both to a callback and to a caller that awaits it.
 * @param {Promise<any>} promise @param {Callback} [callback]
 */
function answer(promise, callback) {
  // Run the callback on its own tick, so that an exception in it does not reject a promise.
  const called = promise.then((value) => {
    if (callback) nextTick(callback, null, value);
    return value;
  }, (error) => {
    if (callback) nextTick(callback, error);
  });
  return callback ? called : promise;
}

module.exports = { answer };
