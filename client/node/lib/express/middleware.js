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
 * @property {() => import('../link').Arg[]} [check]
 * @property {import('../device-state').Device} [device]
 * @property {string} [guestId]
 * @property {boolean} [isBearer]
 * @property {string} [shownId] an id that express-session is shown as if it were the cookie's
 * @property {boolean} [hasNoId] whether the request has no session id. `shownId` then only makes
 *   express-session call the store.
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

/**
 * Whether the request's response can set a cookie. A long poll must not, because the browser may
 * have a newer one by the time it ends.
 * @param {any} req @param {any} res
 */
const canRespond = (req, res) => Boolean(res.writeHead) && !req.upgrade && !isPoll(req);

/**
 * Answers a browser's device proof. Returns false for any other request.
 * @param {Binding} binding @param {any} req @param {any} res @param {Callback} next
 */
function answerProof(binding, req, res, next) {
  const answering = binding.answer(httpOf(req));
  if (!answering) return false;
  answering.then(({ status, headers, body }) => {
    res.writeHead(status, headers);
    res.end(body);
  }).catch(next);
  return true;
}

/**
 * Puts a cookie in front of the request's own.
 * @param {any} req @param {string} pair @returns {() => void} restores the header
 */
function showCookie(req, pair) {
  const { cookie } = req.headers;
  req.headers.cookie = `${pair}; ${cookie ?? ''}`;
  return () => {
    if (cookie === undefined) delete req.headers.cookie;
    else req.headers.cookie = cookie;
  };
}

/** @param {Site} site @param {api.StoreOptions} options @param {any} sessionOptions
 * @param {Function} middleware the express-session middleware, created with `sessionOptions`
 * @returns {any} */
function showingRequests(site, options, sessionOptions, middleware) {
  const check = deviceCheck(options);
  const { secret } = sessionOptions;
  const name = sessionOptions.name || sessionOptions.key || 'connect.sid';
  const bindingOf = bindingFinder(options, name, sessionOptions.cookie);
  if (options.bindToDevice) {
    site.presented = new PresentedTokens((req) => {
      const device = site.devices.get(req) ?? bindingOf(req)?.begin(httpOf(req));
      return check(device?.cookie, () => ({}));
    });
  }

  /** @param {any} req @param {any} res @param {Binding} [binding] @returns {Opening} */
  function openingOf(req, res, binding) {
    if (req.session) return { req }; // An earlier middleware has opened the session.
    const bearer = options.bearer ? presentedId(req, name) : undefined;
    if (bearer !== undefined) return bearerOpening(req, res, bearer);
    if (binding) return deviceOpening(req, res, binding);
    return { req };
  }

  /** @param {any} req @param {any} res @param {string} bearer @returns {Opening} */
  function bearerOpening(req, res, bearer) {
    req.isBearer = true;
    if (canRespond(req, res)) sendAsHeader(req, res, name, bearer);
    return { req, isBearer: true, shownId: bearer, hasNoId: bearer === '' };
  }

  /** @param {any} req @param {any} res @param {Binding} binding @returns {Opening} */
  function deviceOpening(req, res, binding) {
    const device = binding.begin(httpOf(req));
    site.devices.set(req, device);
    if (canRespond(req, res)) addAtWriteHead(res, () => device.headers());
    const guestId = device.guestCookie && signedId(req, guestNameOf(name), secret);
    // Without a session cookie, express-session would not call the store.
    const isOnlyGuest = Boolean(guestId) && !signedId(req, name, secret);
    const shownId = isOnlyGuest ? guestId : undefined;
    return { req, device, guestId, shownId, hasNoId: isOnlyGuest };
  }

  /**
   * Runs express-session. Its call of `get` finds the request in `site.opening`.
   * @param {Opening} opening @param {any} res @param {Callback} next
   */
  function runMiddleware(opening, res, next) {
    const { req, device, isBearer, shownId } = opening;
    /** @type {(() => void) | undefined} */
    let restoreCookie;
    if (shownId !== undefined) {
      restoreCookie = showCookie(req, `${name}=${signedCookie(shownId, secret ?? req.secret)}`);
    }
    opening.check = () => check(device?.cookie, () => site.meta(req), isBearer);
    site.opening = opening;
    const restore = () => {
      site.opening = undefined;
      restoreCookie?.();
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
  }

  /**
   * Named like express-session's middleware, so that the testing module's `login` finds it.
   * @param {any} req @param {any} res @param {Callback} next
   */
  return function session(req, res, next) {
    const binding = bindingOf(req);
    if (binding && canRespond(req, res)) {
      const isAnswered = answerProof(binding, req, res, next);
      if (isAnswered) return undefined;
    }
    const opening = openingOf(req, res, binding);
    return runMiddleware(opening, res, next);
  };
}

module.exports = { showingRequests };
