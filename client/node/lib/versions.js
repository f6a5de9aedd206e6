// Refuses libraries that are older than the peer ranges of package.json. Yarn, pnpm and npm's
// --legacy-peer-deps install those anyway, and they would fail obscurely in a later request.
'use strict';
const { readFileSync } = require('node:fs');
const { delimiter } = require('node:path');
const { peerDependencies } = require('../package.json');

const TITLES = {
  '@fastify/session': '@fastify/session',
  'better-auth': 'Better Auth',
  'express': 'Express',
  'express-session': 'express-session',
  'fastify': 'Fastify',
  'hono': 'Hono',
  'ioredis': 'ioredis',
  'next': 'Next.js',
  'redis': 'node-redis',
  'socket.io': 'Socket.IO',
};

/**
 * Returns the version that this package would load, or nothing in a bundle. It reads the file
 * itself, because a library's `exports` may hide package.json from `require`.
 * @param {string} name @returns {string | undefined}
 */
function installedVersion(name) {
  const { paths = [] } = /** @type {{paths?: string[]}} */ (module);
  for (const folder of [...paths, ...process.env.NODE_PATH?.split(delimiter) ?? []]) {
    try {
      const manifest = `${folder}/${name}/package.json`;
      return JSON.parse(readFileSync(/* turbopackIgnore: true */ manifest, 'utf8')).version;
    } catch { /* The library is not in this folder. */ }
  }
}

/** Returns the first major and minor number in a version or range. @param {string} text */
const numbersOf = (text) => (/(\d+)\.(\d+)/.exec(text) ?? []).slice(1).map(Number);

/**
 * Throws if a library is too old. A newer version than the range's may work, so it is accepted.
 * @param {keyof TITLES} name @param {string} [version] the version, if the library reports it
 */
function checkVersion(name, version = installedVersion(name)) {
  const [major, minor] = numbersOf(version ?? '');
  const [oldestMajor, oldestMinor] = numbersOf(peerDependencies[name]);
  if (major < oldestMajor || (major === oldestMajor && minor < oldestMinor)) {
    throw new Error(`cloakroom-session needs ${TITLES[name]} ${oldestMajor}.${oldestMinor} or `
      + `later, but version ${version} is installed: upgrade the package ${name}`);
  }
}

module.exports = { checkVersion };
