// Derives a key from the secret of express-session, which shows it to no store. The middleware is
// asked for the cookie of a fixed id instead, and that cookie's signature is the key.
'use strict';
const { randomBytes } = require('node:crypto');

const FIXED_ID = 'cloakroom-session: the key for the ids of logins';
// The text of an error identifies express-session's middleware, even in a minified bundle.
const IN_MIDDLEWARE = 'secret option required for sessions';
// Created once, because a stack trace at each login is costly.
const END_OF_PROBE = new Error('the probe has no session to load');

/** Yields the middlewares of an Express router, and of the routers and routes in it.
 * @param {any} router @returns {Generator<Function>} */
function* middlewaresOf(router) {
  for (const { handle, route } of Array.isArray(router?.stack) ? router.stack : []) {
    yield handle;
    yield* middlewaresOf(route ?? handle);
  }
}

/** Yields the instances of express-session in a request's application. @param {any} req */
function* sessionMiddlewaresOf(req) {
  for (let { app } = req; app; app = app.parent) {
    // Express 4 has `lazyrouter`, and throws when `router` is read.
    for (const middleware of middlewaresOf(app.lazyrouter ? app._router : app.router)) {
      if (String(middleware).includes(IN_MIDDLEWARE)) yield middleware;
    }
  }
}

/**
 * Returns the signed cookie value for FIXED_ID, or undefined if the middleware has another store.
 * @param {Function} middleware @param {object} store @param {any} req
 * @returns {string | undefined}
 */
function signatureFrom(middleware, store, req) {
  // The options of express-session may be functions of the request, so inherit from the real one.
  const probe = Object.create(req, Object.getOwnPropertyDescriptors(
    { session: undefined, sessionID: undefined, sessionStore: undefined }));
  let line = '';
  const res = {
    getHeader() {},
    setHeader(/** @type {string} */ _, /** @type {unknown} */ value) {
      line = String(value);
    },
    writeHead(/** @type {number} */ status) {
      return status;
    },
    // express-session reads `end` after it has hooked `writeHead`, and before it calls the store.
    get end() {
      throw END_OF_PROBE;
    },
  };
  try {
    middleware(probe, res, () => {});
  } catch { /* This is the usual outcome. */ }
  if (probe.sessionStore !== store) return undefined;
  probe.sessionID = FIXED_ID;
  probe.session = { id: FIXED_ID, cookie: { data: {} }, touch() {} };
  res.writeHead(200);
  return /=(s%3A[^;]+)/.exec(line)?.[1];
}

class Secret {
  #store;
  /** The store's instance of express-session, once it is known. @type {Function | undefined} */
  middleware;
  /** If the server gives no secret either, the requests of this process derive the same ids. */
  #ownKey = randomBytes(32);

  /** @param {object} store */
  constructor(store) {
    this.#store = store;
  }

  /** @param {any} req */
  keysFor(req) {
    for (const middleware of this.middleware ? [this.middleware] : sessionMiddlewaresOf(req)) {
      const key = signatureFrom(middleware, this.#store, req);
      if (key) return { secret: key };
    }
    return { lastResort: this.#ownKey };
  }
}

module.exports = { Secret };
