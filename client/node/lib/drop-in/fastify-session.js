// Warns of a @fastify/session with which the store cannot keep a session ended.
'use strict';
const { readFileSync } = require('node:fs');
const { delimiter } = require('node:path');
const { singleton } = require('../singleton');

/** The versions that have had their warning, in any copy of this file. @type {Set<string>} */
const warned = singleton(globalThis, 'cloakroom-session old libraries', () => new Set());

/** Returns '' in a bundle. Reads the file, because `exports` may hide it from `require`. */
function installedVersion() {
  const { paths = [] } = /** @type {{paths?: string[]}} */ (module);
  for (const folder of [...paths, ...process.env.NODE_PATH?.split(delimiter) ?? []]) {
    try {
      const manifest = `${folder}/@fastify/session/package.json`;
      return String(JSON.parse(readFileSync(/* turbopackIgnore: true */ manifest, 'utf8')).version);
    } catch { /* The library is not in this folder. */ }
  }
  return '';
}

/** @param {(message: string) => void} [warn] */
function checkFastifySession(warn = console.warn) {
  const version = installedVersion();
  if (!/^(\d|10|11\.[01])\./.test(version) || warned.has(version)) return;
  warned.add(version);
  warn(`cloakroom-session: @fastify/session ${version} is older than the supported 11.2. With it, `
    + 'each save replaces the whole session, so a request that is running can undo a logout or '
    + '"log out everywhere": upgrade the package @fastify/session');
}

module.exports = { checkFastifySession };
