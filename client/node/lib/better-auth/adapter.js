// Handles the database adapter's queries for the `session` model.
'use strict';
const { Reason } = require('../core/reasons');
const { CloakroomError, hasCode, text } = require('../link');
const { currentCall } = require('./calls');
const {
  IMPERSONATOR, IMPERSONATOR_TOKEN, USER_SINCE, checkChanges, hasExpired, parseReference,
} = require('./rows');
const { matcher, unsupported, valuesOf } = require('./where');

/** @import { Row, Rows } from './rows' */
/** @import { Clause } from './where' */
/** @typedef {Record<string, any> & {where?: Clause[]}} Query */

/** Returns the user ids if a query filters only by user. @param {Query} query */
const usersOf = ({ where }) => where?.length === 1 && valuesOf(where, 'userId');

/** @param {Promise<number>[]} counts */
async function total(counts) {
  const results = await Promise.all(counts);
  return results.reduce((sum, count) => sum + count, 0);
}

/** @param {Row} row @param {string[]} [names] */
const selected = (row, names) => (
  names?.length ? Object.fromEntries(names.map((name) => [name, row[name]])) : row);

/** @param {{field: string, direction?: string}} sortBy @returns {(a: Row, b: Row) => number} */
function comparing({ field, direction }) {
  const sign = direction === 'desc' ? -1 : 1;
  return (a, b) => sign * (Number(a[field] > b[field]) - Number(b[field] > a[field]));
}

