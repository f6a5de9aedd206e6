// The user lists: all user records, users with a label, logged-in users and blocked users.

import { persist } from './loading.js';
import {
  LAST, NAME_FIELDS, ONLY_NAMES, addressOf, fieldsOf, firstLabel, folded, fullName,
  hasText, labelOf,
} from './names.js';
import { mayIn } from './rights.js';
import { CURSOR_END, allowed, ask, atServerTime, attempt, isDenied, named, read } from './store.js';
import { h, make, moment, table } from './view.js';

/** @typedef {import('./paged_list.js').Source} Source */
/** @typedef {import('./paged_list.js').Row} Row a user id followed by the other cells */

const MATCHES_MAX = 8;
const PATTERN_BYTES_MAX = 1024;
const SAMPLE_USERS = 1000;
const LABEL_PAGE_SESSIONS = '5000';
const UNKNOWN = 'Unknown';
/** @type {Record<string, string>} */
const TONES = { Blocked: 'bad', 'Logged in': 'good', 'Logged out': '', [UNKNOWN]: 'warn' };

/** @param {string} [status] */
const badge = status => status && h(`span.badge.${TONES[status]}`, status);

/**
 * Builds the MATCH options of a search. USER.SCAN cannot match every spelling of the name fields,
 * so the spellings found in a sample of users get priority. If even those are too many, or the
 * text is too long, returns no options, and the browser does the filtering.
 * @param {string} ns @param {string} text
 */
