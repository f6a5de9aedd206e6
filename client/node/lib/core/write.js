// One write to an existing session. It works out which fields have changed, and sends them so that
// they merge with those of other requests, by the rule "saves merge". changes.js has its callers.
'use strict';
const { hasCode, option } = require('../link');
const { failWrite } = require('./failures');
const { NEWEST, UNDO, changeOptions, changedNames, changesIn, withChanges } = require('./fields');

/** @import { Arg } from '../link' */
/** @import { Session } from './session' */
/** @import { Stored } from './state' */

/**
 * @typedef {object} Plan How one kind of write is sent.
 * @property {(args: Arg[], seen: Arg[]) => Promise<any>} command sends SET or ROTATE, with the
 *   changed fields and the option SEEN
 * @property {(base: Stored, changed: string[]) => string | undefined} undoAfter returns the UNDO
 *   field after the write, given the latest known session and the names of the changed fields
 * @property {string[]} [alsoWritten] fields to write or delete even if they are unchanged
 * @property {string} [newTag] the new value of the NEWEST field, if the id changes
 */

const UNDO_CONFLICTS_MAX = 8;

/**
 * Sends a write without a version, so that changes to different fields do not conflict.
 *
 * From the removal of a session's user until its next login, the server demands a version: that of
 * the logout, or a later one. So the write is repeated with the version that this request knows.
 * That succeeds if the request read the session after the logout. If it read the session before, it
 * fails again, and the changes are dropped. The error does not tell the logout's version, so the
 * comparison is left to the server.
 * @param {Session} session @param {(args: Arg[]) => Promise<any>} command @param {Arg[]} args
 */
function sendMerging(session, command, args) {
  return command(args).catch((error) => {
    if (!hasCode(error, 'VERCONFLICT')) throw error;
    return command([...args, 'IFVER', session.stored.version]);
  }).catch((error) => failWrite(session, error));
}

/**
 * Sends a write only if the session still has the given version. Resolves to undefined otherwise.
 * @param {Session} session @param {(args: Arg[]) => Promise<any>} command @param {Arg[]} args
 * @param {number} version
 */
async function sendIfVersion(session, command, args, version) {
  try {
    return await command([...args, 'IFVER', version]);
  } catch (error) {
    if (hasCode(error, 'VERCONFLICT')) return undefined;
    return failWrite(session, error);
  }
}

class Write {
  #session;
  #user;
  #changes;
  /** The request's data, encoded. */
  #fields;
  /** The UNDO field as it was last sent. @type {string | undefined} */
  #undo;
  /** Whether concurrent changes have replaced some of the request's values. */
  #isCorrected = false;

  /**
   * @param {Session} session @param {string} user the session's user after the write
   * @param {import('./fields').Changes} [changes] those in `session.data`, if they are known
   */
  constructor(session, user, changes = changesIn(session.data, session.stored.fields)) {
    this.#session = session;
    this.#user = user;
    /** The session before the write. */
    this.old = session.stored;
    this.#changes = changes;
    this.#fields = withChanges(this.old.fields, changes);
  }

  /**
   * Sends the write, and resolves to the reply.
   *
   * A write that changes the UNDO field needs more care. Suppose that this request reads the
   * session, `updateAllDevices` then changes a value inside UNDO, and this request renews the id.
   * SEEN would make the server leave out the request's whole UNDO field, and the old id would see
   * the new data. So such a write checks the version, and after a conflict it builds the field
   * again. After too many conflicts, it is sent like any other.
   * @param {Plan} plan
   */
  async send(plan) {
    const session = this.#session;
    // Only a user's session can have been updated, and a logout must be able to remove any field.
    const keepsUpdates = this.#user !== '' && this.old.user !== '';
    const command = (/** @type {Arg[]} */ args) => (
      plan.command(args, keepsUpdates ? option('SEEN', this.old.seen) : []));
    let base = session.stored;
    for (let conflicts = 0; conflicts < UNDO_CONFLICTS_MAX; conflicts++) {
      const args = this.#prepare(plan, base);
      if (this.#undo === base.undo || !keepsUpdates) return sendMerging(session, command, args);
      if (!base.isBehind) {
        const reply = await sendIfVersion(session, command, args, base.version);
        if (reply) return reply;
      }
      const current = await session.catchUp();
      if (!current) break; // The last write will report that the login has ended.
      base = current;
    }
    return sendMerging(session, command, this.#prepare(plan, base));
  }

  /**
   * Decides what to send, and returns it as the options DEL and FIELDS.
   * @param {Plan} plan @param {Stored} base the latest known state of the session
   */
  #prepare({ undoAfter, alsoWritten, newTag }, base) {
    const { concurrent } = this.#session;
    const sent = concurrent.applyConcurrentChanges(this.#user, this.#fields, this.old.fields);
    this.#isCorrected = sent !== this.#fields;
    const changed = this.#isCorrected
      ? changedNames(this.old.fields, sent) : [...this.#changes.keys()];
    const names = alsoWritten ? [...new Set([...changed, ...alsoWritten])] : changed;
    const changes = names.map((name) => [name, sent.get(name)]);
    if (newTag) changes.push([NEWEST, newTag]);
    this.#undo = undoAfter(base, changed);
    if (this.#undo !== base.undo) changes.push([UNDO, this.#undo]);
    return changeOptions(changes);
  }

  /**
   * Makes the written session the request's stored one.
   * @param {Omit<Stored, 'user' | 'fields' | 'seen'>} result what depends on the kind of write
   */
  finish({ state, id, handle, unconfirmedId, version, readAt, newest, actingAs, label }) {
    const { old } = this;
    const othersHaveWritten = version > old.version + 1;
    this.#session.stored = {
      state, id, handle, unconfirmedId, version, readAt, newest,
      user: this.#user,
      fields: this.#fields,
      undo: this.#undo,
      seen: old.seen,
      actingAs: actingAs ?? old.actingAs,
      label: label ?? old.label,
      isBehind: old.isBehind || this.#isCorrected || othersHaveWritten,
    };
    this.#session.lacksMeta = false;
  }
}

module.exports = { Write, sendMerging };
