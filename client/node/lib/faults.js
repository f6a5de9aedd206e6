// Tells apart the ways in which a command can fail without a reply. The errors come from the client
// libraries, and keep their classes.
'use strict';
const { singleton } = require('./singleton');

/**
 * @typedef {'unsent' | 'closed'} Mark `unsent`: there was no connection, so the command has not
 *   run. `closed`: the application has closed its client, or has never connected it.
 */

/** @type {WeakMap<object, Mark>} */
const marks = singleton(globalThis, 'cloakroom-session faults', () => new WeakMap());

/** Returns an error handler that marks the error, and throws it again.
 * @param {Mark} mark @returns {(error: any) => never} */
const failAs = (mark) => (error) => {
  if (error instanceof Object) marks.set(error, mark);
  throw error;
};

/** @param {any} error */
const markOf = (error) => marks.get(error);

/** node-redis's TimeoutError has no message. @param {any} error */
const isTimeout = (error) => (
  /timed out/i.test(error?.message) || error?.constructor?.name === 'TimeoutError');

module.exports = { failAs, isTimeout, markOf };
