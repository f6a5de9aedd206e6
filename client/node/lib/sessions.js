// The sessions of one namespace: which commands load one, and which save it.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { decode, difference, encode, secondsOf } = require('./fields');
const { isOwnId, tokenOf } = require('./ids');
const { counted, hasCode, option, record, sender, text } = require('./link');
const { OldKeys } = require('./old-keys');

/** @import * as api from '../index' */
/** @import { Fields } from './fields' */
/** @import { Word } from './link' */

/**
 * @typedef {object} Stored What a request knows of the session on the server.
 * @property {string} [id] missing if there is none
 * @property {string} user empty for a visitor
 * @property {number} version
 * @property {Fields} fields
 * @property {number} [seconds] the lifetime of its cookie
 * @property {boolean} [lacksMeta] it has just been taken over
 * @property {boolean} [isSuperseded] another request has renewed the id, which is in its grace
 *
 * @typedef {object} Wanted What the request wants it to be.
 * @property {string} id
 * @property {string} user
 * @property {Fields} fields
 * @property {number} [seconds]
 * @property {Word[]} meta the option `META`
 * @property {boolean} [isReauth] the user's password has been checked again
 */

const SECONDS_MAX = 315360000;
// The field in which a renewal leaves a few letters of the new id.
const NEWEST = '.newest';

/** @param {string} id */
const tagOf = (id) => JSON.stringify(id.slice(3, 7));

/** @returns {Stored} */
const nothing = () => ({ user: '', version: 0, fields: new Map() });

/** @param {number | undefined} seconds */
const idle = (seconds) => option('IDLE', seconds && Math.min(seconds, SECONDS_MAX));

/** @param {any} session */
function passportUser({ passport }) {
  const user = passport?.user;
  if (typeof user !== 'object' || user === null) return user;
  const id = user.id ?? user._id ?? user.sub ?? user.username ?? user.email;
  if (id === undefined) throw new TypeError("Passport's user has no id: set the option `user`");
  return id;
}

class Sessions {
  #send;
  #namespace;
  #findUser;
  #warn;
  #grace;
  #oldKeys;
  #hasWarned = false;
  /** The shortest cookies that have outlasted the policy's `anon-abs` and `abs`. */
  #beyondPolicy = { visitor: Infinity, user: Infinity };

  /** @param {api.StoreOptions} options */
  constructor(options) {
    const { client, namespace, user = passportUser, warn = console.warn, takeOver } = options;
    this.#send = sender(client);
    if (typeof namespace !== 'string' || !namespace) throw new TypeError('namespace is required');
    this.#namespace = namespace;
    this.#findUser = user;
    this.#warn = warn;
    this.#grace = options.graceMs ?? 10000;
    this.#oldKeys = takeOver && new OldKeys(takeOver, client);
  }

  /** A command that begins with the namespace. @param {string} name @param {...Word} words */
  inNamespace(name, ...words) {
    return this.#send(words[0], [`SESSION.${name}`, this.#namespace, ...words]);
  }

  /** A command that begins with a token. @param {string} name @param {string} id
   * @param {...Word} words */
  async onToken(name, id, ...words) {
    const token = tokenOf(id);
    const giveUp = Date.now() + 1000;
    for (;;) {
      try {
        return await this.#send(token, [`SESSION.${name}`, token, ...words, 'NS', this.#namespace]);
      } catch (error) {
        // Another request's login is taking the session to another shard.
        if (!hasCode(error, 'TRYAGAIN') || Date.now() > giveUp) throw error;
        await sleep(20);
      }
    }
  }

  /** @param {any} data */
  userOf(data) {
    const user = this.#findUser(data);
    return user || user === 0 ? text(user) : '';
  }

  /** @param {string} id @returns {Promise<{stored: Stored, data: any} | null>} */
  async load(id) {
    let reply = await this.onToken('GET', id, 'BRIEF');
    let lacksMeta = false;
    if (!reply && this.#oldKeys && !isOwnId(id)) {
      const { since } = this.#oldKeys;
      lacksMeta = await this.#oldKeys.move(id, (data) => this.#import(id, data, since));
      reply = await this.onToken('GET', id, 'BRIEF'); // also without a key: others move it, too
      if (!reply && lacksMeta) await this.#oldKeys.delete(id);
    }
    if (!reply) return null;
    const [user, version] = reply;
    /** @type {Fields} */
    const fields = new Map();
    for (let i = 2; i < reply.length; i += 2) fields.set(reply[i], reply[i + 1]);
    const isSuperseded = fields.has(NEWEST) && fields.get(NEWEST) !== tagOf(id);
    fields.delete(NEWEST);
    const data = this.#withoutStranger(fields, user);
    const seconds = secondsOf(data.cookie);
    const stored = { id, user, version: Number(version), fields, seconds, lacksMeta, isSuperseded };
    return { stored, data };
  }

