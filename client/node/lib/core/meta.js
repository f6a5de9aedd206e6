// The meta of a session: what the application says about its device, and the store's own entries.
'use strict';
const { TextEncoder } = require('node:util');
const { counted, text } = require('../link');

/** The entry that names the user as whom the session's owner acts. */
const ACTING_AS = 'acting_as';
/** The entry by which an operator finds the session's owner. */
const LABEL = 'user_label';
/** The entry that makes the session's sockets reconnect whenever it changes. */
const RECONNECT = '_reconnect';
const SHORT_BYTES_MAX = 200;

/** Cuts a label or a reason to the server's limit, between characters. @param {string} long */
function shortened(long) {
  const { read } = new TextEncoder().encodeInto(long, new Uint8Array(SHORT_BYTES_MAX));
  return long.slice(0, read);
}

/**
 * Builds the option META, unless it would be empty.
 * @param {import('../../core').Meta} device the application's entries. Empty ones are omitted, and
 *   ACTING_AS too, because it decides whose pages the session opens.
 * @param {Record<string, string | undefined>} [own] the store's entries. An empty one is cleared.
 */
function metaOption(device, own = {}) {
  const pairs = Object.entries(device).filter(([name, value]) => value && name !== ACTING_AS);
  const entries = new Map(pairs);
  for (const [name, value] of Object.entries(own)) {
    if (value !== undefined) entries.set(name, value || entries.get(name) || '');
  }
  return entries.size ? counted('META', /** @type {string[][]} */ ([...entries])) : [];
}

/** Returns an entry's new value, or undefined if it stays. @param {string | undefined} stored
 * @param {string} wanted */
const ifChanged = (stored, wanted) => (wanted === (stored ?? '') ? undefined : wanted);

/**
 * Wraps the option `label`. If that fails, the login goes on without a label.
 * @param {{label?: unknown, warn?: (message: string) => void}} options
 * @returns {(...args: unknown[]) => Promise<string>}
 */
function labelFinder({ label, warn = console.warn }) {
  if (label === undefined) return async () => '';
  if (typeof label !== 'function') throw new TypeError('the option `label` must be a function');
  return async (...args) => {
    try {
      return shortened(text(await label(...args) ?? ''));
    } catch (error) {
      warn(`cloakroom-session: a login has no label, as the option \`label\` has failed: ${error}`);
      return '';
    }
  };
}

module.exports = { ACTING_AS, LABEL, RECONNECT, ifChanged, labelFinder, metaOption, shortened };
