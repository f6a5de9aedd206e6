// Detects the account's permissions, using commands that change nothing.

import { ask, isDenied } from './store.js';

// Permission probes. They have no effect, because an empty namespace name is never valid.
export const TRIALS = {
  revoke: [['SESSION.REVOKE', '', '', 'ALL']],
  scan: [['USER.SCAN', '']],
  edit: [['USER.SET', '', '']],
  erase: [['USER.DELETE', '', '']],
  Support: [['SESSION.LIST', '', ''], ['SESSION.ENDED', '', ''], ['USER.GET', '', ''],
    ['USER.ID', '', '', ''], ['FRIEND.LIST', '', ''], ['SESSION.REVOKE', '', '', 'ALL'],
    ['USER.SCAN', ''], ['SESSION.SCAN', ''], ['SESSION.BLOCKED', ''], ['SESSION.BLOCK', '', ''],
    ['SESSION.UNBLOCK', '', '']],
  Sessions: [['SESSION.SCAN', '']],
  Logins: [['SESSION.SCAN', '']],
  Applications: [['SESSION.STATS', '']],
  Cluster: [['INFO', 'cluster'], ['CLUSTER', 'SHARDS']],
};

/**
 * Whether the account is denied all of `commands`. Throws if no node answers. A node checks
 * permissions before it needs a shard, so any other error means that a command is allowed.
 * @param {string[][]} commands
 */
export async function lacks(commands) {
  for (const command of commands) {
    const [reply] = await ask([command]);
    if (!isDenied(reply) || !reply.message.includes(' to run ')) return false;
  }
  return true;
}

// Permission probes for one namespace, which is inserted as the first argument. An empty user or
// option name is never valid. The server audits the first page of a scan, so a probe must not use
// cursor 0.
const NAMESPACE_TRIALS = {
  list: ['SESSION.LIST', ''],
  ended: ['SESSION.ENDED', ''],
  end: ['SESSION.REVOKE', '', 'ALL'],
  seeUsers: ['USER.GET', ''],
  filter: ['SESSION.SCAN', 'COUNT', '1', 'BEFORE', '0'],
  endMatches: ['SESSION.REVOKEMATCH', '', 'CURSOR', `${2 ** 52}`],
  seeBlocks: ['SESSION.BLOCKED', 'USER', '-'],
  block: ['SESSION.BLOCK', ''],
  unblock: ['SESSION.UNBLOCK', ''],
  friends: ['FRIEND.LIST', ''],
};

/**
 * Caches the results of permission probes, because ACL LOG records each denial.
 * @type {Map<string, Promise<boolean>>}
 */
const permissions = new Map();

/** @typedef {keyof typeof NAMESPACE_TRIALS} Right */

/** Throws if no node answers. @param {string} ns @param {Right} right */
export function mayIn(ns, right) {
  const [key, [name, ...rest]] = [`${right} ${ns}`, NAMESPACE_TRIALS[right]];
  const result = permissions.get(key)
    ?? ask([[name, ns, ...rest]]).then(([reply]) => !isDenied(reply));
  permissions.set(key, result);
  result.catch(() => permissions.delete(key));
  return result;
}
