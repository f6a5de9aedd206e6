// The session of one HTTP request and its response: the part that all adapters share.
'use strict';
const { headersOf, isEventStream, isShared, isStreamed, makePrivate } = require('../headers');
const { hasCode, record } = require('../link');
const { CookieFormat } = require('./cookie');
const { Sessions } = require('./sessions');

/** @import { ServerResponse } from 'node:http' */
/** @import * as api from '../../core' */

/**
 * @typedef {object} Http
 * @property {string} method
 * @property {(name: string) => string | undefined} header of the request
 * @property {() => boolean} isHttps
 * @property {() => string | undefined} ip
 * @property {ServerResponse} [raw] Node's response, if the runtime has one
 */

/** Adds the cookie when the headers leave, so that no later hook can drop it or make it public.
 * @param {ServerResponse} raw @param {() => string} setCookie */
function addAtWriteHead(raw, setCookie) {
  const { writeHead } = raw;
  raw.writeHead = (/** @type {any[]} */ ...args) => {
    const given = typeof args.at(-1) === 'object' ? args.pop() : undefined;
    for (const [name, value] of Object.entries(record(given))) raw.setHeader(name, value);
    const lines = [raw.getHeader('set-cookie') ?? []].flat().map(String);
    raw.setHeader('set-cookie', [...lines.filter((line) => line !== setCookie()), setCookie()]);
    makePrivate(headersOf(raw));
    return writeHead.apply(raw, /** @type {any} */ (args));
  };
}

/** @template Request @param {api.AdapterOptions<Request>} options */
function exchangesFor(options) {
  const sessions = new Sessions(options);
  const { warn = console.warn } = options;
  const format = new CookieFormat(options.cookie);
  if (options.skip !== undefined && typeof options.skip !== 'function') {
    throw new TypeError('the option skip must be a function of the request');
  }

  /** @param {Request} request @param {Http} http */
  async function open(request, { method, header, isHttps, ip, raw }) {
    const isWebSocket = header('upgrade')?.toLowerCase() === 'websocket';
    const isSkipped = Boolean(options.skip && await options.skip(request));
    let setCookie = '';
    let isFinished = false;

    const session = await sessions.open(isSkipped ? '' : format.parse(header('cookie')), {
      isSkipped,
      socket: isWebSocket || isEventStream(method, header('accept')),
      meta: () => options.meta?.(request)
        ?? { agent: header('user-agent')?.slice(0, 256), ip: ip() },
      canSetCookie: () => !isFinished && !isWebSocket && !raw?.headersSent,
      onCookie(cookie) {
        // These headers need no trusted proxy: a forged one only restricts the sender's own cookie.
        const isProxiedHttps = /^https\b/i.test(header('x-forwarded-proto') ?? '')
          || /^[^,]*\bproto="?https\b/i.test(header('forwarded') ?? '');
        if (raw && !setCookie) addAtWriteHead(raw, () => setCookie);
        setCookie = format.serialize(cookie, isHttps() || isProxiedHttps);
      },
    });

    // Some libraries, such as tRPC, send the headers before they run the application's code.
    const saveLate = async () => {
      if (!session.isModified()) return;
      await session.save().catch((error) => hasCode(error, 'NOSESSION') || Promise.reject(error));
    };
    raw?.once('close', () => {
      if (!raw.headersSent || raw.chunkedEncoding === false) return;
      saveLate().catch((error) => warn(`cloakroom-session: a stream's change is lost: ${error}`));
    });

    return {
      session,
      /** Has a streamed response store the session's changes before each chunk.
       * @param {Response} response */
      savingLate: (response) => (!response.body || !isStreamed(response.headers) ? response
        : new Response(response.body.pipeThrough(new TransformStream({
          transform: (chunk, out) => saveLate().then(() => out.enqueue(chunk)), flush: saveLate,
        })), response)),
      /** The Set-Cookie value that the response needs, even if it is an error page; or ''. */
      setCookie: () => setCookie,
      /** Commits once, before the headers are sent. Returns nothing if there is no need to wait.
       * @param {() => Record<string, unknown>} headers of the response */
      finish(headers) {
        const saving = !isFinished && session.needsCommit
          ? session.commit({ extendCookie: !isShared(headers()) }) : undefined;
        isFinished = true;
        return saving?.catch((error) => {
          if (!hasCode(error, 'NOSESSION')) throw error; // changes to an ended session are dropped
        });
      },
    };
  }

  return { sessions: /** @type {Sessions & api.Sessions} */ (sessions), open, warn };
}

module.exports = { exchangesFor };
