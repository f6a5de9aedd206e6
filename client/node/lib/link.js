// A uniform way to send commands and read replies with any Redis client, in RESP2 or RESP3.
'use strict';
const { driverOf, isErrorReply } = require('./clients');
const { Connection } = require('./connection');
const { PROXY_HINT, hintAtProxy, isClosedByPeer } = require('./faults');
const { redact } = require('./redact');
const { singleton } = require('./singleton');

/** @import { Recognize } from './connection' */
/** @typedef {string | number} Arg */
/** @typedef {(key: Arg | undefined, args: Arg[], recognize?: Recognize) => Promise<any>} Send
 * Sends a command to the shard that owns `key`. */

const REFUSED_LOGINS = ['BLOCKED', 'SESSLIMIT', 'REVOKED'];

/** Returns the page for a refused login. */
const refusalPage = () => new Response('The login was refused', { status: 403 });

class CloakroomError extends Error {
  /** @param {string} message @param {{cause?: unknown}} [options] */
  constructor(message, options) {
    super(message, options);
    const [code, detail] = message.split(' ');
    this.name = 'CloakroomError';
    this.code = code;
    if (code === 'VERCONFLICT') this.version = Number(detail);
    if (REFUSED_LOGINS.includes(code)) {
      // Express, Fastify and h3 take an error's status from these properties, and Hono its page.
      Object.assign(this, { status: 403, statusCode: 403 });
      Object.defineProperty(this, 'getResponse', { value: refusalPage });
    }
  }

  /**
   * Matches errors by name, because a bundler can load several copies of this class.
   * @param {any} value
   */
  static [Symbol.hasInstance](value) {
    return (this === CloakroomError && value?.name === 'CloakroomError')
      || Function.prototype[Symbol.hasInstance].call(this, value);
  }
}

/** @param {unknown} error @param {...string} codes @returns {error is CloakroomError} */
function hasCode(error, ...codes) {
  return error instanceof CloakroomError && codes.includes(error.code);
}

/** @param {unknown} error @returns {error is CloakroomError} */
const isRefusedLogin = (error) => hasCode(error, ...REFUSED_LOGINS);

/** Returns the status of the page that replaces a response. @param {unknown} error */
const statusFor = (error) => (isRefusedLogin(error) ? 403 : 500);

/**
 * Returns an error handler that ignores the given codes, and throws any other error.
 * @param {...string} codes @returns {(error: unknown) => undefined}
 */
const unless = (...codes) => (error) => {
  if (!hasCode(error, ...codes)) throw error;
  return undefined;
};

/** The error code of a write that the server refuses because its disk is full. */
const DISK_FULL = 'MISCONF';

/** @param {{cause?: unknown}} [options] */
const noSession = (options) => new CloakroomError('NOSESSION the session has ended', options);

const NEEDS_UPGRADE = 'This needs Cloakroom 0.7.0 or later on all nodes';
// A node lacks an option, or knows that another one does. A PARTIAL quotes one shard's error.
const UNSUPPORTED = /^(PARTIAL [^:]*: )?ERR (unknown (option|command) |.* version 0\.[2-7]\.0 on)/;
// Unlike Redis, Cloakroom quotes no arguments of an unknown command of its own families.
const QUOTES_NOTHING = /, with args beginning with: ?(\(redacted\))?$/;
// Envoy sends this without an error code.
const REFUSED_BY_PROXY = /^(ERR )?unsupported command/i;

/**
 * Adds the remedy to the error of a server that lacks one of Cloakroom's commands or options.
 * @param {string[]} command @param {string} reply the error as it has arrived
 * @param {string} message the same without secrets
 */
function withRemedy([name, ...args], reply, message) {
  if (REFUSED_BY_PROXY.test(reply)) return `${message}. ${PROXY_HINT}`;
  if (!name.includes('.') || !UNSUPPORTED.test(reply)) return message;
  const isCloakroom = !reply.startsWith('ERR unknown command')
    || (args.length > 0 && QUOTES_NOTHING.test(reply));
  if (isCloakroom) return `${message}. ${NEEDS_UPGRADE}`;
  return `ERR this is not a Cloakroom server: like Redis and Valkey it lacks ${name}. `
    + `Start cloakroom-server and give the store's client its address. ${PROXY_HINT}`;
}

/**
 * The connection of each client, shared by all loaded copies of this file.
 * @type {WeakMap<object, Connection>}
 */
const connections = singleton(globalThis, 'cloakroom-session connections', () => new WeakMap());

/** @param {any} client @returns {Send} */
function sender(client) {
  if (typeof client === 'function') return (...args) => sender(client())(...args);
  const connection = connections.get(client) ?? new Connection(driverOf(client));
  connections.set(client, connection);
  return (key, args, recognize) => {
    const command = args.map(text);
    return connection.send(key?.toString(), command, recognize).catch((cause) => {
      const reply = cause?.message;
      redact(cause, key?.toString(), command);
      if (isErrorReply(cause)) {
        throw new CloakroomError(withRemedy(command, reply, cause.message), { cause });
      }
      if (isClosedByPeer(cause) || REFUSED_BY_PROXY.test(reply)) hintAtProxy(cause);
      throw cause;
    });
  };
}

/**
 * Converts an id to a string. Throws for a missing id, which would become the user "undefined".
 * @param {unknown} arg
 */
function text(arg) {
  if (typeof arg === 'string') return arg;
  if (Number.isFinite(arg) || typeof arg === 'bigint') return String(arg);
  throw new TypeError(`expected a string or a number, got ${arg === null ? null : typeof arg}`);
}

/** @param {any} reply a map, or a flat array of alternating names and values
 * @returns {Record<string, any>} */
function record(reply) {
  if (!Array.isArray(reply)) return { ...reply };
  const pairs = [];
  for (let i = 0; i < reply.length; i += 2) pairs.push([reply[i], reply[i + 1]]);
  return Object.fromEntries(pairs);
}

/** @param {string} name @param {Arg | null | undefined} value */
const option = (name, value) => (value === undefined || value === null ? [] : [name, value]);

/**
 * Builds an option with a counted list, such as `DEL 2 a b`.
 * @param {string} name @param {(Arg | Arg[])[]} [items]
 */
const counted = (name, items) => (items ? [name, items.length, ...items.flat()] : []);

/**
 * Yields the items of all pages of a cursor-based command.
 * @param {(cursor: string) => Promise<[string, any[]]>} page
 */
async function* pages(page) {
  let cursor = '0';
  do {
    const [next, items] = await page(cursor);
    yield* items;
    cursor = next;
  } while (cursor !== '0');
}

module.exports = {
  CloakroomError, DISK_FULL, counted, hasCode, isRefusedLogin, noSession, option, pages, record,
  refusalPage, sender, statusFor, text, unless,
};
