// Tells sockets when their sessions end. A Pub/Sub message only triggers a check with the server,
// whose result determines whether a socket closes. Periodic checks make up for lost messages.
//
// Checks triggered by a message use the application's connection. Periodic checks and retries use a
// separate one, because they can block while a shard is down.
'use strict';
const { sendToNode } = require('../clients');
const { clearInterval, monotonicNow, setImmediate, setInterval, setTimeout, sleep } =
  require('../clock');
const { hasCode, record, sender } = require('../link');
const { onClose } = require('../listeners');
const { SideConnection } = require('./side-connection');
const { Subscription } = require('./subscription');

/** @import { CloseReason, Watch, WatchOptions } from '../../sockets' */
/** @import { Session } from '../core/session' */
/** @import { Options } from '../core/sessions' */
/**
 * @typedef {object} Login Identifies a login without its token, which a renewal replaces.
 * @property {string} user
 * @property {string} handle the session handle, or empty until the server has returned it
 * @property {number} mark a number that changes at a reauthentication or an impersonation
 */
/**
 * @typedef {Login & {onEnd?: (reason: CloseReason) => void}} Entry A watched login. `onEnd` is
 *     cleared when the watch ends.
 */

const PAIRS_MAX = 1000;
const TICK_MS = 250;
const PROBES_PER_OUTAGE = 60;
const TIMER_MS_MAX = 2 ** 31 - 1;
const OPEN_RETRY_MS = 3000;
const ID_CHECK_MS = 500;

/** Removes and returns as many entries as fit in one SESSION.CHECK. @param {Set<Entry>} entries */
function takeBatch(entries) {
  const batch = [];
  for (const entry of entries) {
    entries.delete(entry);
    batch.push(entry);
    if (batch.length === PAIRS_MAX) break;
  }
  return batch;
}

/** @param {Promise<Watch>} watching @param {any} emitter @param {boolean} isClosed */
function stopOnClose(watching, emitter, isClosed) {
  const stop = () => watching.then((watch) => watch.stop());
  if (isClosed) stop();
  else onClose(emitter, stop);
  return watching;
}

class Watcher {
  #options;
  #send;
  #connection;
  #subscription;
  /** @type {Map<string, Set<Entry>>} */
  #byHandle = new Map();
  /** The sessions to check in this turn of the event loop. @type {Set<Entry>} */
  #prompted = new Set();
  /** The sessions to check in the next sweep. @type {Set<Entry>} */
  #due = new Set();
  /** When each unanswered check began, oldest first. @type {Map<Entry, number>} */
  #unanswered = new Map();
  #isSweeping = false;
  /** @type {{entry?: Entry, misses: number}} */
  #lastProbe = { misses: 0 };
  /** The watcher's timers, which run only while a session is watched. @type {NodeJS.Timeout[]} */
  #timers = [];
  /** @type {Set<string>} */
  #warnings = new Set();

