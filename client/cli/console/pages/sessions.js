// The Sessions page: a namespace's sessions, filtered by address, login time, agent and metadata.

import { endMatches } from './end_matches.js';
import { pageAddress } from './names.js';
import { pagedList } from './paged_list.js';
import { mayIn, verdict } from './rights.js';
import { sessionTable } from './session_table.js';
import { attempt, named, namespaces } from './store.js';
import { scan, sessionCount } from './user_list.js';
import { failure, field, form, go, h, later, make, namespaceField } from './view.js';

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
function conditionsOf([ip, before, agent, meta]) {
  const pair = meta?.match(/^([^=]+)=(.*)$/s)?.slice(1) ?? [];
  if (meta && pair.length === 0) throw new Error('Meta must be NAME=VALUE, such as tenant=acme.');
  const time = new Date(Number(before)).toLocaleString([],
    { dateStyle: 'medium', timeStyle: 'long', hourCycle: 'h23' });
  return [
    ip ? { label: 'Address', shown: ip, options: ['IP', ip] } : [],
    before ? { label: 'Logged in before', shown: time, options: ['BEFORE', before] } : [],
    agent ? { label: 'Agent', shown: agent, options: ['AGENT', agentGlob(agent)] } : [],
    meta ? { label: 'Meta', shown: meta, options: ['META', '1', ...pair] } : [],
  ].flat();
}

/** Formats a Unix time for a date input, in the browser's time zone. @param {string} ms */
function localTime(ms) {
  const offsetMs = new Date(Number(ms)).getTimezoneOffset() * 60_000;
  return ms && !isNaN(offsetMs) ? new Date(Number(ms) - offsetMs).toISOString().slice(0, 16) : '';
}

/** @param {string} ns @param {string[]} filter @param {string[]} names the namespaces to offer */
async function filterForm(ns, filter, names) {
  const [ip = '', before = '', agent = '', meta = ''] = filter;
  /** @param {Record<string, string>} values */
  const submit = values => go(pageAddress('sessions', values.ns, values.ip?.trim() ?? '',
    values.before ? String(Date.parse(values.before)) : '', values.agent ?? '', values.meta ?? ''));
  const hasFilters = !ns || await verdict(ns, 'filter') !== 'unsupported';
  return form('form.card.inputs.filter', submit, namespaceField(ns, names), ...hasFilters ? [
    field('Address or CIDR range', { name: 'ip', value: ip, placeholder: 'Such as 192.0.2.0/24' }),
    field('Logged in before (your time zone)', { name: 'before', value: localTime(before),
      type: 'datetime-local', max: '9999-12-31T23:59' }),
    field('Part of the agent, or a pattern with * and ?',
      { name: 'agent', value: agent, placeholder: 'Such as curl' }),
    field('Meta', { name: 'meta', value: meta, placeholder: 'NAME=VALUE' }),
  ] : [h('p.empty', 'Filters need version 0.4.0 on all nodes.')], h('button.solid', 'Find'));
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
    title: isFiltered ? 'Matching sessions' : 'All sessions', unit: 'session', known: [],
    noun: isFiltered ? 'result' : 'session', total: isFiltered ? NaN : await sessionCount(ns),
    table: await sessionTable(ns, notice),
    async step(...page) {
      /** @type {[string, any[][]] | undefined} */
      const reply = await scan(['SESSION.SCAN', ns, ...page, ...options], ['ALL']);
      return reply && [reply[0], reply[1].map(named).map(each => [each.handle, each]), NaN];
    },
  }, size => size ? undefined : Promise.resolve(h('p.card.empty',
    size === undefined ? 'This account has no access to this namespace.'
      : isFiltered ? 'No session matches.' : 'This namespace has no sessions.')));
  return h('div.stack.matches', later(endButton(ns, conditions)), notice, list);
}

/** @param {string[]} words the namespace, and the address, time, agent and meta of the filter */
export function sessionsPage([wanted, ...filter]) {
  const names = namespaces().catch(() => []);
  const ns = wanted ? Promise.resolve(wanted) : names.then(([first = '']) => first);
  return h('div.stack', later(ns.then(async name => filterForm(name, filter, await names))),
    later(ns.then(name => result(name, filter))));
}
