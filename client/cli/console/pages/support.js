// The Support page: the user search form and its results.

import { blockOf } from './block.js';
import { addressOf } from './names.js';
import { pagedList } from './paged_list.js';
import { mayIn } from './rights.js';
import { allowed, ask, attempt, isDenied, named, namespaces } from './store.js';
import { userPage } from './user.js';
import { blockedUsers, labelledUsers, labelsOf, loggedIn, tableUsers } from './user_list.js';
import { card, count, field, form, go, h, later, make, namespaceField } from './view.js';

/** @typedef {import('./user.js').Rights} Rights */

/**
 * Returns the ids of the users that match `text` exactly, each with the kind of match.
 * @param {string} ns @param {string} text @param {Rights} may
 */
async function find(ns, text, may) {
  const kinds = ['id', 'email', 'username'];
  let ids = await ask(kinds.map(kind => ['USER.ID', ns, kind, text]));
  if (ids.some(isDenied)) {
    const rows = await ask(kinds.map(kind =>
      kind === 'id' ? ['USER.GET', ns, text] : ['USER.FIND', ns, kind, text]));
    ids = rows.map(row => Array.isArray(row) ? named(row).id : row);
  }
  // An application may keep its users elsewhere, and only their sessions, friends or blocks here.
  const lists = [['SESSION.ENDED', ns, text], ['SESSION.LIST', ns, text, 'COUNT', '1'],
    ...['friends', 'received', 'sent'].map(state => ['FRIEND.LIST', ns, text, 'STATE', state])];
  const traces = typeof ids[0] === 'string' ? []
    : await Promise.all(lists.map(command => attempt(...command)));
  if (traces.some((each, i) => (i === 0 ? each : each[1])?.length > 0)) ids[0] = text;
  if (typeof ids[0] !== 'string' && Array.isArray(await blockOf({ ns, id: text }))) ids[0] = text;
  const found = new Map(ids.flatMap((id, i) => typeof id === 'string' ? [[id, kinds[i]]] : []));
  if (found.size > 0) return found;
  const replies = [...ids, ...traces];
  // Ignore errors from FRIEND.LIST, so that a search works while the friendships' shard is down.
  [...ids, ...traces.slice(0, 2)].forEach(allowed);
  if (!replies.every(isDenied)) return found;
  if (replies.every(each => each.message.includes(' to run '))) {
    return may('scan') ? found : found.set(text, 'id');
  }
  throw new Error('This account has no access to this namespace.');
}

/**
 * @param {string} ns @param {string} text @param {Map<string, string>} found as `find` returns it
 * @param {Rights} may
 */
async function exactResult(ns, text, found, may) {
  if (found.size > 1) {
    return card('Several users match', null, h('ul.chips', ...[...found].map(([id, kind]) =>
      h('li', make('a', { href: addressOf(ns, id, 'id') }, 'User ', h('bdi', id),
        `, by ${kind}`)))));
  }
  const [[id, kind]] = found;
  if (kind === 'id') return userPage({ ns, id }, '', may);
  // Where logins have labels, the email of a record can also be the label of somebody else.
  const [label] = await labelsOf(ns, [id]);
  if (!label) return userPage({ ns, id }, text, may);
  const source = { ...labelledUsers(ns, text), known: [[id, label]] };
  return pagedList(source, () => [...source.exact].some(other => other !== id) ? undefined
    : userPage({ ns, id }, text, may));
}

/**
 * The "no user found" message. It offers a block, because unknown users can be blocked too.
 * @param {string} ns @param {string} text @param {string} caveat
 */
const nobody = async (ns, text, caveat) => h('p.card.empty', 'No user ',
  text && h('span', '“', h('bdi', text), '” '), 'was found in ', h('bdi', ns), '. ',
  caveat && `${caveat} `,
  text && await mayIn(ns, 'block')
    && make('a', { href: addressOf(ns, text, 'id') }, 'Open this id to block it'));

