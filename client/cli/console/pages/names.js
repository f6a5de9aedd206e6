// What the pages call users and devices, and how they link to them.

import { encode, named } from './store.js';

/** @typedef {import('./store.js').Fields} Fields */

/** The fields that lists show and searches match. USER.SCAN can match eight. */
export const NAME_FIELDS = ['email', 'username', 'name', 'displayName', 'first_name', 'last_name',
  'given_name', 'family_name'];
export const ONLY_NAMES = ['FIELDS', String(NAME_FIELDS.length), ...NAME_FIELDS];

/** @param {unknown} row a user, as the store returns it, or any other reply */
export const fieldsOf = row => named(Array.isArray(row) ? named(row).fields : []);

/** @param {Fields} fields @returns {string} */
export const fullName = fields => fields.name || fields.displayName
  || [fields.first_name || fields.given_name, fields.last_name || fields.family_name]
    .filter(Boolean).join(' ');

/** @param {Fields} fields @returns {string | undefined} */
export const userName = fields => fullName(fields) || fields.username || fields.email;

/** @param {Fields} session */
export const deviceName = session => named(session.meta)['agent in words'] || 'Unknown device';

/** @param {...string} words the namespace, a text, and "id" or "part" if it is known to be one */
export const addressOf = (...words) => `#support.${words.map(encode).join('.')}`;
