// Stores a request's data as a new session, and updates `session.stored` from the reply.
'use strict';
const { monotonicNow, realNow } = require('../clock');
const { isOwnId, tokenOf } = require('../ids');
const { hasCode, noSession, record } = require('../link');
const { failWithValidId } = require('./failures');
const { NEWEST, changeOptions, encode, tagOf } = require('./fields');
const { ACTING_AS, LABEL, metaOption } = require('./meta');
const { liveState } = require('./state');
const { fitLifetime, timeoutOptions } = require('./timeouts');

/** @import { Arg } from '../link' */
/** @import { Session } from './session' */

/**
 * @typedef {object} NewSession
 * @property {string} user empty for an anonymous session
 * @property {string} id
 * @property {string} [placeholder] the id of an empty session that becomes the new one
 */

/**
 * Returns what the server needs to refuse a login that began before a revocation.
 * @param {Session} session @param {string} user
 */
const loginOf = ({ scope }, user) => (user && scope ? { user, scope } : undefined);

/**
 * Sends the command that creates the session. The reply is null if the id already has a session,
 * which then stays as it is. So the command can be repeated after a lost reply.
 * @param {Session} session @param {NewSession} target @param {Arg[]} args
 */
function sendNew(session, { user, id, placeholder }, args) {
  const { sessions } = session;
  const login = loginOf(session, user);
  if (!placeholder) return sessions.issue('PUT', [tokenOf(id), user, 'NX', ...args], login);
  return sessions.issue('ROTATE', [placeholder, 'TO', id, 'NOREUSE', 'USER', user, ...args], login);
}

/**
 * @param {Session} session @param {NewSession} target @param {Arg[]} options
 * @returns {Promise<number>} the session's remaining lifetime in milliseconds, or 0 if unknown
 */
async function storeNew(session, target, options) {
  const { user, id } = target;
  const fields = encode(session.data, session.stored.fields);
  const sent = session.concurrent.applyConcurrentChanges(user, fields);
  const tag = isOwnId(id) ? [[NEWEST, tagOf(id)]] : [];
  const began = realNow();
  const args = [...options, ...timeoutOptions(session, user), ...changeOptions([...sent, ...tag])];
  const reply = await sendNew(session, target, args)
    .catch((error) => failWithValidId(session, id, error));
  const { version: text, deadline = began } = record(reply);
  let stored;
  if (reply) {
    const version = Number(text);
    const readAt = monotonicNow();
    stored = { state: liveState(user), id, user, version, seen: version, readAt, fields };
  } else {
    stored = await session.sessions.find(id);
  }
  if (stored?.user !== user) throw noSession();
  session.stored = sent === fields ? stored : { ...stored, fields, isBehind: true };
  session.graceUntil = 0;
  return deadline - began;
}

/** Creates a session with the request's data. @param {Session} session
 * @param {NewSession} target */
async function create(session, target) {
  const label = (target.user && session.loginLabel) || undefined;
  const leftMs = await storeNew(session, target, metaOption(session.meta(), { [LABEL]: label }));
  session.stored.label ??= label;
  await fitLifetime(session, leftMs);
  await session.commit(); // This commit writes only if the session already existed with other data.
}

/**
 * Migrates a session from another library, unless it has already migrated.
 * @param {Session} session @param {NewSession & {actingAs?: string}} target @param {number} authAt
 */
async function takeOver(session, target, authAt) {
  const meta = metaOption(session.meta(), { [ACTING_AS]: target.actingAs || undefined });
  try {
    await storeNew(session, target, ['AUTHAT', authAt, ...meta]);
    await fitLifetime(session);
  } catch (error) {
    if (!hasCode(error, 'NOSESSION', 'VERCONFLICT')) throw error;
  }
}

module.exports = { create, loginOf, takeOver };
