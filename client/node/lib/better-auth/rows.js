// Stores the rows of Better Auth's `session` model as sessions. Columns are stored as metadata,
// because listings return nothing else. Columns that Better Auth never returns are stored as
// fields.
//
// The server does not store tokens. A row's id is therefore a public reference made of the user and
// the session handle, and listed rows carry that reference in place of a token.
'use strict';
const { realNow } = require('../clock');
const { LABEL } = require('../core/meta');
const { newId } = require('../ids');
const { CloakroomError, DISK_FULL, counted, hasCode, pages, record, text } = require('../link');
const { currentCall } = require('./calls');
const { LINK, linkIn } = require('./impersonation');

/** @import { Sessions } from '../core/sessions' */
/** @typedef {Record<string | symbol, any>} Row */
/** @typedef {Record<string, any>} Columns Better Auth's attributes of each column */

const SECONDS_MAX = 315360000;
const NO_LIMIT = [0, 'EVICT']; // The arguments of the option MAX that let every login in.
const DERIVED = ['id', 'token', 'userId'];
/**
 * Maps columns to the plain-text metadata that device lists show.
 * @type {Record<string, string | undefined>}
 */
const DEVICE_META = { userAgent: 'agent', ipAddress: 'ip' };
const REFERENCE = /^ref~([\w-]{16})([\w-]+)$/;
const TOKEN = /^[\w-]{35,38}$/;
/** The row property that holds the user's `createdAt`, to detect a reused user id. */
const USER_SINCE = Symbol('user since');
/** The property that exempts a new row from the session limit. */
const UNLIMITED = Symbol('unlimited');
/** The property of a new row that holds the context of the login request. */
const SCOPE = Symbol('scope');
/** The property of a new row that holds the token of the impersonator's own session. */
const IMPERSONATOR_TOKEN = Symbol("impersonator's token");
/** The property of a stored row that holds its link: see impersonation.js. */
const IMPERSONATOR = Symbol('impersonator');

/** @param {Row} changes */
const isExtension = (changes) => !hasExpired(changes)
  && Object.keys(changes).every((name) => name === 'expiresAt' || name === 'updatedAt');

/** @param {string} user @param {string} handle */
const referenceTo = (user, handle) => `ref~${handle}${Buffer.from(user).toString('base64url')}`;

/** @param {unknown} value */
function parseReference(value) {
  const [, handle, user] = REFERENCE.exec(String(value)) ?? [];
  return handle ? { handle, user: Buffer.from(user, 'base64url').toString() } : undefined;
}

/**
 * Converts an expiry time to a timeout in seconds.
 * @param {Date} expiresAt @param {number} since the start time in Unix milliseconds
 */
const secondsUntil = (expiresAt, since) => (
  Math.min(Math.max(Math.ceil((Number(new Date(expiresAt)) - since) / 1000), 1), SECONDS_MAX));

/** @param {any} given a value, or a function that returns the value */
const valueOf = (given) => (typeof given === 'function' ? given() : given);

/** @param {Row} changes */
const hasExpired = ({ expiresAt }) => expiresAt && new Date(expiresAt) <= new Date();

/**
 * Throws if the store cannot apply the changes to the row.
 * @param {Row} row
 * @param {Row} changes
 */
function checkChanges(row, changes) {
  const fixed = DERIVED.find((name) => String(changes[name] ?? row[name]) !== row[name]);
  if (fixed) throw new Error(`cloakroom-session cannot change the ${fixed} of a session`);
  if (row.token === row.id && new Date(changes.expiresAt) > row.expiresAt) {
    throw new Error('cloakroom-session cannot extend a session without the token of its cookie: '
      + 'expiresAt must not be later than it is');
  }
}

/** Returns a column's value. @param {Record<string, any>} stored @param {string} name */
function storedValue(stored, name) {
  const plain = DEVICE_META[name];
  if (plain) return stored[plain] ?? null;
  return JSON.parse(stored[`auth.${name}`] ?? 'null');
}

class Rows {
  #sessions;
  #columns;

  /** @param {Sessions} sessions @param {Columns} columns */
  constructor(sessions, columns) {
    this.#sessions = sessions;
    this.#columns = Object.entries(columns).filter(([name]) => !DERIVED.includes(name));
  }

