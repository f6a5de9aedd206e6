// The Support page: the user search form and its results.

import { blockOf } from './block.js';
import { namespacePage } from './loading.js';
import { addressOf } from './names.js';
import { pagedList } from './paged_list.js';
import { mayIn } from './rights.js';
import { allowed, ask, attempt, isDenied, named } from './store.js';
import { userPage } from './user.js';
import { blockedUsers, labelledUsers, labelsOf, loggedIn, tableUsers } from './user_list.js';
import { card, count, field, form, go, h, make, namespaceField } from './view.js';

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
  // An application may keep its users elsewhere, and only their sessions or friends here. A block
  // does not make an id a user: somebody may have blocked an email by mistake.
  const lists = [['SESSION.ENDED', ns, text], ['SESSION.LIST', ns, text, 'COUNT', '1'],
    ...['friends', 'received', 'sent'].map(state => ['FRIEND.LIST', ns, text, 'STATE', state])];
  const traces = typeof ids[0] === 'string' ? []
    : await Promise.all(lists.map(command => attempt(...command)));
  if (traces.some((each, i) => (i === 0 ? each : each[1])?.length > 0)) ids[0] = text;
  const found = new Map(ids.flatMap((id, i) => typeof id === 'string' ? [[id, kinds[i]]] : []));
  // An id that was found can be helped while the shards of the other lookups are down.
  if (found.size > 0) return found;
  const replies = [...ids, ...traces];
  replies.forEach(allowed);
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
    : () => userPage({ ns, id }, text, may));
}

/** @typedef {{ns: string, text: string, may: Rights, isBlocked: boolean}} Search */

/**
 * The result of a search that has found no user. An id that has only a block opens now.
 * @param {Search} search @param {string} caveat
 */
const nobody = async ({ ns, text, may, isBlocked }, caveat) => isBlocked
  ? userPage({ ns, id: text }, '', may)
  : h('p.card.empty', 'No user ', text && h('span', '“', h('bdi', text), '” '), 'was found in ',
    h('bdi', ns), '. ', caveat);

/**
 * Lists the logged-in users when there is no user table to list.
 * @param {Search} search @param {string} caveat
 */
const withoutTable = async (search, caveat) =>
  pagedList(await loggedIn(search.ns, search.text), size => {
    if (size === 0 || (search.text && !size)) return () => nobody(search, caveat);
    return size ? undefined : () => h('p.empty',
      'This account may not list who is logged in here. Find a user by id, email or username.');
  });

/**
 * Searches the labels. It opens a user who is the only result and has exactly this label.
 * @param {Search} search
 * @param {(search: Search, caveat: string) => Promise<Node>} otherwise if none matches
 */
async function byLabel(search, otherwise) {
  const { ns, text, may } = search;
  if (!text) return otherwise(search, '');
  const source = labelledUsers(ns, text);
  return pagedList(source, size => {
    if (!size) return () => otherwise(search, source.caveat);
    const [id] = source.exact;
    return size === 1 && id ? () => userPage({ ns, id }, '', may) : undefined;
  });
}

/** @param {Search} search @param {Map<string, string>} found as `find` returns it */
async function matches(search, found) {
  const { ns, text, may } = search;
  // An exact id or email needs no scan. A username does, because it is often part of other names.
  if (found.size > 0 && !(may('scan') && [...found.values()].includes('username'))) {
    return h('div.stack', may('scan') && make('a', { href: addressOf(ns, text, 'part') },
      'List all users whose email or name contains “', h('bdi', text), '”'),
    await exactResult(ns, text, found, may));
  }
  const total = await attempt('USER.COUNT', ns);
  if (total === 0) return byLabel(search, withoutTable);
  return pagedList(await tableUsers(ns, text, total, [...found.keys()]), size => {
    if (size !== undefined && size > found.size) return undefined;
    if (found.size > 0) return () => exactResult(ns, text, found, may);
    if (size === 0 && total > 0) return () => byLabel(search, nobody);
    return async () => h('div.stack', total > 0
      && h('p.notice', `The table has ${count(total, 'user')}. This account may not list them, `
        + 'and finds them by an exact id, email or username.'),
    await byLabel(search, withoutTable));
  });
}

/** The blocked users, and the way to an id that no search finds. @param {string} ns */
async function blocks(ns) {
  const mayBlock = await mayIn(ns, 'block');
  return h('div.stack',
    pagedList(blockedUsers(ns), size => size ? undefined : () => h('p.card.empty',
      size === 0 ? 'Nobody is blocked.' : 'This account may not list blocked users.')),
    mayBlock ? form('form.card.search.short', ({ id }) => go(addressOf(ns, id.trim() || id, 'id')),
      field('Block an id that no search finds', { name: 'id', required: '', maxlength: '1024',
        autocomplete: 'off', placeholder: 'The application’s id, not an email' }),
      h('button', 'Open'))
      : h('small', 'This account may not block users.'));
}

/** @param {string[]} words @param {Rights} may */
async function result([ns, text = '', kind], may) {
  if (!ns) return h('p.empty', 'Enter a namespace to see its users.');
  if (kind === 'id') return userPage({ ns, id: text }, '', may);
  if (kind === 'blocked') return blocks(ns);
  const isExact = Boolean(text) && !kind;
  const found = isExact ? await find(ns, text, may) : new Map();
  const block = isExact && !found.has(text) && await blockOf({ ns, id: text })
    .catch(error => found.size > 0 ? null : Promise.reject(error));
  return h('div.stack', block && h('p.notice.warn', 'There is a block for the id “',
    make('a', { href: addressOf(ns, text, 'id') }, h('bdi', text)),
    '”, which has no record or session. It does not block a user with another id.'),
  await matches({ ns, text, may, isBlocked: Boolean(block) }, found));
}

/** @param {string[]} words @param {string[]} names the namespaces to offer */
function searchForm([ns, text = '', kind], names) {
  /** @param {string} label @param {...string} to */
  const chip = (label, ...to) => h('li', make('a', { href: addressOf(...to) }, label));
  const chips = h('ul.chips', ...text || kind ? [chip('← All users', ns)]
    : names.length > 1 ? names.slice(0, 30).map(name => chip(name, name)) : []);
  if (ns && !text && !kind) {
    chips.append(h('li.aside', make('a', { href: addressOf(ns, '', 'blocked') }, 'Blocked users')));
  }
  return form('form.card.search', ({ ns: name, user }) => go(addressOf(name, user.trim() || user)),
    namespaceField(ns, names),
    field('User', { name: 'user', value: text, maxlength: '1024', autocomplete: 'off',
      placeholder: 'Id, or part of an email, name or label' }),
    h('button.solid', 'Find'), chips);
}

/** @param {string[]} words the arguments of `addressOf` @param {Rights} may */
export const supportPage = ([wanted, ...rest], may) => namespacePage(wanted,
  (ns, names) => searchForm([ns, ...rest], names), ns => result([ns, ...rest], may));
