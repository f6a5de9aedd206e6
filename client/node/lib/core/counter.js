// Increments a key of the session atomically.
'use strict';
const { saveChanges } = require('./changes');
const { failWrite } = require('./failures');
const { hiddenFields, isShutOut } = require('./fields');

/** @import { Session } from './session' */

/** Resolves to the counter's new value. @param {Session} session @param {string} key
 * @param {number} by */
async function increment(session, key, by) {
  let value = Number(session.stored.fields.get(key) ?? 0) + by;
  const mayHaveNoSession = session.isRefused || session.cookieWasReplaced;
  if (session.id || !mayHaveNoSession) {
    const total = await incrementStored(session, key, by);
    value = total ?? value;
  }
  session.stored.fields = new Map(session.stored.fields).set(key, String(value));
  session.data[key] = value;
  return value;
}

/**
 * Resolves to the server's total, or to undefined if the rule "a renewal hides new data" may forbid
 * this id to see it.
 * @param {Session} session @param {string} key @param {number} by
 */
async function incrementStored(session, key, by) {
  if (session.graceUntil) {
    // This request has renewed the id. First record the present value for the old id.
    session.data = session.storedData();
    await saveChanges(session, { alsoHidden: [key] });
  }
  const total = await session.send('INCR', [key, by]).catch((error) => failWrite(session, error));
  // No other request knows the id of a new anonymous session, so none can have renewed it. A check
  // would also count as the session's first read.
  if (!session.cookieId && !session.user) return Number(total);
  const marks = await session.confirmId();
  if (!marks) return undefined;
  const { id, followsRenewals } = session;
  const isHidden = isShutOut(marks, id, followsRenewals)
    || hiddenFields(marks, id, followsRenewals).has(key);
  return isHidden ? undefined : Number(total);
}

module.exports = { increment };
