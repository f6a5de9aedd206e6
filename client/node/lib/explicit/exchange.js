// The session of one HTTP request and its response: the part that Fastify and Hono share.
'use strict';
const { hasCode } = require('../link');

/** @import * as api from '../../core' */
/** @import { CookieFormat } from './cookie' */
/** @import { Sessions } from './sessions' */

/**
 * @typedef {object} Http
 * @property {(name: string) => string | undefined} header of the request
 * @property {() => boolean} isHttps
 * @property {() => string | undefined} ip
 * @property {() => api.Meta | undefined} meta replaces the default
 * @property {import('node:http').ServerResponse} [raw] Node's response, if the runtime has one
 */

/** The values of a Set-Cookie header, with `line` in place of `old`.
 * @param {unknown} header @param {string} line */
const withCookie = (header, line, old = line) => (
  [...[header ?? []].flat().map(String).filter((each) => each !== old), line]);

/** @param {Sessions} sessions @param {CookieFormat} format @param {Http} http */
async function openExchange(sessions, format, { header, isHttps, ip, meta, raw }) {
  const isWebSocket = header('upgrade')?.toLowerCase() === 'websocket';
  /** @type {string | undefined} */
  let setCookie;
  let isFinished = false;

  const session = await sessions.open(format.parse(header('cookie')), {
    meta: () => meta() ?? { agent: header('user-agent')?.slice(0, 256), ip: ip() },
    canSetCookie: () => !isFinished && !isWebSocket && !raw?.headersSent,
    onCookie(cookie) {
      // These headers need no trusted proxy: a forged one only restricts the sender's own cookie.
      const isProxiedHttps = /^https\b/i.test(header('x-forwarded-proto') ?? '')
        || /^[^,]*\bproto="?https\b/i.test(header('forwarded') ?? '');
      const old = setCookie;
      setCookie = format.serialize(cookie, isHttps() || isProxiedHttps);
      // A route that writes to Node's response bypasses the framework's headers.
      if (raw && !raw.headersSent) {
        raw.setHeader('set-cookie', withCookie(raw.getHeader('set-cookie'), setCookie, old));
      }
    },
  });

  return {
    session,
    /** The Set-Cookie value that the response needs, even if it is an error page. */
    setCookie: () => setCookie,
    /** Commits once, before the headers are sent. Returns nothing if there is no need to wait. */
    finish() {
      const saving = !isFinished && session.needsCommit ? session.commit() : undefined;
      isFinished = true;
      return saving?.catch((error) => {
        if (!hasCode(error, 'NOSESSION')) throw error; // changes to an ended session are dropped
      });
    },
  };
}

module.exports = { openExchange, withCookie };
