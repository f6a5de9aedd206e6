// Commands and replies, the same with each Redis client and with RESP2 and RESP3.
'use strict';
const { driverOf, isErrorReply } = require('./clients');
const { Connection } = require('./connection');

/** @import { Recognize } from './connection' */
/** @typedef {string | number} Word */
/** @typedef {(key: Word | undefined, words: Word[], recognize?: Recognize) => Promise<any>} Send
 * `key` selects the shard. */

class CloakroomError extends Error {
  /** @param {string} message @param {{cause?: unknown}} [options] */
  constructor(message, options) {
    super(message, options);
    const [code, detail] = message.split(' ');
    this.name = 'CloakroomError';
    this.code = code;
    if (code === 'VERCONFLICT') this.version = Number(detail);
  }
}

/** @param {unknown} error @param {...string} codes @returns {error is CloakroomError} */
function hasCode(error, ...codes) {
  return error instanceof CloakroomError && codes.includes(error.code);
}

/** @param {any} error @returns {never} */
function rethrow(error) {
  throw isErrorReply(error) ? new CloakroomError(error.message, { cause: error }) : error;
}

/** @type {WeakMap<object, Connection>} */
const connections = new WeakMap();

/** @param {any} client @returns {Send} */
function sender(client) {
  const connection = connections.get(client) ?? new Connection(driverOf(client));
  connections.set(client, connection);
  return (key, words, recognize) => connection.send(key?.toString(), words.map(text), recognize)
    .catch(rethrow);
}

/** A missing id must not become the user "undefined". @param {unknown} word */
function text(word) {
  if (typeof word === 'string') return word;
  if (Number.isFinite(word) || typeof word === 'bigint') return String(word);
  throw new TypeError(`expected a string or a number, got ${word === null ? null : typeof word}`);
}

/** @param {any} reply a map, or names and values in turn @returns {Record<string, any>} */
function record(reply) {
  if (!Array.isArray(reply)) return { ...reply };
  const pairs = [];
  for (let i = 0; i < reply.length; i += 2) pairs.push([reply[i], reply[i + 1]]);
  return Object.fromEntries(pairs);
}

/** @param {string} name @param {Word | null | undefined} value */
const option = (name, value) => (value === undefined || value === null ? [] : [name, value]);

/** As in `DEL 2 a b`. @param {string} name @param {(Word | Word[])[]} [items] */
const counted = (name, items) => (items ? [name, items.length, ...items.flat()] : []);

/** The items of all pages. @param {(cursor: string) => Promise<[string, any[]]>} page */
async function* pages(page) {
  let cursor = '0';
  do {
    const [next, items] = await page(cursor);
    yield* items;
    cursor = next;
  } while (cursor !== '0');
}

module.exports = { CloakroomError, counted, hasCode, option, pages, record, sender, text };
