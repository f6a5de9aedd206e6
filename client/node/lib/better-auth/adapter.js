// Handles the database adapter's queries for the `session` model.
'use strict';
const { CloakroomError, hasCode } = require('../link');
const { USER_SINCE, checkChanges, hasExpired, parseReference } = require('./rows');
const { matcher, unsupported, valuesOf } = require('./where');

/** @import { Row, Rows } from './rows' */
/** @import { Clause } from './where' */
/** @typedef {Record<string, any> & {where?: Clause[]}} Query */

/** Returns the user ids if a query filters only by user. @param {Query} query */
const usersOf = ({ where }) => where?.length === 1 && valuesOf(where, 'userId');

/** @param {Promise<number>[]} counts */
const total = async (counts) => (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);

/** @param {Row} row @param {string[]} [names] */
const selected = (row, names) => (
  names?.length ? Object.fromEntries(names.map((name) => [name, row[name]])) : row);

/** @param {any} user */
const sinceOf = (user) => user?.createdAt && String(Number(new Date(user.createdAt)));

/**
 * The response body for a rejected login, by the server's error code.
 * @type {Record<string, {code: string, message: string} | undefined>}
 */
const REFUSALS = {
  SESSLIMIT: { code: 'SESSION_LIMIT', message: 'You are logged in on too many devices' },
  BLOCKED: { code: 'USER_BLOCKED', message: 'Your account is blocked' },
  REVOKED: { code: 'LOGIN_REVOKED', message: 'You were logged out everywhere. Log in again' },
};

/**
 * Converts a rejected login to an APIError, which Better Auth recognizes by name.
 * @param {any} error @returns {never}
 */
function explainRefusal(error) {
  const body = error instanceof CloakroomError && REFUSALS[error.code];
  if (!body) throw error;
  throw Object.assign(new Error(body.message, { cause: error }), {
    name: 'APIError', status: 'FORBIDDEN', statusCode: 403, headers: {}, body: { ...body },
  });
}

class SessionModel {
  #rows;
  /** @type {WeakSet<object>} */
  #adapters = new WeakSet();
  /**
   * The session listings in flight, which concurrent deletions share.
   * @type {Map<string, Promise<Row[]>>}
   */
  #listings = new Map();

  /** @param {Rows} rows */
  constructor(rows) {
    this.#rows = rows;
  }

