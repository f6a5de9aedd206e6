// Evaluates a query's `where` clauses with the same semantics as Better Auth's SQL adapters.
'use strict';

/** @import { Row } from './rows' */
/** @typedef {{field: string, value: any, operator?: string, connector?: string,
 *   mode?: string}} Clause */

/** @param {any} value @param {string} [mode] @returns {any} */
function plain(value, mode) {
  if (Array.isArray(value)) return value.map((each) => plain(each, mode));
  if (typeof value === 'string' && mode === 'insensitive') return value.toLowerCase();
  return value instanceof Date ? value.getTime() : value;
}

/** @param {any} a @param {any} b */
const equal = (a, b) => a === b || (a !== null && b !== null && String(a) === String(b));

/** @type {Record<string, ((value: any, wanted: any) => boolean) | undefined>} */
const OPERATORS = {
  eq: equal,
  ne: (value, wanted) => !equal(value, wanted),
  in: (value, wanted) => wanted.some((/** @type {any} */ each) => equal(value, each)),
  not_in: (value, wanted) => !wanted.includes(null) && !OPERATORS.in?.(value, wanted),
  lt: (value, wanted) => value < wanted,
  lte: (value, wanted) => value <= wanted,
  gt: (value, wanted) => value > wanted,
  gte: (value, wanted) => value >= wanted,
  contains: (value, wanted) => String(value).includes(wanted),
  starts_with: (value, wanted) => String(value).startsWith(wanted),
  ends_with: (value, wanted) => String(value).endsWith(wanted),
};

/** @param {string} what */
const unsupported = (what) => new Error(`cloakroom-session cannot ${what} for sessions`);

/** @param {Clause} clause @returns {(row: Row) => boolean} */
function testOf({ field, value, operator = 'eq', mode }) {
  const compare = OPERATORS[operator];
  if (!compare) throw unsupported(`use ${operator}`);
  // As in SQL, comparisons with NULL are false. `eq null` and `ne null` mean IS NULL and IS NOT
  // NULL.
  if (value === null) return (row) => operator === (row[field] === null ? 'eq' : 'ne');
  if (operator === 'not_in' && value.length === 0) return () => true;
  return (row) => row[field] !== null && compare(plain(row[field], mode), plain(value, mode));
}

/**
 * Builds a predicate: a row must match one of the OR clauses and all other clauses.
 * @param {Clause[]} where @returns {(row: Row) => boolean}
 */
function matcher(where) {
  const any = where.filter(({ connector }) => connector === 'OR').map(testOf);
  const all = where.filter(({ connector }) => connector !== 'OR').map(testOf);
  return (row) => all.every((test) => test(row)) && (!any.length || any.some((test) => test(row)));
}

/**
 * Returns the values that the query allows for a column.
 * @param {Clause[]} where
 * @param {string} name
 */
function valuesOf(where, name) {
  const clause = where.find(({ field, operator = 'eq', connector }) => (
    field === name && ['eq', 'in'].includes(operator) && connector !== 'OR'));
  return clause && [...new Set([clause.value].flat())];
}

module.exports = { matcher, unsupported, valuesOf };
