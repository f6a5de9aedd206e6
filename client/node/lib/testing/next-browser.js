// Calls the actions, route handlers and pages of Next.js as a browser's requests would, without a
// build. testing.d.ts documents it.
'use strict';
const { AsyncResource } = require('node:async_hooks');
const { channel } = require('node:diagnostics_channel');
const { IncomingMessage, ServerResponse } = require('node:http');
const { Socket } = require('node:net');
const { responseFor } = require('../explicit/fetch');
const { advancedNow } = require('../test-clock');
const { runInNext } = require('./next-scope');

/** @import * as api from '../../testing' */

const ORIGIN = 'http://localhost';

/** Creates Node's response for a request, and announces it to the adapter as node:http does.
 * @param {string} method @param {URL} url @param {Headers} headers */
function begin(method, url, headers) {
  const request = Object.assign(new IncomingMessage(new Socket()),
    { method, url: url.pathname + url.search, headers: Object.fromEntries(headers) });
  const response = new ServerResponse(request);
  // The adapter may delay the headers while it extends the cookie.
  const sent = new Promise((resolve) => {
    const { writeHead } = response;
    response.writeHead = (/** @type {any[]} */ ...args) => {
      resolve(undefined);
      return writeHead.apply(response, /** @type {any} */ (args));
    };
  });
  channel('http.server.request.start').publish({ request, response, socket: request.socket });
  return { response, sent };
}

class NextBrowser {
  /** @type {Map<string, {value: string, end: number}>} */
  #cookies = new Map();
  #requestHeaders;
  headers = new Headers();

  /** @param {api.NextBrowserOptions} [options] */
  constructor({ cookie = '', headers, ...others } = {}) {
    if (Object.keys(others).length || typeof cookie !== 'string') {
      throw new TypeError('NextBrowser takes { cookie, headers }, where cookie is a string');
    }
    this.#requestHeaders = new Headers(headers);
    for (const pair of cookie.split(';')) this.#keep(pair.trim());
  }

  get cookie() {
    return [...this.#cookies].filter(([, { value, end }]) => value && end > advancedNow())
      .map(([name, { value }]) => `${name}=${value}`).join('; ');
  }

  /** @param {Function} action @param {...unknown} args */
  action(action, ...args) {
    return this.#send('action', action, () => action(...args), '/', { method: 'POST' });
  }

  /** @param {Function} component @param {object} props */
  render(component, props = {}) {
    return this.#send('render', component, () => component(props), '/', {});
  }

  /** @param {Function} handler @param {string} path @param {api.RouteInit} init */
  async route(handler, path = '/', { params = {}, ...init } = {}) {
    const response = await this.#send('route', handler, async (url, res) => {
      const { NextRequest } = require('next/server');
      const request = new NextRequest(url, /** @type {any} */ ({
        duplex: 'half', ...init, headers: res.req.headers }));
      let given;
      try {
        given = await handler(request, { params: Promise.resolve(params) });
      } catch (thrown) {
        given = responseFor(thrown);
        if (!given) throw thrown;
      }
      if (!(given instanceof Response)) throw new TypeError('the handler has returned no Response');
      for (const [name, value] of given.headers) res.appendHeader(name, value);
      return given;
    }, path, init);
    const { status, statusText } = response;
    return new Response(response.body, { status, statusText, headers: this.headers });
  }

  /**
   * @param {import('./next-scope').Scope['kind']} kind @param {unknown} target
   * @param {(url: URL, res: any) => any} call @param {string} path @param {RequestInit} init
   */
  async #send(kind, target, call, path, { method = 'GET', headers: more }) {
    if (typeof target !== 'function') throw new TypeError(`${kind} needs the function to call`);
    const url = new URL(path, ORIGIN);
    const headers = new Headers([...new Map([
      ['host', url.host], ['x-forwarded-proto', url.protocol.slice(0, -1)],
      ...this.cookie ? [/** @type {const} */ (['cookie', this.cookie])] : [],
      ...this.#requestHeaders, ...new Headers(more),
    ])]);
    // Use a separate async scope, or the rest of the test would count as this request.
    return new AsyncResource('NextBrowser').runInAsyncScope(async () => {
      const { response, sent } = begin(method.toUpperCase(), url, headers);
      /** @type {(() => Promise<unknown>)[]} */
      const tasks = [];
      /** @type {string[]} */
      let lines = [];
      try {
        return await runInNext({
          kind, url, headers: response.req.headers,
          onCookies: (all) => { lines = all; }, onAfter: (task) => tasks.push(task),
        }, () => call(url, response));
      } finally {
        response.setHeader('set-cookie', [lines, response.getHeader('set-cookie') ?? []].flat()
          .map(String)).end();
        await sent;
        this.#receive(response);
        response.emit('close');
        for (const task of tasks) await task();
      }
    });
  }

  /** @param {ServerResponse} response */
  #receive(response) {
    this.headers = new Headers();
    for (const [name, values] of Object.entries(response.getHeaders())) {
      for (const value of [values].flat().map(String)) {
        this.headers.append(name, value);
        if (name === 'set-cookie') this.#keep(value);
      }
    }
  }

  /** @param {string} line a Set-Cookie header */
  #keep(line) {
    const [name, value] = line.split(';')[0].split(/=(.*)/, 2);
    const maxAge = /; *max-age=(-?\d+)/i.exec(line)?.[1];
    const expires = /; *expires=([^;]+)/i.exec(line)?.[1];
    let leftMs = Infinity;
    if (maxAge) leftMs = Number(maxAge) * 1000;
    else if (expires) leftMs = Date.parse(expires) - Date.now();
    this.#cookies.set(name, { value, end: advancedNow() + leftMs });
  }
}

module.exports = { NextBrowser };
