// Framework-independent access to the sessions of one namespace, with no per-request state.
'use strict';
const { monotonicNow } = require('../clock');
const { idsOf, tokenOf } = require('../ids');
const { CloakroomError, DISK_FULL, hasCode, option, pages, record, unless } = require('../link');
const { Commands } = require('./commands');
const { hasTag, parseFull, parseJoined, splitJoined, viewOf } = require('./fields');
const { ACTING_AS } = require('./meta');
const { Reason } = require('./reasons');
const { asOwnRevocation, currentScope, trackRequests } = require('./scope');
const { Session } = require('./session');
const { CookieSession } = require('./state');
const { idleOption } = require('./timeouts');

/** @import * as api from '../../core' */
/** @import { Arg } from '../link' */
/** @import { Data, Fields } from './fields' */
/** @import { Scope } from './scope' */
/** @import { Replacement, Stored } from './state' */

/**
 * @typedef {object} Options
 * @property {api.Client} client
 * @property {string} namespace
 * @property {number} [graceMs]
 * @property {(message: string) => void} [warn]
 * @property {(data: Data) => number | undefined} [lifetime] returns the cookie lifetime in seconds
 * @property {(fields: Fields) => string | undefined} [lifetimeIn] as for `viewOf`
 * @property {(id: string) => Promise<void> | void} [retire] called before a session id is
 *   invalidated or logged out
 */

/**
 * @typedef {keyof typeof READ_OPTIONS} Purpose Why a session is read. An `unknown` request may be a
 *   page or a socket. An `undecided` one may also turn out to be `passive`, so the caller must see
 *   to the extension, with extension.js. A socket rereads its session with `reload`, or with
 *   `outdated` if it opened with a superseded id. `noTouch` is for the store's own checks, which
 *   neither extend the session nor count as token reuse.
 */

// The SESSION.GET options for each kind of read.
const READ_OPTIONS = {
  page: ['NOREUSE'],
  unknown: ['NOREUSE'],
  undecided: ['NOREUSE'],
  passive: ['NOTOUCH', 'NOREUSE'],
  socket: ['NOTOUCH', 'NOREUSE'],
  reload: ['NOTOUCH', 'FOLLOW'],
  outdated: ['NOTOUCH', 'NOREUSE'],
  noTouch: ['NOTOUCH', 'NOREUSE'],
};
const LEAVE_EXTENSION = ['NOEXTEND', 'WITHTTL'];
// For how long SESSION.EXPLAIN is left out after the account was denied it.
const EXPLAIN_PAUSE_MS = 60000;

/**
 * Adds the remedy if the account may not reach other sessions.
 * @param {unknown} cause @returns {never}
 */
function explainDenied(cause) {
  if (!hasCode(cause, 'NOPERM')) throw cause;
  throw new CloakroomError(`${cause.message}. To reach other sessions, grant the account `
    + '+session.read +session.update', { cause });
}

/** @param {string} id @param {unknown} error rethrown unless it is REPLACED */
function replacementIn(id, error) {
  if (!hasCode(error, 'REPLACED')) throw error;
  return { id, agoMs: parseInt(error.message.split(' ')[1]) };
}

/** @param {any} reply @param {string} time @returns {any} */
function loginOf(reply, time) {
  const login = record(reply);
  const meta = record(login.meta);
  const dates = ['created', 'seen', time].map((key) => [key, new Date(Number(login[key]))]);
  const { agent, ip } = meta;
  const addresses = Object.entries(record(login.addresses))
    .map(([address, seen]) => ({ address, seen: new Date(Number(seen)) }));
  const bound = Number(login.bound) === 1;
  const actingAs = meta[ACTING_AS] || null;
  const name = login.name ?? agent ?? ''; // A node of 0.7.0 sends none.
  return {
    handle: login.handle, name, agent, ip, meta, bound, addresses, actingAs,
    ...Object.fromEntries(dates),
  };
}

/** @param {any} reply @returns {api.EndedLogin} */
function endedOf(reply) {
  const { user, reason, by, detail = null } = record(reply);
  return { ...loginOf(reply, 'ended'), user, reason, by, detail };
}

/**
 * Returns the more recent of two replacements.
 * @param {Replacement | undefined} first @param {Replacement} second
 */
const moreRecent = (first, second) => (!first || second.agoMs < first.agoMs ? second : first);

class Sessions extends Commands {
  #hasWarnedOfPreset = false;
  #explainDeniedUntil = 0;

