// The wrapper for handlers that take a Request and return a Response.
'use strict';
const { makePrivate } = require('../headers');
const { hasCode, isRefusedLogin, refusalPage } = require('../link');
const { exchangesFor } = require('./exchange');
const { sessionOf } = require('./facade');
const { PublicSession } = require('./session');

/** @import * as api from '../../fetch' */
/** @import { Exchange } from './exchange' */

/**
 * Adds headers to a copy of the response, because the original may be immutable or shared.
 * @param {Response} response @param {import('../headers').Header[]} headers
 */
function withHeaders(response, headers) {
  if (!headers.length) return response;
  const copy = new Response(response.body, response);
  for (const [name, value] of headers) copy.headers.append(name, value);
  makePrivate(copy.headers);
  return copy;
}

/**
 * Converts a value thrown by Next.js (such as `redirect()` or `notFound()`) or by SvelteKit's
 * `redirect()` to a response.
 * @param {any} thrown
 */
function responseFor(thrown) {
  const digest = /^NEXT_(?:REDIRECT;\w+;(?<location>.*)|HTTP_ERROR_FALLBACK);(?<status>\d{3});?$/
    .exec(thrown?.digest)?.groups;
  const { status, location } = digest ?? Object(thrown);
  const isRedirect = status >= 300 && status <= 308 && typeof location === 'string';
  if (!digest && !isRedirect) return undefined;
  const headers = new Headers();
  if (location !== undefined) headers.set('location', location.replace(/[^ -~]+/gu, encodeURI));
  return new Response(null, { status: Number(status), headers });
}

/**
 * SvelteKit and Astro catch a route's errors before the wrapper sees them, and answer any that they
 * do not know with 500. After a refused login, this replaces that page. Their scripts need JSON.
 * @param {Exchange} exchange @param {Response | undefined} response
 */
function refusalInPlaceOf({ session }, response) {
  if (response?.status !== 500) return response;
  if (!PublicSession.hasRefusedLogin(sessionOf(session))) return response;
  if (/\bjson\b/.test(response.headers.get('content-type') ?? '')) {
    return new Response(response.body, { status: 403, headers: response.headers });
  }
  response.body?.cancel().catch(() => {});
  return refusalPage();
}

/**
 * Commits the session, and adds its headers to the response.
 * @param {Exchange} exchange @param {Response | undefined} response
 */
async function respond(exchange, response) {
  try {
    await exchange.finish(() => Object.fromEntries(response?.headers ?? []));
  } catch (error) {
    response?.body?.cancel().catch(() => {});
    throw error;
  }
  if (response?.headers) return withHeaders(exchange.savingLate(response), exchange.added());
  if (exchange.setsCookie) throw new TypeError('the handler must return a Response for the cookie');
  return /** @type {Response} */ (response); // Bun's handlers return nothing after an upgrade.
}

/** @param {Exchange} exchange @param {string | null} firstId the id before the handler ran */
const hasNewId = ({ session }, firstId) => Boolean(session.id) && session.id !== firstId;

/**
 * Handles what the handler has thrown. Some frameworks throw their redirects, which Bun and Deno
 * would turn into error pages.
 * @param {Exchange} exchange @param {any} thrown @param {string | null} firstId
 */
async function respondToThrown(exchange, thrown, firstId) {
  if (thrown instanceof Response) return respond(exchange, thrown);
  const meant = responseFor(thrown);
  if (meant) {
    // SvelteKit adds its cookies to a redirect, and may send it as JSON. So let it respond, unless
    // the browser needs a new session id.
    const isFromSvelteKit = !thrown.digest;
    if (isFromSvelteKit) {
      await exchange.finish();
      if (!hasNewId(exchange, firstId)) throw thrown;
    }
    const response = await respond(exchange, meant);
    // Respond directly, because the framework's own response would lack the session headers.
    if (exchange.added().length) return response;
  }
  if (exchange.session.id) await exchange.finish()?.catch(() => {});
  throw thrown;
}

/** @param {api.Options} options @returns {api.WithSession} */
function cloakroom(options) {
  const { sessions, binding, open, warn } = exchangesFor(options);

  /** @type {api.Wrapper} */
  async function withSession(request, handler, { ip, passive } = {}) {
    if (typeof request?.headers?.get !== 'function' || typeof handler !== 'function') {
      throw new TypeError('withSession needs a Request and a function that returns a Response');
    }
    /** @type {() => import('../headers').Header[]} */
    let added = () => [];
    /** @type {import('./exchange').Http} */
    const http = {
      method: request.method,
      url: request.url,
      header: (name) => request.headers.get(name) ?? undefined,
      isHttps: () => request.url.startsWith('https:'),
      ip: () => ip,
      isPassive: passive,
      onAdded: (given) => { added = given; },
    };
    const answering = binding?.answer(http);
    if (answering) return answering.then((answer) => new Response(answer.body, answer));
    let exchange;
    try {
      exchange = await open(request, http);
    } catch (error) {
      // Send the 503 directly, because the framework's error page would lack the cookie that limits
      // how long requests wait for a device refresh.
      if (!hasCode(error, 'REFRESHPENDING')) throw error;
      const headers = { 'cache-control': 'no-store' };
      return withHeaders(new Response(error.message, { status: 503, headers }), added());
    }
    return runHandler(exchange, handler);
  }

  /** @param {Exchange} exchange @param {Parameters<api.Wrapper>[1]} handler */
  async function runHandler(exchange, handler) {
    const firstId = exchange.session.id;
    try {
      return await exchange.run(async () => handler(exchange.session)).then(
        (response) => respond(exchange, refusalInPlaceOf(exchange, response)),
        (thrown) => respondToThrown(exchange, thrown, firstId));
    } catch (error) {
      if (isRefusedLogin(error)) return withHeaders(refusalPage(), exchange.added());
      // If the session id has changed, send the error response here. The framework's error page
      // would lack the new cookie, so the browser would lose its session.
      if (!exchange.setsCookie || !hasNewId(exchange, firstId)) throw error;
      warn(`cloakroom-session: request failed after a session id change: ${Object(error).stack}`);
      return withHeaders(new Response('Internal Server Error', { status: 500 }), exchange.added());
    }
  }

  return Object.assign(withSession, { sessions });
}

module.exports = { cloakroom, responseFor };
