// The Sessions page: a namespace's sessions, filtered by address, login time, agent, metadata and
// impersonation.

import { endMatches } from './end_matches.js';
import { later, namespacePage } from './loading.js';
import { sessionsAddress } from './names.js';
import { pagedList } from './paged_list.js';
import { mayIn } from './rights.js';
import { sessionTable } from './session_table.js';
import { attempt, named, read } from './store.js';
import { sessionCount } from './user_list.js';
import { checkbox, failure, field, form, go, h, make, namespaceField } from './view.js';

/** @typedef {{label: string, shown: string, options: string[]}} Condition */

/**
 * Converts a user agent pattern to a glob, like `--agent`. Only * and ? are wildcards, because the
 * user agents of apps contain brackets.
 * @param {string} pattern
 */
function agentGlob(pattern) {
  const glob = pattern.replace(/[\\[]/g, '\\$&');
  return /[*?]/.test(pattern) ? glob : `*${glob}*`;
}

/**
 * Converts the filter to search conditions. Throws if it is invalid.
 * @param {string[]} filter @returns {Condition[]}
 */
function conditionsOf([ip, before, agent, meta, since, acting]) {
  const pair = meta?.match(/^([^=]+)=(.*)$/s)?.slice(1) ?? [];
  if (meta && pair.length === 0) throw new Error('Meta must be NAME=VALUE, such as tenant=acme.');
  const time = (/** @type {string} */ ms) => new Date(Number(ms)).toLocaleString([],
    { dateStyle: 'medium', timeStyle: 'long', hourCycle: 'h23' });
  return [
    ip ? { label: 'Address', shown: ip, options: ['IP', ip] } : [],
    since ? { label: 'Logged in since', shown: time(since), options: ['SINCE', since] } : [],
    before ? { label: 'Logged in before', shown: time(before), options: ['BEFORE', before] } : [],
    agent ? { label: 'Agent', shown: agent, options: ['AGENT', agentGlob(agent)] } : [],
    meta ? { label: 'Meta', shown: meta, options: ['META', '1', ...pair] } : [],
    acting ? { label: 'Acting as', shown: 'Another user', options: ['ACTING'] } : [],
  ].flat();
}

/** Formats a Unix time for a date input, in the browser's time zone. @param {string} ms */
function localTime(ms) {
  const offsetMs = new Date(Number(ms)).getTimezoneOffset() * 60_000;
  return ms && !isNaN(offsetMs) ? new Date(Number(ms) - offsetMs).toISOString().slice(0, 16) : '';
}

/** @param {string} ns @param {string[]} filter @param {string[]} names the namespaces to offer */
function filterForm(ns, filter, names) {
  const [ip = '', before = '', agent = '', meta = '', since = '', acting = ''] = filter;
  const unixTime = (text = '') => text && String(Date.parse(text));
  /** @param {Record<string, string>} values */
  const submit = values => go(sessionsAddress(values.ns, { ...values, ip: values.ip?.trim(),
    since: unixTime(values.since), before: unixTime(values.before) }));
  /** @param {string} name @param {string} ms */
  const timeField = (name, ms) => field(`Logged in ${name} (your time zone)`,
    { name, value: localTime(ms), type: 'datetime-local', max: '9999-12-31T23:59' });
  return form('form.card.inputs.filter', submit, namespaceField(ns, names),
    timeField('since', since), timeField('before', before),
    field('Address or CIDR range', { name: 'ip', value: ip, placeholder: 'Such as 192.0.2.0/24' }),
    field('Part of the agent, or a pattern with * and ?',
      { name: 'agent', value: agent, placeholder: 'Such as curl' }),
    field('Meta', { name: 'meta', value: meta, placeholder: 'NAME=VALUE' }),
    checkbox('Only impersonations', { name: 'acting', ...acting && { checked: '' } }),
    h('button.solid', 'Find'));
}

/**
 * The "End all matches" button. When disabled, it shows the reason.
 * @param {string} ns @param {Condition[]} conditions
 */
async function endButton(ns, conditions) {
  if (!await mayIn(ns, 'filter')) return null;
  const cause = !await mayIn(ns, 'endMatches') ? 'This needs permission to run SESSION.REVOKEMATCH.'
    : conditions.length === 0 && 'This needs a filter.';
  return h('div.buttons', cause && h('small', cause), make('button.danger',
    cause ? { disabled: '' } : { click: () => endMatches(ns, conditions) }, 'End all matches'));
}

/**
 * The sessions with these options of SESSION.SCAN, for `pagedList`.
 * @param {string} ns @param {string[]} options @param {HTMLElement | SVGElement} notice
 * @returns {Promise<import('./paged_list.js').Source>}
 */
const sessionSource = async (ns, options, notice) => ({
  title: 'Matching sessions', unit: 'session', known: [], noun: 'result', total: NaN,
  table: await sessionTable(ns, notice),
  async step(...page) {
    /** @type {[string, any[][]] | undefined} */
    const reply = await read('SESSION.SCAN', ns, ...page, ...options, 'ALL');
    return reply && [reply[0], reply[1].map(named).map(each => [each.handle, each]), NaN];
  },
});

/**
 * The sessions in which somebody acts as a user. It is empty if there are none.
 * @param {import('./user.js').User} user
 */
export async function impersonations({ ns, id }) {
  if (!await mayIn(ns, 'filter')) return null;
  const conditions = [{ label: 'Acting as', shown: id, options: ['META', '1', 'acting_as', id] }];
  const notice = make('div', { tabindex: -1 });
  const source = await sessionSource(ns, conditions[0].options, notice);
  const mayEndAll = await mayIn(ns, 'endMatches');
  return h('div.stack.matches', notice, pagedList({
    ...source, title: 'Sessions that act as this user', noun: 'session',
    table: (rows, redraw) => h('div',
      h('p.notice.warn', 'These are devices of other people. Neither a block of this user nor ',
        '“End all sessions” ends them.'),
      source.table(rows, redraw), mayEndAll && h('div.buttons',
        make('button.danger', { click: () => endMatches(ns, conditions) }, 'End all of these'))),
  }, size => size ? undefined : () => null));
}

/** @param {string} ns @param {string[]} filter */
async function result(ns, filter) {
  if (!ns) return h('p.empty', 'Enter a namespace to see its sessions.');
  const conditions = conditionsOf(filter);
  const options = conditions.flatMap(each => each.options);
  const isFiltered = options.length > 0;
  const trial = isFiltered && await attempt('SESSION.SCAN', ns, 'COUNT', '1', ...options);
  if (trial.message?.startsWith('ERR')) return failure(trial, 'The server rejects this filter. ');
  const notice = make('div', { tabindex: -1 });
  const list = pagedList({
    ...await sessionSource(ns, options, notice),
    ...!isFiltered && { title: 'All sessions', noun: 'session', total: await sessionCount(ns) },
  }, size => size ? undefined : () => h('p.card.empty',
    size === undefined ? 'This account has no access to this namespace.'
      : isFiltered ? 'No session matches.' : 'This namespace has no sessions.'));
  return h('div.stack.matches', later(() => endButton(ns, conditions)), notice, list);
}

/** @param {string[]} words the namespace, and the filter as in `sessionsAddress` */
export const sessionsPage = ([wanted, ...filter]) =>
  namespacePage(wanted, (ns, names) => filterForm(ns, filter, names), ns => result(ns, filter));
