'use strict';
const { nextTick } = require('./clock');

/** @typedef {(error?: any, value?: any) => void} Callback */

/** Serves callers with a callback and callers that await.
 * @param {Promise<any>} promise @param {Callback} [callback] */
function answer(promise, callback) {
  // On a tick of its own, so that what the callback throws does not reject a promise.
  const called = promise.then((value) => {
    if (callback) nextTick(callback, null, value);
    return value;
  }, (error) => callback && nextTick(callback, error));
  return callback ? called : promise;
}

module.exports = { answer };
