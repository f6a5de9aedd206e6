// The Cluster page: health and warnings, then the slot ring, slot migrations and the nodes of each
// machine. Also shows a standalone server.

import { Rates, slowLog, tiles, warningsOf } from './health.js';
import { live } from './loading.js';
import { askEach, infoOf, isRefused, named } from './store.js';
import { card, count, duration, facts, gauge, h, make, number, size, table } from './view.js';

/** @typedef {import('./store.js').Fields} Fields */

const SLOTS = 16384;
const SILENT_MS = 1000;

/** @param {number} shard */
const colour = shard => `shard${shard % 8}`;
/** @param {number} shard */
const shardName = shard => h('span.shard', h(`i.${colour(shard)}`), `Shard ${shard}`);
/** @param {Fields} node */
export const address = ({ host, port }) =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
/** @param {Fields | undefined} info */
const memory = info => info?.used_memory ? gauge(+info.used_memory, +info.maxmemory, size) : '–';

/** @param {number} shard @param {number} first @param {number} last */
function arc(shard, first, last) {
  const gap = Math.min(20, (last - first) / 8);
  const [from, middle, to] = [first + gap, (first + last + 1) / 2, last + 1 - gap]
    .map(slot => 2 * Math.PI * slot / SLOTS)
    .map(angle => `${84 * Math.sin(angle)} ${-84 * Math.cos(angle)}`);
  return make(`path.${colour(shard)}`, { d: `M${from}A84 84 0 0 1 ${middle}A84 84 0 0 1 ${to}` },
    h('title', `Shard ${shard}: slots ${first} to ${last}`));
}

/** @param {Fields} node @param {number} radius */
function virtualNode({ slot, shard }, radius) {
  const angle = 2 * Math.PI * (slot + 1) / SLOTS;
  return make(`circle.${colour(shard)}`,
    { cx: 102 * Math.sin(angle), cy: -102 * Math.cos(angle), r: radius },
    h('title', `Virtual node of shard ${shard}, at slot ${slot}`));
}

/**
 * @param {any[][]} shards the reply of CLUSTER SHARDS
 * @param {Map<string, Fields>} nodes
 * @param {Fields[]} points the virtual nodes
 */
function ring(shards, nodes, points = []) {
  const radius = Math.max(1, Math.min(3.5, 200 / points.length));
  const arcs = shards.map(named).flatMap(({ slots, nodes: [copy = []] }) => {
    const shard = nodes.get(named(copy).id)?.shard ?? null;
    return shard === null ? [] : Array.from({ length: slots.length / 2 },
      (_, i) => arc(shard, slots[2 * i], slots[2 * i + 1]));
  });
  return make('svg.ring', { viewBox: '-107 -107 214 214', role: 'img',
    'aria-label': 'The slots of each shard, on a ring' }, ...arcs,
  ...points.map(point => virtualNode(point, radius)),
  make('text.big', { y: -2 }, count(shards.length, 'shard')),
  make('text', { y: 16 }, count(SLOTS, 'slot')),
  points.length > 0 && make('text', { y: 31 }, count(points.length, 'virtual node')));
}

/** @param {Fields} node as another node sees it */
const isSilent = node => (node.silent_ms ?? SILENT_MS) >= SILENT_MS;

/** Whether a node reaches a majority of the voters. @param {Fields} view its CLUSTER STATUS */
const hasQuorum = view => 2 * view.nodes.filter(
  (/** @type {Fields} */ node) => node.voter && !isSilent(node)).length > view.voters.length;

/**
 * Why a shard serves nobody, or '' if it serves. A primary needs a lease from a quorum.
 * @param {Fields} shard @param {Fields[]} views as for `cluster`
 */
function outageOf(shard, views) {
  const primary = views[0].nodes.find((/** @type {Fields} */ node) => node.id === shard.primary);
  if (!primary || isSilent(primary)) return 'no primary';
  return hasQuorum(views.find(view => view.self === primary.id) ?? views[0]) ? '' : 'no quorum';
}

