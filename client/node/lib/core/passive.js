// What the stores say about passive requests.
'use strict';
const { singleton } = require('../singleton');

/** The warnings that any copy of this file has given. @type {Set<string>} */
const given = singleton(globalThis, 'cloakroom-session passive warnings', () => new Set());

/** @param {(message: string) => void} warn @param {string} kind @param {string} message */
function warnOnce(warn, kind, message) {
  if (given.has(kind)) return;
  given.add(kind);
  warn(`cloakroom-session: ${message}`);
}

/**
 * Warns, once per process, that a passive request has changed its session.
 * @param {(message: string) => void} warn @param {string[]} keys may be empty
 */
function warnOfChange(warn, keys) {
  if (!keys.length) return;
  warnOnce(warn, 'change', 'a passive request has changed the session key '
    + `${keys.map((key) => `'${key}'`).join(', ')}, so it counts as activity and extends the `
    + 'session. Do not write to the session in such requests');
}

/** @param {(message: string) => void} warn @param {string} remedy */
function warnOfUselessMark(warn, remedy) {
  warnOnce(warn, remedy, `the mark of a passive request has no effect: ${remedy}`);
}

/**
 * Throws if a store that has no option `passive` was given one.
 * @param {object} options @param {string} remedy how that store's requests are marked
 */
function refusePassiveOption(options, remedy) {
  if (Object(options).passive === undefined) return;
  throw new TypeError(`this store has no option passive: ${remedy}`);
}

module.exports = { refusePassiveOption, warnOfChange, warnOfUselessMark };
