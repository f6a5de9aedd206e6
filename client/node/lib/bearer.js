// Implements the option bearer, with which a client that is no browser exchanges its session id in
// headers. docs/stores.md has the rules.
'use strict';

const TOKEN_HEADER = 'session-token';
const NO_ID = 'none'; // What a client sends before its first id, and gets at a logout.
const AUTHORIZATION = /^bearer(?: +(?:none|([\w-]{22,128}(?:~[\w-]{22,128})?)))? *$/i;

/**
 * Returns the id in a request that has no session cookie, '' if the client asks for its first id,
 * or undefined if this is no bearer request.
 * @param {(name: string) => string | null | undefined} header
 */
function bearerIdOf(header) {
  const found = AUTHORIZATION.exec(header('authorization') ?? '');
  // A page's scripts cannot remove these headers. Libraries send Origin for WebSockets too, to
  // which a script cannot add Authorization.
  const isBrowser = header('sec-fetch-site')
    || (header('origin') && header('upgrade')?.toLowerCase() !== 'websocket');
  return found && !isBrowser ? found[1] ?? '' : undefined;
}

/**
 * Returns the header that takes the place of a cookie, unless the client already has its value.
 * @param {string | undefined} value the cookie's value, if there is one. It is empty at a logout.
 * @param {string} presented the result of `bearerIdOf` @returns {[string, string][]}
 */
const tokenHeaders = (value, presented) => (
  value === undefined || value === presented ? [] : [[TOKEN_HEADER, value || NO_ID]]);

module.exports = { TOKEN_HEADER, bearerIdOf, tokenHeaders };
