// The Hono middleware. It opens `c.var.session` before the route, and commits it afterwards.
'use strict';
const { isPageHeader, makePrivate } = require('../headers');
const { statusFor } = require('../link');
const { exchangesFor } = require('./exchange');

/** @import { Context, MiddlewareHandler } from 'hono' */
/** @import { Options } from '../../hono' */

/**
 * Drops the response. Hono copies the remaining headers to the error page.
 * @param {Context} c @param {403 | 500} status
 */
function discard(c, status) {
  const headers = [...c.res.headers].filter(([name]) => !isPageHeader(name));
  c.res.body?.cancel().catch(() => {});
  c.res = undefined;
  c.res = new Response(null, { status, headers });
  c.status(status);
}

/**
 * Returns the pattern at which the running middleware is mounted. Hono 5 has moved `routePath` to
 * hono/route, which works only on requests of the same copy of Hono. The application may use
 * another copy than this package would load, so read the router's matches as that module does.
 * @param {any} req @returns {string}
 */
function routePathOf(req) {
  if ('routePath' in req) return req.routePath;
  const matches = Object.getOwnPropertySymbols(Object.getPrototypeOf(req))
    .map((symbol) => req[symbol]).find(Array.isArray);
  const path = matches?.[0]?.[req.routeIndex]?.[0]?.[1]?.path;
  if (typeof path === 'string') return path;
  throw new Error('cloakroom-session does not support bindToDevice with this version of Hono');
}

/** @param {Options} options @returns {MiddlewareHandler} */
function cloakroom(options) {
  const { sessions, binding, open } = exchangesFor(options);

  /** @type {MiddlewareHandler} */
  const middleware = async (c, next) => {
    /** @type {() => import('../headers').Header[]} */
    let added = () => [];
    /** @type {import('./exchange').Http} */
    const http = {
      method: c.req.method,
      url: c.req.url,
      mount: () => /^(.*)\/\*$/.exec(routePathOf(c.req))?.[1] ?? '',
      header: (name) => c.req.header(name),
      isHttps: () => c.req.url.startsWith('https:'),
      // @hono/node-server provides `incoming` and `outgoing`.
      ip: () => c.env?.incoming?.socket?.remoteAddress,
      raw: c.env?.outgoing,
      onAdded: (given) => { added = given; },
    };
    const answering = binding?.answer(http);
    if (answering) return answering.then((answer) => new Response(answer.body, answer));
    try {
      const exchange = await open(c, http);
      c.set('sessions', sessions);
      c.set('session', exchange.session);
      // Hono catches a route's Error inside `next`, even that of a failed `login()`, and puts its
      // error page into `c.res`. That page goes on like any other, and gets its cookie below.
      await exchange.run(next);
      await exchange.finish(() => Object.fromEntries(c.res.headers));
      const response = exchange.savingLate(c.res);
      if (response !== c.res) c.res = response;
    } catch (error) {
      // The read or the commit has failed, or Hono has passed on a thrown value that is no Error.
      discard(c, statusFor(error));
      throw error;
    } finally {
      const headers = added();
      for (const [name, value] of headers) c.header(name, value, { append: true });
      if (headers.length) makePrivate(c.res.headers);
    }
  };
  return Object.assign(middleware, { sessions });
}

module.exports = { cloakroom };
