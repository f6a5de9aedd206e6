// The Fastify plugin. It opens `request.session` in onRequest, and commits it in onSend.
'use strict';
const { Stream } = require('node:stream');
const { passportId } = require('../core/users');
const { isPageHeader } = require('../headers');
const { statusFor } = require('../link');
const { exchangesFor } = require('./exchange');
const { sessionOf } = require('./facade');
const { PublicSession } = require('./session');

/** @import { FastifyInstance, FastifyReply } from 'fastify' */
/** @import { Options } from '../../fastify' */

/**
 * Makes a reply appear sent while the session is being saved. Otherwise Fastify would run the route
 * handler after an async hook that rejects the request without `return reply`.
 * @param {FastifyReply} reply @param {Promise<unknown>} saving @returns {() => void} releases the
 *     reply
 */
function appearSent(reply, saving) {
  const { statusCode } = reply;
  /** @type {FastifyReply['then']} */
  const then = (resolve, reject) => {
    const wait = () => reply.then(resolve, reject);
    saving.then(wait, wait);
  };
  Object.defineProperties(reply, Object.getOwnPropertyDescriptors({ sent: true, then }));
  return () => {
    for (const name of ['then', 'sent']) Reflect.deleteProperty(reply, name);
    reply.raw.statusCode = statusCode;
  };
}

/** Drops a response, so that an error page can replace it.
 * @param {FastifyReply} reply @param {any} payload @param {unknown} error */
function discard(reply, payload, error) {
  reply.code(statusFor(error));
  const names = reply.raw.headersSent ? [] : Object.keys(reply.getHeaders());
  for (const name of names.filter(isPageHeader)) reply.removeHeader(name).raw.removeHeader(name);
  payload?.destroy?.();
  (payload?.body ?? payload)?.cancel?.().catch(() => {});
}

/**
 * Intercepts the login of @fastify/passport. Its calls of the session do not show that it has
 * checked a credential, if the same user was logged in before.
 * @param {any} request
 */
function announceLogins(request) {
  const { logIn } = request;
  const announcing = (/** @type {unknown[]} */ ...args) => (
    PublicSession.runPassportLogin(sessionOf(request.session), () => logIn.apply(request, args)));
  request.logIn = announcing;
  request.login = announcing;
}

/**
 * Returns the `config` of a request's route. Early versions of Fastify 4 have it on the reply.
 * @param {any} request @param {any} reply @returns {{passive?: boolean} | undefined}
 */
const configOf = (request, reply) => request.routeOptions?.config ?? reply.context?.config;

/** @param {FastifyInstance} app @param {Options} options */
async function cloakroom(app, options) {
  const { user = (data) => passportId(data.passport) } = options;
  const { sessions, binding, open } = exchangesFor({ ...options, user });
  // With a WeakMap instead, every request would survive V8's collections of young objects.
  const EXCHANGE = Symbol('exchange');
  app.decorate('sessions', sessions);
  app.decorateRequest('session');
  app.decorateRequest(EXCHANGE);

  app.addHook('onRequest', (request, reply, done) => {
    /** @type {import('./exchange').Http} */
    const http = {
      method: request.method,
      url: request.url,
      mount: () => app.prefix,
      header: (name) => request.headers[name]?.toString(),
      isHttps: () => request.protocol === 'https',
      ip: () => request.ip,
      raw: reply.raw,
      isPassive: configOf(request, reply)?.passive,
    };
    const answering = binding?.answer(http);
    if (answering) {
      answering.then(({ status, headers, body }) => {
        reply.code(status).headers(headers).send(body);
      }).catch(done);
      return;
    }
    open(request, http).then((exchange) => {
      /** @type {any} */ (request)[EXCHANGE] = exchange;
      request.session = exchange.session;
      if ('logIn' in request && 'passport' in request) announceLogins(request);
      exchange.run(done);
    }).catch(done);
  });
  if (binding) {
    // Fastify runs a plugin's hooks only for routes in its scope, so register the device endpoint
    // as a route. Fastify prepends the scope's prefix, so also register the path without it.
    const { path } = binding;
    const prefix = app.prefix.replace(/\/$/, '');
    const at = path.indexOf(`${prefix}/`);
    for (const route of new Set([path, at < 0 ? path : path.slice(at + prefix.length)])) {
      app.post(route, (_, reply) => reply.callNotFound());
    }
  }

  app.addHook('onSend', (request, reply, payload, done) => {
    // The request has no session state if an earlier hook replied or the session failed to open.
    /** @type {import('./exchange').Exchange | undefined} */
    const exchange = /** @type {any} */ (request)[EXCHANGE];
    const saving = exchange?.finish(() => reply.getHeaders());
    if (!saving) return done(null, payload);
    const release = appearSent(reply, saving);
    const proceed = () => {
      release();
      done(null, payload);
    };
    const fail = (/** @type {Error} */ error) => {
      release();
      discard(reply, payload, error);
      done(error);
    };
    // Handle stream errors until Fastify adds its listener, or they would crash the process.
    if (payload instanceof Stream) payload.on('error', () => {});
    saving.then(proceed, fail).catch((error) => reply.send(error));
  });
}

// Set the same flags as fastify-plugin, so that the hooks apply to the registering scope.
Object.assign(cloakroom, {
  [Symbol.for('skip-override')]: true,
  [Symbol.for('plugin-meta')]: { name: 'cloakroom-session' },
});

module.exports = { cloakroom };
