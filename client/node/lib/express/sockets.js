// Distinguishes socket requests from page requests. express-session does not pass the request to
// the store, so only a wrapper around the middleware can identify a socket before the read.
'use strict';
const { CloakroomError } = require('../link');
const { exchangeOf } = require('./request');
const { canSetCookie } = require('./response');

/** @import { Purpose } from '../core/sessions' */
/** @import { Site } from './store' */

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
    // Node removes its error listener on upgrade, so a connection reset would crash the process.
    if (req.upgrade && !req.socket.listenerCount('error')) req.socket.on('error', () => {});
    let hasProceeded = false;
    const proceed = (/** @type {unknown} */ error) => {
      hasProceeded = true;
      // Fail a handshake with an outdated cookie here. A Socket.IO client retries after a
      // middleware error, but not if the application rejects it.
      const isEarly = req._query && !isPoll(req) && exchangeOf(req)?.core.awaitsCookie;
      next(error ?? (isEarly ? new CloakroomError('REPLACED the cookie is outdated') : undefined));
    };
    try {
      return readFor(site, 'socket', () => middleware(req, res, (error) => (
        readFor(site, undefined, () => proceed(error)))));
    } catch (error) { // express-session throws on an invalid URL, and no router catches the error.
      if (hasProceeded) throw error;
      return proceed(error);
    }
  };
}

module.exports = { forSockets, isPoll, isSocket, readFor };