  /**
   * Logs in: creates a session with a new token, because the token must hash to the user's slot.
   *
   * After a lost reply, a PUT is repeated with the same token, and a CREATE is not. If the call
   * fails, Better Auth sets no cookie, so the browser keeps what it had.
   * @param {Row} data @param {{label?: string, link?: string}} [more] the store's own meta
   */
  async create(data, { label, link } = {}) {
    const user = text(data.userId);
    const values = await this.#encode(data, (value, { required, defaultValue }) => (
      value === undefined || (required && value === null) ? valueOf(defaultValue) : value),
    { [LABEL]: label, [LINK]: link });
    values.push('IDLE', SECONDS_MAX, 'ABS', secondsUntil(data.expiresAt, Date.now()));
    let token = newId(user);
    /** @type {(string | number)[] | undefined} */
    let limit = NO_LIMIT;
    if (!data[UNLIMITED] && !data.impersonatedBy) limit = await this.#limitOf(user);
    const login = data[SCOPE] && { user, scope: data[SCOPE] };
    // Only SESSION.CREATE accepts a limit. Otherwise use SESSION.PUT, which is safe to retry.
    if (limit) {
      const reply = await this.#sessions.issue('CREATE', [user, 'MAX', ...limit, ...values], login);
      token = record(reply).token;
    } else {
      await this.#sessions.issue('PUT', [token, user, 'NX', ...values], login);
    }
    const row = await this.withToken(token);
    if (!row) throw new Error('the session has ended right after its login');
    return row;
  }

  /**
   * Returns the user's session limit, raised so that impersonation sessions do not count. Returns
   * undefined, so that the policy applies, if there are no such sessions or the query is refused.
   * @param {string} user
   */
  async #limitOf(user) {
    if (!this.#columns.some(([name]) => name === 'impersonatedBy')) return undefined;
    try {
      /** The user's sessions, most recently used first. @type {[string, unknown[]]} */
      const [, listed] = await this.#sessions.inNamespace('LIST', user);
      const ownRanks = listed.flatMap((reply, at) => (
        JSON.parse(record(record(reply).meta)['auth.impersonatedBy'] ?? 'null') ? [] : at + 1));
      if (ownRanks.length === listed.length) return undefined;
      const policy = record(await this.#sessions.inNamespace('POLICY'));
      const max = Number(policy.max);
      // The server evicts by position in the list, so find the position of the last ordinary
      // session that the limit allows.
      const rank = ownRanks[max - 1] ?? max + listed.length - ownRanks.length;
      return max ? [rank, policy['on-limit']] : undefined;
    } catch (error) {
      if (error instanceof CloakroomError) return undefined;
      throw error;
    }
  }

  /**
   * Updates a session. Resolves to the changed row, or to undefined if the session has ended, as
   * after another request's logout. An update never creates a session.
   * @param {string} token @param {Row} changes
   */
  async update(token, changes) {
    const found = await this.#read(token);
    if (!found) return undefined;
    const values = await this.#encodeChanges(changes);
    // Convert the creation time to the application's clock, which produced `expiresAt`.
    const created = Date.now() - (realNow() - found.created);
    const end = changes.expiresAt ? ['ABS', secondsUntil(changes.expiresAt, created)] : [];
    try {
      await this.#sessions.onToken('SET', token, ...values, ...end);
    } catch (error) {
      if (hasCode(error, 'NOSESSION', 'VERCONFLICT')) return undefined;
      // Better Auth extends a session before it serves a request, even one that ends logins.
      if (!hasCode(error, DISK_FULL) || !isExtension(changes)) throw error;
    }
    const row = await this.withToken(token);
    if (row || !hasExpired(changes)) return row;
    // The update has made the session expire. Better Auth still expects the changed row.
    const before = await this.#decode(found, token);
    return { ...before, ...changes };
  }

  /**
   * Updates a session by its public id, provided that its row still satisfies `matches`.
   * @param {Row} listed @param {Row} changes @param {(row: Row) => boolean} matches
   */
  async updateListed({ id }, changes, matches) {
    const values = await this.#encodeChanges(changes);
    for (;;) {
      const found = await this.#readListed(id);
      if (!found) return undefined;
      const row = await this.#decode(found);
      if (!row || !matches(row)) return undefined;
      if (hasExpired(changes)) return this.#expire(row, changes);
      if (changes.expiresAt && !record(found.meta)['auth.expiresAt']) {
        throw new Error('cloakroom-session cannot change the expiresAt of a session that Better '
          + 'Auth has not created: revoke it instead');
      }
      try {
        const { user, handle, version } = found;
        await this.#sessions.updateDevices(user, 'HANDLE', handle, 'IFVER', version, ...values);
        return await this.#rowWithId(id);
      } catch (error) {
        if (!hasCode(error, 'VERCONFLICT')) throw error;
      }
    }
  }

  /** Ends a listed session whose new `expiresAt` is in the past. @param {Row} row
   * @param {Row} changes */
  async #expire(row, changes) {
    const existed = await this.delete(row);
    return existed ? { ...row, ...changes } : undefined;
  }

  /** Reads a session in full by its public id. @param {string} id */
  async #rowWithId(id) {
    const found = await this.#readListed(id);
    return this.#decode(found ?? {});
  }

  /** Whether the changes can be applied in bulk, without checking each row. @param {Row} changes */
  suitsAll(changes) {
    return [...DERIVED, 'expiresAt'].every((name) => changes[name] === undefined);
  }

  /** @param {unknown} user @param {Row} changes */
  async updateOfUser(user, changes) {
    const values = await this.#encodeChanges(changes);
    if (!text(user)) return 0;
    return this.#sessions.updateDevices(text(user), 'ALL', ...values);
  }

  /**
   * Reads each listed session in full if a required column is missing from listings.
   * @param {Row[]} rows @param {string[]} names
   */
  async withColumns(rows, names) {
    const isNeeded = this.#columns.some(([name, { returned }]) => (
      returned === false && names.includes(name)));
    if (!isNeeded) return rows;
    const full = await Promise.all(rows.map((row) => {
      const isListed = row.token === row.id;
      if (isListed) return this.#rowWithId(row.id);
      return row;
    }));
    return full.flatMap((row) => row ?? []);
  }

  /**
   * Deletes a session, and resolves to whether it existed. Without a reason, a session whose token
   * is known counts as logged out.
   * @param {Row} row @param {string} [reason]
   */
  async delete({ id, token }, reason = currentCall().reason) {
    const { user = '', handle = '' } = parseReference(id) ?? {};
    if (token === id || reason) return this.#sessions.endDevice(user, handle, reason);
    return this.#sessions.destroy(token);
  }

  /** @param {unknown} user */
  deleteOfUser(user) {
    return this.#sessions.endAll(text(user), undefined, undefined, currentCall().reason);
  }

  /**
   * Finds a session by its token.
   * @param {unknown} token the secret token; a public session id does not match
   */
  async withToken(token) {
    const found = await this.#read(token);
    return found && this.#decode(found, String(token));
  }

  /** @param {unknown} who */
  async ofUser(who) {
    const user = text(who);
    if (!user) return [];
    return this.#list('LIST', [user], user);
  }

  all() {
    return this.#list('SCAN', ['ALL']);
  }

  /** @param {string} name @param {string[]} args @param {string} [user] */
  async #list(name, args, user) {
    /** The rows by id, because a session can appear on several pages. @type {Map<string, Row>} */
    const rows = new Map();
    const page = (/** @type {string} */ cursor) => (
      this.#sessions.inNamespace(name, ...args, 'CURSOR', cursor, 'COUNT', 1000));
    for await (const reply of pages(page)) {
      const row = await this.#decode({ user, ...record(reply) });
      if (row) rows.set(row.id, row);
    }
    return [...rows.values()].sort((a, b) => a.createdAt - b.createdAt);
  }

  /** @param {unknown} token */
  async #read(token) {
    if (typeof token !== 'string' || !TOKEN.test(token)) return undefined;
    const noTouch = currentCall().isPassive ? ['NOTOUCH'] : [];
    const reply = await this.#sessions.onToken('GET', token, ...noTouch);
    return reply ? record(reply) : undefined;
  }

  /** @param {string} id */
  #readListed(id) {
    const { user = '', handle = '' } = parseReference(id) ?? {};
    return this.#sessions.readDevice(user, handle);
  }

  /** @param {Row} changes */
  #encodeChanges(changes) {
    return this.#encode(changes, (value, { onUpdate }) => (
      value === undefined ? valueOf(onUpdate) : value));
  }

  /**
   * Encodes a row as the META and FIELDS options.
   * @param {Row} row @param {(value: any, column: any) => any} complete adds default values
   * @param {Record<string, string | undefined>} [own] meta that is no column
   */
  async #encode(row, complete, own = {}) {
    const meta = /** @type {string[][]} */ (Object.entries(own).filter(([, value]) => value));
    /** @type {string[][]} */
    const fields = [];
    if (row[USER_SINCE]) meta.push(['auth.user.createdAt', row[USER_SINCE]]);
    for (const [name, column] of this.#columns) {
      let value = complete(row[name], column);
      if (value === undefined) continue;
      if (column.transform?.input) value = await column.transform.input(value);
      const pair = DEVICE_META[name] ? [DEVICE_META[name], value ?? '']
        : [`auth.${name}`, JSON.stringify(value ?? null)];
      if (column.returned === false) fields.push(pair);
      else meta.push(pair);
    }
    return [...counted('META', meta), ...counted('FIELDS', fields)];
  }

  /**
   * Decodes a session into a row. A session that Better Auth has not created, such as a phone's,
   * is listed and can be revoked, but its token does not log in here.
   * @param {any} found @param {string} [token] @returns {Promise<Row | undefined>}
   */
  async #decode({ user, handle, meta, fields, created, seen, deadline }, token) {
    const stored = { ...record(meta), ...record(fields) };
    if (!user || (token && !stored['auth.expiresAt'])) return undefined;
    const times = { createdAt: created, updatedAt: seen, expiresAt: deadline };
    for (const [name, ms] of Object.entries(times)) stored[`auth.${name}`] ??= ms;
    const id = referenceTo(user, handle);
    /** @type {Row} */
    const row = { id, token: token ?? id, userId: user };
    Object.defineProperty(row, USER_SINCE, { value: stored['auth.user.createdAt'] });
    Object.defineProperty(row, IMPERSONATOR, { value: linkIn(stored) });
    for (const [name, { type, transform }] of this.#columns) {
      let value = storedValue(stored, name);
      if (transform?.output) value = await transform.output(value);
      row[name] = type === 'date' && value !== null ? new Date(value) : value;
    }
    return row;
  }
}

module.exports = {
  IMPERSONATOR, IMPERSONATOR_TOKEN, Rows, SCOPE, TOKEN, UNLIMITED, USER_SINCE, checkChanges,
  hasExpired, parseReference,
};