/**
 * Lists the logged-in users when there is no user table to list.
 * @param {string} ns @param {string} text @param {string} caveat
 */
const withoutTable = async (ns, text, caveat) => pagedList(await loggedIn(ns, text), size => {
  if (size === 0 || (text && !size)) return nobody(ns, text, caveat);
  return size ? undefined : Promise.resolve(h('p.empty',
    'This account may not list who is logged in here. Find a user by id, email or username.'));
});

/**
 * Searches the labels. It opens a user who is the only result and has exactly this label.
 * @param {string} ns @param {string} text @param {Rights} may
 * @param {(ns: string, text: string, caveat: string) => Promise<Node>} otherwise if none matches
 */
async function byLabel(ns, text, may, otherwise) {
  if (!text) return otherwise(ns, text, '');
  const source = labelledUsers(ns, text);
  return pagedList(source, size => {
    if (!size) return otherwise(ns, text, source.caveat);
    const [id] = source.exact;
    return size === 1 && id ? userPage({ ns, id }, '', may) : undefined;
  });
}

/** @param {string[]} words @param {Rights} may */
async function result([ns, text = '', kind], may) {
  if (!ns) return h('p.empty', 'Enter a namespace to see its users.');
  if (kind === 'id') return userPage({ ns, id: text }, '', may);
  if (kind === 'blocked') {
    return pagedList(blockedUsers(ns), size => size ? undefined : Promise.resolve(h('p.card.empty',
      size === 0 ? 'Nobody is blocked.' : 'This account may not list blocked users.')));
  }
  const found = text && !kind ? await find(ns, text, may) : new Map();
  // An exact id or email needs no scan. A username does, because it is often part of other names.
  if (found.size > 0 && !(may('scan') && [...found.values()].includes('username'))) {
    return h('div.stack', may('scan') && make('a', { href: addressOf(ns, text, 'part') },
      'List all users whose email or name contains “', h('bdi', text), '”'),
    await exactResult(ns, text, found, may));
  }
  const total = await attempt('USER.COUNT', ns);
  if (total === 0) return byLabel(ns, text, may, withoutTable);
  return pagedList(await tableUsers(ns, text, total, [...found.keys()]), size => {
    if (size !== undefined && size > found.size) return undefined;
    if (found.size > 0) return exactResult(ns, text, found, may);
    if (size === 0 && total > 0) return byLabel(ns, text, may, nobody);
    return byLabel(ns, text, may, withoutTable).then(list => h('div.stack', total > 0
      && h('p.notice', `The table has ${count(total, 'user')}. This account may not list them, `
        + 'and finds them by an exact id, email or username.'), list));
  });
}

/** @param {string[]} words @param {string[]} names the namespaces to offer */
function searchForm(words, names) {
  const [ns = names[0] ?? '', text = '', kind] = words;
  /** @param {string} label @param {...string} to */
  const chip = (label, ...to) => h('li', make('a', { href: addressOf(...to) }, label));
  const chips = h('ul.chips', ...text || kind ? [chip('← All users', ns)]
    : names.length > 1 ? names.slice(0, 30).map(name => chip(name, name)) : []);
  if (ns && !text && !kind) {
    mayIn(ns, 'seeBlocks').then(may => may && chips.append(
      h('li.aside', make('a', { href: addressOf(ns, '', 'blocked') }, 'Blocked users'))));
  }
  return form('form.card.search', ({ ns: name, user }) => go(addressOf(name, user.trim() || user)),
    namespaceField(ns, names),
    field('User', { name: 'user', value: text, maxlength: '1024', autocomplete: 'off',
      placeholder: 'Id, or part of an email, name or label' }),
    h('button.solid', 'Find'), chips);
}

/** @param {string[]} words the arguments of `addressOf` @param {Rights} may */
export function supportPage(words, may) {
  const names = namespaces().catch(() => []);
  return h('div.stack', later(names.then(all => searchForm(words, all))),
    later(words[0] ? result(words, may) : names.then(([first]) => result([first], may))));
}