  /**
   * Patches the adapter in place, because Better Auth ties its schema checks to that object.
   * @param {any} adapter
   */
  takeOver(adapter) {
    if (this.#adapters.has(adapter)) return adapter;
    this.#adapters.add(adapter);
    for (const [name, call] of Object.entries(this.#calls(adapter))) {
      const original = adapter[name]?.bind(adapter);
      adapter[name] = async (/** @type {Query} */ query) => (
        query.model === 'session' ? call(query) : original(query));
    }
    const transaction = adapter.transaction?.bind(adapter);
    if (transaction) {
      adapter.transaction = (/** @type {(inner: any) => any} */ work) => (
        transaction((/** @type {any} */ inner) => work(this.takeOver(inner))));
    }
    return adapter;
  }

  /** @param {any} adapter @returns {Record<string, (query: Query) => Promise<unknown>>} */
  #calls(adapter) {
    const rows = this.#rows;
    const findUser = (/** @type {unknown} */ value) => (
      adapter.findOne({ model: 'user', where: [{ field: 'id', value }] }));
    const remove = async (/** @type {Row[]} */ found) => (
      (await Promise.all(found.map((row) => rows.delete(row)))).filter(Boolean).length);
    /**
     * Finds sessions, omitting those of deleted users. Ends sessions whose user id has been reused.
     * @param {Query} query @param {boolean} [takesReferences] @returns {Promise<Row[]>}
     */
    const find = async (query, takesReferences) => {
      const found = await this.#find(query, takesReferences);
      const ids = [...new Set(found.map(({ userId }) => userId))];
      const users = new Map();
      for (const id of ids) users.set(id, await findUser(id));
      const isOutdated = (/** @type {Row} */ { userId, [USER_SINCE]: since }) => (
        since && users.get(userId) && since !== sinceOf(users.get(userId)));
      await remove(found.filter(isOutdated));
      return found.flatMap((row) => {
        const user = users.get(row.userId);
        if (!user || isOutdated(row)) return [];
        return query.join?.user ? { ...row, user } : row;
      });
    };
    const refuse = (/** @type {string} */ name) => () => Promise.reject(unsupported(`run ${name}`));

    return {
      create: async ({ data, select }) => {
        const bound = { ...data, [USER_SINCE]: sinceOf(await findUser(data.userId)) };
        const retry = async (/** @type {unknown} */ error) => {
          if (!hasCode(error, 'SESSLIMIT')) throw error;
          // Remove stale sessions that count towards the session limit, then retry. `find` ends
          // those left by an earlier user with the same id. Expired sessions must be removed too:
          // if `expiresAt` was shortened without the token, the server still has the old timeout.
          const found = await find({ where: [{ field: 'userId', value: data.userId }] });
          await remove(found.filter(hasExpired));
          return rows.create(bound);
        };
        return selected(await rows.create(bound).catch(retry).catch(explainRefusal), select);
      },
      findOne: async (query) => {
        const [row] = await find(query);
        return row ? selected(row, query.select) : null;
      },
      findMany: async (query) => {
        const { sortBy, offset = 0, limit = Infinity, join } = query;
        // Accept a public session id as a token only if the query has no join: Better Auth joins
        // when it authenticates, but not when it reads a row to delete it.
        const found = await find(query, !join);
        const sign = sortBy?.direction === 'desc' ? -1 : 1;
        const isAfter = (/** @type {Row} */ a, /** @type {Row} */ b) => (
          Number(a[sortBy.field] > b[sortBy.field]));
        if (sortBy) found.sort((a, b) => sign * (isAfter(a, b) - isAfter(b, a)));
        return found.slice(offset, offset + limit).map((row) => selected(row, query.select));
      },
      count: async (query) => (await find(query)).length,
      update: async (query) => (query.where?.length && (await this.#update(query))[0]) || null,
      updateMany: async (query) => {
        const users = usersOf(query);
        if (!users || !rows.suitsAll(query.update)) return (await this.#update(query)).length;
        return total(users.map((user) => rows.updateOfUser(user, query.update)))
          .finally(() => this.#listings.clear());
      },
      delete: async (query) => void await remove((await this.#find(query, true)).slice(0, 1)),
      deleteMany: async (query) => {
        const users = usersOf(query);
        if (!users) return remove(await this.#find(query, true));
        return total(users.map((user) => rows.deleteOfUser(user)));
      },
      consumeOne: refuse('consumeOne'),
      incrementOne: refuse('incrementOne'),
    };
  }

  /** Updates the matching sessions, and resolves to the changed rows. @param {Query} query */
  async #update({ where: given = [], update }) {
    const where = await this.#tokensAsIds(given);
    const found = await this.#find({ where }, true);
    for (const row of found) checkChanges(row, update);
    const changed = await Promise.all(found.map((row) => (row.token === row.id
      ? this.#rows.updateListed(row, update, matcher(where))
      : this.#rows.update(row.token, update))));
    this.#listings.clear();
    return changed.filter(Boolean);
  }

  /**
   * Rewrites clauses such as "all but this token" to compare row ids, because session listings
   * contain no tokens.
   * @param {Clause[]} where @returns {Promise<Clause[]>}
   */
  #tokensAsIds(where) {
    const idOf = async (/** @type {unknown} */ token) => (
      (await this.#rows.withToken(token))?.id ?? token);
    return Promise.all(where.map(async (clause) => {
      const { field, value, operator = 'eq' } = clause;
      if (field !== 'token' || valuesOf([clause], field)) return clause;
      if (!/^(eq|ne|in|not_in)$/.test(operator)) throw unsupported(`use ${operator} on the token`);
      const ids = await (Array.isArray(value) ? Promise.all(value.map(idOf)) : idOf(value));
      return { ...clause, field: 'id', value: ids };
    }));
  }

  /**
   * Finds the sessions that match a query.
   * @param {Query} query
   * @param {boolean} takesReferences whether a public session id is accepted in place of a token
   */
  async #find(query, takesReferences = false) {
    const where = await this.#tokensAsIds(query.where ?? []);
    const matches = matcher(where);
    const [tokens, ids, users] = ['token', 'id', 'userId'].map((name) => valuesOf(where, name));
    /** @type {Promise<Row | Row[] | undefined>[]} */
    const reads = tokens?.map((token) => (takesReferences && parseReference(token)
      ? this.#withReference(token) : this.#rows.withToken(token)))
      ?? ids?.map((id) => this.#withReference(id))
      ?? users?.map((user) => this.#rows.ofUser(user))
      ?? [this.#rows.all()];
    const found = (await Promise.all(reads)).flatMap((each) => each ?? []);
    return (await this.#rows.withColumns(found, where.map(({ field }) => field))).filter(matches);
  }

  /** @param {unknown} id */
  async #withReference(id) {
    const user = parseReference(id)?.user;
    if (!user) return undefined;
    const listing = this.#listings.get(user)
      ?? this.#rows.ofUser(user).finally(() => this.#listings.delete(user));
    this.#listings.set(user, listing);
    return (await listing).find((row) => row.id === id);
  }
}

module.exports = { SessionModel };
