// Tells the store what Better Auth's adapter does not: why an endpoint reads or deletes a session.
'use strict';
const { AsyncLocalStorage } = require('node:async_hooks');
const { Reason } = require('../core/reasons');

/** @typedef {{reason?: string, isPassive?: boolean}} Call */

/**
 * The reasons of the endpoints that end sessions, where they differ from the default.
 * @type {[RegExp, string][]}
 */
const REASONS = [
  [/^\/revoke-other-sessions$/, Reason.OTHER_DEVICES],
  [/\/(change|reset|set-user)-password$/, Reason.PASSWORD],
  [/^\/admin\/(ban|update)-user$/, 'user banned'],
  [/^\/(admin\/remove|delete)-user\b/, 'user deleted'],
];

/** @type {AsyncLocalStorage<Call>} */
const calls = new AsyncLocalStorage();

/** @returns {Call} */
const currentCall = () => calls.getStore() ?? {};

/** @template T @param {Call} call @param {() => T} work */
const runAs = (call, work) => calls.run(call, work);

/** Describes a request of an endpoint. A reason that the application has given wins.
 * @param {{path?: string, query?: any}} request @returns {Call} */
function callOf({ path = '', query }) {
  const reason = currentCall().reason ?? REASONS.find(([paths]) => paths.test(path))?.[1];
  return { reason, isPassive: Boolean(query?.disableRefresh) };
}

module.exports = { callOf, currentCall, runAs };
