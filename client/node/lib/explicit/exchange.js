// The session handling for one HTTP request and response, shared by all framework adapters.
'use strict';
const { TOKEN_HEADER } = require('../bearer');
const { CookieFormat } = require('../cookie');
const { newScope, runIn, runningScope, scopeOf } = require('../core/scope');
const { Binding, guestNameOf } = require('../device');
const { addAtWriteHead, isEventStream, isShared, isStreamed } = require('../headers');
const { onClose } = require('../listeners');
const { dropIfEnded } = require('./draft');
const { PublicSessions } = require('./sessions');

/** @import * as api from '../../core' */
/** @import { Scope } from '../core/scope' */
/** @import { Device } from '../device-state' */
/** @import { Header } from '../headers' */
/** @typedef {(options?: {areFinal?: boolean}) => Header[]} AddedHeaders */

/**
 * @typedef {object} Connection
 * @property {() => boolean} isHttps
 * @property {() => string | undefined} ip
 * @property {import('node:http').ServerResponse} [raw] Node's response, if the runtime has one
 * @property {Scope} [scope] the request context, if it already exists
 * @property {api.OpenOptions['form'] | null} [form] if the method and URL do not identify it
 * @property {() => boolean} [canSetCookie]
 * @property {boolean} [isPassive] whether the framework's route is marked as passive
 * @property {(added: AddedHeaders) => void} [onAdded] receives a getter for the response headers to
 *   add. It is called before the session is read, because the read can fail.
 */
/** @typedef {import('../device').Http & Connection} Http */

/** @param {Http} http @returns {Scope} */
function scopeFor({ scope, raw }) {
  if (scope) return scope;
  if (raw?.req) return scopeOf(raw.req, raw);
  return runningScope() ?? newScope();
}

/**
 * Forwarding headers are safe to trust here: forging one can only add the Secure attribute to the
 * sender's own cookie.
 * @param {Http} http
 */
const isHttpsInBrowser = ({ header, isHttps }) => isHttps()
  || /^https\b/i.test(header('x-forwarded-proto') ?? '')
  || /^[^,]*\bproto="?https\b/i.test(header('forwarded') ?? '');

class Exchange {
  #http;
  /** The Set-Cookie header for the session, if the browser needs one. */
  #setCookie = '';
  #isFinished = false;
  isPassive = false;
  /** The session, once it has been read. @type {api.Session} */
  session = /** @type {any} */ (undefined);

  /** @param {Http} http @param {Scope} scope @param {Device | undefined} device */
  constructor(http, scope, device) {
    this.#http = http;
    this.scope = scope;
    this.device = device;
    this.isWebSocket = http.header('upgrade')?.toLowerCase() === 'websocket';
  }

