// Opens sessions for the store: with the device check, and from connect-redis keys if necessary.
'use strict';
const { takeOver } = require('../core/create');
const { hideFalseUser } = require('../core/users');
const { isOwnId } = require('../ids');
const { earlyMeta, isExpired, presentingRequest, snapshot } = require('./data');
const { endFalseImpersonation } = require('./save');

/** @import { Session } from '../core/session' */
/** @import { Purpose, Sessions } from '../core/sessions' */
/** @import { Opening } from './middleware' */
/** @import { OldKeys } from './old-keys' */
/** @import { SocketSessions } from './socket-sessions' */
/** @import { Site } from './store' */

/**
 * Whether a connect-redis key may have the session that the server lacks.
 * @param {Session} core what the server has for the id @param {string} id @param {Opening} opening
 */
function mayHaveOldKey(core, id, { isBearer }) {
  const isUnknown = !core.id && !core.replaced && !core.isRefused;
  // An id from `genid` may be easy to guess, so it needs its signature, which a bearer token lacks.
  return isUnknown && Boolean(id) && !isBearer && !isOwnId(id);
}

class Reader {
  #site;
  #sessions;
  #socketSessions;
  #oldKeys;

  /** @param {Site} site @param {Sessions} sessions @param {SocketSessions} socketSessions
   * @param {OldKeys} [oldKeys] */
  constructor(site, sessions, socketSessions, oldKeys) {
    this.#site = site;
    this.#sessions = sessions;
    this.#socketSessions = socketSessions;
    this.#oldKeys = oldKeys;
  }

  /**
   * Opens a session for a store method that takes an id. It checks the device if the id may have
   * come from the request.
   * @param {string} id @param {Purpose} [given]
   */
  openById(id, given) {
    /** @param {Opening['check']} [check] */
    const open = (check) => this.open(id, given, { check });
    const { presented } = this.#site;
    if (presented) return presented.open(this.#sessions, id, open);
    return open();
  }

  /** @param {string} id @param {Purpose} [purpose] @param {Opening} [opening] */
  async open(id, purpose = this.#usualPurpose(id), opening = {}) {
    const { check, device, guestId, isBearer } = opening;
    const ownId = opening.hasNoId ? '' : id;
    let core = await this.#sessions.open(ownId, purpose, check);
    if (isBearer && core.isRefused) return this.#sessions.blank();
    if (this.#oldKeys && mayHaveOldKey(core, ownId, opening)) {
      core = await this.#takeOver(id, this.#oldKeys, check);
    }
    if (device && !core.id) core = await device.choose(core, guestId, purpose);
    const { impersonator, userOf } = this.#site;
    if (impersonator.isFalse(core.data, core.user, userOf)) await endFalseImpersonation(core);
    const isImpersonated = impersonator.markerIn(core.data) !== undefined;
    if (core.id) hideFalseUser(core, userOf, isImpersonated ? core.shownUser : core.user);
    return core;
  }

  /** An open socket's id may be outdated, which is no token reuse. @param {string} id
   * @returns {Purpose} */
  #usualPurpose(id) {
    return this.#socketSessions.get(id) ? 'unknown' : 'page';
  }

  /** @param {string} id @param {OldKeys} oldKeys @param {Opening['check']} check */
  async #takeOver(id, oldKeys, check) {
    const { impersonator, userOf } = this.#site;
    const convert = (/** @type {any} */ old) => {
      const data = snapshot(old);
      const identity = impersonator.identify(userOf(old), data);
      impersonator.correct(data, identity);
      return { data, ...identity };
    };
    const hadKey = await oldKeys.move(id, convert, async ({ data, user, actingAs }) => {
      const meta = () => (user ? earlyMeta(this.#site.meta, presentingRequest(id)) : {});
      const moving = Object.assign(this.#sessions.blank(), { data, meta });
      if (!isExpired(data)) await takeOver(moving, { user, id, actingAs }, oldKeys.since);
    });
    // Reread the session even if it had no connect-redis key: another worker may have migrated it.
    const core = await this.#sessions.open(id, 'page', check);
    if (core.id) core.lacksMeta = hadKey;
    else if (hadKey) await oldKeys.delete(id);
    return core;
  }
}

module.exports = { Reader };
