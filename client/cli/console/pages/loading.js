// Loads a page's content from the store. A failed or slow request is shown as such, and never as an
// empty result.

import { isTransient, namespaces } from './store.js';
import { failure, h, make, pause, update } from './view.js';

/** @typedef {import('./view.js').Child} Child */
/** @typedef {() => Child | Promise<Child>} Load */

const RETRY_MS = 1000;
const SLOW_LOAD_MS = 2000;
const STALE_MS = 1000;

export const loading = () => h('p.empty', 'Loading…');

/**
 * Repeats `load` while the store is unreachable, and says so in `notice`. Throws other errors, and
 * the last one once the result is no longer wanted.
 * @template T @param {Element} notice @param {() => T | Promise<T>} load @returns {Promise<T>}
 */
export async function persist(notice, load, isWanted = () => notice.isConnected) {
  const slow = setTimeout(() => update(notice, h('div', make('p.notice.warn', { role: 'status' },
    'Loading… The store has not answered yet, and may be unreachable.'))), SLOW_LOAD_MS);
  for (;;) {
    try {
      return await load();
    } catch (error) {
      if (!(error instanceof Error && isTransient(error))) throw error;
      clearTimeout(slow);
      update(notice, h('div', failure(error, 'Unreachable. This page keeps trying. ')));
      await pause(RETRY_MS);
      if (!isWanted()) throw error;
    } finally {
      clearTimeout(slow);
    }
  }
}

/** A placeholder that is filled with the result of `load`. @param {Load} load */
export function later(load) {
  const place = h('div', loading());
  persist(place, load).catch(failure).then(node => place.replaceChildren(...node ? [node] : []));
  return place;
}

/**
 * An element that is redrawn periodically while it is on the page. When that fails or is slow, its
 * last content is marked as stale.
 * @param {number} pauseMs @param {() => Promise<Child[]>} draw
 */
export function live(pauseMs, draw) {
  const [trouble, content] = [h('div'), h('div', loading())];
  /** @param {unknown} error @param {string} cause */
  function markStale(error, cause) {
    update(trouble, h('div', failure(error, `Not up to date. ${cause}`)));
    content.classList.add('stale');
  }
  (async () => {
    do {
      const slow = setTimeout(() => trouble.hasChildNodes()
        || markStale(null, 'The store has not answered yet, and may be unreachable.'), STALE_MS);
      try {
        update(content, h('div.stack', ...await draw()));
        trouble.replaceChildren();
      } catch (error) {
        markStale(error, error instanceof Error && isTransient(error) ? 'Unreachable. ' : '');
      }
      clearTimeout(slow);
      await pause(pauseMs);
    } while (content.isConnected);
  })();
  return h('div.stack', trouble, content);
}

/**
 * A form and its result, for one namespace: `wanted`, or else the tab's last, or else the first.
 * The form does not wait for the list of namespaces, which needs all shards.
 * @param {string | undefined} wanted @param {(ns: string, names: string[]) => Element} drawForm
 * @param {(ns: string) => Child | Promise<Child>} drawResult gets '' if there is no namespace
 */
export function namespacePage(wanted, drawForm, drawResult) {
  const known = wanted || sessionStorage.namespace || '';
  let isInUse = false;
  const place = make('div', { focusin: () => { isInUse = true; } });
  const show = (/** @type {string[]} */ names) =>
    isInUse || place.replaceChildren(drawForm(known || (names[0] ?? ''), names));
  const early = setTimeout(() => show([]), STALE_MS);
  /** @type {Promise<string[]> | undefined} */
  let pending;
  const names = () => pending ??= namespaces().finally(() => { pending = undefined; });
  persist(h('div'), names, () => place.isConnected).catch(() => []).then(all => {
    clearTimeout(early);
    show(all);
  });
  return h('div.stack', place, later(async () => drawResult(known || ((await names())[0] ?? ''))));
}
