// Framework-independent access to the sessions of one namespace, with no per-request state.
'use strict';
const { monotonicNow, sleep } = require('../clock');
const { idsOf, tokenOf } = require('../ids');
const { CloakroomError, hasCode, option, pages, record, sender, text } = require('../link');
const { ASK_AGAIN_MS, AuthAge } = require('./auth-age');
const { hasTag, parseBrief } = require('./fields');
const { asOwnRevocation, currentScope, trackRequests } = require('./scope');
const { Session } = require('./session');

/** @import * as api from '../../core' */
/** @import { Recognize } from '../connection' */
/** @import { Word } from '../link' */
/** @import { Login } from './auth-age' */
/** @import { Data } from './fields' */
/** @import { Scope } from './scope' */

/**
 * @typedef {object} Options
 * @property {api.Client} client
 * @property {string} namespace
 * @property {number} [graceMs]
 * @property {(message: string) => void} [warn]
 * @property {(data: Data) => number | undefined} [lifetime] returns the cookie lifetime in seconds
 * @property {(id: string) => Promise<void> | void} [retire] called before a session id is
 *   invalidated or logged out
 */

/**
 * @typedef {'page' | 'unknown' | 'cookieless' | 'socket' | 'reload' | 'outdated'} Purpose Why a
 *   session is read. An `unknown` or `cookieless` request may be a page or a socket. A socket
 *   rereads its session with `reload`, or with `outdated` if it opened with a superseded id.
 */

// The SESSION.GET options for each kind of read. Sockets omit BRIEF because they need the session
// handle to log out after the id has been renewed.
const READ_OPTIONS = {
  page: ['BRIEF'],
  unknown: ['BRIEF', 'NOREUSE'],
  cookieless: ['NOREUSE'],
  socket: ['NOTOUCH', 'NOREUSE'],
  reload: ['NOTOUCH', 'FOLLOW'],
  outdated: ['NOTOUCH', 'NOREUSE'],
};
const REFUSED_OPTION = /^ERR unknown option '(NOREUSE|FOLLOW|EXCEPTHANDLE|NOSYNC)'/;
// The commands that have the same effect when they are sent again after a lost reply.
const IDEMPOTENT = ['PUT', 'SET', 'ROTATE', 'DESTROY', 'LOAD', 'SAVE', 'UPDATE'];
const RETRY_FOR_MS = 3000;
const RETRY_PAUSE_MS = 20;

/** @param {any} reply @param {string} time @returns {any} */
function loginOf(reply, time) {
  const login = record(reply);
  const meta = record(login.meta);
  const dates = ['created', 'seen', time].map((name) => [name, new Date(Number(login[name]))]);
  const { agent, ip } = meta;
  const addresses = Object.entries(record(login.addresses))
    .map(([address, seen]) => ({ address, seen: new Date(Number(seen)) }));
  const bound = Number(login.bound) === 1;
  return { handle: login.handle, agent, ip, meta, bound, addresses, ...Object.fromEntries(dates) };
}

/** @param {any} reply @returns {api.EndedLogin} */
function endedOf(reply) {
  const { user, reason, by } = record(reply);
  return { ...loginOf(reply, 'ended'), user, reason, by };
}

/**
 * Explains which version or permissions SESSION.READ and SESSION.UPDATE need.
 * @param {unknown} cause @returns {never}
 */
function explainUnavailable(cause) {
  const isUnavailable = cause instanceof CloakroomError
    && /^NOPERM|unknown command|needs version/.test(cause.message);
  if (!isUnavailable) throw cause;
  const remedy = cause.code === 'NOPERM' ? 'grant the account +session.read +session.update'
    : 'upgrade all servers to Cloakroom 0.5.0';
  throw new CloakroomError(`${cause.message}. To reach other sessions, ${remedy}`, { cause });
}

class Sessions {
  #send;
  #namespace;
  #authAge;
  /** The warning callback, which is cleared after its first use. @type {Options['warn']} */
  #warn;
  #lacksSocketOptionsUntil = 0;

  /** @param {Options} options */
  constructor({ client, namespace, graceMs, warn = console.warn, lifetime, retire }) {
    this.#send = sender(client);
    if (typeof namespace !== 'string' || !namespace) throw new TypeError('namespace is required');
    this.#namespace = namespace;
    this.#authAge = new AuthAge(client, namespace);
    this.#warn = warn;
    this.graceMs = graceMs ?? 10000;
    this.lifetime = lifetime;
    this.retire = retire;
    trackRequests();
  }

  /** Returns an empty session. It gets its id when it is stored. */
  blank() {
    return new Session(this);
  }

