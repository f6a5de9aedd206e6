// Gives a test the request scope that Next.js's `cookies()`, `headers()`, `after()` and
// `revalidatePath()` look for. Next.js has no public API for that, so only this file knows its
// internals.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');

/**
 * @typedef {object} Scope
 * @property {'action' | 'route' | 'render'} kind
 * @property {URL} url
 * @property {import('node:http').IncomingHttpHeaders} headers
 * @property {(lines: string[]) => void} onCookies receives all Set-Cookie headers of `cookies()`
 * @property {(task: () => Promise<unknown>) => void} onAfter receives each task of `after()`
 */

/** A cache that stays empty, so that `unstable_cache` runs its function each time. */
const NO_CACHE = Object.fromEntries(['generateCacheKey', 'generateSimpleCacheKey', 'get', 'set']
  .map((name) => [name, async () => null]));

/** @param {string} path */
const internal = (path) => require(`next/dist/server/${path}`);

/** Outside its own server, Next.js creates storages that throw when they are used.
 * @param {any} storage @returns {AsyncLocalStorage<object>} */
function working(storage) {
  if (!Object.hasOwn(storage, 'run')) {
    const real = new AsyncLocalStorage();
    for (const name of /** @type {const} */ (['run', 'exit', 'getStore'])) {
      storage[name] = real[name].bind(real);
    }
  }
  return storage;
}

/** @template T @param {Scope} scope @param {() => T} work */
function runInNext({ kind, url, headers, onCookies, onAfter }, work) {
  const { workAsyncStorage } = internal('app-render/work-async-storage.external');
  const { workUnitAsyncStorage } = internal('app-render/work-unit-async-storage.external');
  const { actionAsyncStorage } = internal('app-render/action-async-storage.external');
  const request = internal('async-storage/request-store')
    .createRequestStoreForAPI({ headers }, url, { tags: [] }, onCookies);
  if (kind === 'render') request.phase = 'render';
  const after = (/** @type {unknown} */ task) => onAfter(() => run(async () => {
    request.phase = 'after';
    return typeof task === 'function' ? task() : task;
  }));
  const store = {
    route: url.pathname,
    page: `${url.pathname}/${kind === 'route' ? 'route' : 'page'}`,
    incrementalCache: NO_CACHE,
    cacheLifeProfiles: {},
    afterContext: { after },
  };
  const caller = { isAction: kind === 'action', isAppRoute: kind === 'route' };
  /** @template R @param {() => R} call @returns {R} */
  const run = (call) => working(workAsyncStorage).run(store, () => (
    working(actionAsyncStorage).run(caller, () => (
      working(workUnitAsyncStorage).run(request, call)))));
  return run(work);
}

module.exports = { runInNext };
