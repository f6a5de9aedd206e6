// Keeps a session on the server for as long as its cookie lasts.
'use strict';
const { option } = require('../link');
const { LIFETIME } = require('./fields');
const { sendMerging } = require('./write');

/** @import { Data } from './fields' */
/** @import { Session } from './session' */
/** @import { Sessions } from './sessions' */

const SECONDS_MAX = 315360000;
// The keys in which Express and the adapters keep the cookie's lifetime.
const LIFETIME_KEYS = ['cookie', LIFETIME];

/** The cookie's lifetime, or 0 if it has none. @param {Sessions} sessions @param {Data} data */
const secondsOf = (sessions, data) => Math.min(sessions.lifetime?.(data) ?? 0, SECONDS_MAX);

/** @param {import('./fields').Changes} changes */
const mayChangeLifetime = (changes) => LIFETIME_KEYS.some((name) => changes.has(name));

/** By how much the request has lengthened its cookie. May be negative. @param {Session} session */
const gainedSeconds = (session) => secondsOf(session.sessions, session.data)
  - secondsOf(session.sessions, session.storedData(LIFETIME_KEYS));

/** @param {Sessions} sessions @param {Data} data */
const idleOption = (sessions, data) => option('IDLE', secondsOf(sessions, data) || undefined);

/**
 * Builds the timeout options. An anonymous session gets the longest absolute timeout, because a
 * read-only request can extend its cookie but not that timeout.
 * @param {Session} session @param {string} user @param {{keepsIdle?: boolean}} [options]
 */
function timeoutOptions(session, user, { keepsIdle } = {}) {
  const seconds = secondsOf(session.sessions, session.data);
  if (!seconds) return [];
  const options = keepsIdle ? [] : ['IDLE', seconds];
  if (!user) options.push('ABS', SECONDS_MAX);
  return options;
}

/**
 * Extends a logged-in session's absolute timeout if the session would expire before its cookie.
 * Warns if the namespace's preset does not allow that.
 * @param {Session} session
 * @param {number} leftMs the remaining lifetime by the local clock, if known. If it seems too
 *   short, the server is asked.
 */
async function fitLifetime(session, leftMs = 0) {
  const seconds = secondsOf(session.sessions, session.data);
  if (!seconds || leftMs >= seconds * 1000) return;
  // Without NOTOUCH, this would count as a new session's first read.
  const readTimes = () => session.sessions.peek(session.id, 'NODATA', 'NOTOUCH');
  const endsEarly = (/** @type {any} */ { deadline, seen }) => (
    deadline - seen < seconds * 1000 - 999);
  const times = await readTimes();
  if (!endsEarly(times)) return;
  // If only a preset's idle timeout is too short, ABS would shorten the login.
  if (session.user && endsEarly({ ...times, deadline: times.abs })) {
    const age = Math.ceil((times.seen - Math.max(times.created, times.auth_at)) / 1000);
    const abs = ['ABS', Math.min(age + seconds, SECONDS_MAX)];
    await sendMerging(session, (args) => session.send('SET', args), abs);
    const extended = await readTimes();
    if (!endsEarly(extended)) return;
  }
  session.sessions.warnOfPreset(seconds);
}

module.exports = {
  SECONDS_MAX, fitLifetime, gainedSeconds, idleOption, mayChangeLifetime, timeoutOptions,
};
