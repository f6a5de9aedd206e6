// One request's session, shared by proxy.ts, Server Actions, route handlers and rendering.
'use strict';
const { TOKEN_HEADER } = require('../bearer');
const { callerScope } = require('../core/scope');
const { addAtWriteHead, headersOf, makePrivate } = require('../headers');
const { beforeHeaders } = require('./responses');

/** @import { ServerResponse } from 'node:http' */
/** @import { Header } from '../headers' */
/** @import { AddedHeaders, Exchange, exchangesFor } from '../explicit/exchange' */
/** @typedef {ReturnType<typeof exchangesFor<import('../../next').RequestInfo>>} Exchanges */
/** @typedef {Awaited<ReturnType<typeof import('next/headers').cookies>>} Jar */

/**
 * Whether cookies can be set. During a render, `set` and `delete` are the same throwing function.
 * @param {Jar} jar
 */
const isWritable = (jar) => !Object.is(jar.set, jar.delete);

/**
 * Parses one of the store's Set-Cookie headers into a Next.js cookie object.
 * @param {string} line
 */
function parseCookie(line) {
  const [[name, value], ...rest] = line.split('; ').map((part) => part.split(/=(.*)/, 2));
  const set = Object.fromEntries(rest.map(([key, text]) => [key, text ?? true]));
  return {
    name, value, maxAge: set['Max-Age'] && Number(set['Max-Age']), path: set.Path,
    domain: set.Domain, httpOnly: set.HttpOnly, sameSite: set.SameSite, secure: set.Secure,
    partitioned: set.Partitioned,
  };
}

class RequestState {
  #exchanges;
  #res;
  #scope = callerScope();
  /** @type {ReturnType<Exchanges['open']> | undefined} */
  #opening;
  /**
   * Getters for the response headers to add, one for each time the session was opened.
   * @type {AddedHeaders[]}
   */
  #sources = [];
  /** Whether a Server Action may still change the session, so that rendering must reread it. */
  #precedesAction = false;
  /** How many calls of `change` are running in Server Components. */
  #renderCalls = 0;
  /** Whether the headers are being delayed while the cookie's lifetime is extended. */
  #isSending = false;
  /** Whether the application has read the session. If so, shared caches must not store the page. */
  isUsed = false;
  isInProxy = false;
  /** The request's path and query, or empty if neither Node's request nor the proxy has told it. */
  url;

