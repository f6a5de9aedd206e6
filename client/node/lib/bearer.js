// Implements the option bearer, with which a client that is no browser exchanges its session id in
// headers. docs/stores.md describes it.
'use strict';

const TOKEN_HEADER = 'session-token';
const NO_ID = 'none'; // What a client sends before its first id, and gets at a logout.
const AUTHORIZATION = /^bearer(?: +(?:none|([\w-]{22,128}(?:~[\w-]{22,128})?)))? *$/i;

/** @typedef {(name: string) => string | null | undefined} FindHeader */

/**
 * Whether a browser has sent the request. Its scripts must not get an id that HttpOnly hides.
 * @param {FindHeader} header @param {boolean} hasCookie whether it has a session or guest cookie
 */
function isFromBrowser(header, hasCookie) {
  // A page's scripts cannot remove these two headers. Libraries send Origin for WebSockets too, to
  // which a script cannot add Authorization.
  if (header('sec-fetch-site')) return true;
  if (header('origin') && header('upgrade')?.toLowerCase() !== 'websocket') return true;
  // Over plain HTTP, a same-origin GET has neither. A cookie alone proves nothing, because the
  // HTTP clients of phones keep cookies too.
  return hasCookie && Boolean(header('user-agent')?.startsWith('Mozilla/'));
}

/**
 * Returns the id in a bearer request, '' if the client asks for its first id, or undefined if this
 * is no bearer request. The caller must ignore the cookies of a bearer request.
 * @param {FindHeader} header @param {boolean} hasCookie whether it has a session or guest cookie
 */
function bearerIdOf(header, hasCookie) {
  const found = AUTHORIZATION.exec(header('authorization') ?? '');
  return found && !isFromBrowser(header, hasCookie) ? found[1] ?? '' : undefined;
}

/**
 * Returns the header that takes the place of a cookie, unless the client already has its value.
 * @param {string | undefined} value the cookie's value, if there is one. It is empty at a logout.
 * @param {string} presented the result of `bearerIdOf` @returns {[string, string][]}
 */
const tokenHeaders = (value, presented) => (
  value === undefined || value === presented ? [] : [[TOKEN_HEADER, value || NO_ID]]);

module.exports = { NO_ID, TOKEN_HEADER, bearerIdOf, tokenHeaders };