/** Reads a user from the database. @param {any} adapter @param {unknown} id */
const findUser = (adapter, id) => (
  adapter.findOne({ model: 'user', where: [{ field: 'id', value: id }] }));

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
  NOSESSION: { code: 'LOGIN_REVOKED', message: 'Your session has ended. Log in again' },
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
  #impersonations;
  #labelOf;
  /** @type {WeakSet<object>} */
  #adapters = new WeakSet();
  /**
   * The session listings in flight, which concurrent deletions share.
   * @type {Map<string, Promise<Row[]>>}
   */
  #listings = new Map();

  /**
   * @param {Rows} rows @param {import('./impersonation').Impersonations} impersonations
   * @param {(user: unknown) => Promise<string>} labelOf
   */
  constructor(rows, impersonations, labelOf) {
    this.#rows = rows;
    this.#impersonations = impersonations;
    this.#labelOf = labelOf;
  }

  /**
   * Patches the adapter in place, because Better Auth keys its schema checks by that object.
   * @param {any} adapter
   */
  takeOver(adapter) {
    if (this.#adapters.has(adapter)) return adapter;
    this.#adapters.add(adapter);
    for (const [name, call] of Object.entries(this.#calls(adapter))) {
      const original = adapter[name]?.bind(adapter);
      adapter[name] = async (/** @type {Query} */ query) => {
        if (query.model === 'session') return call(query);
        return original(query);
      };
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
    const refuse = (/** @type {string} */ name) => () => Promise.reject(unsupported(`run ${name}`));
    return {
      create: (query) => this.#create(adapter, query),
      findOne: async (query) => {
        const [row] = await this.#findWithUsers(adapter, query);
        return row ? selected(row, query.select) : null;
      },
      findMany: (query) => this.#findMany(adapter, query),
      count: async (query) => {
        const found = await this.#findWithUsers(adapter, query);
        return found.length;
      },
      update: async (query) => {
        if (!query.where?.length) return null;
        const [row] = await this.#update(query);
        return row ?? null;
      },
      updateMany: (query) => this.#updateMany(query),
      delete: async (query) => {
        const found = await this.#find(query, { takesReferences: true });
        await this.#remove(found.slice(0, 1));
      },
      deleteMany: (query) => this.#deleteMany(query),
      consumeOne: refuse('consumeOne'),
      incrementOne: refuse('incrementOne'),
    };
  }

  /** @param {any} adapter @param {Query} query */
  async #create(adapter, { data, select }) {
    const user = await findUser(adapter, data.userId);
    const bound = { ...data, [USER_SINCE]: sinceOf(user) };
    const ownToken = data[IMPERSONATOR_TOKEN];
    const entering = ownToken && this.#impersonations.enter(ownToken, text(data.userId));
    const link = await entering?.catch(explainRefusal);
    const label = user && !data.impersonatedBy ? await this.#labelOf(user) : undefined;
    const retry = async (/** @type {unknown} */ error) => {
      if (!hasCode(error, 'SESSLIMIT')) throw error;
      // Remove stale sessions that count towards the session limit, then retry. The search ends
      // those left by an earlier user with the same id. Expired sessions must be removed too: if
      // `expiresAt` was shortened without the token, the server still has the old timeout.
      const where = [{ field: 'userId', value: data.userId }];
      const found = await this.#findWithUsers(adapter, { where });
      await this.#remove(found.filter(hasExpired));
      return this.#rows.create(bound, { label, link });
    };
    try {
      return selected(await this.#rows.create(bound, { label, link }).catch(retry), select);
    } catch (error) {
      if (ownToken) await this.#impersonations.leave(ownToken).catch(() => {});
      return explainRefusal(error);
    }
  }

  /** @param {any} adapter @param {Query} query */
  async #findMany(adapter, query) {
    const { sortBy, offset = 0, limit = Infinity, join } = query;
    // Accept a public session id as a token only if the query has no join: Better Auth joins when
    // it authenticates, but not when it reads a row to delete it.
    const found = await this.#findWithUsers(adapter, query, { takesReferences: !join });
    if (sortBy) found.sort(comparing(sortBy));
    return found.slice(offset, offset + limit).map((row) => selected(row, query.select));
  }

  /** @param {Query} query */
  async #updateMany(query) {
    const users = usersOf(query);
    if (users && this.#rows.suitsAll(query.update)) {
      return total(users.map((user) => this.#rows.updateOfUser(user, query.update)))
        .finally(() => this.#listings.clear());
    }
    const changed = await this.#update(query);
    return changed.length;
  }

  /** @param {Query} query */
  async #deleteMany(query) {
    const users = usersOf(query);
    if (users) return total(users.map((user) => this.#rows.deleteOfUser(user)));
    const found = await this.#find(query, { takesReferences: true });
    return this.#remove(found);
  }

  /** Ends sessions, and resolves to how many existed. @param {Row[]} rows */
  async #remove(rows) {
    const existed = await Promise.all(rows.map((row) => this.#rows.delete(row)));
    return existed.filter(Boolean).length;
  }

  /**
   * Finds sessions, omitting those of deleted users and impersonators. Ends sessions whose user id
   * has been reused.
   * @param {any} adapter @param {Query} query @param {{takesReferences?: boolean}} [options]
   * @returns {Promise<Row[]>}
   */
  async #findWithUsers(adapter, query, options) {
    const found = await this.#find(query, options);
    const users = new Map();
    const ownerOf = (/** @type {Row} */ row) => row[IMPERSONATOR]?.user ?? row.userId;
    for (const id of new Set(found.flatMap((row) => [row.userId, ownerOf(row)]))) {
      users.set(id, await findUser(adapter, id));
    }
    const isOutdated = (/** @type {Row} */ { userId, [USER_SINCE]: since }) => (
      since && users.get(userId) && since !== sinceOf(users.get(userId)));
    await this.#remove(found.filter(isOutdated));
    return found.flatMap((row) => {
      const user = users.get(row.userId);
      if (!user || !users.get(ownerOf(row)) || isOutdated(row)) return [];
      return query.join?.user ? { ...row, user } : row;
    });
  }

  /** Updates the matching sessions, and resolves to the changed rows. @param {Query} query */
  async #update({ where: given = [], update }) {
    const where = await this.#tokensAsIds(given);
    const found = await this.#find({ where }, { takesReferences: true });
    for (const row of found) checkChanges(row, update);
    const changed = await Promise.all(found.map((row) => {
      const isListed = row.token === row.id;
      if (isListed) return this.#rows.updateListed(row, update, matcher(where));
      return this.#rows.update(row.token, update);
    }));
    this.#listings.clear();
    return changed.filter(Boolean);
  }

  /**
   * Rewrites clauses such as "all but this token" to compare row ids, because session listings
   * contain no tokens.
   * @param {Clause[]} where @returns {Promise<Clause[]>}
   */
  #tokensAsIds(where) {
    const idOf = async (/** @type {unknown} */ token) => {
      const row = await this.#rows.withToken(token);
      return row?.id ?? token;
    };
    return Promise.all(where.map(async (clause) => {
      const { field, value, operator = 'eq' } = clause;
      if (field !== 'token' || valuesOf([clause], field)) return clause;
      if (!/^(eq|ne|in|not_in)$/.test(operator)) throw unsupported(`use ${operator} on the token`);
      const ids = await Promise.all([value].flat().map(idOf));
      return { ...clause, field: 'id', value: Array.isArray(value) ? ids : ids[0] };
    }));
  }

  /**
   * Finds the sessions that match a query.
   * @param {Query} query
   * @param {{takesReferences?: boolean}} [options] whether a public session id is accepted in place
   *   of a token
   */
  async #find(query, { takesReferences = false } = {}) {
    const where = await this.#tokensAsIds(query.where ?? []);
    const matches = matcher(where);
    const results = await Promise.all(this.#readCandidates(where, takesReferences));
    const found = results.flatMap((each) => each ?? []);
    const rows = await this.#rows.withColumns(found, where.map(({ field }) => field));
    const live = [];
    for (const row of rows.filter(matches)) {
      if (!row[IMPERSONATOR] || await this.#checkImpersonator(row)) live.push(row);
    }
    return live;
  }

  /** Ends a customer's session if its impersonation is over. Resolves to whether it goes on.
   * @param {Row} row */
  async #checkImpersonator(row) {
    const chain = await this.#impersonations.chainOf(row[IMPERSONATOR], row.userId);
    const isUse = row.token !== row.id && !currentCall().isPassive;
    if (!chain) await this.#rows.delete(row, Reason.IMPERSONATOR_GONE);
    else if (isUse) await this.#impersonations.touch(chain);
    return chain !== undefined;
  }

  /**
   * Starts the cheapest reads that find every session which the clauses can match.
   * @param {Clause[]} where @param {boolean} takesReferences
   * @returns {Promise<Row | Row[] | undefined>[]}
   */
  #readCandidates(where, takesReferences) {
    const tokens = valuesOf(where, 'token');
    if (tokens) {
      return tokens.map((token) => {
        if (takesReferences && parseReference(token)) return this.#withReference(token);
        return this.#rows.withToken(token);
      });
    }
    const ids = valuesOf(where, 'id');
    if (ids) return ids.map((id) => this.#withReference(id));
    const users = valuesOf(where, 'userId');
    if (users) return users.map((user) => this.#rows.ofUser(user));
    return [this.#rows.all()];
  }

  /** @param {unknown} id */
  async #withReference(id) {
    const user = parseReference(id)?.user;
    if (!user) return undefined;
    let listing = this.#listings.get(user);
    if (!listing) {
      listing = this.#rows.ofUser(user).finally(() => this.#listings.delete(user));
      this.#listings.set(user, listing);
    }
    const rows = await listing;
    return rows.find((row) => row.id === id);
  }
}

module.exports = { SessionModel };
