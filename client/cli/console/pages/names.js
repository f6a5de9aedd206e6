// What the pages call users and devices, and how they link to them.

import { encode, named } from './store.js';

/** @typedef {import('./store.js').Fields} Fields */

/** Such as first_name, firstName and firstname. @param {...string} kinds */
const spellings = (...kinds) =>
  ['_name', 'Name', 'name'].flatMap(ending => kinds.map(kind => kind + ending));
const WHOLE = ['name', 'Name', ...spellings('display', 'full')];
const FIRST = spellings('first', 'given');
const LAST = [...spellings('last', 'family'), 'surname'];

/** The fields that lists show and searches match, the most common first. */
export const NAME_FIELDS = [...new Set(['email', 'username', 'name', 'first_name', 'last_name',
  'displayName', 'display_name', 'full_name', ...WHOLE, ...FIRST, ...LAST, 'nickname'])];
export const ONLY_NAMES = ['FIELDS', String(NAME_FIELDS.length), ...NAME_FIELDS];

/** @param {unknown} row a user, as the store returns it, or any other reply */
export const fieldsOf = row => named(Array.isArray(row) ? named(row).fields : []);

/** @param {Fields} fields @returns {string} */
export function fullName(fields) {
  const [whole, ...parts] = [WHOLE, FIRST, LAST]
    .map(names => names.map(name => fields[name]).find(Boolean));
  return whole || parts.filter(Boolean).join(' ') || fields.nickname || '';
}

/** @param {Fields} fields @returns {string | undefined} */
export const userName = fields => fullName(fields) || fields.username || fields.email;

/** @param {Fields} session */
export const deviceName = session => named(session.meta)['agent in words'] || 'Unknown device';

/** @param {...string} words the namespace, a text, and "id" or "part" if it is known to be one */
export const addressOf = (...words) => `#support.${words.map(encode).join('.')}`;