  canSetCookie() {
    if (this.#isFinished || this.isWebSocket || this.#http.raw?.headersSent) return false;
    return this.#http.canSetCookie?.() ?? true;
  }

  /** @param {CookieFormat} format @param {api.Cookie} cookie */
  setCookie(format, cookie) {
    this.#setCookie = format.serialize(cookie, isHttpsInBrowser(this.#http));
  }

  /** Whether the response must carry a new session id, or delete one. */
  get setsCookie() {
    return this.#setCookie !== '' || (this.session.isBearer && this.added().length > 0);
  }

  /**
   * Returns the headers that the response needs, even if it is an error page.
   * @type {AddedHeaders}
   */
  added = (options) => {
    if (this.session?.isBearer) {
      const token = this.session.bearerHeaders[TOKEN_HEADER];
      return token ? [[TOKEN_HEADER, token]] : [];
    }
    /** @type {Header[]} */
    const headers = this.#setCookie ? [['set-cookie', this.#setCookie]] : [];
    if (this.device && !this.isWebSocket) headers.push(...this.device.headers(options));
    return headers;
  };

  /** Runs the application's part of the request. @template T @param {() => T} work */
  run(work) {
    return runIn(this.scope, work);
  }

  /**
   * Commits the session once, before the headers are sent. Returns a promise only if it writes.
   * @param {() => Record<string, unknown>} [headers] returns the response headers. Without it, the
   *   cookie is not extended, because the response may not carry it.
   */
  finish(headers) {
    let saving;
    if (!this.#isFinished && this.session.needsCommit) {
      const extendCookie = headers !== undefined && !isShared(headers());
      saving = this.session.commit({ extendCookie });
    }
    this.#isFinished = true;
    return saving?.catch(dropIfEnded);
  }

  /** Some libraries, such as tRPC, send the headers before they run the application's code. */
  async saveLate() {
    if (!this.session.isModified()) return;
    await this.session.save().catch(dropIfEnded);
  }

  /**
   * Wraps a streamed response so that session changes are saved before each chunk.
   * @param {Response} response
   */
  savingLate(response) {
    if (!response.body || !isStreamed(response.headers)) return response;
    const saving = new TransformStream({
      transform: (chunk, out) => this.saveLate().then(() => out.enqueue(chunk)),
      flush: () => this.saveLate(),
    });
    return new Response(response.body.pipeThrough(saving), response);
  }
}

/** @template Request @param {api.AdapterOptions<Request>} options */
function exchangesFor(options) {
  const sessions = new PublicSessions(options, { hasAdapter: true });
  const { warn = console.warn } = options;
  const format = new CookieFormat(options.cookie);
  const guestFormat = new CookieFormat({ ...options.cookie, name: guestNameOf(format.name) });
  sessions.cookieName = format.name;
  const binding = options.bindToDevice ? new Binding(options, options.cookie) : undefined;
  for (const name of /** @type {const} */ (['skip', 'passive'])) {
    if (options[name] !== undefined && typeof options[name] !== 'function') {
      throw new TypeError(`the option ${name} must be a function of the request`);
    }
  }

  /**
   * Returns the session cookie's value. An empty value stands for a guest cookie, which can also
   * tell a browser from a bearer client.
   * @param {string | undefined} cookies the Cookie header
   */
  function cookieIn(cookies) {
    const value = format.parse(cookies);
    if (value !== undefined) return value;
    return guestFormat.parse(cookies) === undefined ? null : '';
  }

  /** @param {Exchange} exchange @param {import('node:http').ServerResponse} raw */
  function saveWhenStreamEnds(exchange, raw) {
    onClose(raw, () => {
      if (!raw.headersSent || raw.chunkedEncoding === false) return;
      exchange.saveLate().catch((error) => (
        warn(`cloakroom-session: save after stream failed: ${error}`)));
    });
  }

  /** @param {Request} request @param {Http} http */
  async function open(request, http) {
    const { method, url, header, ip, raw, form = { method, url } } = http;
    const scope = scopeFor(http);
    const device = binding?.begin(http);
    const exchange = new Exchange(http, scope, device);
    let isSkipped = false;
    if (options.skip) isSkipped = Boolean(await options.skip(request));
    if (typeof http.isPassive === 'function') {
      throw new TypeError("a route's passive must be true or false: only the store's option takes "
        + 'a function');
    }
    if (http.isPassive) exchange.isPassive = true;
    else if (options.passive) exchange.isPassive = Boolean(await options.passive(request));
    if (raw) addAtWriteHead(raw, exchange.added);
    http.onAdded?.(exchange.added);
    exchange.session = await sessions.open(isSkipped ? '' : cookieIn(header('cookie')), {
      header,
      isSkipped,
      passive: exchange.isPassive,
      device,
      scope,
      form: form ?? undefined,
      deviceCookie: device?.cookie,
      socket: exchange.isWebSocket || isEventStream(method, header('accept')),
      meta: () => options.meta?.(request)
        ?? { agent: header('user-agent')?.slice(0, 256), ip: ip() },
      canSetCookie: () => exchange.canSetCookie(),
      onCookie: (cookie) => exchange.setCookie(device?.isGuest ? guestFormat : format, cookie),
    });
    if (raw) saveWhenStreamEnds(exchange, raw);
    return exchange;
  }

  return { sessions: /** @type {PublicSessions & api.Sessions} */ (sessions), binding, open, warn };
}

module.exports = { Exchange, exchangesFor };
