// Lists users in full pages. A step of a scan returns any number of them, so a page may take many.

import {
  LAST, NAME_FIELDS, ONLY_NAMES, addressOf, deviceName, fieldsOf, fullName, hasText,
} from './names.js';
import { allowed, ask, attempt, named, read } from './store.js';
import { action, card, count, failure, h, later, make, number, table, update } from './view.js';

/**
 * @typedef {object} Source
 * @property {string} ns
 * @property {string} title
 * @property {string[]} heads
 * @property {string[][]} known rows that come first. A row is an id and further cells
 * @property {string} unit what the scan examines
 * @property {number} total how many of these there are, or NaN
 * @property {boolean} isSearch
 * @property {(...options: string[]) => Promise<[string, string[][], number] | undefined>} step
 *   the next cursor, rows, and the number examined. Undefined: the account may not scan
 */

const PAGE_ROWS = 50;
const STEP_MIN = 200;
const STEP_MAX = 10_000;
const MATCHES_MAX = 8;
const SAMPLE_USERS = 1000;

/**
 * Reads a step without `options` if a node is too old for them.
 * @param {string[]} command @param {string[]} options
 */
async function scan(command, options) {
  const reply = await attempt(...command, ...options);
  return reply.message?.startsWith('ERR') ? read(...command) : allowed(reply);
}

/**
 * USER.SCAN cannot match all spellings of names, so those in a sample of the users go first.
 * If even these are too many, there are no options, and the page matches by itself.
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
  // Of "Ana Silva", a last name has only the last word. `hasText` checks the rest.
  const last = whole.split(' ').pop() || whole;
  return [...names.flatMap(name => ['MATCH', name, `*${LAST.includes(name) ? last : whole}*`]),
    'NOCASE', 'WITHSCANNED'];
}

/**
 * The users of the table that have `text` in an email or name, after those of `ids`.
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
  return {
    ns, title: 'Users', heads: ['Id', 'Email', 'Username', 'Name'], unit: 'user',
    known: ids.map((id, i) => row(id, known[i])), total: Number(total), isSearch: text !== '',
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
 * The users who have a session, and `text` in their id. Each is shown with one device.
 * @param {string} ns @param {string} text @returns {Promise<Source>}
 */
export async function loggedIn(ns, text) {
  const stats = await attempt('SESSION.STATS', ns);
  return {
    ns, title: 'Logged in', heads: ['User', 'One of the devices', 'Address'], unit: 'session',
    known: [], total: Array.isArray(stats) ? named(stats).live : NaN, isSearch: text !== '',
    async step(...options) {
      /** @type {[string, any[][]] | undefined} */
      const page = await scan(['SESSION.SCAN', ns, ...options], ['ALL']);
      return page && [page[0], page[1].map(named)
        .filter(({ user }) => user && user.toLowerCase().includes(text.toLowerCase()))
        .map(each => [each.user, deviceName(each), named(each.meta).ip]), page[1].length];
    },
  };
}

/** Leaves out columns that are empty. @param {Source} source @param {string[][]} rows */
function rowsTable({ ns, heads }, rows) {
  /** @param {string[]} cells */
  const filled = cells => cells.filter((_, i) => rows.some(row => row[i]));
  return table(filled(heads), rows.map(row => filled(row).map(cell => cell
    ? make('a', { href: addressOf(ns, row[0], 'id') }, h('bdi', cell)) : '–')));
}

/** @param {Source} source @param {number} examined @param {boolean} isRunning */
const progress = ({ total, unit }, examined, isRunning) => h('small',
  isRunning ? 'Searching… ' : 'Stopped after ',
  total > 0 ? `${number(Math.min(examined, total))} of ${count(total, unit)}`
    : count(examined, unit),
  total > 0 && make('progress', { value: examined, max: total, 'aria-label': 'Searched' }));

/**
 * Scans only while the list is shown and its page is not full.
 * @param {Source} source
 * @param {(size?: number) => Promise<Node> | undefined} replacement is asked when the scan has
 *   ended with `size` users, or was denied. It may return what to show in place of the list
 */
export function userList(source, replacement) {
  const users = new Map(source.known.map(row => [row[0], row]));  // a scan may repeat a user
  let first = history.state?.first ?? 0;  // the Back button returns to the same page
  let [cursor, examined] = ['0', 0];
  /** @type {'idle' | 'running' | 'stopping' | 'done'} */
  let state = 'idle';
  const needsMore = () => state !== 'done' && users.size <= first + PAGE_ROWS;
  const [size, status, trouble, rows] = [h('div'), h('div'), h('div'), h('div')];
  const stop = action('Stop', () => { state = 'stopping'; });
  const resume = action('Continue', fill);
  const previous = action('Previous', () => turn(-PAGE_ROWS));
  const next = action('Next', () => turn(PAGE_ROWS));
  const list = card(source.title, size,
    h('div.buttons.pager', status, stop, resume, previous, next), trouble, rows);
  const place = h('div.users', h('p.empty', 'Loading…'));

  function draw() {
    const isDone = state === 'done';
    if (isDone && first >= users.size) first = 0;
    const shown = [...users.values()].slice(first, first + PAGE_ROWS);
    const isWhole = isDone && users.size <= PAGE_ROWS;
    if (isWhole && !source.isSearch) {
      shown.sort((a, b) => a[0].localeCompare(b[0], 'en', { numeric: true }));
    }
    update(size, h('div', source.total > 0 && h('span.badge', count(source.total, source.unit))));
    update(status, h('div', needsMore() ? progress(source, examined, state !== 'idle')
      : h('small', `${number(first + 1)} to ${number(first + shown.length)}`,
        isDone && ` of ${count(users.size, source.isSearch ? 'result' : 'user')}`)));
    update(rows, h('div', shown.length > 0 && rowsTable(source, shown)));
    stop.toggleAttribute('hidden', state !== 'running');
    resume.toggleAttribute('hidden', state !== 'idle' || !needsMore());
    for (const button of [previous, next]) button.toggleAttribute('hidden', isWhole);
    previous.toggleAttribute('disabled', first === 0);
    next.toggleAttribute('disabled', users.size <= first + PAGE_ROWS);
    if (!list.parentNode) place.replaceChildren(list);
  }

  async function fill() {
    if (state !== 'idle') return draw();
    state = 'running';
    trouble.replaceChildren();
    try {
      for (let step = STEP_MIN; state === 'running' && needsMore(); step *= 3) {
        const page = await source.step('CURSOR', cursor, 'COUNT', `${Math.min(step, STEP_MAX)}`);
        if (!place.isConnected) return;
        for (const row of page?.[1] ?? []) users.set(row[0], row);
        [cursor, examined] = page ? [page[0], examined + page[2]] : ['0', 0];
        if (cursor === '0') state = 'done';
        const other = state === 'done' && replacement(page && users.size);
        if (other) return place.replaceWith(later(other));
        draw();
      }
    } catch (error) {
      trouble.replaceChildren(failure(error, 'The list is incomplete. '));
    }
    if (state !== 'done') state = 'idle';
    draw();
  }

  /** @param {number} by rows */
  function turn(by) {
    first += by;
    history.replaceState({ first }, '');
    fill();
    draw();
  }

  fill();
  return place;
}
