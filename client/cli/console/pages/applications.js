// The Applications page: recent activity, quota and policy for each namespace.

import { live } from './loading.js';
import { pageAddress } from './names.js';
import { mayIn } from './rights.js';
import { allowed, ask, askEach, isDenied, isRefused, named, namespaces, read } from './store.js';
import { card, count, duration, facts, failure, gauge, h, make, number, pause, size }
  from './view.js';

/** @typedef {import('./store.js').Fields} Fields */
/** @typedef {{at: number, live: number, logins: number, logouts: number}} Sample */
/** @typedef {{stats: Fields, policy?: any, samples: Sample[]}} Application */

const STEP_MS = 1500;
const SPAN_MS = 300_000;
// A login's timeouts may count from its password check, which is a little earlier.
const TOLERANCE_S = 30;

/** @type {Map<string, Application>} */
let applications = new Map(JSON.parse(sessionStorage.applications ?? '[]'));
/** @type {Promise<void> | undefined} the latest sampling round, which may still run */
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
  const replies = (await askEach([['CLUSTER', 'STATUS']])).flat();
  const texts = replies.filter(reply => typeof reply === 'string');
  mayReadStatus = !replies.every(isRefused);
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
 * Starts sampling statistics once, whichever page is shown. The samples of up to 100 namespaces
 * survive a reload.
 * @param {() => boolean} isAllowed
 */
export async function startSampling(isAllowed) {
  if (sampled) return;
  addEventListener('pagehide', () => {
    if (!sessionStorage.ticket) return;
    sessionStorage.applications = JSON.stringify([...applications].slice(0, 100));
  });
  while (isAllowed()) {
    sampled = sample();
    await Promise.allSettled([sampled]);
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

/** A few sessions of users, or none if the account may not read them. @param {string} ns */
async function someSessions(ns) {
  /** @type {Fields[]} */
  const sessions = [];
  let [cursor, stepsLeft] = ['0', await mayIn(ns, 'filter') ? 20 : 0];
  while (stepsLeft-- > 0 && sessions.length < 10) {
    const page = await read('SESSION.SCAN', ns, 'CURSOR', cursor, 'COUNT', '100');
    if (!page) break;
    sessions.push(...page[1].map(named).filter((/** @type {Fields} */ each) => each.user));
    cursor = page[0];
    if (cursor === '0') break;
  }
  return sessions;
}

/**
 * Shows a timeout of the policy, or the one that sessions have instead.
 * @param {number} seconds @param {number[]} actual the timeout of each sampled session
 */
function timeout(seconds, actual) {
  const others = actual.filter(each => Math.abs(each - seconds) > TOLERANCE_S)
    .sort((a, b) => a - b);
  if (others.length === 0) return duration(seconds);
  return h('span', duration(others[others.length >> 1], Math.round),
    h('small', `in ${others.length < actual.length ? 'some' : 'all'} sampled sessions. `,
      `The policy’s default is ${duration(seconds)}`));
}

/**
 * @param {string} ns @param {Fields} stats @param {Fields} policy @param {Fields[]} sessions
 */
function rules(ns, stats, policy, sessions) {
  // A remembered session outlasts its timeouts. Close to its end, a session's idle timeout is
  // known only to be at least the time that is left.
  const plain = sessions.filter(each => !each.remembered);
  const idle = plain.map(({ seen, deadline, abs }) =>
    Math.max((deadline - seen) / 1000, deadline < abs ? 0 : policy.idle));
  const absolute = plain.map(({ created, auth_at, abs }) => [created, auth_at]
    .map(start => (abs - start) / 1000)
    .sort((a, b) => Math.abs(a - policy.abs) - Math.abs(b - policy.abs))[0]);
  return h('div', facts([
    ['Session quota',
      policy['max-sessions'] ? gauge(stats.live, policy['max-sessions'], number) : 'None'],
    ['Memory quota',
      policy['max-memory'] ? gauge(stats.bytes, policy['max-memory'], size) : 'None'],
    ['Idle timeout', timeout(policy.idle, idle)],
    ['Absolute timeout', timeout(policy.abs, absolute)],
    ['Sessions per user', policy.max ? `${policy.max}, then ${policy['on-limit']}` : 'Unlimited'],
    ['History', policy.history ? duration(policy.history) : 'Off'],
  ]), h('small.hint', 'The policy’s timeouts apply only where the store sets none of its own.'),
  make('a.more', { href: pageAddress('applications', ns) }, 'View and edit the full policy'));
}

/** @param {[string, Application]} entry @param {Fields[]} sessions a few of its sessions */
function application([ns, { stats, policy, samples }], sessions) {
  return card(h('bdi', ns),
    h('span.badges', h('span.badge', count(stats.anonymous, 'anonymous session')),
      h('span.badge', size(stats.bytes)),
      stats.refused > 0 && h('span.badge.bad', `${number(stats.refused)} refused by the quota`)),
    h('div.plots', plot('Sessions', 'live', samples), plot('Logins', 'logins', samples),
      plot('Logouts', 'logouts', samples)),
    Array.isArray(policy) ? rules(ns, stats, named(policy), sessions)
      : policy && !isDenied(policy) && failure(policy));
}

/** @param {boolean} showsLogins whether the account may open the Logins page */
export function applicationsPage(showsLogins) {
  /** @type {Map<string, Fields[]>} */
  const sessions = new Map();
  return live(250, async () => {
    await sampled;
    for (const [ns, { stats, policy }] of applications) {
      if (Array.isArray(policy) && stats.live > stats.anonymous && !sessions.has(ns)) {
        sessions.set(ns, await someSessions(ns));
      }
    }
    const note = h('small', 'The plots start at your login, and show the last five minutes. ',
      showsLogins && make('a', { href: '#logins' }, 'See the logins of the last hour and day'));
    return applications.size > 0
      ? [note, ...[...applications].map(each => application(each, sessions.get(each[0]) ?? []))]
      : [h('p.card.empty', 'This account sees no namespace with sessions or a policy.')];
  });
}
