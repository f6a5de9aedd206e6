// Warns of libraries that are older than the supported versions. Most of those work, so none of
// them stops a site, unless this package cannot run with it at all.
'use strict';
const { readFileSync } = require('node:fs');
const { delimiter } = require('node:path');
const { singleton } = require('./singleton');

/**
 * @typedef {object} Library
 * @property {string} title
 * @property {string} oldest the oldest supported version
 * @property {string} [risk] what is known to go wrong with older versions
 */

/** @satisfies {Record<string, Library>} */
const LIBRARIES = {
  '@fastify/session': {
    title: '@fastify/session',
    oldest: '11.2',
    risk: 'With it, each save replaces the whole session, so a request that is running can undo '
      + 'a logout or "log out everywhere"',
  },
  'better-auth': { title: 'Better Auth', oldest: '1.7' },
  'express': { title: 'Express', oldest: '4.16' },
  'express-session': { title: 'express-session', oldest: '1.17' },
  'fastify': { title: 'Fastify', oldest: '4.0' },
  'hono': { title: 'Hono', oldest: '4.0' },
  'ioredis': { title: 'ioredis', oldest: '5.0' },
  'next': { title: 'Next.js', oldest: '16.3' },
  'redis': { title: 'node-redis', oldest: '4.6' },
  'socket.io': { title: 'Socket.IO', oldest: '4.6' },
};

/**
 * The libraries that have had their warning, shared by all loaded copies of this file.
 * @type {Set<string>}
 */
const warned = singleton(globalThis, 'cloakroom-session old libraries', () => new Set());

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

/** Returns the major and minor number of a version. @param {string} version */
const numbersOf = (version) => (/(\d+)\.(\d+)/.exec(version) ?? []).slice(1).map(Number);

/** An unknown version is not old. @param {keyof LIBRARIES} name */
function isOld(name, version = installedVersion(name)) {
  const [major, minor] = numbersOf(version ?? '');
  const [oldestMajor, oldestMinor] = numbersOf(LIBRARIES[name].oldest);
  return major < oldestMajor || (major === oldestMajor && minor < oldestMinor);
}

/**
 * Warns once in a process if a library is older than the supported versions.
 * @param {keyof LIBRARIES} name @param {(message: string) => void} [warn]
 * @param {string} [version] the version, if the library reports it
 */
function warnIfOld(name, warn = console.warn, version = installedVersion(name)) {
  if (warned.has(name) || !isOld(name, version)) return;
  warned.add(name);
  const { title, oldest, risk = 'Some features may fail' } = /** @type {Library} */ (
    LIBRARIES[name]);
  warn(`cloakroom-session: ${title} ${version} is older than the supported ${oldest}. ${risk}: `
    + `upgrade the package ${name}`);
}

/**
 * Returns the error for a library with which this package has never worked.
 * @param {keyof LIBRARIES} name
 */
function tooOld(name, version = installedVersion(name)) {
  const { title, oldest } = LIBRARIES[name];
  const found = isOld(name, version) ? `version ${version} is installed` : 'an older one is in use';
  return new Error(`cloakroom-session needs ${title} ${oldest} or later, but ${found}: `
    + `upgrade the package ${name}`);
}

/** Throws if Next.js is too old for the adapter, which needs `io` of next/cache. */
function requireNext(version = installedVersion('next')) {
  if (isOld('next', version)) throw tooOld('next', version);
}

module.exports = { LIBRARIES, requireNext, tooOld, warnIfOld };
