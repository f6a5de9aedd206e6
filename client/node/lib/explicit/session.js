// The session that applications use. It runs their calls on the core's session one at a time, and
// decides when the browser needs a cookie. core.d.ts describes the calls.
'use strict';
const { noCookie } = require('../headers');
const { idsOf } = require('../ids');
const { CloakroomError, option, record, text } = require('../link');

/** @import * as api from '../../core' */
/** @import { Data } from '../core/fields' */
/** @import * as core from '../core/session' */
/** @import { Sessions } from '../core/sessions' */
/** @typedef {{maxAge?: number, sentAt: number}} Lifetime seconds, and unix milliseconds */

// The hidden key for the Lifetime of the cookie, if it has one.
const LIFETIME = '.lifetime';
// Without a chosen maxAge, this is the cookie's, and the policy decides how long the session lasts.
const DEFAULT_COOKIE_AGE = 14 * 86400;

/** @param {Data} data @returns {number | undefined} */
const maxAgeOf = (data) => data[LIFETIME]?.maxAge;

/** @param {number | null} [maxAge] @returns {Lifetime | undefined} */
const startingNow = (maxAge) => (maxAge === null ? undefined : { maxAge, sentAt: Date.now() });

/** @param {number | null} [maxAge] */
function checkMaxAge(maxAge) {
  if (maxAge === undefined || maxAge === null) return maxAge;
  if (Number.isSafeInteger(maxAge) && maxAge > 0) return maxAge;
  throw new TypeError(`maxAge must be a positive whole number of seconds, got ${maxAge}`);
}

/** @implements {api.Session} */
class Session {
  #sessions;
  #core;
  #options;
  /** The cookie value that the browser has or has been promised. Empty without a session. */
  #value;
  /** @type {api.Cookie | undefined} what the next `commit` returns */
  #newCookie;
  /** @type {Promise<unknown>} */
  #lastCall = Promise.resolve();
  #pendingCalls = 0;
  /** @type {Data} */
  data = {};

  /** @param {Sessions} sessions @param {core.Session} stored
   * @param {api.OpenOptions & {cookie: string, maxAge?: number | null}} options */
  constructor(sessions, stored, options) {
    this.#sessions = sessions;
    this.#core = stored;
    this.#options = options;
    this.#value = stored.id && options.cookie;
    this.#show(stored.data);
    Object.seal(this); // `session.cart = 1` would not be stored
  }

  /** Id and user for a watch. The user stays if the login has ended, so that its sockets close.
   * @param {api.Session} session */
  static loginOf(session) {
    if (!(#core in Object(session))) throw new TypeError('expected a session from Sessions.open');
    const { id, user } = /** @type {Session} */ (session).#core;
    return { id, user };
  }

  get id() {
    return this.#core.id || null;
  }

  get user() {
    return (!this.#core.hasEnded && this.#core.user) || null;
  }

  get needsCommit() {
    try {
      return this.#pendingCalls > 0 || Boolean(this.#newCookie) || this.#isCookieOutdated()
        || this.#isCookieAging() || this.#hasChanges();
    } catch {
      return true; // `commit` reports the value that is not JSON
    }
  }

  /** @type {api.Session['commit']} */
  commit() {
    return this.#write(async (canSetCookie) => {
      await this.#save(canSetCookie);
      if (canSetCookie && this.#isCookieAging()) await this.#extendCookie();
    }).then(() => {
      const cookie = this.#newCookie;
      this.#newCookie = undefined;
      return cookie;
    });
  }

  /** @type {api.Session['login']} */
  login(who, { maxAge = this.#options.maxAge, meta } = {}) {
    return this.#write(async (canSetCookie) => {
      const user = text(who);
      if (!user) throw new TypeError('the user must not be empty');
      if (!canSetCookie) throw noCookie('a login');
      if (this.#core.user && this.#core.user !== user) this.#show({});
      // A second login would keep the idle time that the first one has set.
      const idle = !maxAge && this.user === user && this.#lifetime?.maxAge
        ? record(await this.#sessions.inNamespace('POLICY')).idle : undefined;
      const staged = this.#stage(meta);
      staged.data[LIFETIME] = startingNow(checkMaxAge(maxAge));
      await staged.login(user, undefined, option('IDLE', idle));
    });
  }

  reauth() {
    return this.#write(async (canSetCookie) => {
      if (!this.user) throw new CloakroomError('NOSESSION nobody is logged in');
      if (!canSetCookie) throw noCookie('a login');
      await this.#stage().reauth();
    });
  }

  renew() {
    return this.#write(async (canSetCookie) => {
      if (!canSetCookie) throw noCookie('a new id');
      await (this.id ? this.#stage().renew() : this.#save(canSetCookie));
    });
  }