  /**
   * Opens the session of a cookie. An unknown id yields an empty session.
   * @param {string} [cookie] @param {Purpose} [purpose]
   * @param {() => Word[]} [check] the options of GET that describe the request's device
   */
  async open(cookie, purpose, check) {
    let stored;
    /** @type {Session['replaced']} */
    let replaced;
    for (const id of cookie ? idsOf(cookie) : []) {
      try {
        stored ??= await this.read(id, purpose, check?.());
      } catch (error) {
        if (hasCode(error, 'WRONGDEVICE')) return Object.assign(this.blank(), { refusedId: id });
        if (!hasCode(error, 'REPLACED')) throw error;
        replaced = { id, agoMs: parseInt(error.message.split(' ')[1]) };
      }
    }
    const session = new Session(this, stored);
    if (!stored) session.replaced = replaced;
    return session;
  }

  /**
   * Opens the session of a guest cookie, but never a logged-in session.
   * @param {string} [cookie] @param {Purpose} [purpose]
   */
  async openGuest(cookie, purpose) {
    const session = await this.open(cookie, purpose, () => ['DEVICE', '']);
    return session.id && !session.user ? session : this.blank();
  }

  /**
   * Returns the user of a session id, without checking the device binding.
   * @param {string} id
   * @returns {Promise<string | undefined>}
   */
  async userOf(id) {
    const reply = await this.onToken('GET', id, 'NODATA', 'NOTOUCH', 'NOREUSE')
      .catch((error) => (hasCode(error, 'REPLACED') ? null : Promise.reject(error)));
    return record(reply).user;
  }

  /**
   * Reads a session. Except for page requests, fails with REPLACED if the id was replaced.
   * @param {string} id @param {Purpose} purpose @param {Word[]} check
   */
  read(id, purpose = 'page', check = []) {
    const token = tokenOf(id);
    const options = READ_OPTIONS[purpose];
    const isBrief = options[0] === 'BRIEF';
    const get = (/** @type {string[]} */ words) => this.#call('GET', token,
      [token, ...words, ...check, 'NS', this.#namespace],
      isBrief ? (found) => hasTag(found, id) : undefined);
    const reading = purpose === 'page' ? get(options)
      : this.#orOnOlderServer(() => get(options), () => get(options.slice(0, -1)));
    return reading.then((reply) => {
      if (reply === null) return undefined;
      if (isBrief) return parseBrief(reply, id);
      const { user, version, handle, fields } = record(reply);
      const brief = [user, version, ...Object.entries(record(fields)).flat()];
      return { ...parseBrief(brief, id, purpose === 'reload'), handle: String(handle) };
    });
  }

  /** Ends a session, and resolves to whether it existed. @param {string} id */
  async destroy(id, isHeld = false) {
    await this.retire?.(id);
    return Number(await (isHeld ? this.follow('DESTROY', id) : this.onToken('DESTROY', id))) > 0;
  }

  /** @param {string} user @param {string} [currentId] @returns {Promise<api.Device[]>} */
  async devices(user, currentId) {
    if (!user) return [];
    const devices = [];
    const current = option('CURRENT', currentId && tokenOf(currentId));
    const all = pages((cursor) => this.inNamespace('LIST', user, 'CURSOR', cursor, ...current));
    for await (const reply of all) {
      devices.push({ ...loginOf(reply, 'deadline'), current: Number(record(reply).current) === 1 });
    }
    return devices;
  }

  /** @param {string} user @param {string} handle */
  async readDevice(user, handle) {
    const reply = await this.inNamespace('READ', user, handle).catch(explainUnavailable);
    return reply ? record(reply) : undefined;
  }

  /**
   * Sends SESSION.UPDATE, and resolves to the number of changed sessions.
   * @param {string} user @param {...Word} words
   */
  updateDevices(user, ...words) {
    return this.inNamespace('UPDATE', user, ...words).then(Number, explainUnavailable);
  }

  /** @param {string} user @param {string} handle */
  async endDevice(user, handle) {
    return user !== '' && Number(await this.inNamespace('REVOKE', user, 'HANDLE', 1, handle)) > 0;
  }

