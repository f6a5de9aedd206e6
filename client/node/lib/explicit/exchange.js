// The session handling for one HTTP request and response, shared by all framework adapters.
'use strict';
const { TOKEN_HEADER } = require('../bearer');
const { CookieFormat } = require('../cookie');
const { newScope, runIn, runningScope, scopeOf } = require('../core/scope');
const { Binding, guestNameOf } = require('../device');
const { addAtWriteHead, isEventStream, isShared, isStreamed } = require('../headers');
const { unless } = require('../link');
const { onClose } = require('../listeners');
const { Sessions } = require('./sessions');

/** @import * as api from '../../core' */

/**
 * @typedef {object} Connection
 * @property {() => boolean} isHttps
 * @property {() => string | undefined} ip
 * @property {import('node:http').ServerResponse} [raw] Node's response, if the runtime has one
 * @property {import('../core/scope').Scope} [scope] the request context, if it already exists
 * @property {api.OpenOptions['form'] | null} [form] if the method and URL do not identify it
 * @property {() => boolean} [canSetCookie]
 * @property {(added: () => import('../headers').Header[]) => void} [onAdded] receives a getter for
 *   the response headers to add. It is called before the session is read, because the read can
 *   fail.
 */
/** @typedef {import('../device').Http & Connection} Http */

/** @template Request @param {api.AdapterOptions<Request>} options */
function exchangesFor(options) {
  const sessions = new Sessions(options, true);
  const { warn = console.warn } = options;
  const format = new CookieFormat(options.cookie);
  const guestFormat = new CookieFormat({ ...options.cookie, name: guestNameOf(format.name) });
  sessions.cookieName = format.name;
  const binding = options.bindToDevice ? new Binding(options, options.cookie) : undefined;
  if (options.skip !== undefined && typeof options.skip !== 'function') {
    throw new TypeError('the option skip must be a function of the request');
  }

  /** @param {Request} request @param {Http} http */
  async function open(request, http) {
    const { method, url, header, isHttps, ip, raw, form = { method, url } } = http;
    const scope = http.scope ?? (raw?.req ? scopeOf(raw.req, raw) : runningScope() ?? newScope());
    const device = binding?.begin(http);
    const isWebSocket = header('upgrade')?.toLowerCase() === 'websocket';
    const isSkipped = Boolean(options.skip && await options.skip(request));
    let setCookie = '';
    let isFinished = false;
    /** @type {api.Session | undefined} */
    let opened = undefined;
    /**
     * Returns the headers that the response needs, even if it is an error page.
     * @returns {import('../headers').Header[]}
     */
    const added = (areFinal = true) => {
      if (opened?.isBearer) {
        const token = opened.bearerHeaders[TOKEN_HEADER];
        return token ? [[TOKEN_HEADER, token]] : [];
      }
      const headers = device && !isWebSocket ? device.headers(areFinal) : [];
      return setCookie ? [['set-cookie', setCookie], ...headers] : headers;
    };
    if (raw) addAtWriteHead(raw, added);
    http.onAdded?.(added);

    // An empty value stands for a guest cookie, which can also tell a browser from a bearer client.
    const cookies = header('cookie');
    const value = format.parse(cookies) ?? (guestFormat.parse(cookies) === undefined ? null : '');
    const session = opened = await sessions.open(isSkipped ? '' : value, {
      header,
      isSkipped,
      device,
      scope,
      form: form ?? undefined,
      deviceCookie: device?.cookie,
      socket: isWebSocket || isEventStream(method, header('accept')),
      meta: () => options.meta?.(request)
        ?? { agent: header('user-agent')?.slice(0, 256), ip: ip() },
      canSetCookie: () => !isFinished && !isWebSocket && !raw?.headersSent
        && (http.canSetCookie?.() ?? true),
      onCookie(cookie) {
        // Forwarding headers are safe to trust here: forging one can only add the Secure attribute
        // to the sender's own cookie.
        const isProxiedHttps = /^https\b/i.test(header('x-forwarded-proto') ?? '')
          || /^[^,]*\bproto="?https\b/i.test(header('forwarded') ?? '');
        setCookie = (device?.isGuest ? guestFormat : format)
          .serialize(cookie, isHttps() || isProxiedHttps);
      },
    });

    // Some libraries, such as tRPC, send the headers before they run the application's code.
    const saveLate = async () => {
      if (!session.isModified()) return;
      await session.save().catch(unless('NOSESSION'));
    };
    if (raw) {
      onClose(raw, () => {
        if (!raw.headersSent || raw.chunkedEncoding === false) return;
        saveLate().catch((error) => warn(`cloakroom-session: save after stream failed: ${error}`));
      });
    }

    return {
      session,
      /** Runs the application's part of the request. @template T @param {() => T} work */
      run: (work) => runIn(scope, work),
      /**
       * Wraps a streamed response so that session changes are saved before each chunk.
       * @param {Response} response
       */
      savingLate: (response) => (!response.body || !isStreamed(response.headers) ? response
        : new Response(response.body.pipeThrough(new TransformStream({
          transform: (chunk, out) => saveLate().then(() => out.enqueue(chunk)), flush: saveLate,
        })), response)),
      added,
      setsCookie: () => setCookie !== '' || (session.isBearer && added().length > 0),
      /**
       * Commits the session once, before the headers are sent. Returns a promise only if it writes.
       * @param {() => Record<string, unknown>} [headers] returns the response headers. Without it,
       *   the cookie is not extended, because the response may not carry it.
       */
      finish(headers) {
        const saving = !isFinished && session.needsCommit
          ? session.commit({ extendCookie: headers ? !isShared(headers()) : false }) : undefined;
        isFinished = true;
        return saving?.catch(unless('NOSESSION')); // Drop the changes if the session has ended.
      },
    };
  }

  return { sessions: /** @type {Sessions & api.Sessions} */ (sessions), binding, open, warn };
}

module.exports = { exchangesFor };