  /** @param {Options} options */
  constructor({ client, namespace, graceMs, warn, lifetime, lifetimeIn, retire }) {
    super({ client, namespace, warn });
    this.graceMs = graceMs ?? 10000;
    this.lifetime = lifetime;
    this.lifetimeIn = lifetimeIn;
    this.retire = retire;
    trackRequests();
  }

  /** Returns an empty session. It gets its id when it is stored. */
  blank() {
    return new Session(this);
  }

  /**
   * Opens the session of a cookie. An unknown id yields an empty session. After a lost reply, the
   * cookie has two ids, and the first that opens a session counts.
   * @param {string} [cookie] @param {Purpose} [purpose]
   * @param {() => Arg[]} [check] the options of GET that describe the request's device
   */
  async open(cookie, purpose = 'page', check = undefined) {
    const ids = cookie ? idsOf(cookie) : [];
    let replaced;
    for (const id of ids) {
      let stored;
      try {
        stored = await this.read(id, purpose, check?.());
      } catch (error) {
        if (hasCode(error, 'WRONGDEVICE')) return Object.assign(this.blank(), { refusedId: id });
        replaced = moreRecent(replaced, replacementIn(id, error));
      }
      if (!stored) continue;
      const session = new Session(this, stored);
      session.cookieIds = [id];
      session.cookieSession = stored.user ? CookieSession.USER : CookieSession.ANONYMOUS;
      return session;
    }
    return this.#openWithoutSession(ids, replaced, purpose);
  }

