// A user's page: shows devices, ended sessions and friends, ends sessions, and erases the user.

import { accessCard } from './block.js';
import { fieldsCard } from './fields.js';
import { later } from './loading.js';
import { ONLY_NAMES, addressOf, fieldsOf, firstLabel, userName } from './names.js';
import { mayIn } from './rights.js';
import { impersonations } from './sessions.js';
import { ask, attempt, isDenied, named, read, revoke } from './store.js';
import { card, confirmLogout, confirmThen, count, failure, h, make, moment, table }
  from './view.js';
import { addressList, hasLostId, loginTime, remarks } from './whereabouts.js';

/** @typedef {import('./store.js').Fields} Fields */
/** @typedef {{ns: string, id: string}} User */
/** @typedef {(right: 'revoke' | 'edit' | 'erase' | 'scan') => boolean} Rights */

/** @type {Record<string, string>} */
const REASONS = {
  logout: 'Logged out', revoked: 'Revoked', cap: 'Too many devices', idle: 'Idle for too long',
  reuse: 'An old token was reused', absolute: 'Reached its lifetime', blocked: 'Blocked',
};

/**
 * Names the account that ended a session. "default" is spelled out as an account, because "Blocked
 * by default" would be misread.
 * @param {string} name
 */
const byAccount = name => make('span', { title: `The account ${name}` },
  name === 'default' ? ' by the account “default”' : ` by ${name}`);

/** @param {Fields} record a session in the history */
function whyCell({ reason, by, detail }) {
  // A drop-in store renews an id by ending one session and saving another.
  const isRenewal = reason === 'logout' && detail === 'session id replaced';
  return h('span', h('span.badge', isRenewal ? 'Renewed' : REASONS[reason] ?? reason,
    by && byAccount(by)), detail && h('small.detail', h('bdi', detail)));
}

/** @param {string} ns @param {Fields} session */
function deviceCells(ns, session) {
  const { agent = '' } = named(session.meta);
  return [h('span', make('bdi.device', { title: agent }, session.name),
    h('small', h('code', session.handle)), remarks(ns, session)),
  addressList(session), moment(loginTime(session))];
}

/** @param {any[][]} sessions */
const lostIdNotice = sessions => sessions.map(named).some(hasLostId) && h('p.notice.warn',
  'A device sent a replaced id after its last use. Its browser has probably lost the reply with ',
  'the new id, which logs it out, or somebody has a copy of the old one.');

/**
 * Shows the results of a paginated command. Returns undefined if the account may not run it.
 * @param {string[]} command @param {(items: any[]) => Promise<Node>} draw
 */
async function paged(command, draw) {
  const place = make('div', { tabindex: -1 });
  /** @param {string} from @param {any[]} items */
  async function load(from, items) {
    const page = await read(...command, 'CURSOR', from);
    if (!page) return undefined;
    const all = [...items, ...page[1]];
    place.replaceChildren(await draw(all));
    const click = () => load(page[0], all)
      .then(() => place.focus({ preventScroll: true }), error => place.append(failure(error)));
    if (page[0] !== '0') place.append(h('div.buttons', make('button', { click }, 'Show more')));
    return place;
  }
  return load('0', []);
}

/**
 * @param {User} user @param {((reason: string, ...which: string[]) => void) | false} end
 * @param {(label: string) => void} showLabel
 */
function devices({ ns, id }, end, showLabel) {
  /** @param {string} label @param {string} question @param {string} of @param {string[]} which */
  const button = (label, question, of, which) => end && make('button.danger', {
    'aria-label': `${label}: ${of}`,
    click: () => confirmLogout(question, { ns, id }, of, reason => end(reason, ...which)),
  }, label);
  /** @param {any[][]} sessions */
  async function draw(sessions) {
    if (sessions.length === 0) return h('p.empty', 'Not logged in anywhere.');
    showLabel(firstLabel(sessions));
    return h('div', table(['Device', 'Address', 'Logged in', 'Last used', 'Ends', ''],
      sessions.map(named).map(each => [
        ...deviceCells(ns, each), moment(each.seen), moment(each.deadline),
        button('End', 'End this session?', each.name, ['HANDLE', '1', each.handle])])),
    lostIdNotice(sessions));
  }
  return card('Devices', button('End all sessions', 'End all sessions?', 'all devices', ['ALL']),
    later(async () => await paged(['SESSION.LIST', ns, id], draw)
      ?? h('p.empty', 'This account may not list them.')));
}