  /** Finds out whether another request has renewed the id. @param {Stored} stored
   * @param {string} id */
  async checkNewest(stored, id) {
    const reply = await this.onToken('GET', id, 'FIELDS', 1, NEWEST);
    const newest = reply && (record(record(reply).fields)[NEWEST] ?? tagOf(id));
    stored.isSuperseded = newest !== tagOf(id);
  }

  /** Decodes. Fields that name a user whom the server has not logged in are left out.
   * @param {Fields} fields @param {string} user */
  #withoutStranger(fields, user) {
    const data = decode(fields);
    const isStranger = (/** @type {any} */ part) => ![user, ''].includes(this.userOf(part));
    if (!isStranger(data)) return data;
    const names = [...fields.keys()].filter((name) => name !== 'cookie');
    const naming = names.filter((name) => isStranger({ [name]: data[name] }));
    for (const name of naming.length ? naming : names) fields.delete(name);
    return decode(fields);
  }

  /** @param {string} id @param {any} data @param {number} since */
  async #import(id, data, since) {
    const wanted = this.describe(data, id);
    if (Number(wanted.seconds) <= 0) return;
    try {
      await this.#put(wanted, 'NX', 'AUTHAT', since);
    } catch (error) {
      if (!hasCode(error, 'REVOKED', 'NOSESSION', 'SESSLIMIT', 'VERCONFLICT')) throw error;
    }
  }

  /** @param {any} session @param {string} id @returns {Wanted} */
  describe(session, id) {
    const fields = encode(session);
    const user = this.userOf(decode(fields)); // as the next request will see it
    return { id, user, fields, seconds: secondsOf(session.cookie), meta: [] };
  }

  /** @param {string} id */
  async destroy(id) {
    await this.#oldKeys?.delete(id);
    await this.onToken('DESTROY', id);
  }

  /**
   * Saves, and keeps `stored` up to date with each command.
   * @param {Stored} stored @param {Wanted} wanted
   * @returns {Promise<boolean>} false if the session has ended since it was loaded
   */
  async save(stored, wanted) {
    try {
      if (stored.id) await this.#change(stored, stored.id, wanted);
      else await this.#create(stored, wanted);
      return true;
    } catch (error) {
      if (!hasCode(error, 'NOSESSION', 'VERCONFLICT')) throw error;
    }
    if (stored.id && stored.user && stored.user !== wanted.user) {
      await this.destroy(stored.id); // reaches the session also if another request has renewed it
    } else if (stored.id && !stored.user && wanted.user) {
      await this.#create(stored, wanted); // a login does not depend on the visitor's session
      return true;
    } else if (stored.id && stored.user && stored.id !== wanted.id) {
      await this.save(stored, { ...wanted, id: stored.id }); // if another renewal has come first
    }
    return false;
  }

  /** @param {Stored} stored @param {Wanted} wanted */
  async #create(stored, wanted) {
    const version = await this.#put(wanted, ...wanted.meta);
    Object.assign(stored, wanted, { version, isSuperseded: false });
  }

  /** @param {Wanted} wanted @param {...Word} options */
  async #put(wanted, ...options) {
    const began = Date.now();
    const reply = await this.inNamespace('PUT', tokenOf(wanted.id), wanted.user, ...options,
      ...this.#lifetime(wanted), ...counted('FIELDS', [...wanted.fields]));
    if (!reply) return 0;
    const { version, deadline } = record(reply);
    await this.#outlast(wanted, deadline - began);
    return Number(version);
  }

  /** @param {Stored} stored @param {string} id @param {Wanted} wanted */
  async #change(stored, id, wanted) {
    const isRenewal = wanted.id !== id;
    const isLogout = stored.user !== '' && stored.user !== wanted.user;
    const fields = isRenewal ? new Map(wanted.fields).set(NEWEST, tagOf(wanted.id)) : wanted.fields;
    const changes = difference(stored.fields, fields);
    if (isRenewal || isLogout) await this.#oldKeys?.delete(id);
    if (isRenewal && isLogout) {
      await this.#write(stored, 'SET', id, 'LOGOUT');
      stored.user = '';
    }
    const isLogin = wanted.user !== '' && (stored.user === '' || (isRenewal && wanted.isReauth));
    const isLonger = isLogin || Number(wanted.seconds) > (stored.seconds ?? 0);
    if (isLogin) changes.push(...this.#lifetime(wanted), 'USER', wanted.user);
    else if (isLogout || wanted.seconds !== stored.seconds) changes.push(...idle(wanted.seconds));
    if (isRenewal || stored.lacksMeta) changes.push(...wanted.meta);
    const began = Date.now();
    let reply;
    if (isRenewal) {
      // A visitor may have gained rights that the store does not see, so the old id ends at once.
      const grace = isLogin ? [] : ['GRACE', wanted.user ? this.#grace : 0];
      reply = await this.#write(stored, 'ROTATE', id, 'TO', wanted.id, ...grace, ...changes);
      stored.isSuperseded = false;
    } else if (isLogout || changes.length) {
      const { version } = stored;
      await this.#write(stored, 'SET', id, ...(isLogout ? ['LOGOUT'] : []), ...changes);
      if (!isLogout && stored.version !== version + 1) await this.checkNewest(stored, id);
    }
    Object.assign(stored, wanted, { lacksMeta: false });
    if (isLonger || isLogout) await this.#outlast(wanted, reply && reply.deadline - began);
  }

  /**
   * `SET` or `ROTATE`. A session that has had a logout demands a version, and refuses one from
   * before it. Others get none, so that writes to different fields do not conflict.
   * @param {{version: number}} stored @param {string} name @param {string} id
   * @param {...Word} words
   */
  async #write(stored, name, id, ...words) {
    const send = async (/** @type {Word[]} */ ...more) => {
      try {
        return await this.onToken(name, id, ...words, ...more);
      } catch (error) {
        // The browser must learn of a new id that may exist already. The repeat is harmless.
        if (name !== 'ROTATE' || !hasCode(error, 'UNCERTAIN', 'NOREPLICAS')) throw error;
        return this.onToken(name, id, ...words, ...more).catch(() => Promise.reject(error));
      }
    };
    const reply = await send().catch((error) => {
      if (!hasCode(error, 'VERCONFLICT')) throw error;
      return send('IFVER', stored.version);
    });
    const result = name === 'SET' ? { version: reply } : record(reply);
    stored.version = Number(result.version);
    return result;
  }

  /** The options for a session or a login that begins. @param {Wanted} wanted */
  #lifetime({ user, seconds = 0 }) {
    if (!seconds) return [];
    const isBeyond = seconds >= this.#beyondPolicy[user ? 'user' : 'visitor'];
    return [...idle(seconds), ...(isBeyond ? ['ABS', Math.min(seconds, SECONDS_MAX)] : [])];
  }

  /**
   * Moves the absolute end if it comes before that of the cookie.
   * @param {Wanted} wanted
   * @param {number} [leftMs] by our clock, if known. In doubt the server's clock decides.
   */
  async #outlast({ id, user, seconds: cookieSeconds = 0 }, leftMs = 0) {
    const seconds = Math.min(cookieSeconds, SECONDS_MAX);
    if (!seconds || leftMs >= seconds * 1000) return;
    const times = async () => record(await this.onToken('GET', id, 'NODATA') ?? []);
    const isCut = (/** @type {any} */ { deadline, seen }) => deadline - seen < seconds * 1000 - 999;
    const before = await times();
    if (!isCut(before)) return;
    const start = Math.max(before.created, before.auth_at); // from which `ABS` counts
    const abs = Math.min(seconds + Math.ceil((before.seen - start) / 1000), SECONDS_MAX);
    await this.#write({ version: before.version }, 'SET', id, 'ABS', abs);
    if (!isCut(await times())) {
      const kind = user ? 'user' : 'visitor';
      const isBeyond = before.abs - start < seconds * 1000;
      if (isBeyond) this.#beyondPolicy[kind] = Math.min(seconds, this.#beyondPolicy[kind]);
    } else if (!this.#hasWarned) {
      this.#hasWarned = true;
      this.#warn(`cloakroom-session: the preset of the namespace ${this.#namespace} ends sessions `
        + `before their cookie of ${seconds} seconds`);
    }
  }
}

module.exports = { Sessions, nothing };
