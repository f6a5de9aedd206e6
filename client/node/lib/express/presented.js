// Enforces device binding in store methods that take a session id. An id that appears in the
// request is checked like a cookie, while one from the application's own records is trusted.
'use strict';
const { channel } = require('node:diagnostics_channel');
const { unescape } = require('node:querystring');
const { currentScope, enterScope, runIn, scopeOf } = require('../core/scope');
const { idsOf } = require('../ids');
const { exchangeOf } = require('./request');

/** @import { Session } from '../core/session' */
/** @import { Arg } from '../link' */

const connections = channel('net.server.socket');

/**
 * Runs a socket's handshake and messages in the upgrade request's scope.
 * @param {any} req @param {any} socket
 */
function onUpgrade(req, socket) {
  const scope = enterScope(scopeOf(req));
  const { emit } = socket;
  socket.emit = (/** @type {unknown[]} */ ...args) => runIn(scope, () => emit.apply(socket, args));
}

/**
 * Adds an `upgrade` listener to a connection's HTTP server, but only if it already has one. A
 * server without such a listener treats upgrades as ordinary requests.
 * @param {any} message
 */
function onConnection({ socket: { server } }) {
  const listeners = server?.listeners('upgrade') ?? [];
  if (listeners.length && !listeners.includes(onUpgrade)) {
    server.prependListener('upgrade', onUpgrade);
  }
}

/**
 * Returns the parsed body as text, or undefined if the application may have read raw data.
 * @param {any} req
 */
function bodyOf({ body, headers, upgrade, readableDidRead }) {
  if (upgrade || typeof body === 'string' || ArrayBuffer.isView(body)) return undefined;
  try {
    const json = JSON.stringify(body ?? {});
    const isUnparsed = json === '{}' && readableDidRead && headers['content-length'] !== '2';
    return isUnparsed ? undefined : json;
  } catch {
    return undefined;
  }
}

/** Decodes URL and JSON escapes, which may be nested. @param {string} text */
const unescaped = (text) => unescape(unescape(text))
  .replace(/(?<!\\)\\+u([0-9a-f]{4})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));

/** @param {string} id @param {string} text */
function isSubsequence(id, text) {
  let at = 0;
  for (const letter of id) {
    at = text.indexOf(letter, at) + 1;
    if (at === 0) return false;
  }
  return true;
}

/** Whether the request contains any of the session ids, or undefined if that is unknown.
 * @param {any} req @param {string[]} ids */
function presents(req, ids) {
  const body = bodyOf(req);
  const { cookie = '', ...others } = req.headers;
  const headers = Object.values(others).map(String);
  const credentials = headers.map((value) => Buffer.from(value.replace(/^\S+\s+/, ''), 'base64'));
  const shown = [req.originalUrl ?? req.url, cookie, body, ...headers, ...credentials]
    .flatMap((part) => [part, unescaped(String(part))]).join();
  if (ids.some((id) => shown.includes(id))) return true;
  // The session id may be split by text that the application removes from a header, for example
  // with `.replace('Bearer ', '')`.
  const mayHide = headers.some((value) => ids.some((id) => isSubsequence(id, value)));
  return body === undefined || mayHide ? undefined : false;
}

/**
 * Whether an id needs the device check. If it is unclear where the id came from, it is trusted only
 * if another session of the same user has passed the check in this request.
 * @param {import('../core/sessions').Sessions} sessions @param {any} req @param {string} id
 * @param {Map<string, string>} admitted the users of the ids that have passed the check
 */
async function needsCheck(sessions, req, id, admitted) {
  const ids = idsOf(id);
  const isPresented = presents(req, ids);
  if (isPresented !== undefined) return isPresented;
  if (ids.length > 1 || !admitted.size) return true;
  const admittedUsers = [...admitted.values()];
  const user = await sessions.userOf(id);
  return user === undefined || !admittedUsers.includes(user);
}

class PresentedTokens {
  #checkOf;
  /**
   * The ids that passed the device check in each request, with their users.
   * @type {WeakMap<object, Map<string, string>>}
   */
  #admitted = new WeakMap();

  /** @param {(req: any) => Arg[]} checkOf builds a request's device options for GET */
  constructor(checkOf) {
    this.#checkOf = checkOf;
    connections.unsubscribe(onConnection);
    connections.subscribe(onConnection);
  }

  /** @param {import('../core/sessions').Sessions} sessions @param {string} id
   * @param {(check?: () => Arg[]) => Promise<Session>} open */
  async open(sessions, id, open) {
    const req = currentScope()?.req;
    if (!req?.headers || !id) return open();
    const admitted = this.#admittedIn(req);
    if (admitted.has(id)) return open();
    const isChecked = await needsCheck(sessions, req, id, admitted);
    if (!isChecked) return open();
    const session = await open(() => this.#checkOf(req));
    if (session.user) admitted.set(session.id, session.user);
    return session;
  }

  /** @param {any} req @returns {Map<string, string>} */
  #admittedIn(req) {
    const admitted = this.#admitted.get(req) ?? new Map();
    this.#admitted.set(req, admitted);
    const own = exchangeOf(req)?.core;
    if (own?.user) admitted.set(own.id, own.user);
    return admitted;
  }
}

module.exports = { PresentedTokens };