  /**
   * @param {string[]} ids the ids in the cookie, of which none opens a session
   * @param {Replacement | undefined} replaced set if a login or renewal has ended one of them
   * @param {Purpose} purpose
   */
  async #openWithoutSession(ids, replaced, purpose) {
    const session = this.blank();
    session.cookieIds = replaced ? [replaced.id] : ids;
    session.stored.replaced = replaced;
    if (purpose === 'page' || purpose === 'passive') await session.reportReuse();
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
      .catch(unless('REPLACED'));
    return record(reply).user;
  }

  /**
   * Returns a session's meta, without extending it. It is empty if there is no session.
   * @param {string} id @returns {Promise<Record<string, string>>}
   */
  async metaOf(id) {
    const { meta } = await this.peek(id, 'NOTOUCH');
    return record(meta);
  }

  /**
   * Returns the server's secret for an id, or undefined if the server or the account lacks that
   * command.
   * @param {string} id @returns {Promise<string | undefined>}
   */
  secretOf(id) {
    return this.inNamespace('SECRET', tokenOf(id)).catch((error) => {
      if (!(error instanceof CloakroomError)) throw error;
    });
  }

  /**
   * Finds out whether a login or renewal has invalidated an id, and its session lives on.
   * @param {string} id @returns {Promise<Replacement | undefined>}
   */
  async replacementOf(id) {
    try {
      await this.onToken('GET', id, 'NODATA', 'NOTOUCH', 'NOREUSE');
      return undefined;
    } catch (error) {
      return replacementIn(id, error);
    }
  }

  /**
   * Reads a session. Fails with REPLACED if a login or renewal has invalidated the id.
   * @param {string} id @param {Purpose} purpose @param {Arg[]} check
   * @returns {Promise<Stored | undefined>}
   */
  async read(id, purpose = 'page', check = []) {
    const hasTtl = purpose === 'undecided';
    const more = hasTtl ? [...check, ...LEAVE_EXTENSION] : check;
    const token = tokenOf(id);
    const args = [token, 'JOINED', ...READ_OPTIONS[purpose], ...more, 'NS', this.namespace];
    const reply = await this.call('GET', token, args, (found) => hasTag(found, id));
    if (reply === null) return undefined;
    const items = splitJoined(reply);
    if (!items) return this.#readFull(id, purpose, more);
    return viewOf(parseJoined(items, hasTtl), id, purpose === 'reload', this.lifetimeIn);
  }

  /** Like `read`, but a replaced id has no session. @param {string} id @param {Purpose} purpose */
  find(id, purpose = 'page') {
    return this.read(id, purpose).catch(unless('REPLACED'));
  }

  /**
   * Like `find`, but also lists the fields that SESSION.UPDATE has changed after a version.
   * @param {string} id @param {Purpose} purpose @param {number} seen
   */
  readUpdates(id, purpose, seen) {
    return this.#readFull(id, purpose, option('SEEN', seen)).catch(unless('REPLACED'));
  }

  /** @param {string} id @param {Purpose} purpose @param {Arg[]} more */
  async #readFull(id, purpose, more) {
    const reply = await this.onToken('GET', id, ...READ_OPTIONS[purpose], ...more);
    if (reply === null) return undefined;
    return viewOf(parseFull(reply), id, purpose === 'reload', this.lifetimeIn);
  }

  /** Restarts a session's idle timeout. @param {string} id @param {Data} data sets that timeout */
  async touch(id, data) {
    await this.onToken('TOUCH', id, ...idleOption(this, data)).catch(unless(DISK_FULL));
  }

  /**
   * Ends a session, and resolves to whether it existed.
   * @param {string} id
   */
  async destroy(id) {
    await this.retire?.(id);
    const count = await this.onToken('DESTROY', id);
    return Number(count) > 0;
  }

  /**
   * Like `destroy`, for the id with which the caller has opened the session. It also reaches a
   * session that was renewed meanwhile, and counts as no token reuse.
   * @param {string} id
   */
  async destroyOwn(id) {
    await this.retire?.(id);
    const count = await this.follow('DESTROY', id);
    return Number(count) > 0;
  }

  /**
   * Tells the history that the store, and not its user, has logged a session out. Never rejects.
   * @param {string} id @param {string} reason
   */
  async explain(id, reason) {
    if (monotonicNow() < this.#explainDeniedUntil) return;
    await this.onToken('EXPLAIN', id, reason).catch((error) => {
      if (hasCode(error, 'NOPERM')) this.#explainDeniedUntil = monotonicNow() + EXPLAIN_PAUSE_MS;
    });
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
    const reply = await this.inNamespace('READ', user, handle).catch(explainDenied);
    return reply ? record(reply) : undefined;
  }

  /**
   * Sends SESSION.UPDATE, and resolves to the number of changed sessions.
   * @param {string} user @param {...Arg} args
   */
  updateDevices(user, ...args) {
    return this.inNamespace('UPDATE', user, ...args).then(Number, explainDenied);
  }

  /** @param {string} user @param {string} reason @param {...Arg} args */
  revoke(user, reason, ...args) {
    return this.inNamespace('REVOKE', user, ...args, 'REASON', reason);
  }

  /** @param {string} user @param {string} handle @param {string} reason */
  async endDevice(user, handle, reason = Reason.DEVICE) {
    if (user === '') return false;
    const count = await this.revoke(user, reason, 'HANDLE', 1, handle);
    return Number(count) > 0;
  }

  /**
   * Logs the user out everywhere.
   * @param {string} user
   * @param {string} [exceptId]
   * @param {Scope} [scope] the caller's request context
   * @param {string} reason
   */
  async endAll(user, exceptId, scope, reason = Reason.EVERYWHERE) {
    if (!user) return 0;
    // If the request is revoking its own session, fetch concurrent changes first. Otherwise a later
    // login in this request would copy stale data into the new session.
    const own = scope ? undefined : currentScope()?.session;
    if (own?.user === user) await own.fetchConcurrentChanges();
    const except = option('EXCEPT', exceptId && tokenOf(exceptId));
    const revoking = this.revoke(user, reason, 'ALL', ...except);
    return Number(await asOwnRevocation(revoking, this.namespace, user, scope));
  }

  /** Ends all sessions of the namespace. @param {Scope} [scope] the caller's request context */
  async clear(scope) {
    await asOwnRevocation(this.inNamespace('REVOKEALL'), this.namespace, '', scope);
  }

  /**
   * Ends all of the user's sessions but one, even if that one has got a new id meanwhile.
   * @param {string} user @param {string} handle of the session to spare
   * @param {Scope | undefined} scope the caller's request context @param {string} reason
   */
  endOthers(user, handle, scope, reason) {
    const revoking = this.revoke(user, reason, 'ALL', 'EXCEPTHANDLE', handle);
    return asOwnRevocation(revoking.then(Number), this.namespace, user, scope);
  }

  /** @param {string} [id] */
  async why(id) {
    if (!id) return null;
    const reply = await this.onToken('WHY', id);
    return reply ? endedOf(reply) : null;
  }

  /** @param {string} user @returns {Promise<api.EndedLogin[]>} */
  async ended(user) {
    if (!user) return [];
    const replies = await this.inNamespace('ENDED', user);
    return replies.map(endedOf);
  }

  /** @param {number} seconds */
  warnOfPreset(seconds) {
    if (this.#hasWarnedOfPreset) return;
    this.#hasWarnedOfPreset = true;
    this.warn(`cloakroom-session: the preset of the namespace ${this.namespace} ends sessions `
      + `before their cookie of ${seconds} seconds`);
  }
}

module.exports = { Sessions };
