// The middleware of express-session, for a store that needs the request before it reads the
// session: for the device cookie, the client's address and the browser's proofs.
'use strict';
const { Binding, deviceCheck } = require('../device');
const { addAtWriteHead } = require('../headers');
const { isPoll } = require('./sockets');

/** @import * as api from '../../index' */
/** @import { Callback } from '../answer' */
/** @import { Site } from './visit' */

/** @type {Record<string, string | undefined>} Binding needs HTTPS, where `auto` means None. */
const SAME_SITE = { true: 'strict', auto: 'none' };

/** @param {api.StoreOptions} options @param {any} sessionOptions of express-session
 * @returns {(req: any) => Binding | undefined} */
function bindingFinder(options, { name, key, cookie = {} }) {
  if (!options.bindToDevice) return () => undefined;
  const make = (/** @type {any} */ given) => new Binding(options, {
    ...given, name: name || key || 'connect.sid', path: given.path || '/',
    sameSite: SAME_SITE[given.sameSite] ?? (given.sameSite || 'lax'),
  });
  if (typeof cookie === 'function') return (req) => make(cookie(req));
  const binding = make(cookie);
  return () => binding;
}

/** @param {Site} site @param {api.StoreOptions} options @param {any} sessionOptions
 * @param {Function} middleware express-session's, made with `sessionOptions` @returns {any} */
function showingRequests(site, options, sessionOptions, middleware) {
  const check = deviceCheck(options);
  const bindingOf = bindingFinder(options, sessionOptions);
  /** It has the name of express-session's, by which a test's `login` finds it.
   * @param {any} req @param {any} res @param {Callback} next */
  return function session(req, res, next) {
    const binding = bindingOf(req);
    const http = {
      method: req.method,
      url: req.originalUrl ?? req.url,
      mount: () => req.baseUrl ?? '',
      header: (/** @type {string} */ name) => req.headers[name],
    };
    // A long poll can end after the browser has got a newer device cookie.
    const canRespond = Boolean(res.writeHead) && !req.upgrade && !isPoll(req);
    const answering = canRespond && binding?.answer(http);
    if (answering) {
      return void answering.then(({ status, headers, body }) => {
        res.writeHead(status, headers);
        res.end(body);
      }).catch(next);
    }
    const device = req.session ? undefined : binding?.begin(http);
    if (device) site.devices.set(req, device);
    if (device && canRespond) addAtWriteHead(res, device.headers);
    site.check = () => check(device?.cookie, () => site.meta(req));
    try {
      return middleware(req, res, (/** @type {unknown} */ error) => {
        site.check = undefined; // without a cookie, the application runs synchronously
        next(error);
      });
    } finally {
      site.check = undefined;
    }
  };
}

module.exports = { showingRequests };
