// Tells the requests of sockets from those of pages. express-session reads a session without
// showing the request to the store, so only a wrapper of the middleware can announce one in time.
'use strict';
const { CloakroomError } = require('../link');
const { visitOf } = require('./request');
const { canSetCookie } = require('./response');

/** @import { Purpose } from '../core/sessions' */
/** @import { Site } from './visit' */

/** Whether the request belongs to an open connection of Socket.IO. @param {any} req */
const isPoll = (req) => Boolean(req._query?.sid);

/** @param {any} req @param {any} res */
const isSocket = (req, res) => Boolean(req._query?.EIO || (req.headers && !canSetCookie(req, res)));

/** Runs `read`, which calls the store's `get` synchronously.
 * @template T @param {Site} site @param {Purpose | undefined} purpose @param {() => T} read */
function readFor(site, purpose, read) {
  const outer = site.purpose;
  site.purpose = purpose;
  try {
    return read();
  } finally {
    site.purpose = outer;
  }
}

/** @param {Site} site @param {(req: any, res: any, next: (error?: any) => void) => any} middleware
 * @returns {any} */
function forSockets(site, middleware) {
  if (typeof middleware !== 'function') throw new TypeError('forSockets needs a middleware');
  return (/** @type {any} */ req, /** @type {any} */ res, /** @type {Function} */ next) => {
    // Node removes its own error listener at an upgrade, so a reset would end the process.
    if (req.upgrade && !req.socket.listenerCount('error')) req.socket.on('error', () => {});
    let hasProceeded = false;
    const proceed = (/** @type {unknown} */ error) => {
      hasProceeded = true;
      // A client of Socket.IO retries after this error, but not after the application's refusal.
      const isEarly = req._query && !isPoll(req) && visitOf(req)?.core.awaitsCookie;
      next(error ?? (isEarly ? new CloakroomError('REPLACED the cookie is outdated') : undefined));
    };
    try {
      return readFor(site, 'socket', () => middleware(req, res, (error) => (
        readFor(site, undefined, () => proceed(error)))));
    } catch (error) { // express-session throws at an invalid URL, and no router catches that
      if (hasProceeded) throw error;
      return proceed(error);
    }
  };
}

module.exports = { forSockets, isPoll, isSocket, readFor };
