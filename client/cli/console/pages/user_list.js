// The three user lists: all user records, logged-in users and blocked users.

import {
  LAST, NAME_FIELDS, ONLY_NAMES, addressOf, deviceName, fieldsOf, fullName, hasText,
} from './names.js';
import { mayIn } from './rights.js';
import { allowed, ask, attempt, named, read } from './store.js';
import { h, make, moment, table } from './view.js';

/** @typedef {import('./paged_list.js').Source} Source */
/** @typedef {import('./paged_list.js').Row} Row a user id followed by the other cells */

const MATCHES_MAX = 8;
const SAMPLE_USERS = 1000;
/** @type {Record<string, string>} */
const TONES = { Blocked: 'bad', 'Logged in': 'good', 'Logged out': '', Unknown: 'warn' };

/** @param {string} [status] */
const badge = status => status && h(`span.badge.${TONES[status]}`, status);

/**
 * Runs one step of a scan, and retries without `options` if a node is too old for them.
 * @param {string[]} command @param {string[]} options
 */
export async function scan(command, options) {
  const reply = await attempt(...command, ...options);
  return reply.message?.startsWith('ERR') ? read(...command) : allowed(reply);
}

/**
 * Builds the MATCH options of a search. USER.SCAN cannot match every spelling of the name fields,
 * so the spellings found in a sample of users get priority. If even those are too many, returns no
 * options, and the browser does the filtering.
 * @param {string} ns @param {string} text
 */
async function matchOptions(ns, text) {
  const sample = [];
  let [cursor, stepsLeft] = ['0', 100];
  do {
    const page = await attempt('USER.SCAN', ns, 'CURSOR', cursor, 'COUNT', '500', ...ONLY_NAMES);
    if (page instanceof Error) break;
    cursor = page[0];
    sample.push(...page[1]);
  } while (cursor !== '0' && sample.length < SAMPLE_USERS && --stepsLeft > 0);
  const used = ['email', 'username', ...sample.flatMap(user => Object.keys(fieldsOf(user)))];
  if (new Set(used).size > MATCHES_MAX) return [];
  const names = [...new Set([...used, ...NAME_FIELDS])].slice(0, MATCHES_MAX);
  const whole = text.normalize('NFKC').replace(/[*?[\\]/g, '\\$&');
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
 * Whether each user is blocked or logged in, as far as the account may see it.
 * @param {string} ns @param {string[]} ids @returns {Promise<string[]>} keys of TONES, or ''
 */
async function statuses(ns, ids) {
  const [mayList, maySeeBlocks] = await Promise.all([mayIn(ns, 'list'), mayIn(ns, 'seeBlocks')]);
  const [lists, blocks] = await Promise.all([
    mayList ? ids.map(id => ['SESSION.LIST', ns, id, 'COUNT', '1']) : [],
    maySeeBlocks ? ids.map(id => ['SESSION.BLOCKED', ns, 'USER', id]) : [],
  ].map(commands => ask(commands).catch(error => ids.map(() => error))));
  return ids.map((_, i) => {
    if (Array.isArray(blocks[i])) return 'Blocked';
    if (lists[i]?.[1]?.length > 0) return 'Logged in';
    if (lists[i] instanceof Error || blocks[i]) return 'Unknown';
    return mayList ? 'Logged out' : '';
  });
}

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
  /** @type {Map<string, string>} */
  const status = new Map();
  return {
    title: 'Users', noun: text ? 'result' : 'user', unit: 'user', total: Number(total),
    known: ids.map((id, i) => row(id, known[i])),
    table(rows, redraw) {
      const fresh = rows.map(([id]) => id).filter(id => !status.has(id));
      for (const id of fresh) status.set(id, '');
      if (fresh.length > 0) {
        statuses(ns, fresh).then(all => all.forEach((each, i) => status.set(fresh[i], each)))
          .then(redraw);
      }
      return usersTable(ns, ['Id', 'Email', 'Username', 'Name', 'Status'],
        rows.map(each => [...each, badge(status.get(each[0]))]), ids);
    },
    async step(...options) {
      /** @type {[string, any[][], number?] | undefined} */
      const page = await scan(['USER.SCAN', ns, ...options, ...ONLY_NAMES], match);
      if (!page) return undefined;
      const isMatched = page[2] !== undefined && !/\s/.test(text);
      const users = page[1].filter(user => isMatched || hasText(fieldsOf(user), text));
      return [page[0], users.map(user => row(named(user).id, user)), page[2] ?? page[1].length];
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
 * Lists the logged-in users whose id contains `text`. Each is shown with one device.
 * @param {string} ns @param {string} text @returns {Promise<Source>}
 */
export async function loggedIn(ns, text) {
  return {
    title: 'Logged in', noun: text ? 'result' : 'user', unit: 'session', known: [],
    total: await sessionCount(ns),
    table: rows => usersTable(ns, ['User', 'One of the devices', 'Address'], rows),
    async step(...options) {
      /** @type {[string, any[][]] | undefined} */
      const page = await scan(['SESSION.SCAN', ns, ...options], ['ALL']);
      return page && [page[0], page[1].map(named)
        .filter(({ user }) => user && user.toLowerCase().includes(text.toLowerCase()))
        .map(each => [each.user, deviceName(each), named(each.meta).ip]), page[1].length];
    },
  };
}

/** The blocked users, with or without a record. @param {string} ns @returns {Source} */
export const blockedUsers = ns => ({
  title: 'Blocked users', noun: 'user', unit: 'block', known: [], total: NaN,
  table: rows => usersTable(ns, ['User', 'Reason', 'Blocked by account', 'Since', 'Until'],
    rows.map(([user, { reason, by, since, until }]) =>
      [user, reason, h('bdi', by), moment(since), until ? moment(until) : h('span', 'No end')])),
  async step(...options) {
    /** @type {[string, any[][]] | undefined} */
    const page = await read('SESSION.BLOCKED', ns, ...options);
    return page && [page[0], page[1].map(named).map(block => [block.user, block]), NaN];
  },
});