/** The cluster's warnings begin only after a delay, and these at once. @param {Fields[]} views */
const outages = views => views[0].shards.flatMap((/** @type {Fields} */ shard) => {
  const outage = outageOf(shard, views);
  return outage ? `Shard ${shard.id} serves no requests: it has ${outage}` : [];
});

/** @param {Fields} shard @param {Fields | undefined} primary @param {string} outage */
function shardRow(shard, primary, outage) {
  const [tone, state] = outage ? ['bad', outage]
    : shard.leaves ? ['warn', 'leaving']
      : shard.moves ? ['warn', 'migrating slots'] : ['good', 'serving'];
  return [shardName(shard.id), primary ? address(primary) : '–',
    h('span', number(shard.slots), shard.friend_slots !== shard.slots
      && h('small', count(shard.friend_slots ?? shard.slots, 'friend slot'))),
    String(shard.epoch), h(`span.badge.${tone}`, state)];
}

/** @param {Fields} node @param {Fields[]} primarySees the node list reported by its primary */
function nodeRow(node, primarySees) {
  const own = primarySees.find(each => each.id === node.id);
  const primary = primarySees.find(each => each.shard === node.shard && each.role === 'primary');
  const lag = (primary?.newest ?? NaN) - (own?.newest ?? NaN);
  const isReplica = node.role === 'replica';
  const [tone, state] = isSilent(node) ? ['bad', 'unreachable']
    : node.disk && node.disk !== 'ok' ? ['bad', `disk ${node.disk}`]
    : isReplica && !node.in_step ? ['warn', 'catching up'] : ['good', 'up'];
  return [address(node),
    h('span', h(node.role === 'primary' ? 'b' : 'span', node.role), node.voter && ', votes'),
    node.shard === null ? '–' : shardName(node.shard),
    isReplica && !isSilent(node) && !isNaN(lag) ? count(Math.max(0, lag), 'record') : '–',
    memory(node.info), h(`span.badge.${tone}`, state)];
}

/** @param {Fields} status */
function moves(status) {
  const pace = status.moves_stopped ? ', but migration is stopped' : status.move_seconds_left > 0
    && `: ${size(status.move_bytes_left)} at ${size(status.move_bytes_per_second)}/s, about `
      + duration(status.move_seconds_left);
  return status.slots_to_move > 0
    && h('p.notice', `${count(status.slots_to_move, 'slot')} to move`, pace, '.');
}

/** @param {Fields[]} views each node's view of the cluster, with the best informed first */
function cluster(views) {
  const [status] = views;
  /** @type {{shards: Fields[], nodes: Fields[]}} */
  const { shards, nodes: listed } = /** @type {any} */ (status);
  /** @param {string} id */
  const viewOf = id => views.find(view => view.self === id);
  /** @type {Fields[]} */
  const nodes = listed.map(node => ({ ...node, info: viewOf(node.id)?.info }));
  nodes.sort((a, b) => address(a).localeCompare(address(b), 'en', { numeric: true }));
  const byId = new Map(nodes.map(node => [node.id, node]));
  const machines = [...new Set(nodes.map(node => node.host))].map(host => {
    const here = nodes.filter(node => node.host === host);
    return card(`Machine ${host}`, h('span.badges', here[0].zone && h('span.badge', here[0].zone),
      h('span.badge', count(here.length, 'node'))),
    table(['Node', 'Role', 'Shard', 'Lag', 'Memory', 'State'], here.map(node =>
      nodeRow(node, viewOf(shards.find(each => each.id === node.shard)?.primary)?.nodes ?? []))));
  });
  return [
    card('Shards', null,
      h('div.shards', Array.isArray(status.arcs) && ring(status.arcs, byId, status.virtual_nodes),
        table(['Shard', 'Primary', 'Slots', 'Epoch', 'State'],
          shards.map(shard => shardRow(shard, byId.get(shard.primary), outageOf(shard, views)))))),
    h('div.notices', moves(status)), ...machines];
}

/**
 * @param {import('./health.js').Report[]} reports @param {Rates} rates
 * @param {string[] | undefined} warnings undefined if the account cannot see them
 */
