// The Access page, which merges the ACCESS.LIST replies of all nodes.

import { address } from './cluster.js';
import { live } from './loading.js';
import { askEach, isDenied, named } from './store.js';
import { card, failure, h, number, table } from './view.js';

/** @typedef {import('./store.js').Fields} Fields */
/** @typedef {[name: string, reply: any[][] | Error | undefined]} NodeReply */

const REFRESH_MS = 1500;

/** Whether the account is denied ACCESS.LIST, and no node allows it. Throws like `lacks`. */
export async function lacksAccessList() {
  const replies = (await askEach([['ACCESS.LIST']])).map(([reply]) => reply);
  return replies.some(isDenied) && !replies.some(Array.isArray);
}

/**
 * Lists each node exactly once, even if it answered at two addresses or did not answer.
 * @param {any[][]} answers the replies to ACCESS.LIST and CLUSTER STATUS @returns {NodeReply[]}
 */
function byNode(answers) {
  const views = answers.filter(([, status]) => typeof status === 'string')
    .map(([list, status]) => ({ ...JSON.parse(status), list }))
    .sort((a, b) => b.version - a.version);
  /** @type {Fields[]} */
  const nodes = views[0]?.nodes ?? [];
  if (nodes.length === 0) return [['this server', answers[0][0]]];
  return nodes.map(node => [address(node), views.find(view => view.self === node.id)?.list]);
}

/** Merges equal entries, as `cloakroom-cli access` does. @param {NodeReply[]} nodes */
function merged(nodes) {
  /** @type {Map<string, Fields>} */
  const totals = new Map();
  for (const [name, reply] of nodes) {
    for (const entry of Array.isArray(reply) ? reply.map(named) : []) {
      const key = JSON.stringify([entry.kind, entry.account, entry.address, entry.detail]);
      const { count = 0, on = [] } = totals.get(key) ?? {};
      const isShared = entry.kind === 'account' || entry.kind === 'node';
      totals.set(key, { ...entry, count: isShared ? 1 : count + entry.count, on: [...on, name] });
    }
  }
  return [...totals].sort(([a], [b]) => a < b ? -1 : 1).map(([, total]) => total);
}

/** @param {NodeReply} node */
function nodeFailure([name, reply]) {
  if (Array.isArray(reply)) return null;
  const cause = !reply ? 'has not answered.' : `replied ${reply.message}`;
  return failure(null, `The list is incomplete: ${name} ${cause}`);
}

export function accessPage() {
  const commands = [['ACCESS.LIST'], ['CLUSTER', 'STATUS']];
  /** @type {Error | undefined} */
  let statusError;
  return live(REFRESH_MS, async () => {
    // Repeating a refused command would inflate ACL LOG and the error counts.
    const isSingle = () => statusError?.message.endsWith('cluster support disabled');
    const skipsStatus = isSingle() || isDenied(statusError);
    const answers = await askEach(skipsStatus ? commands.slice(0, 1) : commands);
    if (!skipsStatus) {
      statusError = answers.every(each => each[1] instanceof Error) ? answers[0][1] : undefined;
    }
    const nodes = byNode(answers);
    const rows = merged(nodes).map(each => [each.kind, each.account, each.address,
      number(each.count),
      nodes.length > 1 && each.on.length === nodes.length ? 'all nodes' : each.on.sort().join(', '),
      each.detail].map(text => h('bdi', text || '–')));
    return [
      h('div.notices', ...nodes.map(nodeFailure), statusError && !isSingle()
        && failure(statusError, 'The list covers only one node, because CLUSTER STATUS failed: ')),
      rows.length > 0 && h('div.access-list', card('Everything that has access', null,
        table(['Kind', 'Account', 'Address', 'Count', 'On', 'Detail'], rows)))];
  });
}