  /** @type {api.Session['logout']} */
  logout({ keepData = false } = {}) {
    return this.#write(async () => {
      if (!keepData) {
        await this.#core.destroy();
        this.#clear();
      } else if (this.#core.user) {
        await this.#stage().logout();
      }
    });
  }

  /** @type {api.Session['increment']} */
  increment(key, by = 1) {
    return this.#write(async (canSetCookie) => {
      if (!this.id) this.data[key] ??= 0;
      await this.#save(canSetCookie);
      const value = await this.#core.increment(key, by);
      this.data[key] = value;
      return value;
    });
  }

  devices() {
    return this.#enqueue(() => this.#sessions.devices(this.user ?? '', this.#core.id));
  }

  /** @param {string} handle */
  endDevice(handle) {
    return this.#enqueue(() => this.#sessions.endDevice(this.user ?? '', handle));
  }

  endOthers() {
    return this.#enqueue(() => this.#sessions.endAll(this.user ?? '', this.#core.id));
  }

  endAll() {
    return this.#write(async () => {
      if (!this.#core.user) return 0;
      const count = await this.#sessions.endAll(this.#core.user);
      this.#clear();
      return count;
    });
  }

  why() {
    return this.#enqueue(async () => {
      let ended = null;
      for (const id of idsOf(this.#options.cookie)) ended ??= await this.#sessions.why(id);
      return ended;
    });
  }

  ended() {
    return this.#enqueue(() => this.#sessions.ended(this.user ?? ''));
  }

  /** @template T @param {() => Promise<T>} call */
  async #enqueue(call) {
    this.#pendingCalls++;
    const result = this.#lastCall.then(call).finally(() => this.#pendingCalls--);
    this.#lastCall = result.catch(() => {});
    return result;
  }

  /** Runs a call that may change the data or the id.
   * @template T @param {(canSetCookie: boolean) => Promise<T>} call */
  #write(call) {
    const canSetCookie = this.#options.canSetCookie?.() ?? true;
    return this.#enqueue(async () => {
      try {
        return await call(canSetCookie);
      } catch (error) {
        // Rights that were meant for a new id must not reach the old one with a later commit.
        this.#core.data = this.#core.storedData();
        this.#show(this.#core.data);
        throw error;
      } finally {
        if (canSetCookie && this.#isCookieOutdated()) this.#issueCookie();
      }
    });
  }

  /** Replaces the contents of `data`, to which the application may hold a reference.
   * @param {Data} data */
  #show(data) {
    for (const key of Object.keys(this.data)) delete this.data[key];
    for (const key of Object.keys(data)) if (key !== LIFETIME) this.data[key] = data[key];
  }

  #clear() {
    this.#core = this.#sessions.blank();
    this.#show({});
  }

  /** @returns {Lifetime | undefined} */
  get #lifetime() {
    return this.#core.data[LIFETIME];
  }

  get #cookieAge() {
    return this.#lifetime && (this.#lifetime.maxAge ?? DEFAULT_COOKIE_AGE);
  }

  #hasChanges() {
    return this.#core.changedKeys(this.data).some((key) => key !== LIFETIME);
  }

  /** Prepares the core's session for a write. @param {api.Meta} [extraMeta] */
  #stage(extraMeta) {
    const { meta, maxAge } = this.#options;
    this.#core.data = { ...this.data, [LIFETIME]: this.id ? this.#lifetime : startingNow(maxAge) };
    this.#core.meta = () => ({ ...(typeof meta === 'function' ? meta() : meta), ...extraMeta });
    return this.#core;
  }

  /** @param {boolean} canSetCookie */
  async #save(canSetCookie) {
    if (!this.#hasChanges()) return;
    if (!this.id && !canSetCookie) throw noCookie('a new session');
    await this.#stage().commit();
  }

  /** An id that another request has replaced must not overwrite that request's cookie. */
  #isCookieOutdated() {
    const { cookie, id, isStale } = this.#core;
    return cookie !== this.#value && !(isStale && idsOf(this.#value).includes(id));
  }

  /** Whether half of the cookie's lifetime has passed. */
  #isCookieAging() {
    const [maxAge = Infinity, sentAt = 0] = [this.#cookieAge, this.#lifetime?.sentAt];
    return !this.#core.isStale && Date.now() - sentAt > maxAge * 1000 / 2;
  }

  /** Sends the cookie again, so that it lasts while the session is in use. The write shows whether
   * the id is still the newest. If it fails, the next request tries again. */
  async #extendCookie() {
    const core = this.#core;
    core.data = { ...core.storedData(), [LIFETIME]: startingNow(this.#lifetime?.maxAge) };
    await core.commit().then(() => core.isStale || this.#issueCookie(), () => {
      core.data = core.storedData();
    });
  }

  #issueCookie() {
    this.#value = this.#core.cookie;
    this.#newCookie = { value: this.#value, maxAge: this.#value ? this.#cookieAge : 0 };
    this.#options.onCookie?.(this.#newCookie);
  }
}

module.exports = { Session, checkMaxAge, maxAgeOf };
