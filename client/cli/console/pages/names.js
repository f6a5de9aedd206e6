// Display names for users, and links to their pages.

import { encode, named } from './store.js';

/** @typedef {import('./store.js').Fields} Fields */

/**
 * Returns the spellings of a name field, such as first_name, firstName and firstname.
 * @param {...string} kinds
 */
const spellings = (...kinds) =>
  ['_name', 'Name', 'name', ' name'].flatMap(ending => kinds.map(kind => kind + ending));
const WHOLE = ['name', 'Name', ...spellings('display', 'full')];
const FIRST = spellings('first', 'given');
export const LAST = [...spellings('last', 'family'), 'surname'];

/** The fields that lists show and searches match, the most common first. */
export const NAME_FIELDS = [...new Set(['email', 'username', 'name', 'first_name', 'last_name',
  'displayName', 'display_name', 'full_name', ...WHOLE, ...FIRST, ...LAST, 'nickname'])];
export const ONLY_NAMES = ['FIELDS', String(NAME_FIELDS.length), ...NAME_FIELDS];

/** @param {unknown} row a user, as the store returns it, or any other reply */
export const fieldsOf = row => named(Array.isArray(row) ? named(row).fields : []);

/**
 * Joins the first non-empty value from each group of field names.
 * @param {Fields} fields @param {...string[]} kinds
 */
const joined = (fields, ...kinds) =>
  kinds.flatMap(names => names.map(name => fields[name]).find(Boolean) ?? []).join(' ');

/** @param {Fields} fields @returns {string} */
export const fullName = fields =>
  joined(fields, WHOLE) || joined(fields, FIRST, LAST) || fields.nickname || '';

/** @param {string} text */
export const folded = text => text.normalize('NFKC').toLowerCase().toUpperCase();

/**
 * Whether any field, or the combined first and last name, contains `text`.
 * @param {Fields} fields @param {string} text
 */
export const hasText = (fields, text) => [...Object.values(fields), joined(fields, FIRST, LAST)]
  .some(value => folded(value).includes(folded(text)));

/** @param {Fields} fields @returns {string | undefined} */
export const userName = fields => fullName(fields) || fields.username || fields.email;

/** The label of a session's user, or ''. @param {Fields} session @returns {string} */
export const labelOf = session => named(session.meta).user_label ?? '';

/** The first label in a list of sessions. @param {any[][]} sessions */
export const firstLabel = sessions => sessions.map(named).map(labelOf).find(Boolean) ?? '';

/** @param {string} page @param {...string} words */
export const pageAddress = (page, ...words) => `#${[page, ...words.map(encode)].join('.')}`;

/**
 * @param {...string} words the namespace, the search text, and an optional mode: "id" for an exact
 *   id, "part" for a substring search, or "blocked" to list the blocked users
 */
export const addressOf = (...words) => pageAddress('support', ...words);

const FILTER_NAMES = ['ip', 'before', 'agent', 'meta', 'since', 'acting'];

/** The Sessions page with a filter. @param {string} ns @param {Record<string, string>} filter */
export const sessionsAddress = (ns, filter) =>
  pageAddress('sessions', ns, ...FILTER_NAMES.map(name => filter[name] ?? ''));