/** @param {User} user @param {(label: string) => void} showLabel */
async function ended({ ns, id }, showLabel) {
  /** @type {{sessions?: any[][], cut?: number, max?: number}} */
  const { sessions, cut, max } = named(await read('SESSION.ENDED', ns, id, 'WITHCUT') ?? []);
  if (!sessions) return null;
  showLabel(firstLabel(sessions));
  // The history does not keep the time of the login.
  return card('Ended sessions', null, sessions.length === 0
    ? h('p.empty', 'None recorded. The policy’s “history” sets how long they are kept.')
    : table(['Device', 'Address', 'Visit began', 'Ended', 'Why'], sessions.map(named).map(each => [
      ...deviceCells(ns, each), moment(each.ended), whyCell(each)])),
  lostIdNotice(sessions), cut === 1 && h('p.notice.warn', sessions.length === max
    ? 'This list is cut: older sessions were dropped. '
      + `The policy’s “history-max” keeps ${max} per user.`
    : 'This list may be cut: records were dropped for “maxmemory” or “history-max”.'));
}

/**
 * The user's friends and requests. It is empty if there are none, as on sites without friendships.
 * @param {User} user @param {boolean} withNames
 */
async function friends({ ns, id }, withNames) {
  let hasAny = false;
  /** @param {any[][]} pairs */
  async function draw(pairs) {
    if (pairs.length === 0) return h('small', 'None.');
    hasAny = true;
    const rows = await ask((withNames ? pairs : [])
      .map(([other]) => ['USER.GET', ns, other, ...ONLY_NAMES]));
    return h('ul.chips', ...pairs.map(([other, since], i) => h('li', make('a', {
      href: addressOf(ns, other, 'id'), title: `Since ${new Date(since).toLocaleString()}`,
    }, h('bdi', userName(fieldsOf(rows[i])) || `User ${other}`)))));
  }
  const [list, received, sent] = await Promise.all(['friends', 'received', 'sent']
    .map(state => paged(['FRIEND.LIST', ns, id, 'STATE', state], draw)));
  if (!hasAny) return null;
  return h('div.columns', card('Friends', null, list),
    card('Requests received', null, received), card('Requests sent', null, sent));
}

/**
 * Describes the user's shard and slot, or returns '' if the account cannot see them.
 * @param {User} user
 */
async function placeOf({ id }) {
  const status = await attempt('CLUSTER', 'STATUS');
  if (status instanceof Error) return status.message.startsWith('ERR') ? 'Single server' : '';
  const [slot, shards] = await ask([['CLUSTER', 'KEYSLOT', id], ['CLUSTER', 'SHARDS']]);
  if (slot instanceof Error || !Array.isArray(shards)) return '';
  /** @param {number[]} ranges */
  const hasSlot = ranges =>
    ranges.some((first, i) => i % 2 === 0 && first <= slot && slot <= ranges[i + 1]);
  const owner = named(shards.map(named).find(each => hasSlot(each.slots))?.nodes[0] ?? []);
  const node = JSON.parse(status).nodes.find((/** @type {Fields} */ each) => each.id === owner.id);
  return node ? `Shard ${node.shard}, slot ${slot}` : '';
}

/**
 * Erases a user, and returns a notice with the result. Every step is safe to retry.
 * @param {User} user
 */
async function erase({ ns, id }) {
  const deleted = await attempt('USER.DELETE', ns, id);
  if (deleted instanceof Error) throw deleted;
  let left;
  do left = await attempt('FRIEND.CLEAR', ns, id); while (left > 0);
  if (left instanceof Error && !isDenied(left)) throw left;
  return h(`p.notice.${left ? 'warn' : 'good'}`, 'User ', h('bdi', id), ' is erased. ',
    isDenied(left) && 'Friendships and requests remain: this account may not remove them.');
}

