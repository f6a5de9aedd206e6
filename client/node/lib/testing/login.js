// Logs a user in for a test. The application's own session layer makes and signs the cookie, so its
// options, session limits and blocks all apply.
'use strict';
const { AsyncResource } = require('node:async_hooks');
const { IncomingMessage, ServerResponse } = require('node:http');
const { Socket } = require('node:net');
const { promisify } = require('node:util');
const { text } = require('../link');

/** @import * as api from '../../testing' */
/**
 * @typedef {api.LoginOptions & {id?: string}} Login The login options. If `id` is omitted, the
 *   session data identify the user.
 */

/** @param {any} session from express-session or @fastify/session @param {Login} login */
function save(session, { id, data }) {
  if (id !== undefined) {
    throw new TypeError('login needs the data that your login route puts into the session, such as '
      + '{ userId: 7 } or { passport: { user: 7 } }, in place of an id');
  }
  return promisify(session.save).call(Object.assign(session, data));
}

/** @param {any} app @param {Function} middleware @param {Login} login */
async function withExpress(app, middleware, login) {
  const req = /** @type {any} */ (new IncomingMessage(new Socket()));
  const res = new ServerResponse(req);
  if (app.request) Object.setPrototypeOf(req, app.request);
  Object.defineProperties(req,
    Object.getOwnPropertyDescriptors({ method: 'POST', url: '/', res, ...login.request }));
  // Use a separate async scope, or the drop-in store would treat the rest of the test as this
  // request.
  await new AsyncResource('login').runInAsyncScope(() => promisify(middleware)(req, res));
  if (!req.session) {
    throw new Error(`login got no session at ${req.url}: set request.url to the cookie's path`);
  }
  await save(req.session, login);
  req.socket.encrypted = true; // Pretend to use TLS, so that a `secure` cookie is sent.
  res.writeHead(200);
  const cookie = [res.getHeader('set-cookie')].flat().find((line) => /=s%3A/.test(String(line)));
  if (!cookie) throw new Error('login got no cookie, because the session is empty');
  return String(cookie).split(';')[0];
}

/** @param {any} app @param {Login} login */
async function withFastifySession(app, login) {
  const request = /** @type {any} */ ({ headers: {}, ...login.request });
  await promisify(app.decryptSession)('', request);
  await save(request.session, login);
  return `${login.name ?? 'sessionId'}=${encodeURIComponent(request.session.encryptedSessionId)}`;
}

/** @param {any} sessions @param {Login} login */
async function withCore(sessions, { id, data, name = sessions.cookieName ?? 'sid' }) {
  const session = await sessions.open();
  Object.assign(session.data, data);
  if (!id && !session.user) throw new TypeError("the data name no user: give login the user's id");
  await session.login(id ?? session.user);
  return `${name}=${session.id}`;
}

/** @param {any} context @param {Login} login */
async function withBetterAuth({ internalAdapter, authCookies, secret }, { id, data }) {
  let user;
  if (id) user = await internalAdapter.findUserById(id);
  if (!user) {
    throw new Error(`login needs the id of a user in Better Auth's database, got ${id ?? 'data'}`);
  }
  const { makeSignature } = await import('better-auth/crypto');
  const { token } = await internalAdapter.createSession(
    id, /* dontRememberMe */ false, data, /* overrideAll */ true);
  const signed = `${token}.${await makeSignature(token, secret)}`;
  return `${authCookies.sessionToken.name}=${encodeURIComponent(signed)}`;
}

/**
 * Returns an Express or Hono application and all handlers mounted in it.
 * @param {any} app @returns {any[]}
 */
function handlersOf(app) {
  // Express 4 has `lazyrouter`, and throws when `router` is read.
  const layers = app?.routes ?? app?.stack ?? (app?.lazyrouter ? app._router : app?.router)?.stack;
  return [app, ...(Array.isArray(layers) ? layers : []).flatMap((layer) => (
    handlersOf(layer.handle ?? layer.handler)))];
}

/** @param {unknown} user @param {api.LoginOptions} options @returns {Login} */
function loginOf(user, options) {
  if (!user && user !== 0) throw new TypeError("login needs a user's id or the session's data");
  if (typeof user === 'object') return { ...options, data: { ...user, ...options.data } };
  return { ...options, id: text(user) };
}

/** @param {any} app @param {unknown} user @param {api.LoginOptions} [options] */
async function login(app, user, options = {}) {
  const wanted = loginOf(user, options);
  if (app?.$context) return withBetterAuth(await app.$context, wanted);
  await app?.ready?.(); // Wait for Fastify to load its plugins.
  if (app?.decryptSession) return withFastifySession(app, wanted);
  return withHandlers(app, wanted);
}

/** Logs in with the first of the application's handlers that has sessions. @param {any} app
 * @param {Login} wanted */
function withHandlers(app, wanted) {
  for (const handler of handlersOf(app)) {
    const sessions = handler?.sessions ?? handler;
    if (sessions?.open) return withCore(sessions, wanted);
    if (handler?.name === 'session') return withExpress(app, handler, wanted);
  }
  throw new TypeError('login finds no sessions in its first argument: pass the application, its '
    + "session middleware, the Fetch wrapper, the core's Sessions or an instance of Better Auth");
}

module.exports = { login };