  /** @param {Pick<Options, 'client' | 'namespace' | 'warn'> & WatchOptions} options */
  constructor({ client, namespace, warn = console.warn, checkEvery = 10000, maxOutage = 30000 }) {
    if (!(checkEvery > 0 && checkEvery <= TIMER_MS_MAX && maxOutage > 0)) {
      throw new RangeError('checkEvery and maxOutage must be positive numbers of milliseconds');
    }
    this.#options = { namespace, warn, checkEvery, maxOutage };
    this.#send = sender(client);
    const timeoutMs = Math.min(Math.max(maxOutage / 2, 1000), 15000);
    this.#connection = new SideConnection(client, timeoutMs);
    this.#subscription = new Subscription(
      new SideConnection(client, timeoutMs), `__sessions__:${namespace}`, {
        onMessage: (message) => this.#receive(message),
        onGap: () => this.#checkAll(),
        onError: (error) => this.#warnIfRefused(error),
      });
  }

  /**
   * Calls `onEnd` at most once, and only after the promise has resolved. It never rejects. An
   * anonymous session is not watched, because its handle could later belong to a logged-in user.
   * @param {Session | undefined} session the session, or undefined if it failed to load
   * @param {(reason: CloseReason) => unknown} onEnd
   * @param {(login: Login) => void} [onOpen] @returns {Promise<Watch>}
   */
  watch(session, onEnd, onOpen) {
    if (typeof onEnd !== 'function') throw new TypeError('watch needs a callback');
    return new Promise((resolve) => {
      /** @type {Entry} */
      const entry = { user: session?.user ?? '', handle: '', mark: 0 };
      const watch = {
        reason: /** @type {CloseReason | undefined} */ (undefined),
        touch: () => this.#touch(entry),
        stop: () => this.#remove(entry),
      };
      if (session && !session.user && !session.awaitsCookie) return resolve(watch);
      entry.onEnd = (reason) => {
        watch.reason = reason;
        resolve(watch);
        setImmediate(() => Promise.resolve(reason).then(onEnd).catch((error) => (
          this.#options.warn(`cloakroom-session: closing a socket has failed: ${error?.stack}`))));
      };
      if (!session) {
        this.#warnOnce('the session middleware has failed or has not run for a socket');
        this.#end(entry, 'unavailable');
      } else if (session.user) {
        this.#open(entry, session).then(() => {
          // A superseded id must not outlast its grace period, not even by recovering the socket.
          if (session.isOutdated) this.#endWithId(entry, session);
          else onOpen?.({ user: entry.user, handle: entry.handle, mark: entry.mark });
          resolve(watch);
        });
      } else { // Delay the close, to slow down a client that reconnects immediately.
        setTimeout(() => this.#end(entry, 'reauth'), TICK_MS);
      }
    });
  }

  /**
   * Whether a session is still logged in and has not reauthenticated. Returns false on errors.
   * @param {Login} login
   */
  async confirms({ user, handle, mark }) {
    const args = ['SESSION.CHECK', this.#options.namespace, 'USERS', 1, user, handle];
    const marks = await this.#send(user, args).catch(() => []);
    return mark > 0 && Number(marks[0]) === mark;
  }

  /** @param {Entry} entry @param {Session} session */
  async #open(entry, session) {
    const { id } = session;
    session.hasSocketAccess = true;
    this.#expectAnswer(entry);
    this.#start();
    const found = await this.#readLogin(entry, session);
    // Compare user names after UTF-8 encoding, which replaces lone surrogates.
    if (!entry.onEnd || !found || found.user !== Buffer.from(entry.user).toString()) {
      return this.#end(entry, 'ended');
    }
    if (id === session.id) session.stored.handle ??= found.handle;
    Object.assign(entry, { handle: found.handle, mark: Number(found.mark) });
    this.#byHandle.set(entry.handle, (this.#byHandle.get(entry.handle) ?? new Set()).add(entry));
    this.#unanswered.delete(entry);
    this.#prompt(entry); // Check again, because an end event may have arrived before the reply.
  }

  /**
   * Reads the handle and the mark of a session, with retries. If that fails, it ends the watch.
   * @param {Entry} entry @param {Session} session
   */
  async #readLogin(entry, { id, sessions }) {
    const giveUp = monotonicNow() + OPEN_RETRY_MS;
    while (entry.onEnd) {
      try {
        return record(await sessions.follow('GET', id, 'NODATA', 'NOTOUCH', 'MARK'));
      } catch (error) {
        if (hasCode(error, 'REPLACED')) {
          this.#end(entry, 'reauth');
          break;
        }
        this.#warnIfRefused(error);
        const mayRetry = !hasCode(error, 'ERR', 'NOPERM') && monotonicNow() < giveUp;
        if (mayRetry) await sleep(TICK_MS);
        else this.#end(entry, 'unavailable');
      }
    }
    return undefined;
  }

  /**
   * Ends a watch once the session's id has stopped working. The server sends no message for that.
   * @param {Entry} entry @param {Session} session
   */
  async #endWithId(entry, { id, sessions }) {
    while (entry.onEnd) {
      const isValid = await sessions.userOf(id).then(Boolean, () => true);
      if (!isValid) break;
      await sleep(Math.min(this.#options.checkEvery, ID_CHECK_MS), undefined, { ref: false });
    }
    // If the whole session has ended, the check reports that reason first.
    if (entry.onEnd) await this.#check([entry], (args) => this.#send(entry.user, args));
    this.#end(entry, 'reauth');
  }

  /** @param {Entry} entry */
  async #touch(entry) {
    if (!entry.onEnd) return false;
    const isAnswered = await this.#check([entry], (args) => this.#send(entry.user, args), 'TOUCH');
    return isAnswered && Boolean(entry.onEnd);
  }

  /** @param {Entry} entry @param {CloseReason} reason */
  #end(entry, reason) {
    entry.onEnd?.(reason);
    this.#remove(entry);
  }

  /** @param {Entry} entry */
  #remove(entry) {
    entry.onEnd = undefined;
    const siblings = this.#byHandle.get(entry.handle);
    for (const each of [siblings, this.#prompted, this.#due, this.#unanswered]) each?.delete(entry);
    if (siblings?.size === 0) this.#byHandle.delete(entry.handle);
  }

  #start() {
    if (this.#timers.length) return;
    const isIdle = () => !this.#byHandle.size && !this.#unanswered.size;
    const probeMs = Math.max(this.#options.maxOutage / PROBES_PER_OUTAGE, TICK_MS);
    this.#timers = [
      setInterval(() => this.#probe(), Math.min(probeMs, TIMER_MS_MAX)),
      setInterval(() => this.#tick(), TICK_MS),
      setInterval(() => {
        if (isIdle()) this.#stop();
        else this.#checkAll();
      }, this.#options.checkEvery),
    ].map((timer) => timer.unref());
    this.#subscription.maintain();
  }

  #stop() {
    for (const timer of this.#timers.splice(0)) clearInterval(timer);
    this.#subscription.close();
    this.#connection.close();
  }

  #tick() {
    for (const [entry, since] of this.#unanswered) {
      if (monotonicNow() - since < this.#options.maxOutage) break;
      this.#end(entry, 'unavailable');
    }
    this.#subscription.maintain();
    this.#sweep();
  }

  /** Checks one session, so that a frozen store is noticed before the next periodic check. */
  #probe() {
    if (this.#lastProbe.entry && this.#unanswered.has(this.#lastProbe.entry)) {
      this.#lastProbe.misses++;
      if (this.#lastProbe.misses === 1) this.#scheduleAll();
      return;
    }
    const [[entry] = []] = this.#byHandle.values();
    this.#lastProbe = { entry, misses: 0 };
    if (entry) this.#schedule(entry);
    this.#sweep();
  }

  /** @param {string} text */
  #receive(text) {
    let message;
    try {
      message = JSON.parse(text);
    } catch { /* Ignore messages that the server did not publish. */ }
    // Postpone a full check until the next timer tick, so that messages from all shards cause only
    // one check, and the web processes do not all check at once.
    if (message?.event === 'check') this.#scheduleAll();
    else this.#byHandle.get(message?.handle)?.forEach((entry) => this.#prompt(entry));
  }

  /** @param {Entry} entry */
  #prompt(entry) {
    this.#prompted.add(entry);
    if (this.#prompted.size > 1) return; // The first entry has scheduled the check.
    setImmediate(() => {
      while (this.#prompted.size) {
        const batch = takeBatch(this.#prompted);
        this.#check(batch, (args) => this.#send(batch[0].user, args));
      }
    });
  }

  /** @param {Entry} entry */
  #expectAnswer(entry, now = monotonicNow()) {
    if (!this.#unanswered.has(entry)) this.#unanswered.set(entry, now);
  }

  /** @param {Entry} entry */
  #schedule(entry, now = monotonicNow()) {
    if (!entry.onEnd) return;
    this.#due.add(entry);
    this.#expectAnswer(entry, now);
  }

  #scheduleAll() {
    const now = monotonicNow();
    for (const entries of this.#byHandle.values()) {
      for (const entry of entries) this.#schedule(entry, now);
    }
  }

  #checkAll() {
    this.#scheduleAll();
    this.#sweep();
  }

  /** Checks the due sessions, one batch at a time. Failed checks are retried at the next tick. */
  async #sweep() {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    for (let left = this.#due.size; left > 0 && this.#due.size; left -= PAIRS_MAX) {
      await this.#check(takeBatch(this.#due),
        (args) => this.#connection.run((client) => sendToNode(client, args)));
    }
    this.#isSweeping = false;
  }

  /**
   * Checks a batch of sessions with SESSION.CHECK.
   * @param {Entry[]} batch @param {(args: string[]) => Promise<any>} send
   * @param {...string} options @returns {Promise<boolean>} whether every session got an answer
   */
  async #check(batch, send, ...options) {
    // With PARTIAL, a shard that is down gives 0 for its users and does not fail the whole batch.
    const args = ['SESSION.CHECK', this.#options.namespace, ...options, 'PARTIAL',
      'USERS', String(batch.length)];
    for (const { user, handle } of batch) args.push(user, handle);
    /** @type {unknown[] | undefined} */
    let marks;
    try {
      marks = await send(args);
    } catch (error) {
      this.#warnIfRefused(error);
    }
    let isComplete = true;
    batch.forEach((entry, i) => {
      const mark = marks?.[i];
      if (mark === null) this.#end(entry, 'ended');
      else if (Number(mark) === entry.mark) this.#unanswered.delete(entry);
      else if (Number(mark) > 0) this.#end(entry, 'reauth');
      else {
        isComplete = false;
        this.#schedule(entry);
      }
    });
    return isComplete;
  }

  /** Warns about errors that a retry cannot fix. @param {any} error */
  #warnIfRefused(error) {
    const refusal = /^(ERR|NOPERM|NOAUTH|WRONGPASS) .*/.exec(error?.message);
    if (refusal) this.#warnOnce(`the server refuses a command for sockets: ${refusal[0]}`);
  }

  /** @param {string} text */
  #warnOnce(text) {
    if (!this.#warnings.has(text)) this.#options.warn(`cloakroom-session: ${text}`);
    this.#warnings.add(text);
  }
}

module.exports = { Watcher, stopOnClose };
