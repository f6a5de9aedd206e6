// Tells the store what Better Auth's adapter does not: why an endpoint reads or deletes a session.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');
const { Reason } = require('../core/reasons');

/** @typedef {{reason?: string, isPassive?: boolean}} Call */

const DELETED = 'user deleted';

/**
 * The reasons of the endpoints that end sessions, where they differ from the default.
 * @type {[RegExp, string][]}
 */
const REASONS = [
  [/^\/revoke-other-sessions$/, Reason.OTHER_DEVICES],
  [/\/(change|reset|set-user)-password$/, Reason.PASSWORD],
  [/^\/admin\/(ban|update)-user$/, 'user banned'],
  [/^\/(admin\/remove|delete|delete-anonymous)-user\b/, DELETED],
];

/** @type {AsyncLocalStorage<Call>} */
const calls = new AsyncLocalStorage();

/** @returns {Call} */
const currentCall = () => calls.getStore() ?? {};

/** @template T @param {Call} call @param {() => T} work */
const runAs = (call, work) => calls.run(call, work);

/**
 * Describes an endpoint's calls of the internal adapter, by their names. Any endpoint or hook may
 * delete a user. A reason that the application has given wins.
 * @param {{path?: string, query?: any}} request @returns {(name: string) => Call}
 */
function callsOf({ path = '', query }) {
  const given = currentCall().reason;
  const ofPath = REASONS.find(([paths]) => paths.test(path))?.[1];
  const isPassive = Boolean(query?.disableRefresh);
  return (name) => ({ reason: given ?? (name === 'deleteUser' ? DELETED : ofPath), isPassive });
}

module.exports = { callsOf, currentCall, runAs };
