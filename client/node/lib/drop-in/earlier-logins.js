// Logins that the store has not seen happen: those in connect-redis keys, and those that it has
// stored without the option `user`. The next request tells their user and their device.
'use strict';
const { ACTING_AS, LABEL, metaOption } = require('../core/meta');
const { earlyMeta, presentingRequest } = require('../express/data');
const { hasCode } = require('../link');

/** @import { Identity } from '../core/impersonator' */
/** @import { Read, Records } from './records' */

/**
 * Builds the option META for such a login, while the framework is still reading its session.
 * @param {Records} records @param {string} id @param {any} data @param {Identity} identity
 */
async function metaOfEarlierLogin(records, id, data, { user, actingAs }) {
  if (!user) return [];
  const req = presentingRequest(id);
  const label = actingAs ? '' : await records.labelOf(data, req);
  return metaOption(earlyMeta(records.metaOf, req),
    { [ACTING_AS]: actingAs || undefined, [LABEL]: label || undefined });
}

/**
 * Records the user whom the data of an anonymous session name. The server ends the session instead
 * if she is blocked, or was logged out everywhere since it began. After any other refusal, the
 * session goes on anonymously, and its next request tries again.
 * @param {Records} records @param {Read} read @param {any} data its decoded fields
 * @returns {Promise<boolean>} whether the session may have changed
 */
async function adopt(records, read, data) {
  let identity;
  try {
    identity = records.impersonator.identify(records.userIn(data), data);
  } catch {
    return false; // Saving the session will report the error.
  }
  if (!identity.user) return false;
  const meta = await metaOfEarlierLogin(records, read.id, data, identity);
  try {
    await records.amend(read, ['USER', identity.user, 'ADOPT', Number(read.seen), ...meta]);
  } catch (error) {
    if (hasCode(error, 'ERR', 'NOPERM')) return false; // The server of 0.7.0 lacks ADOPT.
    records.sessions.warn(`cloakroom-session: a session's user is not recorded yet: ${error}`);
  }
  return true;
}

/**
 * Corrects the meta once the framework shows its request. Only that has Fastify's address behind a
 * proxy, or what later middleware gives the options `meta` and `label`.
 * @param {Records} records @param {Read} read @param {any} session @param {any} req
 */
async function completeMeta(records, read, session, req) {
  read.lacksMeta = false;
  try {
    const isSameUser = records.userIn(session) === read.user;
    const label = isSameUser ? await records.labelOf(session, req) : '';
    const meta = metaOption(records.metaOf(req), { [LABEL]: label || undefined });
    await records.amend(read, meta);
  } catch (error) {
    records.sessions.warn(`cloakroom-session: a device may lack its details: ${error}`);
  }
}

module.exports = { adopt, completeMeta, metaOfEarlierLogin };