/** Says what the page leaves out for lack of a right. @param {User} user @param {Rights} may */
async function missingRights({ ns }, may) {
  const rights = Object.entries({
    'list devices': mayIn(ns, 'list'), 'see ended sessions': mayIn(ns, 'ended'),
    'end sessions': mayIn(ns, 'end'), 'see impersonations': mayIn(ns, 'filter'),
    'see blocks': mayIn(ns, 'seeBlocks'), block: mayIn(ns, 'block'), unblock: mayIn(ns, 'unblock'),
    'see friends': mayIn(ns, 'friends'), 'read the user’s fields': mayIn(ns, 'seeUsers'),
    'edit fields': may('edit'), 'erase the user': may('erase'),
  });
  const granted = await Promise.all(rights.map(([, right]) => right));
  const missing = rights.filter((_, i) => !granted[i]).map(([words]) => words);
  return missing.length > 0 && h('small.rights',
    `This account may not ${new Intl.ListFormat('en', { type: 'disjunction' }).format(missing)}.`);
}

/** @param {User} user @param {string} foundBy @param {Rights} may */
export async function userPage(user, foundBy, may) {
  const row = await read('USER.GET', user.ns, user.id);
  const [notice, sessions] = [make('div', { role: 'status', tabindex: -1 }), h('div.stack')];
  const [title, place, content] = [h('div.badges'), h('div'), h('div.stack')];
  let isBlocked = false;
  /** The labels in the live and in the ended sessions. */
  const labels = ['', ''];
  let record = row;
  const lacksRecord = row === null && await attempt('USER.COUNT', user.ns) > 0;
  function showTitle() {
    const label = labels.find(Boolean);
    const name = userName(fieldsOf(record)) || label;
    const badges = [name && `User ${user.id}`, label !== name && label, user.ns,
      !record && !label && foundBy, lacksRecord && 'Not in the user table'];
    title.replaceChildren(h('h2', h('bdi', name || `User ${user.id}`)),
      ...badges.filter(Boolean).map(text => h('span.badge', text)), place);
  }
  /** @param {number} i */
  const showLabel = i => (/** @type {string} */ label) => {
    labels[i] = label;
    showTitle();
  };
  const showSessions = () => sessions.replaceChildren(
    devices(user, may('revoke') && end, showLabel(0)), later(() => impersonations(user)),
    later(() => ended(user, showLabel(1))));
  /** @param {string} text */
  function begin(text) {
    notice.replaceChildren(h('p.notice', text));
    notice.focus();
  }
  /** @param {string} reason @param {...string} which */
  async function end(reason, ...which) {
    begin('Ending…');
    const reply = await revoke(reason, 'SESSION.REVOKE', user.ns, user.id, ...which);
    notice.replaceChildren(reply instanceof Error
      ? failure(reply, 'Failed: the user may still be logged in. Try again. ')
      : h('p.notice.good', `Ended ${count(reply, 'session')}.`));
    if (!(reply instanceof Error)) showSessions();
  }
  const confirmErase = () => confirmThen('Erase this user?', h('span', 'User ', h('bdi', user.id),
    ' of ', h('bdi', user.ns), ' loses all fields, sessions, history and friendships. ',
    isBlocked && 'The block stays, without its reason. ', 'This cannot be undone.'),
  'Yes, erase', async () => {
    begin('Erasing…');
    try {
      notice.replaceChildren(await erase(user));
      content.remove();
    } catch (error) {
      notice.replaceChildren(failure(error, 'Failed: data of the user may remain. Try again. '));
    }
  });
  showTitle();
  showSessions();
  placeOf(user).then(text => text && place.append(h('span.badge', text)), () => {});
  content.append(
    h('div.person', title,
      may('erase') && make('button.danger', { click: confirmErase }, 'Erase user')),
    accessCard(user, blocked => { isBlocked = blocked; }, showSessions),
    h('div', row && fieldsCard(user, row, may('edit'), saved => {
      record = saved;
      showTitle();
    })),
    sessions, later(() => friends(user, row !== undefined)), later(() => missingRights(user, may)));
  return h('div.stack', notice, content);
}
