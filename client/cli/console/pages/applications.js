// The Applications page: recent activity, quota and policy for each namespace.

import { pageAddress } from './names.js';
import { allowed, ask, askEach, isDenied, named, namespaces } from './store.js';
import { card, count, duration, facts, failure, gauge, h, live, make, number, pause, size }
  from './view.js';

/** @typedef {import('./store.js').Fields} Fields */
/** @typedef {{at: number, live: number, logins: number, logouts: number}} Sample */
/** @typedef {{stats: Fields, policy?: any, samples: Sample[]}} Application */

const STEP_MS = 2000;
const SPAN_MS = 300_000;

/** @type {Map<string, Application>} */
let applications = new Map(JSON.parse(sessionStorage.applications ?? '[]'));
/** @type {Promise<void>} the latest completed sampling round, or the first while it runs */
let sampled;
let mayReadPolicies = true;
let mayReadStatus = true;
let primaries = '';

/**
 * Whether the primaries are unchanged since the last call. The counters of different nodes cannot
 * be compared, because each counts from its own startup.
 */
async function hasSamePrimaries() {
  if (!mayReadStatus) return true;
  const texts = (await askEach([['CLUSTER', 'STATUS']])).flat()
    .filter(reply => typeof reply === 'string');
  mayReadStatus = texts.length > 0;
  /** @type {Fields[]} */
  const shards = texts.map(text => JSON.parse(text)).sort((a, b) => b.version - a.version)[0]
    ?.shards ?? [];
  const before = primaries;
  primaries = shards.map(shard => shard.epoch).join();
  return !before || before === primaries;
}

async function sample() {
  const names = await namespaces();
  const replies = await ask(names.map(ns => ['SESSION.STATS', ns]));
  const at = Date.now();
  const isSteady = await hasSamePrimaries();
  const policies = mayReadPolicies ? await ask(names.map(ns => ['SESSION.POLICY', ns])) : [];
  if (policies.length > 0 && policies.every(isDenied)) mayReadPolicies = false;
  applications = new Map(names.flatMap((ns, i) => {
    if (!allowed(replies[i])) return [];
    const [stats, old] = [named(replies[i]), applications.get(ns)];
    /** @param {string} name */
    const rise = name => (old && isSteady && Math.max(0, stats[name] - old.stats[name])) || 0;
    const samples = [...old?.samples.filter(each => each.at > at - SPAN_MS) ?? [],
      { at, live: stats.live, logins: rise('logins'), logouts: rise('logouts') + rise('revoked') }];
    return [[ns, { stats, policy: policies[i], samples }]];
  }));
}

/**
 * Starts sampling statistics, whichever page is shown. The samples of up to 100 namespaces survive
 * a reload.
 * @param {() => boolean} isAllowed
 */
export async function startSampling(isAllowed) {
  addEventListener('pagehide', () => {
    if (!sessionStorage.ticket) return;
    sessionStorage.applications = JSON.stringify([...applications].slice(0, 100));
  });
  while (isAllowed()) {
    const round = sample();
    sampled ??= round;
    await Promise.allSettled([round]);
    sampled = round;
    await pause(STEP_MS);
  }
}

/** @param {string} title @param {'live' | 'logins' | 'logouts'} kind @param {Sample[]} samples */
function plot(title, kind, samples) {
  const last = samples[samples.length - 1];
  const span = Math.max(1, Math.ceil((last.at - samples[0].at) / 60_000)) * 60_000;
  const isRate = kind !== 'live';
  const values = samples.map((each, i) => !isRate ? each.live
    : each[kind] * 1000 / (i > 0 ? each.at - samples[i - 1].at : STEP_MS));
  const peak = Math.max(...values);
  const xs = samples.map(each => 300 - 300 * (last.at - each.at) / span);
  const line = xs.map((x, i) => `${x},${80 - 76 * values[i] / (peak || 1)}`).join(' ');
  const total = isRate ? samples.reduce((sum, each) => sum + each[kind], 0) : last.live;
  const top = `peak ${number(peak)}${isRate ? '/s' : ''}`;
  return h(`figure.plot.${kind}`,
    h('figcaption', h('span', h('small', title), h('strong', number(total))), h('small', top)),
    make('svg', { viewBox: '0 0 300 80', preserveAspectRatio: 'none', role: 'img',
      'aria-label': `${title}, ${top}` },
    make('path.grid', { d: 'M0 4H300M0 42H300M0 80H300' }),
    make('path.area', { d: `M${xs[0]},80 ${line} V80` }), make('path.line', { d: `M${line}h0` })),
    h('div.axis', h('small', `${duration(span / 1000)} ago`), h('small', 'now')));
}

/** @param {string} ns @param {Fields} stats @param {Fields} policy */
function rules(ns, stats, policy) {
  return h('div', facts([
    ['Session quota',
      policy['max-sessions'] ? gauge(stats.live, policy['max-sessions'], number) : 'None'],
    ['Memory quota',
      policy['max-memory'] ? gauge(stats.bytes, policy['max-memory'], size) : 'None'],
    ['Idle timeout', duration(policy.idle)],
    ['Absolute timeout', duration(policy.abs)],
    ['Sessions per user', policy.max ? `${policy.max}, then ${policy['on-limit']}` : 'Unlimited'],
    ['History', policy.history ? duration(policy.history) : 'Off'],
  ]), make('a.more', { href: pageAddress('applications', ns) }, 'View and edit the full policy'));
}

/** @param {[string, Application]} entry */
function application([ns, { stats, policy, samples }]) {
  return card(h('bdi', ns),
    h('span.badges', h('span.badge', count(stats.anonymous, 'anonymous session')),
      h('span.badge', size(stats.bytes)),
      stats.refused > 0 && h('span.badge.bad', `${number(stats.refused)} refused by the quota`)),
    h('div.plots', plot('Sessions', 'live', samples), plot('Logins', 'logins', samples),
      plot('Logouts', 'logouts', samples)),
    Array.isArray(policy) ? rules(ns, stats, named(policy))
      : policy && !isDenied(policy) && failure(policy));
}

export const applicationsPage = () => live(500, async () => {
  await sampled;
  const note = h('small', 'The plots start at your login, and show the last five minutes.');
  return applications.size > 0 ? [note, ...[...applications].map(application)]
    : [h('p.card.empty', 'This account sees no namespace with sessions or a policy.')];
});
