// Assertions for production: a broken invariant is logged, and the request goes on.
'use strict';

/** @type {Set<string>} */
const reported = new Set();

/**
 * States something that the code relies on. Logs once in a process if it is false.
 * @param {unknown} condition @param {string} message says what should have been true
 */
function invariant(condition, message) {
  if (condition || reported.has(message)) return;
  reported.add(message);
  console.warn(`cloakroom-session: broken invariant, please report it: ${message}`);
}

module.exports = { invariant };
