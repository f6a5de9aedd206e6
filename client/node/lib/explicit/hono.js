// The Hono middleware. It opens `c.var.session` before the route, and commits it afterwards.
'use strict';
const { isPageHeader, makePrivate } = require('../headers');
const { exchangesFor } = require('./exchange');

/** @import { Context, MiddlewareHandler } from 'hono' */
/** @import { Options } from '../../hono' */

/** Drops the response. Hono copies the remaining headers to the error page. @param {Context} c */
function discard(c) {
  const headers = [...c.res.headers].filter(([name]) => !isPageHeader(name));
  c.res.body?.cancel().catch(() => {});
  c.res = undefined;
  c.res = new Response(null, { status: 500, headers });
  c.status(500);
}

/** @param {Options} options @returns {MiddlewareHandler} */
function cloakroom(options) {
  const { sessions, open } = exchangesFor(options);

  return async (c, next) => {
    const exchange = await open(c, {
      method: c.req.method,
      header: (name) => c.req.header(name),
      isHttps: () => c.req.url.startsWith('https:'),
      ip: () => c.env?.incoming?.socket?.remoteAddress, // @hono/node-server sets these bindings
      raw: c.env?.outgoing,
    });
    c.set('sessions', sessions);
    c.set('session', exchange.session);
    try {
      await next();
      await exchange.finish(() => Object.fromEntries(c.res.headers));
      const response = exchange.savingLate(c.res);
      if (response !== c.res) c.res = response;
    } catch (error) {
      discard(c);
      throw error;
    } finally {
      const line = exchange.setCookie();
      if (line) {
        c.header('set-cookie', line, { append: true });
        makePrivate(c.res.headers);
      }
    }
  };
}

module.exports = { cloakroom };
