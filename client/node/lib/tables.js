// Wrappers for the ID.*, USER.* and FRIEND.* commands, documented in index.d.ts.
'use strict';
const { asOwnRevocation } = require('./core/scope');
const { counted, hasCode, option, pages, record } = require('./link');
const { retryingSender } = require('./retry');

/** @import * as api from '../index' */
/** @import { Arg } from './link' */

/** @implements {api.Ids} */
class Ids {
  #send;

  /** @param {api.Client} client */
  constructor(client) {
    this.#send = retryingSender(client);
  }

  /** @type {api.Ids['next']} */
  async next(sequence, { above } = {}) {
    return Number(await this.#send(sequence, ['ID.NEXT', sequence, ...option('ABOVE', above)]));
  }

  /** @type {api.Ids['block']} */
  async block(sequence, count) {
    const [first, last] = await this.#send(sequence, ['ID.BLOCK', sequence, count]);
    return { first: Number(first), last: Number(last) };
  }

  /** @type {api.Ids['uuid']} */
  async uuid() {
    return this.#send(undefined, ['ID.UUID']);
  }

  /** @type {api.Ids['uuids']} */
  async uuids(count) {
    return this.#send(undefined, ['ID.UUID', 'COUNT', count]);
  }
}

/** @param {any} reply @returns {any} */
function userOf(reply) {
  if (!reply) return null;
  const { id, version, fields, at } = record(reply);
  return { id, version: Number(version), fields: record(fields), ...(at && { at: Number(at) }) };
}

/**
 * Adds `field` and `holder` to a TAKEN error. Both may contain spaces, so the message is split by
 * matching it against the names of the written fields.
 * @param {object} written
 */
const nameHolder = (written) => (/** @type {unknown} */ error) => {
  if (!hasCode(error, 'TAKEN')) throw error;
  const rest = error.message.slice('TAKEN '.length);
  const [field = rest.split(' ')[0]] = Object.keys(written)
    .filter((name) => rest.startsWith(`${name} `)).sort((a, b) => b.length - a.length);
  throw Object.assign(error, { field, holder: rest.slice(field.length + 1) });
};

/** Sends the commands of one family in one namespace. */
class Table {
  #send;
  #family;
  #namespace;

  /** @param {api.Client} client @param {string} family @param {string} namespace */
  constructor(client, family, namespace) {
    this.#send = retryingSender(client);
    this.#family = family;
    this.#namespace = namespace;
  }

  /** @param {string} name @param {...Arg} args */
  call(name, ...args) {
    return this.#send(args[0] ?? this.#namespace,
      [`${this.#family}.${name}`, this.#namespace, ...args]);
  }

  /**
   * Sends a command that revokes a user's sessions, and records that in the request context.
   * @param {string} name @param {Arg} user
   */
  revoking(name, user) {
    return asOwnRevocation(this.call(name, user), this.#namespace, String(user));
  }

  /** @param {...Arg} options */
  scan(...options) {
    return pages((cursor) => this.call('SCAN', 'CURSOR', cursor, ...options));
  }
}

/** @implements {api.Users} */
class Users {
  #table;

  /** @param {api.Client} client @param {string} namespace */
  constructor(client, namespace) {
    this.#table = new Table(client, 'USER', namespace);
  }

  /** @type {api.Users['create']} */
  async create(id, fields) {
    await this.#table.call('CREATE', id, ...counted('FIELDS', Object.entries(fields)))
      .catch(nameHolder(fields));
  }

  /** @type {api.Users['get']} */
  async get(id, { fields } = {}) {
    return userOf(await this.#table.call('GET', id, ...counted('FIELDS', fields)));
  }

  /** @type {api.Users['find']} */
  async find(field, value, { fields } = {}) {
    return userOf(await this.#table.call('FIND', field, value, ...counted('FIELDS', fields)));
  }

  /** @type {api.Users['set']} */
  async set(id, fields, { ifVersion } = {}) {
    const deleted = Object.keys(fields).filter((name) => fields[name] === null);
    const written = /** @type {Arg[][]} */ (Object.entries(fields).filter(([, v]) => v !== null));
    return Number(await this.#table.call('SET', id, ...option('IFVER', ifVersion),
      ...counted('DEL', deleted), ...counted('FIELDS', written)).catch(nameHolder(fields)));
  }

  /** @type {api.Users['delete']} */
  async delete(id) {
    return Number(await this.#table.revoking('DELETE', id)) === 1;
  }

  /** @type {api.Users['count']} */
  async count() {
    return Number(await this.#table.call('COUNT'));
  }

  /** @type {api.Users['scan']} */
  async* scan({ count, fields, match = {} } = {}) {
    const users = this.#table.scan(...option('COUNT', count), ...counted('FIELDS', fields),
      ...Object.entries(match).flatMap((clause) => ['MATCH', ...clause]));
    for await (const user of users) yield userOf(user);
  }

  /** @type {api.Users['repair']} */
  async repair(id) {
    await this.#table.call('REPAIR', id);
  }
}

/** @implements {api.Friends} */
class Friends {
  #table;

  /** @param {api.Client} client @param {string} namespace */
  constructor(client, namespace) {
    this.#table = new Table(client, 'FRIEND', namespace);
  }

  /** @type {api.Friends['add']} */
  async add(a, b, { ask, nx, since } = {}) {
    return this.#table.call('ADD', a, b, ...(ask ? ['ASK'] : []), ...(nx ? ['NX'] : []),
      ...option('SINCE', since?.valueOf()));
  }

  /** @type {api.Friends['remove']} */
  async remove(a, b) {
    return this.#table.call('REMOVE', a, b);
  }

  /** @type {api.Friends['check']} */
  async check(a, others) {
    if (!others.length) return [];
    return this.#table.call('CHECK', a, ...others);
  }

  /** @type {api.Friends['list']} */
  async list(a, { state, cursor, count } = {}) {
    /** @type {[string, [string, number][]]} */
    const [next, pairs] = await this.#table.call('LIST', a, ...option('STATE', state),
      ...option('CURSOR', cursor), ...option('COUNT', count));
    return {
      cursor: next === '0' ? null : next,
      friends: pairs.map(([id, since]) => ({ id, since: new Date(Number(since)) })),
    };
  }

  /** @type {api.Friends['count']} */
  async count(a) {
    const { friends, sent, received } = record(await this.#table.call('COUNT', a));
    return { friends: Number(friends), sent: Number(sent), received: Number(received) };
  }

  /** @type {api.Friends['clear']} */
  async clear(a) {
    let removed;
    do {
      removed = Number(await this.#table.call('CLEAR', a));
    } while (removed > 0);
  }

  /** @type {api.Friends['scan']} */
  scan({ count } = {}) {
    return this.#table.scan(...option('COUNT', count));
  }

  /** @type {api.Friends['repair']} */
  async repair(a, b) {
    await this.#table.call('REPAIR', a, b);
  }
}

module.exports = { Friends, Ids, Users };
