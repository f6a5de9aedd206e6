// The sessions of one namespace, without a framework. Nothing about a request is kept here.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { idsOf, tokenOf } = require('../ids');
const { CloakroomError, hasCode, option, pages, record, sender, text } = require('../link');
const { hasTag, parseBrief } = require('./fields');
const { Session } = require('./session');

/** @import * as api from '../../core' */
/** @import { Recognize } from '../connection' */
/** @import { Word } from '../link' */
/** @import { Data } from './fields' */

/**
 * @typedef {object} Options
 * @property {api.Client} client
 * @property {string} namespace
 * @property {number} [graceMs]
 * @property {(message: string) => void} [warn]
 * @property {(data: Data) => number | undefined} [lifetime] the seconds of a session's cookie
 * @property {(id: string) => Promise<void> | void} [retire] runs before an id or its login ends
 */

// The commands that have the same effect when they are sent again after a lost reply.
const IDEMPOTENT = ['PUT', 'SET', 'ROTATE', 'DESTROY', 'LOAD', 'SAVE'];
const RETRY_FOR_MS = 3000;
const RETRY_PAUSE_MS = 20;

/** @param {any} reply @param {string} time @returns {any} */
function loginOf(reply, time) {
  const login = record(reply);
  const meta = record(login.meta);
  const dates = ['created', 'seen', time].map((name) => [name, new Date(Number(login[name]))]);
  const { agent, ip } = meta;
  return { handle: login.handle, agent, ip, meta, ...Object.fromEntries(dates) };
}

/** @param {any} reply @returns {api.EndedLogin} */
function endedOf(reply) {
  const { user, reason, by } = record(reply);
  return { ...loginOf(reply, 'ended'), user, reason, by };
}

class Sessions {
  #send;
  #namespace;
  /** @type {Options['warn']} unset after the warning */
  #warn;

  /** @param {Options} options */
  constructor({ client, namespace, graceMs, warn = console.warn, lifetime, retire }) {
    this.#send = sender(client);
    if (typeof namespace !== 'string' || !namespace) throw new TypeError('namespace is required');
    this.#namespace = namespace;
    this.#warn = warn;
    this.graceMs = graceMs ?? 10000;
    this.lifetime = lifetime;
    this.retire = retire;
  }

  /** An empty session. It gets its id when it is stored. */
  blank() {
    return new Session(this);
  }

  /** The session of a cookie. An unknown id gives a blank one. @param {string} [cookie] */
  async open(cookie) {
    let stored;
    for (const id of cookie ? idsOf(cookie) : []) stored ??= await this.read(id);
    return new Session(this, stored);
  }

  /** @param {string} id */
  async read(id) {
    const token = tokenOf(id);
    const reply = await this.#call('GET', token, [token, 'BRIEF', 'NS', this.#namespace],
      (found) => hasTag(found, id));
    return reply === null ? undefined : { id, ...parseBrief(reply, id) };
  }

  /** @param {string} id */
  async destroy(id) {
    await this.retire?.(id);
    await this.onToken('DESTROY', id);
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
  async endDevice(user, handle) {
    return user !== '' && Number(await this.inNamespace('REVOKE', user, 'HANDLE', 1, handle)) > 0;
  }

  /** @param {string} user @param {string} [exceptId] */
  async endAll(user, exceptId) {
    const except = option('EXCEPT', exceptId && tokenOf(exceptId));
    return user ? Number(await this.inNamespace('REVOKE', user, 'ALL', ...except)) : 0;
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

  /** A command that begins with the namespace. @param {string} name @param {...Word} words */
  inNamespace(name, ...words) {
    return this.#call(name, words[0], [this.#namespace, ...words]);
  }

  /** LOAD or SAVE, whose replies begin with the id. @param {string} name @param {string} id
   * @param {Word[]} words */
  onId(name, id, words = []) {
    return this.#call(name, id, [this.#namespace, id, ...words], (reply) => {
      if (!Array.isArray(reply)) return undefined;
      return reply[0] === id && (reply.length === 2) === (name === 'SAVE');
    });
  }

  /** A command that begins with a token. @param {string} name @param {string} id
   * @param {...Word} words */
  onToken(name, id, ...words) {
    const token = tokenOf(id);
    return this.#call(name, token, [token, ...words, 'NS', this.#namespace]);
  }

  /** @param {string} name @param {Word | undefined} key @param {Word[]} words
   * @param {Recognize} [recognize] */
  async #call(name, key, words, recognize) {
    const command = [`SESSION.${name}`, ...words.map(text)];
    for (let giveUp; ; await sleep(RETRY_PAUSE_MS)) {
      try {
        return await this.#send(key, command, recognize);
      } catch (error) {
        const isLost = !(error instanceof CloakroomError) || error.code === 'UNCERTAIN';
        const mayRetry = isLost ? IDEMPOTENT.includes(name) : hasCode(error, 'TRYAGAIN');
        giveUp ??= Date.now() + RETRY_FOR_MS;
        if (!mayRetry || Date.now() > giveUp) throw error;
      }
    }
  }
}

module.exports = { Sessions };
