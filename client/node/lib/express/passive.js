// Recognizes requests that are no activity, for both stores of express-session. The application
// marks them, or uses one of the ways that work with connect-redis: it drops `req.session`, or
// replaces its `touch`.
'use strict';
const { warnOfUselessMark } = require('../core/passive');

const MARK = Symbol('passive');
const LOADED_EXPIRY = Symbol("the cookie's expiry as it was loaded");

/** Returns Node's request, which Fastify wraps. @param {any} req */
const rawOf = (req) => (req?.raw?.headers ? req.raw : req);

/** Whether an unmarked request's response has already extended the session or its cookie.
 * @param {any} req */
function isTooLate(req) {
  if (!req.res?.headersSent || wasMarked(req)) return false;
  return req.res.writableEnded || (Boolean(req[LOADED_EXPIRY]) && !isUntouched(req));
}

/** @param {any} req @param {(message: string) => void} warn */
function markPassive(req, warn) {
  if (!req?.headers) throw new TypeError('passive needs the request');
  if (isTooLate(req)) warnOfUselessMark(warn, 'call store.passive before you respond');
  rawOf(req)[MARK] = true;
}

/** @param {any} req */
const isMarked = (req) => rawOf(req)?.[MARK] === true;

/** Whether a request was marked, even if it has changed its session since. @param {any} req */
const wasMarked = (req) => rawOf(req)?.[MARK] !== undefined;

/** Makes a request an ordinary one, because it has changed its session. @param {any} req */
function unmark(req) {
  if (isMarked(req)) rawOf(req)[MARK] = false;
}

/** Whether a running request looks passive so far. @param {any} req */
function seemsPassive(req) {
  const { session } = req;
  return isMarked(req) || !session || (Object.hasOwn(session, 'touch') && isUntouched(req));
}

/** Call it when the request has got its stored session. @param {any} req */
function rememberExpiry(req) {
  req[LOADED_EXPIRY] = req.session.cookie?.expires;
}

/** Whether the cookie lacks the new Date that `touch` gives it. @param {any} req */
function isUntouched(req) {
  const { expires, originalMaxAge } = req.session?.cookie ?? {};
  return Boolean(originalMaxAge) && expires === req[LOADED_EXPIRY];
}

/**
 * Whether a request has stayed passive until the end of its response. By then, express-session has
 * called `req.session.touch`.
 * @param {any} req
 */
const hasStayedPassive = (req) => isMarked(req) || isUntouched(req);

module.exports = {
  hasStayedPassive, isMarked, markPassive, rememberExpiry, seemsPassive, unmark, wasMarked,
};
