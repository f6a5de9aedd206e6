// The top of the Cluster page: requests, errors, latency, connections, memory and the slow log.

import { isRefused, named } from './store.js';
import { card, count, failure, gauge, h, moment, number, size, table } from './view.js';

/** @typedef {import('./store.js').Fields} Fields */
/** @typedef {{info: Record<string, string>, slow: unknown, name: string}} Report of one node */
/** @typedef {{at: number, calls: number, usec: number, errors: number}} Counters */

const WINDOW_MS = 10_000;
const SLOW_ROWS = 10;
// This page and other monitoring send these commands all the time.
const MONITORING = /^(auth|info|ping|slowlog|cluster)\b/;

/** @param {number[]} values */
const sum = values => values.reduce((total, each) => total + each, 0);

/** @param {number} usec */
const latency = usec => usec < 1000 ? `${number(usec)} µs` : `${number(usec / 1000)} ms`;

/**
 * Parses the lines of INFO that begin with `prefix`, and have the form "a=1,b=2".
 * @param {Record<string, string>} info @param {string} prefix @returns {[string, Fields][]}
 */
const rows = (info, prefix) => Object.keys(info).filter(name => name.startsWith(prefix))
  .map(name => [name.slice(prefix.length), named(info[name].split(/[,=]/))]);

/** @param {Record<string, string>} info */
const commands = info => rows(info, 'cmdstat_').filter(([name]) => !MONITORING.test(name));

/** @param {Record<string, string>} info @returns {Counters} */
function countersOf(info) {
  const stats = commands(info).map(([, each]) => each);
  return { at: performance.now(), errors: +info.total_error_replies,
    calls: sum(stats.map(each => +each.calls)), usec: sum(stats.map(each => +each.usec)) };
}

/** The recent counters of each process, from which rates follow. */
export class Rates {
  /** @type {Map<string, Counters[]>} */
  recent = new Map();

  /**
   * Adds a sample, and returns the sums per second. They are NaN until there are two samples.
   * @param {Report[]} reports
   */
  add(reports) {
    for (const { info } of reports) {
      const sample = countersOf(info);
      const earlier = this.recent.get(info.run_id) ?? [];
      this.recent.set(info.run_id, [...earlier.filter((each, i) =>
        each.at > sample.at - WINDOW_MS || i === earlier.length - 1), sample]);
    }
    const series = reports.map(({ info }) => this.recent.get(info.run_id) ?? [])
      .filter(samples => samples.length > 1);
    /** @param {keyof Counters} name */
    const rate = name => series.length === 0 ? NaN : sum(series.map(samples => {
      const [first, last] = [samples[0], samples[samples.length - 1]];
      return Math.max(0, last[name] - first[name]) * 1000 / (last.at - first.at);
    }));
    return { calls: rate('calls'), usec: rate('usec'), errors: rate('errors') };
  }
}

/**
 * The name with the highest sum over all nodes, and that sum.
 * @param {[string, Fields][]} all @param {string} key @returns {[string, number] | undefined}
 */
function commonest(all, key) {
  /** @type {Map<string, number>} */
  const sums = new Map();
  for (const [name, each] of all) sums.set(name, (sums.get(name) ?? 0) + Number(each[key]));
  return [...sums].sort((a, b) => b[1] - a[1])[0];
}

/**
 * The p99 latency of the commonest command, on the node where it is highest.
 * @param {Record<string, string>[]} infos
 */
function tailLatency(infos) {
  const [name = ''] = commonest(infos.flatMap(commands), 'calls') ?? [];
  const all = infos.flatMap(info => rows(info, 'latency_percentiles_usec_'))
    .filter(([each, { p99 }]) => each === name && p99).map(([, { p99 }]) => +p99);
  return all.length > 0 && `p99 of ${name.toUpperCase()} since the start: `
    + latency(Math.max(...all));
}

/** @param {string} title @param {string | Node} value @param {string | false} note */
const tile = (title, value, note) =>
  h('div.tile', h('small', title), h('strong', value), h('small', note));

/** @param {Report[]} reports @param {Rates} rates */
export function tiles(reports, rates) {
  const infos = reports.map(each => each.info);
  const now = rates.add(reports);
  /** @param {string} name */
  const total = name => sum(infos.map(info => Number(info[name] ?? 0)));
  /** @param {number} value */
  const perSecond = value => isNaN(value) ? '–' : `${number(value)}/s`;
  const [error] = commonest(infos.flatMap(info => rows(info, 'errorstat_')), 'count') ?? [];
  const limit = infos.every(info => +info.maxmemory > 0) ? total('maxmemory') : 0;
  return h('div.tiles',
    tile('Requests', perSecond(now.calls),
      `${number(sum(infos.map(info => countersOf(info).calls)))} since the start`),
    tile('Errors', perSecond(now.errors), `${number(total('total_error_replies'))} since the start`
      + (error ? `, most often ${error}` : '')),
    tile('Latency, mean', now.calls > 0 ? latency(now.usec / now.calls) : '–', tailLatency(infos)),
    tile('Connections', number(total('connected_clients')),
      `${number(total('rejected_connections'))} rejected since the start`),
    tile('Memory', gauge(total('used_memory'), limit, size),
      infos.length > 1 ? `on ${count(infos.length, 'node')}` : limit === 0 && 'No limit'));
}

/** @param {Report[]} reports */
export function slowLog(reports) {
  const readable = reports.filter(each => Array.isArray(each.slow));
  const entries = readable.flatMap(({ slow, name }) => /** @type {any[][]} */ (slow)
    .map(([, seconds, usec, command, client]) => ({ seconds, usec, command, client, name })))
    .sort((a, b) => b.seconds - a.seconds || b.usec - a.usec).slice(0, SLOW_ROWS);
  const failed = reports.find(({ slow }) => slow instanceof Error && !isRefused(slow));
  return card('Slow log', null, failed && failure(failed.slow, `${failed.name} is missing. `),
    entries.length === 0 ? !failed && h('small', readable.length > 0 ? 'No command has been slow.'
      : 'This needs permission to run SLOWLOG GET.')
    : table(['Command', 'Duration', 'When', 'Node', 'Client'], entries.map(each => [
      h('code', each.command.toUpperCase()), latency(each.usec), moment(each.seconds * 1000),
      each.name, each.client || '–'])));
}

/** A server's own warnings, each with its remedy. @param {Record<string, string>} info */
export const warningsOf = info => Array.from({ length: +info.warning_count || 0 }, (_, i) =>
  [info[`warning_${i}_problem`], info[`warning_${i}_remedy`]].join('. '));
