// Wraps the express-session middleware so that the store sees the request before reading the
// session. It needs the device cookie, the client's address, and any device proof or bearer token.
'use strict';
const expressSession = /** @type {any} */ (require('express-session'));
const { Binding, deviceCheck, guestNameOf } = require('../device');
const { addAtWriteHead } = require('../headers');
const { presentedId, sendAsHeader, signedCookie } = require('./bearer');
const { PresentedTokens } = require('./presented');
const { isPoll } = require('./sockets');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Site } from './store' */

/**
 * @typedef {object} Opening The request details that are needed to read a session.
 * @property {any} [req]
 * @property {() => import('../link').Word[]} [check]
 * @property {import('../device').Device} [device]
 * @property {string} [guestId]
 * @property {boolean} [isBearer]
 * @property {boolean} [hasNoId] whether the id that express-session was shown is only a placeholder
 */

/**
 * Translates express-session's `sameSite` values for the device cookie. `auto` becomes None,
 * because device binding always uses HTTPS.
 * @type {Record<string, string | undefined>}
 */
const SAME_SITE = { true: 'strict', auto: 'none' };

/**
 * Returns a function that finds the device binding for a request.
 * @param {api.StoreOptions} options
 * @param {string} name
 * @param {any} cookie the session cookie's options
 * @returns {(req: any) => Binding | undefined}
 */
function bindingFinder(options, name, cookie = {}) {
  if (!options.bindToDevice) return () => undefined;
  const make = (/** @type {any} */ given) => new Binding(options, {
    ...given, name, path: given.path || '/',
    sameSite: SAME_SITE[given.sameSite] ?? (given.sameSite || 'lax'),
  });
  if (typeof cookie === 'function') return (req) => make(cookie(req));
  const binding = make(cookie);
  return () => binding;
}

/**
 * Lets express-session verify a cookie's signature, and captures the id that it would load.
 * @param {any} req @param {string} name @param {unknown} secret @returns {string | undefined}
 */
function signedId(req, name, secret) {
  let id;
  const store = { on() {}, get(/** @type {string} */ sid) { id = sid; } };
  // Only cookie-parser knows its previous secrets, so express-session also reads `signedCookies`.
  const { headers, signedCookies } = req;
  expressSession({ name, secret, store, resave: false, saveUninitialized: false })(
    { url: '/', headers, signedCookies, secret: req.secret }, {}, () => {});
  return id;
}

/** @param {any} req @returns {import('../device').Http} */
const httpOf = (req) => ({
  method: req.method,
  url: req.originalUrl ?? req.url,
  mount: () => req.baseUrl ?? '',
  header: (name) => req.headers[name],
});

/** @param {Site} site @param {api.StoreOptions} options @param {any} sessionOptions
 * @param {Function} middleware the express-session middleware, created with `sessionOptions`
 * @returns {any} */
function showingRequests(site, options, sessionOptions, middleware) {
  const check = deviceCheck(options);
  const { secret } = sessionOptions;
  const name = sessionOptions.name || sessionOptions.key || 'connect.sid';
  const bindingOf = bindingFinder(options, name, sessionOptions.cookie);
  if (options.bindToDevice) {
    site.presented = new PresentedTokens((req) => (
      check((site.devices.get(req) ?? bindingOf(req)?.begin(httpOf(req)))?.cookie, () => ({}))));
  }
  /**
   * Named like express-session's middleware, so that the testing module's `login` finds it.
   * @param {any} req @param {any} res @param {Callback} next
   */
  return function session(req, res, next) {
    const binding = bindingOf(req);
    const http = httpOf(req);
    // A long poll must not set the device cookie, because the browser may have a newer one by the
    // time it ends.
    const canRespond = Boolean(res.writeHead) && !req.upgrade && !isPoll(req);
    const answering = canRespond && binding?.answer(http);
    if (answering) {
      return void answering.then(({ status, headers, body }) => {
        res.writeHead(status, headers);
        res.end(body);
      }).catch(next);
    }
    const bearer = options.bearer && !req.session ? presentedId(req, name) : undefined;
    const isBearer = bearer !== undefined;
    if (isBearer) req.isBearer = true;
    if (isBearer && canRespond) sendAsHeader(req, res, name, bearer);
    const device = req.session || isBearer ? undefined : binding?.begin(http);
    if (device) site.devices.set(req, device);
    if (device && canRespond) addAtWriteHead(res, device.headers);
    const guestId = device?.guestCookie && signedId(req, guestNameOf(name), secret);
    const { cookie } = req.headers;
    // Without a session cookie, express-session would not call the store.
    const isOnlyGuest = Boolean(guestId) && !signedId(req, name, secret);
    const shownId = isOnlyGuest ? guestId : bearer;
    const shown = shownId !== undefined && signedCookie(shownId, secret ?? req.secret);
    if (shown) req.headers.cookie = `${name}=${shown}; ${cookie ?? ''}`;
    site.opening = {
      req, device, guestId, isBearer,
      hasNoId: isOnlyGuest || bearer === '',
      check: () => check(device?.cookie, () => site.meta(req), isBearer),
    };
    const restore = () => {
      site.opening = undefined;
      if (shown && cookie === undefined) delete req.headers.cookie;
      else if (shown) req.headers.cookie = cookie;
    };
    try {
      return middleware(req, res, (/** @type {unknown} */ error) => {
        // Restore the request before `next`: express-session calls back synchronously if there is
        // no cookie.
        restore();
        next(error);
      });
    } finally {
      restore();
    }
  };
}

module.exports = { showingRequests };