async function matchOptions(ns, text) {
  const sample = [];
  let [cursor, stepsLeft] = ['0', 100];
  do {
    const page = await read('USER.SCAN', ns, 'CURSOR', cursor, 'COUNT', '500', ...ONLY_NAMES);
    if (!page) break;
    cursor = page[0];
    sample.push(...page[1]);
  } while (cursor !== '0' && sample.length < SAMPLE_USERS && --stepsLeft > 0);
  const used = ['email', 'username', ...sample.flatMap(user => Object.keys(fieldsOf(user)))];
  if (new Set(used).size > MATCHES_MAX) return [];
  const names = [...new Set([...used, ...NAME_FIELDS])].slice(0, MATCHES_MAX);
  const whole = text.normalize('NFKC').replace(/[*?[\\]/g, '\\$&');
  if (new Blob([`*${whole}*`]).size > PATTERN_BYTES_MAX) return [];
  // For "Ana Silva", match last names against "Silva" only. `hasText` checks the full name.
  const last = whole.split(' ').pop() || whole;
  return [...names.flatMap(name => ['MATCH', name, `*${LAST.includes(name) ? last : whole}*`]),
    'NOCASE', 'WITHSCANNED'];
}

/**
 * Draws a table of users sorted by id, with `firstIds` at the top. Empty columns are omitted.
 * @param {string} ns @param {string[]} heads @param {Row[]} rows @param {string[]} firstIds
 */
function usersTable(ns, heads, rows, firstIds = []) {
  rows.sort(([a], [b]) => Number(firstIds.includes(b)) - Number(firstIds.includes(a))
    || a.localeCompare(b, 'en', { numeric: true }));
  /** @param {any[]} cells */
  const filled = cells => cells.filter((_, i) => rows.some(row => row[i]));
  return table(filled(heads), rows.map(row => filled(row).map(cell => cell instanceof Node ? cell
    : cell ? make('a', { href: addressOf(ns, row[0], 'id') }, h('bdi', cell)) : '–')));
}

/**
 * Returns a function that appends a cell to each row of a page. It loads the missing values, and
 * then redraws the page. While they cannot be loaded, they are UNKNOWN.
 * @param {(ids: string[], reload: (id: string) => void) => Promise<string[]>} load
 * @param {(value?: string) => unknown} cell
 */
function lazyColumn(load, cell) {
  /** @type {Map<string, string>} */
  const values = new Map();
  const address = location.hash;
  /** @param {string[]} ids @param {() => void} redraw */
  function fill(ids, redraw) {
    /** @param {string[]} all */
    function show(all) {
      ids.forEach((id, i) => values.set(id, all[i] ?? UNKNOWN));
      redraw();
    }
    const isShown = () => location.hash === address;
    const loadOnce = () => load(ids, id => isShown() && fill([id], redraw)).then(show, error => {
      show([]);
      throw error;
    });
    persist(h('div'), loadOnce, isShown).catch(() => {});
  }
  /** @param {Row[]} rows @param {() => void} redraw */
  return (rows, redraw) => {
    const fresh = rows.map(([id]) => id).filter(id => !values.has(id));
    for (const id of fresh) values.set(id, '');
    if (fresh.length > 0) fill(fresh, redraw);
    return rows.map(row => [...row, cell(values.get(row[0]))]);
  };
}

/** Whether a user is blocked or logged in, as far as the account may see it. @param {string} ns */
const statusColumn = ns => lazyColumn(async (ids, reload) => {
  const [mayList, maySeeBlocks] = await Promise.all([mayIn(ns, 'list'), mayIn(ns, 'seeBlocks')]);
  const [lists, blocks] = await Promise.all([
    mayList ? ids.map(id => ['SESSION.LIST', ns, id, 'COUNT', '1']) : [],
    maySeeBlocks ? ids.map(id => ['SESSION.BLOCKED', ns, 'USER', id]) : [],
  ].map(async commands => (await ask(commands)).map(allowed)));
  return ids.map((id, i) => {
    if (!blocks[i]) return lists[i]?.[1].length > 0 ? 'Logged in' : lists[i] ? 'Logged out' : '';
    const { until } = named(blocks[i]);
    if (until) atServerTime(until, () => reload(id));
    return 'Blocked';
  });
}, badge);

/**
 * Lists the users in `ids`, followed by the user records whose email or name contains `text`.
 * @param {string} ns @param {string} text @param {unknown} total @param {string[]} ids
 * @returns {Promise<Source>}
 */
export async function tableUsers(ns, text, total, ids) {
  /** @param {string} id @param {unknown} user */
  function row(id, user) {
    const fields = fieldsOf(user);
    return [id, fields.email, fields.username, fullName(fields)];
  }
  const match = text ? await matchOptions(ns, text) : [];
  const known = await ask(ids.map(id => ['USER.GET', ns, id, ...ONLY_NAMES]));
  const withStatus = statusColumn(ns);
  return {
    title: 'Users', noun: text ? 'result' : 'user', unit: 'user', total: Number(total),
    known: ids.map((id, i) => row(id, allowed(known[i]))),
    table: (rows, redraw) =>
      usersTable(ns, ['Id', 'Email', 'Username', 'Name', 'Status'], withStatus(rows, redraw), ids),
    async step(...options) {
      /** @type {[string, any[][], number?] | undefined} */
      const page = await read('USER.SCAN', ns, ...options, ...ONLY_NAMES, ...match);
      if (!page) return undefined;
      const isMatched = page[2] !== undefined && !/\s/.test(text);
      const users = page[1].filter(user => isMatched || hasText(fieldsOf(user), text));
      return [page[0], users.map(user => row(named(user).id, user)), page[2] ?? page[1].length];
    },
  };
}

/** Says why the history was not searched, or returns ''. @param {any} reply */
function historyGap(reply) {
  if (isDenied(reply)) return 'This account may not read the history';
  return reply.message?.startsWith('NOHISTORY') ? 'This namespace keeps no history' : '';
}

/**
 * Lists the users whose label contains `text`. It scans the sessions, and then the history.
 * @param {string} ns @param {string} text
 * @returns {Source & {exact: Set<string>, caveat: string}} also the ids whose label is `text`, and
 *   why the search was incomplete
 */
export function labelledUsers(ns, text) {
  const withStatus = statusColumn(ns);
  const parts = [[], ['ENDED']];
  let [part, cursor] = [0, '0'];
  /** The newest label of each user. @type {Map<string, string>} */
  const labels = new Map();
  return {
    title: 'Users with a matching label', noun: 'result', unit: 'session', known: [], total: NaN,
    exact: new Set(), caveat: '',
    table(rows, redraw) {
      return h('div', usersTable(ns, ['Id', 'Label', 'Status'], withStatus(rows, redraw),
        [...this.exact]), this.caveat && h('p.notice', this.caveat));
    },
    async step() {
      const page = await attempt('SESSION.SCAN', ns, 'CURSOR', cursor, 'COUNT', LABEL_PAGE_SESSIONS,
        'ALL', ...parts[part], 'LABEL', text);
      if (part === 0 && isDenied(page)) return undefined;
      if (historyGap(page)) {
        this.caveat = `${historyGap(page)}, so only logged-in users were searched by label.`;
        return ['0', [], NaN];
      }
      /** @type {import('./store.js').Fields[]} */
      const sessions = allowed(page)[1].map(named).filter((/** @type {any} */ each) => each.user);
      for (const each of sessions) {
        const isExact = folded(labelOf(each)) === folded(text);
        if (isExact) this.exact.add(each.user);
        if (isExact || !labels.has(each.user)) labels.set(each.user, labelOf(each));
      }
      cursor = page[0];
      if (cursor === '0') part += 1;
      // The list draws its progress from the cursor, so each part gets half of the range.
      const both = Math.ceil((part * CURSOR_END + Number(cursor)) / parts.length);
      return [part === parts.length ? '0' : String(both),
        sessions.map(({ user }) => [user, labels.get(user)]), NaN];
    },
  };
}

/**
 * Returns the number of live sessions, or NaN if it is unknown.
 * @param {string} ns @returns {Promise<number>}
 */
export async function sessionCount(ns) {
  const stats = await attempt('SESSION.STATS', ns);
  return Array.isArray(stats) ? named(stats).live : NaN;
}

/**
 * Lists the logged-in users whose id or label contains `text`. Each is shown with one device.
 * @param {string} ns @param {string} text @returns {Promise<Source>}
 */
export async function loggedIn(ns, text) {
  return {
    title: 'Logged in', noun: text ? 'result' : 'user', unit: 'session', known: [],
    total: await sessionCount(ns),
    table: rows => usersTable(ns, ['User', 'Label', 'One of the devices', 'Address'], rows),
    async step(...options) {
      /** @type {[string, any[][]] | undefined} */
      const page = await read('SESSION.SCAN', ns, ...options, 'ALL');
      return page && [page[0], page[1].map(named)
        .filter(each => each.user && hasText({ id: each.user, label: labelOf(each) }, text))
        .map(each => [each.user, labelOf(each), each.name, named(each.meta).ip]),
      page[1].length];
    },
  };
}

/**
 * The label of each user, from a live or an ended session.
 * @param {string} ns @param {string[]} ids
 */
export async function labelsOf(ns, ids) {
  const [mayList, mayEnded] = await Promise.all([mayIn(ns, 'list'), mayIn(ns, 'ended')]);
  const [lists, histories] = await Promise.all([
    mayList ? ids.map(id => ['SESSION.LIST', ns, id, 'COUNT', '10']) : [],
    mayEnded ? ids.map(id => ['SESSION.ENDED', ns, id]) : [],
  ].map(async commands => (await ask(commands)).map(allowed)));
  return ids.map((_, i) => firstLabel([lists[i]?.[1], histories[i]].filter(Array.isArray).flat()));
}

/** The blocked users, with or without a record. @param {string} ns @returns {Source} */
export function blockedUsers(ns) {
  const withLabel = lazyColumn(ids => labelsOf(ns, ids), label => label);
  return {
    title: 'Blocked users', noun: 'user', unit: 'block', known: [], total: NaN,
    until: ([, block]) => block.until,
    table: (rows, redraw) => usersTable(ns,
      ['User', 'Label', 'Reason', 'Blocked by account', 'Since', 'Until'],
      withLabel(rows, redraw).map(([user, { reason, by, since, until }, label]) => [user, label,
        reason, h('bdi', by), moment(since), until ? moment(until) : h('span', 'No end')])),
    async step(...options) {
      /** @type {[string, any[][]] | undefined} */
      const page = await read('SESSION.BLOCKED', ns, ...options);
      return page && [page[0], page[1].map(named).map(block => [block.user, block]), NaN];
    },
  };
}