  /**
   * Ends a session by its handle. Unlike `endDevice`, this method does not wait for fsync.
   * @param {string} user @param {string} handle
   */
  logOutHandle(user, handle) {
    return this.#orOnOlderServer(
      async () => Number(await this.inNamespace('REVOKE', user, 'HANDLE', 1, handle, 'NOSYNC')) > 0,
      () => this.endDevice(user, handle));
  }

  /**
   * Logs the user out everywhere.
   * @param {string} user
   * @param {string} [exceptId]
   * @param {Scope} [scope] the caller's request context
   */
  async endAll(user, exceptId, scope) {
    if (!user) return 0;
    // If the request is revoking its own session, fetch concurrent changes first. Otherwise a later
    // login in this request would copy stale data into the new session.
    const own = scope ? undefined : currentScope()?.session;
    if (own?.user === user) await own.noteMissed();
    const except = option('EXCEPT', exceptId && tokenOf(exceptId));
    const revoking = this.inNamespace('REVOKE', user, 'ALL', ...except);
    return Number(await asOwnRevocation(revoking, this.#namespace, user, scope));
  }

  /** Ends all sessions of the namespace. @param {Scope} [scope] the caller's request context */
  async clear(scope) {
    await asOwnRevocation(this.inNamespace('REVOKEALL'), this.#namespace, '', scope);
  }

  /**
   * Ends all of the user's sessions but one. Takes a handle, as a socket's id may be outdated.
   * @param {string} user @param {string} handle @param {string} id
   */
  endAllButHandle(user, handle, id) {
    return this.#orOnOlderServer(
      () => this.inNamespace('REVOKE', user, 'ALL', 'EXCEPTHANDLE', handle).then(Number),
      async () => {
        if (!await this.read(id)) throw new CloakroomError('NOSESSION the session has another id');
        return this.endAll(user, id);
      });
  }

  /** @param {string} [id] */
  async why(id) {
    const reply = id && await this.onToken('WHY', id);
    return reply ? endedOf(reply) : null;
  }

  /** @param {string} user @returns {Promise<api.EndedLogin[]>} */
  async ended(user) {
    return user ? (await this.inNamespace('ENDED', user)).map(endedOf) : [];
  }

  /** @param {number} seconds */
  warnOfPreset(seconds) {
    this.#warn?.(`cloakroom-session: the preset of the namespace ${this.#namespace} ends sessions `
      + `before their cookie of ${seconds} seconds`);
    this.#warn = undefined;
  }

  /**
   * Sends a command whose first argument is the namespace.
   * @param {string} name @param {...Word} words
   */
  inNamespace(name, ...words) {
    return this.#call(name, words[0], [this.#namespace, ...words]);
  }

  /**
   * Sends a command that may log a user in.
   * @param {'CREATE' | 'PUT' | 'ROTATE'} name
   * @param {Word[]} words the command's arguments, without the namespace @param {Login} [login]
   */
  issue(name, words, login) {
    const all = name === 'ROTATE' ? [...words, 'NS', this.#namespace] : [this.#namespace, ...words];
    return this.#call(name, words[0], all, undefined, login);
  }

  /**
   * Sends SESSION.LOAD or SESSION.SAVE, whose replies begin with the session id.
   * @param {string} name @param {string} id
   * @param {Word[]} words @param {Login} [login]
   */
  onId(name, id, words = [], login = undefined) {
    return this.#call(name, id, [this.#namespace, id, ...words], (reply) => {
      if (!Array.isArray(reply)) return undefined;
      return reply[0] === id && (reply.length === 2) === (name === 'SAVE');
    }, login);
  }

  /**
   * Sends a command whose first argument is a token.
   * @param {string} name @param {string} id
   * @param {...Word} words
   */
  onToken(name, id, ...words) {
    const token = tokenOf(id);
    return this.#call(name, token, [token, ...words, 'NS', this.#namespace]);
  }

  /**
   * Sends a command for a socket. With FOLLOW, the server accepts a replaced session id and does
   * not treat it as token reuse.
   * @param {string} name @param {string} id @param {...Word} words
   */
  follow(name, id, ...words) {
    return this.#orOnOlderServer(
      () => this.onToken(name, id, ...words, 'FOLLOW'), () => this.onToken(name, id, ...words));
  }

  /**
   * Runs `call`, or `fallback` if the server is too old for it.
   * @template T @param {() => Promise<T>} call a command that uses NOREUSE or FOLLOW
   * @param {() => Promise<T>} fallback
   */
  #orOnOlderServer(call, fallback) {
    if (monotonicNow() < this.#lacksSocketOptionsUntil) return fallback();
    return call().catch((error) => {
      if (!REFUSED_OPTION.test(error?.message)) throw error;
      this.#lacksSocketOptionsUntil = monotonicNow() + ASK_AGAIN_MS;
      return fallback();
    });
  }

  /** @param {string} name @param {Word | undefined} key @param {Word[]} words
   * @param {Recognize} [recognize] @param {Login} [login] */
  async #call(name, key, words, recognize, login) {
    const command = [`SESSION.${name}`, ...words.map(text)];
    for (let giveUp; ; await sleep(RETRY_PAUSE_MS)) {
      try {
        return await (login ? this.#authAge.send(login, Boolean(giveUp), key, command, recognize)
          : this.#send(key, command, recognize));
      } catch (error) {
        const isLost = !(error instanceof CloakroomError) || error.code === 'UNCERTAIN';
        const mayRetry = isLost ? IDEMPOTENT.includes(name) : hasCode(error, 'TRYAGAIN');
        giveUp ??= monotonicNow() + RETRY_FOR_MS;
        if (!mayRetry || monotonicNow() > giveUp) throw error;
      }
    }
  }
}

module.exports = { Sessions };
