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

// How the libraries and this package report that the peer has closed an open connection.
const CLOSED = /closed before the reply|closed unexpectedly|^Connection is closed|ECONNRESET|EPIPE/;

/** @param {any} error */
const isClosedByPeer = (error) => !markOf(error) && CLOSED.test(error?.message);

const PROXY_HINT = "A proxy that passes only Redis's commands, such as twemproxy, cannot serve "
  + 'this store';

/** Adds PROXY_HINT to an error, which several commands may share. @param {any} error */
function hintAtProxy(error) {
  const { message, stack } = Object(error);
  if (typeof message !== 'string' || message.endsWith(PROXY_HINT)) return;
  const longer = `${message.replace(/\.$/, '')}. ${PROXY_HINT}`;
  Object.assign(error, { message: longer, stack: stack?.replace(message, () => longer) });
}

module.exports = { PROXY_HINT, failAs, hintAtProxy, isClosedByPeer, isTimeout, markOf };
