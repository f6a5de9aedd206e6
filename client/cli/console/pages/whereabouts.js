// Shows a session's login time and IP addresses, its binding, whom it acts as, and the use of a
// replaced id.

import { addressOf } from './names.js';
import { named } from './store.js';
import { date, distance, h, make } from './view.js';

/** @typedef {import('./store.js').Fields} Fields */

/**
 * The time of the login, which may be long after the visit began. For a "remember me" login, that
 * is the time of the original password check.
 * @param {Fields} session
 */
export const loginTime = ({ created, auth_at }) => auth_at || created;

/** @param {Fields} session */
const boundBadge = session => session.bound === 1
  && make('span.badge.good.bound', { title: 'Bound to a key in its device' }, 'Bound');

/** Whether a replaced id was sent, and the new one never afterwards. @param {Fields} session */
export const hasLostId = ({ reused, seen }) => reused > seen;

/** What is unusual about a session. @param {string} ns @param {Fields} session */
export function remarks(ns, session) {
  const { acting_as: customer } = named(session.meta);
  return h('div.remarks', boundBadge(session),
    customer && h('span.badge.warn', 'Acting as ',
      make('a', { href: addressOf(ns, customer, 'id') }, h('bdi', customer))),
    session.reused && make(`span.badge.${hasLostId(session) ? 'warn' : ''}`,
      { title: date(session.reused) }, `Replaced id sent ${distance(session.reused)}`));
}

/**
 * Lists a session's recent addresses, newest first, and its login address.
 * @param {Fields} session
 */
export function addressList(session) {
  const { ip = '' } = named(session.meta);
  const recent = named(session.addresses ?? []);
  if (Object.keys(recent).length === 0) return make('bdi', { title: ip }, ip || '–');
  // The server lists an IPv4 address without the prefix that maps it to IPv6.
  const login = ip.toLowerCase().replace(/^::ffff:(?=\d+\.)/, '');
  const items = Object.entries(recent).map(([address, seen]) =>
    make('li', { title: `Last used ${date(seen)}` }, h('bdi', address),
      h('small', distance(seen), address === login && ' · login')));
  return h('ul.addresses', ...items,
    login && !Object.hasOwn(recent, login) && h('li', h('bdi', ip), h('small', 'login')));
}
