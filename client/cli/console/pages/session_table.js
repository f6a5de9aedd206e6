// The rows of the Sessions page: each session with its user's name and a button that ends it.

import { persist } from './loading.js';
import { ONLY_NAMES, addressOf, fieldsOf, labelOf, userName } from './names.js';
import { mayIn } from './rights.js';
import { allowed, ask, named, revoke } from './store.js';
import { confirmLogout, failure, h, make, moment, table } from './view.js';
import { addressList, loginTime, remarks } from './whereabouts.js';

/** @typedef {import('./store.js').Fields} Fields */

/** @param {string} ns @param {Fields} session @param {Fields} record */
function userCell(ns, session, record = {}) {
  const [id, label] = [session.user, labelOf(session)];
  if (!id) return h('span.badge', 'Anonymous');
  const name = userName(record) || label;
  const lines = [...new Set([record.email, label, name && `User ${id}`])]
    .filter(line => line && line !== name);
  return h('span', make('a', { href: addressOf(ns, id, 'id'), title: name || id },
    h('bdi', name || id)), ...lines.map(line => make('small', { title: line }, h('bdi', line))));
}

/** @param {string} ns @param {Fields} session */
function deviceCell(ns, session) {
  const { agent = '' } = named(session.meta);
  return make('span', { title: agent }, h('bdi', session.name),
    agent !== session.name && h('small', h('bdi', agent)), remarks(ns, session));
}

/**
 * Returns the function that draws a page, whose rows are pairs of a handle and a session.
 * @param {string} ns @param {HTMLElement | SVGElement} notice shows why a request has failed
 * @returns {Promise<import('./paged_list.js').Source['table']>}
 */
export async function sessionTable(ns, notice) {
  const [mayEnd, maySeeUsers] = await Promise.all([mayIn(ns, 'end'), mayIn(ns, 'seeUsers')]);
  /** The loaded user records, keyed by user id. @type {Map<string, Fields>} */
  const records = new Map();
  /**
   * The status text that replaces an End button, keyed by session handle.
   * @type {Map<string, string>}
   */
  const outcomes = new Map();
  /** @type {Fields[]} */
  let shown = [];

  /** @param {() => void} redraw */
  async function loadRecords(redraw) {
    const ids = [...new Set(shown.map(each => each.user))].filter(id => id && !records.has(id));
    if (ids.length === 0) return;
    for (const id of ids) records.set(id, {});
    try {
      const rows = await persist(notice, async () =>
        (await ask(ids.map(id => ['USER.GET', ns, id, ...ONLY_NAMES]))).map(allowed));
      ids.forEach((id, i) => records.set(id, fieldsOf(rows[i])));
      notice.replaceChildren();
      redraw();
    } catch (error) {
      notice.replaceChildren(failure(error, 'The users’ names are missing. '));
    }
  }

  /** @param {Fields} session @param {string} reason @param {() => void} redraw */
  async function end({ user, handle }, reason, redraw) {
    notice.replaceChildren();
    outcomes.set(handle, 'Ending…');
    redraw();
    const reply = await revoke(reason, 'SESSION.REVOKE', ns, user, 'HANDLE', '1', handle);
    if (reply instanceof Error) {
      outcomes.delete(handle);
      notice.replaceChildren(
        failure(reply, 'Failed: the user may still be logged in. Try again. '));
      notice.focus();
    } else outcomes.set(handle, reply ? 'Ended' : 'Not found');
    redraw();
  }

  /** @param {Event} event @param {() => void} redraw */
  function confirmEnd(event, redraw) {
    // Read the handle from the button, because a redraw may reuse the button and its listener for
    // another row.
    const { value } = /** @type {HTMLButtonElement} */ (event.currentTarget);
    const session = shown.find(each => each.handle === value);
    if (!session) return;
    confirmLogout('End this session?', { ns, id: session.user }, session.name,
      reason => end(session, reason, redraw));
  }

  return (rows, redraw) => {
    shown = rows.map(row => row[1]).sort((a, b) => loginTime(b) - loginTime(a));
    if (maySeeUsers) loadRecords(redraw);
    /** SESSION.REVOKE cannot end an anonymous session. @param {Fields} session */
    const endCell = session => outcomes.has(session.handle)
      ? make('span.badge', { role: 'status' }, outcomes.get(session.handle))
      : session.user && make('button.danger', {
        value: session.handle, click: event => confirmEnd(event, redraw),
        'aria-label': `End: user ${session.user} on ${session.name}`,
      }, 'End');
    const heads = ['User', 'Device', 'Address', 'Logged in', 'Last used', ...mayEnd ? [''] : []];
    return h('div', table(heads,
      shown.map(each => [userCell(ns, each, records.get(each.user)), deviceCell(ns, each),
        addressList(each), moment(loginTime(each)), moment(each.seen),
        ...mayEnd ? [endCell(each)] : []])),
    !mayEnd && h('small', 'This account may not end sessions.'));
  };
}
