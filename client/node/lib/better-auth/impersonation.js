// Ties the sessions of the admin plugin's "log in as" to the employee.
//
// The plugin creates a session of the customer, and keeps the employee's own for the way back. Its
// lists must go on showing that. So the employee's session gets the meta ACTING_AS, and hers a
// *link* to it. Hers is valid only while his is live and names her. Whatever ends his thus ends
// both, and the audit log and an operator's search find his, as with the other stores.
'use strict';
const { ACTING_AS, metaOption } = require('../core/meta');
const { hasCode, noSession, unless } = require('../link');

/** @import { Sessions } from '../core/sessions' */
/** @typedef {{user: string, handle: string}} Link */

/** The entry of the customer's meta that holds the link, as JSON. */
const LINK = 'auth.impersonator.session';
const NESTING_MAX = 8;

/** @param {Record<string, string>} meta @returns {Link | undefined} */
const linkIn = (meta) => (meta[LINK] ? JSON.parse(meta[LINK]) : undefined);

class Impersonations {
  #sessions;

  /** @param {Sessions} sessions */
  constructor(sessions) {
    this.#sessions = sessions;
  }

  /**
   * Marks the employee's session, and resolves to the link. Fails with NOSESSION if it has ended.
   * @param {string} token of the employee's session @param {string} customer
   */
  async enter(token, customer) {
    await this.#mark(token, customer);
    const { user, handle } = await this.#sessions.peek(token, 'NODATA', 'NOTOUCH');
    if (!handle) throw noSession();
    return JSON.stringify({ user, handle });
  }

  /** Ends the impersonation, if there is one. @param {string} token of the employee's session */
  async leave(token) {
    const meta = await this.#sessions.metaOf(token);
    if (meta[ACTING_AS]) await this.#mark(token, '').catch(unless('NOSESSION'));
  }

  /**
   * Finds the employee's session behind one of the customer's, and those behind it if he has
   * impersonated another admin first. Resolves to undefined if the impersonation has ended.
   * @param {Link} first @param {string} customer
   */
  async chainOf(first, customer) {
    const chain = [];
    /** @type {Link | undefined} */
    let link = first;
    for (let shown = customer; link && chain.length < NESTING_MAX;) {
      const { user, handle } = link;
      const devices = await this.#sessions.devices(user);
      const device = devices.find((each) => each.handle === handle);
      if (device?.actingAs !== shown) return undefined;
      chain.push({ user, handle, deadline: device.deadline });
      shown = user;
      link = linkIn(device.meta);
    }
    return link ? undefined : chain;
  }

  /** Counts a request on her pages as the employee's activity. @param {Link[]} chain */
  async touch(chain) {
    for (const { user, handle } of chain) {
      const args = [this.#sessions.namespace, 'TOUCH', 'USERS', 1, user, handle];
      await this.#sessions.call('CHECK', user, args).catch((error) => {
        if (!hasCode(error, 'NOPERM')) throw error; // His idle timeout then ends the impersonation.
      });
    }
  }

  /** @param {string} token @param {string} customer */
  #mark(token, customer) {
    return this.#sessions.onToken('SET', token, ...metaOption({}, { [ACTING_AS]: customer }));
  }
}

module.exports = { Impersonations, LINK, linkIn };
