// The Logins page: when a namespace's live sessions logged in, and from which addresses and agents.

import { loading, namespacePage, persist } from './loading.js';
import { pageAddress, sessionsAddress } from './names.js';
import { allowed, named, serverTime, summarize } from './store.js';
import {
  card, count, failure, form, go, h, make, namespaceField, number, percentBar, table, update,
} from './view.js';

/** @typedef {import('./store.js').Fields} Fields */

const MINUTE_MS = 60_000;
/**
 * The periods whose logins can be ranked, each with its name and length.
 * @type {Record<string, [string, number]>}
 */
const PERIODS = {
  hour: ['Last hour', 60 * MINUTE_MS], day: ['Last day', 24 * 60 * MINUTE_MS],
  all: ['All sessions', Infinity],
};

/** @param {number} ms a unix time */
const clockTime = ms =>
  new Date(ms).toLocaleTimeString([], { timeStyle: 'short', hourCycle: 'h23' });

/**
 * A bar chart in which each bar leads to its sessions.
 * @param {string} ns @param {string} title @param {Fields} steps
 */
function chart(ns, title, { total, start, step, logins }) {
  const peak = Math.max(...logins);
  /** The last step also has the logins during the scan. @param {number} i */
  const address = i => sessionsAddress(ns, { since: String(start + i * step),
    before: i + 1 < logins.length ? String(start + (i + 1) * step) : '' });
  /** @param {number} i */
  const words = i => `${count(logins[i], 'login')} from ${clockTime(start + i * step)} to `
    + clockTime(start + (i + 1) * step);
  /** @param {number} value @param {number} i */
  const bar = (value, i) => value === 0 ? h('span')
    : make('a', { href: address(i), title: words(i), 'aria-label': words(i) },
      make('svg', { viewBox: '0 0 1 100', preserveAspectRatio: 'none' },
        make('path', { d: `M0 100V${100 - Math.max(2, 100 * value / peak)}H1V100` })));
  const busiest = logins.lastIndexOf(peak);
  return h('figure.chart.logins',
    h('figcaption', h('span', h('small', title), h('strong', number(total))),
      peak > 0 && h('small', 'Peak: ', make('a', { href: address(busiest) }, words(busiest)))),
    h('div.bars', ...logins.map(bar)),
    h('div.axis', h('small', clockTime(start)),
      h('small', clockTime(start + step * logins.length / 2)), h('small', 'now')));
}

/**
 * @param {string} title @param {string} head @param {string} meta where the keys come from
 * @param {any[][]} rows @param {(row: Fields) => Node} link
 */
function ranking(title, head, meta, rows, link) {
  const all = rows.map(named);
  return card(title, null, all.length === 0 ? h('p.empty', `No session has the meta “${meta}”.`)
    : table([head, 'Users', 'Sessions'], all.map(row => [
      h('span', link(row), make('progress', { value: row.users, max: all[0].users,
        'aria-label': 'Users, compared with the first row' })),
      h('b', number(row.users)), number(row.sessions)])));
}

/** @param {string} ns @param {string} period @param {Fields} report */
function summary(ns, period, report) {
  const since = report.since > 0 ? String(report.since) : '';
  /** @param {Fields} row */
  const addressLink = ({ address }) =>
    make('a', { href: sessionsAddress(ns, { ip: address, since }) }, address);
  /** @param {Fields} row */
  const agentLink = ({ agent, device }) =>
    make('a', { href: sessionsAddress(ns, { meta: `agent=${agent}`, since }), title: agent },
      h('bdi', device), agent !== device && h('small', h('bdi', agent)));
  return h('div.stack',
    card('When the live sessions logged in', null, h('div.halves',
      chart(ns, 'Last hour', named(report.last_hour)),
      chart(ns, 'Last day', named(report.last_day)))),
    h('div.person', h('ul.chips', ...Object.entries(PERIODS).map(([key, [name]]) =>
      h('li', make('a', { href: pageAddress('logins', ns, key),
        'aria-current': String(key === period) }, name)))),
    h('small', `${count(report.sessions, 'session')}. Click a bar or a row to see or end some.`)),
    ...report.caveats.map((/** @type {string} */ text) => h('p.notice', text)),
    report.sessions === 0 ? h('p.card.empty', 'No live session logged in during this period.')
      : h('div.halves.rankings',
        ranking('Addresses with the most users', 'Address', 'ip', report.addresses, addressLink),
        ranking('Agents with the most users', 'Agent', 'agent', report.agents, agentLink)));
}

/**
 * Shows the progress of the scan in `place`, and returns the result. It stops if the page is left.
 * @param {Element} place @param {string} ns @param {string} period
 */
async function scan(place, ns, period) {
  const now = Math.floor(await persist(place, serverTime) ?? Date.now());
  // The filter of the Sessions page has whole minutes.
  const since = Math.max(0, now - now % MINUTE_MS + MINUTE_MS - PERIODS[period][1]);
  const words = [String(Math.random()), ns, String(now), String(since)];
  while (place.isConnected) {
    const reply = await persist(place, async () => allowed(await summarize(words)));
    if (Array.isArray(reply)) return summary(ns, period, named(reply));
    if (reply === undefined) {
      return h('p.card.empty', 'This account has no access to this namespace.');
    }
    update(place, h('div', h('div.card', percentBar('Counting…', reply / 1000))));
  }
  return '';
}

/** @param {string[]} words the namespace, and a key of PERIODS */
export function loginsPage([wanted, key]) {
  const period = Object.hasOwn(PERIODS, key) ? key : 'day';
  /** @param {string} ns @param {string[]} names */
  const countForm = (ns, names) => form('form.card.search.short',
    values => go(pageAddress('logins', values.ns, period)), namespaceField(ns, names),
    h('button.solid', 'Count'));
  return namespacePage(wanted, countForm, ns => {
    if (!ns) return h('p.empty', 'Enter a namespace to see its logins.');
    const place = h('div', loading());
    scan(place, ns, period).catch(error => failure(error, 'The logins cannot be counted. '))
      .then(result => place.replaceChildren(result));
    return place;
  });
}
