// Sends the session commands of one namespace, and retries those that are safe to repeat.
'use strict';
const { monotonicNow, sleep } = require('../clock');
const { tokenOf } = require('../ids');
const { CloakroomError, hasCode, record, sender, text, unless } = require('../link');
const { AuthAge } = require('./auth-age');
const { Feature } = require('./feature');

/** @import { Recognize } from '../connection' */
/** @import { Word } from '../link' */
/** @import { Login } from './auth-age' */

// The commands that have the same effect when they are sent again after a lost reply.
const IDEMPOTENT = ['PUT', 'SET', 'ROTATE', 'DESTROY', 'LOAD', 'SAVE', 'UPDATE'];
const RETRY_FOR_MS = 3000;
const RETRY_PAUSE_MS = 20;
// The position of NOREUSE in `SESSION.ROTATE token TO id NOREUSE`.
const NOREUSE_AT = 4;

class Commands {
  #send;
  #authAge;
  /** The options of server 0.4.0, which let a caller use an id that may have been replaced. */
  oldIdOptions = new Feature('JOINED', 'NOREUSE', 'FOLLOW', 'EXCEPTHANDLE', 'NOSYNC');
  /** The options of server 0.6.0 for writes that overlap, including the NOREUSE of ROTATE. */
  overlapOptions = new Feature('SEEN', 'WITHVERSION', 'NOREUSE');

  /** @param {Pick<import('./sessions').Options, 'client' | 'namespace' | 'warn'>} options */
  constructor({ client, namespace, warn = console.warn }) {
    this.#send = sender(client, warn);
    if (typeof namespace !== 'string' || !namespace) throw new TypeError('namespace is required');
    this.namespace = namespace;
    this.warn = warn;
    this.#authAge = new AuthAge(client, namespace, warn);
  }

  /**
   * Sends a command whose first argument is the namespace.
   * @param {string} name @param {...Word} words
   */
  inNamespace(name, ...words) {
    return this.call(name, words[0], [this.namespace, ...words]);
  }

  /**
   * Sends a command that may log a user in.
   * @param {'CREATE' | 'PUT' | 'ROTATE'} name
   * @param {Word[]} words the command's arguments, without the namespace @param {Login} [login]
   */
  issue(name, words, login) {
    const all = name === 'ROTATE' ? [...words, 'NS', this.namespace] : [this.namespace, ...words];
    return this.call(name, words[0], all, undefined, login);
  }

  /**
   * Sends SESSION.LOAD or SESSION.SAVE, whose replies begin with the session id.
   * @param {string} name @param {string} id
   * @param {Word[]} words @param {Login} [login]
   */
  onId(name, id, words = [], login = undefined) {
    return this.call(name, id, [this.namespace, id, ...words], (reply) => {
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
    return this.call(name, token, [token, ...words, 'NS', this.namespace]);
  }

  /**
   * Sends a command with FOLLOW. The server then accepts a renewed id even after its grace period,
   * and counts no replaced id as token reuse.
   * @param {string} name @param {string} id @param {...Word} words
   */
  follow(name, id, ...words) {
    return this.oldIdOptions.use((isKnown) => (
      this.onToken(name, id, ...words, ...(isKnown ? ['FOLLOW'] : []))));
  }

  /**
   * Sends SESSION.GET with FOLLOW. The result is empty if the id leads to no session.
   * @param {string} id @param {...Word} options
   */
  async peek(id, ...options) {
    return record(await this.follow('GET', id, ...options).catch(unless('REPLACED')));
  }

  /**
   * Calls `send` with the option SEEN, or without it if there is no version or the server is old.
   * @template T @param {number | undefined} version @param {(seen: Word[]) => Promise<T>} send
   */
  withSeen(version, send) {
    if (version === undefined) return send([]);
    return this.overlapOptions.use((isKnown) => send(isKnown ? ['SEEN', version] : []));
  }

  /** @param {string} name @param {Word | undefined} key @param {Word[]} words
   * @param {Recognize} [recognize] @param {Login} [login] */
  async call(name, key, words, recognize, login) {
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
        // With NOREUSE, the server would refuse to repeat a rotation that has taken effect.
        const refusesRepeat = name === 'ROTATE' && command[NOREUSE_AT] === 'NOREUSE';
        if (isLost && refusesRepeat) command.splice(NOREUSE_AT, 1);
      }
    }
  }
}

module.exports = { Commands };