  /** @param {Exchanges} exchanges @param {ServerResponse} [res] Node's response, if available */
  constructor(exchanges, res) {
    this.#exchanges = exchanges;
    this.#res = res;
    this.url = res?.req.url ?? '';
    if (res) addAtWriteHead(res, () => this.#finalHeaders(res));
  }

  /** @param {Headers} headers @param {Jar} jar @param {import('../explicit/exchange').Http} http */
  open(headers, jar, http) {
    const mustReread = this.#precedesAction && !isWritable(jar);
    if (this.#opening && !mustReread) return this.#opening;
    const res = this.#res;
    const method = res?.req.method ?? 'POST';
    const current = this.#credentials(jar, http.header('cookie'));
    this.#precedesAction = method === 'POST' && isWritable(jar);
    const opening = this.#exchanges.open({ headers, url: this.url }, {
      ...http,
      method,
      // All Server Actions of a page share its path, which is unknown without Node's request.
      form: res ? { method, url: String(res.req.url), action: http.header('next-action') } : null,
      scope: this.#scope,
      header: (name) => current.get(name) ?? http.header(name),
      canSetCookie: () => !res?.headersSent && (this.#isSending || !this.#renderCalls),
      onAdded: (added) => this.#sources.push(added),
    });
    this.#opening = opening;
    // Next.js drops the cookies of the requests that it sends to itself.
    if (headers.has('x-action-redirect') || headers.has('x-action-forwarded')) return opening;
    return opening.then(async (exchange) => {
      // A passive request extends the cookie after all if it changes the session.
      const mayExtend = exchange.isPassive || exchange.session.needsCommit;
      if (res?.headersSent || !mayExtend) return exchange;
      // Extend the cookie just before the headers are sent, so that it cannot overwrite the cookie
      // of a login made during rendering.
      if (res) beforeHeaders(res, () => this.#finish(exchange));
      else if (this.isInProxy) await exchange.session.commit();
      return exchange;
    });
  }

  /** Runs a call that may change the session, and passes its cookies to Next.js.
   * @template T @param {Jar} jar @param {() => Promise<T>} call */
  async change(jar, call) {
    const isRender = !isWritable(jar);
    if (isRender) this.#renderCalls++;
    try {
      return await call();
    } finally {
      if (isRender) this.#renderCalls--;
      // Do not use `cookies()` in proxy.ts, where it would replace the response's own cookies.
      else if (!this.isInProxy) this.#fill(jar);
    }
  }

  /**
   * Adds the session's pending headers to a response.
   * @param {import('next/server').NextResponse} response
   */
  addTo(response) {
    const added = this.#headers({ areFinal: false });
    for (const [name, value] of added) {
      if (name === 'set-cookie') response.cookies.set(parseCookie(value));
      else if (!this.#res) response.headers.set(name, value);
    }
    if (this.#res || !(added.length || this.isUsed)) return;
    // A Cache-Control header set in proxy.ts overrides the page's, so use the strictest value.
    response.headers.set('cache-control', 'no-store');
    makePrivate(response.headers);
  }

  /**
   * Sets cookies through the Next.js API, so that the target of a redirect sees them and the router
   * cache is cleared.
   * @param {Jar} jar
   */
  #fill(jar) {
    if (this.#res?.headersSent) return;
    for (const [name, value] of this.#headers({ areFinal: false })) {
      if (name === 'set-cookie') {
        jar.set(parseCookie(value));
      } else if (!this.#res) {
        const loss = name === TOKEN_HEADER ? 'a new id cannot be sent'
          : 'a login is not bound to its device';
        this.#exchanges.warn(
          `cloakroom-session: ${loss}: the request lacks the header x-cloakroom-request`);
      }
    }
  }

  /** @param {Exchange} exchange */
  async #finish(exchange) {
    if (this.#res?.destroyed) return;
    this.#isSending = true;
    await exchange.finish(() => ({}))?.catch((error) => (
      this.#exchanges.warn(`cloakroom-session: the cookie was not extended: ${error}`)));
  }

  /**
   * Returns the headers to add, keeping the last value of each.
   * @param {{areFinal: boolean}} options whether they are being sent
   */
  #headers(options) {
    const all = this.#sources.flatMap((added) => added(options));
    const keyOf = (/** @type {Header} */ [name, value]) => (
      name === 'set-cookie' ? `${name} ${value.split('=')[0]}` : name);
    return [...new Map(all.map((header) => [keyOf(header), header])).values()];
  }

  /**
   * Returns the cookies and the bearer id that the client will have, as request headers. A cookie
   * that it has sent stays in the list even if it is empty, as it can rule out a bearer request.
   * @param {Jar} jar @param {string} sent the request's Cookie header
   */
  #credentials(jar, sent = '') {
    const added = this.#headers({ areFinal: false });
    const empty = sent.split(';').filter((pair) => pair.includes('='))
      .map((pair) => ({ name: pair.split('=')[0].trim(), value: '' }));
    const ours = added.filter(([name]) => name === 'set-cookie')
      .map(([, line]) => parseCookie(line));
    const values = new Map([...empty, ...jar.getAll(), ...ours].map((each) => (
      [each.name, `${each.name}=${encodeURIComponent(each.value)}`])));
    const token = new Map(added).get(TOKEN_HEADER);
    return new Map([['cookie', [...values.values()].join('; ')],
      ['authorization', token && `Bearer ${token}`]]);
  }

  /**
   * Returns the final headers. Reuses Next.js's text for a cookie, to avoid sending it twice.
   * @param {ServerResponse} res @returns {Header[]}
   */
  #finalHeaders(res) {
    if (this.isUsed) makePrivate(headersOf(res));
    const lines = [res.getHeader('set-cookie') ?? []].flat().map(String);
    return this.#headers({ areFinal: true }).map(([name, value]) => (
      [name, lines.find((line) => line.split(';')[0] === value.split(';')[0]) ?? value]));
  }
}

module.exports = { RequestState };
