// Sends the session commands of one namespace, and retries those that are safe to repeat.
'use strict';
const { tokenOf } = require('../ids');
const { record, sender, unless } = require('../link');
const { isLostReply, withRetries } = require('../retry');
const { AuthAge } = require('./auth-age');
const { beginsWith } = require('./fields');

/** @import { Recognize } from '../connection' */
/** @import { Arg } from '../link' */
/** @import { Login } from './auth-age' */
/** @typedef {{login?: Login, servesWrite?: boolean}} CallOptions */

// The position of NOREUSE in `SESSION.ROTATE token TO id NOREUSE`.
const NOREUSE_AT = 4;

/**
 * Prepares a command for its retry after a lost reply. If the first ROTATE has taken effect, the
 * old id is already replaced. With NOREUSE the server would refuse the retry for that reason.
 * Without it, the server recognizes the repeat by the new id, and reports success.
 *
 * If the first ROTATE never arrived, the retry finds one of three things. None gives the request a
 * session that it could not have had with NOREUSE:
 *   - The old id is still current. NOREUSE would have made no difference.
 *   - A duplicate login has stored the same derived id, for the same user. The retry passes for a
 *     repeat, so the browser is logged in, but this request's changes to the data are lost.
 *   - Another request has stored another id. The retry fails with NOSESSION, and at worst the
 *     server counts it as token reuse.
 * @param {Arg[]} command
 */
function allowRepeat(command) {
  const refusesRepeat = command[0] === 'SESSION.ROTATE' && command[NOREUSE_AT] === 'NOREUSE';
  if (refusesRepeat) command.splice(NOREUSE_AT, 1);
}

class Commands {
  #send;
  #authAge;

  /** @param {Pick<import('./sessions').Options, 'client' | 'namespace' | 'warn'>} options */
  constructor({ client, namespace, warn = console.warn }) {
    this.#send = sender(client);
    if (typeof namespace !== 'string' || !namespace) throw new TypeError('namespace is required');
    this.namespace = namespace;
    this.warn = warn;
    this.#authAge = new AuthAge(client, namespace, warn);
  }

  /**
   * Sends a command whose first argument is the namespace.
   * @param {string} name @param {...Arg} args
   */
  inNamespace(name, ...args) {
    return this.call(name, args[0], [this.namespace, ...args]);
  }

  /**
   * Sends a command that may log a user in.
   * @param {'CREATE' | 'PUT' | 'ROTATE'} name
   * @param {Arg[]} args the command's arguments, without the namespace @param {Login} [login]
   */
  issue(name, args, login) {
    const all = name === 'ROTATE' ? [...args, 'NS', this.namespace] : [this.namespace, ...args];
    return this.call(name, args[0], all, undefined, { login });
  }

  /**
   * Sends SESSION.LOAD or SESSION.SAVE, whose replies begin with the session id.
   * @param {string} name @param {string} id
   * @param {Arg[]} args @param {CallOptions} [options]
   */
  onId(name, id, args = [], options = undefined) {
    return this.call(name, id, [this.namespace, id, ...args], (reply) => {
      if (typeof reply === 'string') return name === 'LOAD' && beginsWith(reply, id);
      if (!Array.isArray(reply)) return undefined;
      return reply[0] === id && (reply.length === 2) === (name === 'SAVE');
    }, options);
  }

  /**
   * Sends a command whose first argument is a token.
   * @param {string} name @param {string} id
   * @param {...Arg} args
   */
  onToken(name, id, ...args) {
    const token = tokenOf(id);
    return this.call(name, token, [token, ...args, 'NS', this.namespace]);
  }

  /**
   * Sends a command with FOLLOW. The server then accepts a renewed id even after its grace period,
   * and counts no replaced id as token reuse.
   * @param {string} name @param {string} id @param {...Arg} args
   */
  follow(name, id, ...args) {
    return this.onToken(name, id, ...args, 'FOLLOW');
  }

  /**
   * Sends SESSION.GET with FOLLOW. The result is empty if the id leads to no session.
   * @param {string} id @param {...Arg} options
   */
  async peek(id, ...options) {
    const reply = await this.follow('GET', id, ...options).catch(unless('REPLACED'));
    return record(reply);
  }

  /**
   * Sends a command. After a lost reply it repeats a read or an idempotent write, which is the
   * first half of the rule "a lost reply logs nobody out". failures.js has the second half.
   * @param {string} name @param {Arg | undefined} key @param {Arg[]} args
   * @param {Recognize} [recognize] @param {CallOptions} [options]
   */
  call(name, key, args, recognize, { login, servesWrite } = {}) {
    const fullName = `SESSION.${name}`;
    const command = [fullName, ...args];
    return withRetries(fullName, (failure) => {
      if (failure && isLostReply(failure)) allowRepeat(command);
      if (!login) return this.#send(key, command, recognize);
      return this.#authAge.send({ ...login, isRetry: Boolean(failure) }, key, command, recognize);
    }, servesWrite);
  }
}

module.exports = { Commands };
