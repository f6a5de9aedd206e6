// Shows a session's IP addresses, and whether it is bound to its device.

import { named } from './store.js';
import { date, distance, h, make } from './view.js';

/** @typedef {import('./store.js').Fields} Fields */

/** @param {Fields} session */
export const boundBadge = session => session.bound === 1
  && make('span.badge.good.bound', { title: 'Bound to a key in its device' }, 'Bound');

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
