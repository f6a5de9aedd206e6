// Bundlers and Jest load this package many times in one process, and the copies must share state.
'use strict';

/**
 * Returns the value that all copies share. The first caller creates it.
 * @template T @param {any} owner an object that is the same for all copies
 * @param {string} name @param {() => T} create @returns {T}
 */
function singleton(owner, name, create) {
  const key = Symbol.for(name);
  if (!owner[key]) owner[key] = create();
  return owner[key];
}

module.exports = { singleton };
