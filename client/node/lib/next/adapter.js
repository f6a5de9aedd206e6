// The adapter for the Next.js App Router. next.d.ts documents its API.
'use strict';
const { io } = require('next/cache');
const requestApi = require('next/headers');
const { NextResponse } = require('next/server');
const { lazyClient } = require('../clients');
const { dropIfEnded } = require('../explicit/draft');
const { exchangesFor } = require('../explicit/exchange');
const { responseFor } = require('../explicit/fetch');
const { isRefusedLogin } = require('../link');
const { singleton } = require('../singleton');
const { trackResponses } = require('./responses');
const { RequestState } = require('./request-state');

/** @import * as api from '../../next' */

/**
 * Next.js bundles this package separately for proxy.ts, pages and routes, and loads it again at
 * each hot reload. All copies use the classes of the first, so that they can share a session.
 * @type {{exchangesFor: typeof exchangesFor, responseOf: ReturnType<typeof trackResponses>,
 *   states: Record<string, WeakMap<object, RequestState>>}}
 */
const shared = singleton(globalThis, 'cloakroom-session/next', () => (
  { exchangesFor, responseOf: trackResponses(), states: {} }));

// The Next.js build fills in these variables from next.config.
const BASE_PATH = process.env.__NEXT_ROUTER_BASEPATH ?? '';
const HAS_TRAILING_SLASH = Boolean(process.env.__NEXT_TRAILING_SLASH);

/** @param {{headers: Headers, method?: string, url?: string}} request
 * @returns {import('../explicit/exchange').Http} */
const httpOf = ({ headers, method = '', url = BASE_PATH }) => ({
  method,
  url,
  mount: () => BASE_PATH,
  header: (name) => headers.get(name) ?? undefined,
  // Next.js sets X-Forwarded-Proto and X-Forwarded-For, unless a reverse proxy has.
  isHttps: () => false,
  ip: () => headers.get('x-forwarded-for')?.split(',').at(-1)?.trim(),
});

/** Stores the changes, or drops them if the session has ended.
 * @param {import('../../core').Session} session */
async function save(session) {
  if (!session.needsCommit) return;
  await session.save().catch(dropIfEnded);
}

/**
 * Rethrows an error. A refused login gets the digest of Next.js's `forbidden()`, which gives status
 * 403 unless the application catches the error.
 * @param {unknown} error @param {any} res Node's response, if it is known @returns {never}
 */
function forbidIfRefused(error, res) {
  if (!isRefusedLogin(error)) throw error;
  if (res) {
    // Without JavaScript, Next.js answers every such digest of a server action with 404.
    const writeHead = res.writeHead.bind(res);
    res.writeHead = (/** @type {number} */ status, /** @type {unknown[]} */ ...rest) => (
      writeHead(status === 404 ? 403 : status, ...rest));
  }
  throw Object.assign(error, { digest: 'NEXT_HTTP_ERROR_FALLBACK;403' });
}

/** @param {api.Options} options @param {typeof requestApi} next @returns {api.Adapter} */
function cloakroom({ client, ...options }, next = requestApi) {
  if ('skip' in options) {
    throw new TypeError('the adapter for Next.js has no option skip: use the matcher of proxy.ts');
  }
  const settings = options.bindToDevice === true ? {} : options.bindToDevice;
  if (HAS_TRAILING_SLASH && settings && typeof settings === 'object') {
    // With `trailingSlash`, Next.js redirects paths without a file extension before proxy.ts runs,
    // so the device endpoint needs an extension.
    options.bindToDevice = { path: '/.cloakroom/device.json', ...settings };
  }
  const exchanges = shared.exchangesFor({
    ...options, client: lazyClient(client, options.namespace),
  });
  const key = JSON.stringify(options);
  shared.states[key] ??= new WeakMap();
  const states = shared.states[key];

  async function currentRequest() {
    // Reading the headers makes Next.js stop prerendering, and throw in a shared cache function.
    const [headers, jar] = await Promise.all([next.headers(), next.cookies(), io()]);
    const res = shared.responseOf(headers);
    const state = states.get(res ?? headers) ?? new RequestState(exchanges, res);
    // Also key the request's state by its headers, because Next.js's `after()` has no response.
    states.set(res ?? headers, state).set(headers, state);
    return { state, jar, res, open: () => state.open(headers, jar, httpOf({ headers })) };
  }

  /** @type {api.Adapter['getSession']} */
  async function getSession() {
    const { state, open } = await currentRequest();
    state.isUsed = true;
    const { session } = await open();
    const { user, impersonator, data, wrongDevice } = session;
    const json = JSON.stringify({ user, impersonator, data, wrongDevice });
    return JSON.parse(json, (_, value) => Object.freeze(value));
  }

  /** @type {api.Adapter['withSession']} */
  async function withSession(action) {
    if (typeof action !== 'function') {
      throw new TypeError('withSession needs a function of the session');
    }
    const { state, jar, res, open } = await currentRequest();
    state.isUsed = true;
    const exchange = await open();
    const { session } = exchange;
    return state.change(jar, async () => {
      let result;
      try {
        result = await exchange.run(() => action(session));
      } catch (thrown) {
        if (responseFor(thrown)) await save(session);
        else if (session.id) await save(session).catch(() => {});
        throw thrown;
      }
      await save(session);
      return result;
    }).catch((error) => forbidIfRefused(error, res));
  }

  /** @type {api.Adapter['createProxy']} */
  function createProxy(handler = () => {}) {
    if (typeof handler !== 'function') {
      throw new TypeError('proxy.ts must export createProxy() or createProxy(handler)');
    }
    return async (request, event) => {
      const answer = await exchanges.binding?.answer(httpOf(request));
      if (answer) return new Response(answer.body, answer);
      const { state, res, open } = await currentRequest();
      state.isInProxy = true;
      state.url ||= request.url.replace(/^\w+:\/\/[^/]*/, '');
      try {
        // Open the session here, so that static pages also extend the cookie. A read error is only
        // reported to code that uses the session.
        if (request.method === 'GET' && !res?.req.headers['next-router-prefetch']) {
          await open().catch(() => {});
        }
        const returned = await handler(request, event);
        const given = returned ?? NextResponse.next();
        const response = new NextResponse(given.body, given);
        state.addTo(response);
        return response;
      } finally {
        state.isInProxy = false;
      }
    };
  }

  return { createProxy, getSession, sessions: exchanges.sessions, withSession };
}

module.exports = { cloakroom };