const health = (reports, rates, warnings) => [
  card('Health', warnings && (warnings.length === 0 ? h('span.badge.good', 'No warnings')
    : h('span.badge.warn', count(warnings.length, 'warning'))),
  reports.length > 0 ? tiles(reports, rates) : h('small', 'This needs permission to run INFO.'),
  h('div.notices', ...(warnings ?? []).map(text => h('p.notice.warn', text)))),
  reports.length > 0 && slowLog(reports)];

/** @param {Fields} answer a node's replies @returns {import('./health.js').Report} */
function reportOf({ info: text, slow, status }) {
  const [info, view] = [infoOf(text), typeof status === 'string' && JSON.parse(status)];
  const self = view && view.nodes.find((/** @type {Fields} */ node) => node.id === view.self);
  return { info, slow, name: self ? address(self) : `Port ${info.tcp_port}` };
}

/** @param {Record<string, string>} info */
function server(info) {
  const replicas = Object.keys(info).filter(name => /^slave\d+$/.test(name))
    .map(name => named(info[name].split(/[,=]/)));
  return card(`Server on port ${info.tcp_port}`,
    info.master_link_status === 'down' && h('span.badge.bad', 'disconnected from its primary'),
    facts([
      ['Role', info.master_host ? `replica of ${info.master_host}:${info.master_port}` : 'primary'],
      ['Memory', memory(info)], ['Uptime', duration(+info.uptime_in_seconds, Math.round)]]),
    replicas.length > 0 && table(['Replica', 'Lag', 'State'], replicas.map(each => [
      address({ host: each.ip, port: each.port }),
      count(Math.max(0, +info.master_repl_offset - each.offset), 'record'), each.state])));
}

/** @param {Fields} status */
const heard = status =>
  status.nodes.filter((/** @type {Fields} */ node) => !isSilent(node)).length;

export function clusterPage() {
  const questions = new Map([['status', ['CLUSTER', 'STATUS']], ['arcs', ['CLUSTER', 'SHARDS']],
    ['slow', ['SLOWLOG', 'GET']], ['info', ['INFO', 'server', 'clients', 'memory', 'stats',
      'replication', 'commandstats', 'errorstats', 'latencystats', 'cluster', 'warnings']]]);
  const rates = new Rates();
  return live(300, async () => {
    const names = [...questions.keys()];
    const answers = (await askEach([...questions.values()]))
      .map(replies => Object.fromEntries(names.map((name, i) => [name, replies[i]])));
    for (const name of names) {
      const replies = answers.map(each => each[name]);
      if (!replies.every(reply => reply instanceof Error)) continue;
      const error = replies.find(reply => !isRefused(reply));
      if (error && (name === 'status' || name === 'info')) throw error;
      // Stop sending refused commands, which would inflate the nodes' ACL LOG and error counts.
      if (!error && questions.size > 1) questions.delete(name);
    }
    const views = answers.filter(each => typeof each.status === 'string')
      .map(each => ({ ...JSON.parse(each.status), arcs: each.arcs, info: infoOf(each.info) }))
      .sort((a, b) => b.version - a.version || heard(b) - heard(a) || a.self.localeCompare(b.self));
    const reports = answers.map(reportOf).filter(each => each.info.role)
      .sort((a, b) => a.info.run_id.localeCompare(b.info.run_id));
    if (views.length > 0) {
      return [...health(reports, rates, [...outages(views), ...views[0].warnings]),
        ...cluster(views)];
    }
    const infos = reports.map(each => each.info);
    const isSingle = infos[0]?.cluster_enabled === '0';
    const warnings = infos.flatMap(warningsOf);
    const knowsAll = isSingle && infos.every(info => info.warning_count);
    return [...health(reports, rates, knowsAll || warnings.length > 0 ? warnings : undefined),
      h('p.notice', isSingle ? 'This server is not part of a cluster.'
        : 'Shards and the cluster’s warnings need permission to run CLUSTER STATUS.'),
      ...infos.map(server)];
  });
}
