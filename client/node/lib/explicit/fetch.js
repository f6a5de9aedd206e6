// The wrapper for handlers that take a Request and return a Response.
'use strict';
const { makePrivate } = require('../headers');
const { exchangesFor } = require('./exchange');

/** @import * as api from '../../fetch' */

/** A copy, because the handler's response may be immutable, or be shared by all requests.
 * @param {Response} response @param {string} line */
function withCookie(response, line) {
  if (!line) return response;
  const copy = new Response(response.body, response);
  copy.headers.append('set-cookie', line);
  makePrivate(copy.headers);
  return copy;
}

/** @param {api.Options} options @returns {api.WithSession} */
function cloakroom(options) {
  const { sessions, open, warn } = exchangesFor(options);

  /** @type {api.Wrapper} */
  async function withSession(request, handler, { ip } = {}) {
    if (typeof request?.headers?.get !== 'function' || typeof handler !== 'function') {
      throw new TypeError('withSession needs a Request and a function that returns a Response');
    }
    const { session, setCookie, finish, savingLate } = await open(request, {
      method: request.method,
      header: (name) => request.headers.get(name) ?? undefined,
      isHttps: () => request.url.startsWith('https:'),
      ip: () => ip,
    });
    const respond = async (/** @type {Response | undefined} */ response) => {
      try {
        await finish(() => Object.fromEntries(response?.headers ?? []));
      } catch (error) {
        response?.body?.cancel().catch(() => {});
        throw error;
      }
      if (response?.headers) return withCookie(savingLate(response), setCookie());
      if (setCookie()) throw new TypeError('the handler must return a Response for the cookie');
      return /** @type {Response} */ (response); // Bun's handlers return nothing after an upgrade
    };

    const { id } = session;
    try {
      return await (async () => handler(session))().then(respond, async (thrown) => {
        // Some frameworks throw their redirects. Bun and Deno would make an error page of that.
        if (thrown instanceof Response) return respond(thrown);
        if (session.id) await finish(() => ({}))?.catch(() => {});
        throw thrown;
      });
    } catch (error) {
      // The framework's error page would lack the cookie, and the browser would lose its session.
      if (!setCookie() || !session.id || session.id === id) throw error;
      warn(`cloakroom-session: a request with a new id has failed: ${Object(error).stack}`);
      return withCookie(new Response('Internal Server Error', { status: 500 }), setCookie());
    }
  }

  return Object.assign(withSession, { sessions });
}

module.exports = { cloakroom };
