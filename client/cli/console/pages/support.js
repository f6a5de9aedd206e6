// Finds a user, shows devices, ended sessions, friends and fields, and ends sessions.

import { allowed, ask, decode, encode, isDenied, named, namespaces, read } from './store.js';
import { card, confirmThen, count, facts, failure, field, form, h, make, moment, table }
  from './view.js';

/** @typedef {import('./store.js').Fields} Fields */
/** @typedef {{ns: string, id: string}} User */

/** @type {Record<string, string>} */
const REASONS = {
  logout: 'Logged out', revoked: 'Revoked', cap: 'Too many devices', idle: 'Idle for too long',
  reuse: 'An old token was reused', absolute: 'Reached its lifetime',
};

/** @param {...string} words the namespace, the text, and "id" if it is known to be one */
const addressOf = (...words) => `#support.${words.map(encode).join('.')}`;

/** @param {Fields} session */
const deviceName = session => named(session.meta)['agent in words'] || 'Unknown device';

/** @param {Fields} session */
function deviceCells(session) {
  const { agent = '', ip = '–' } = named(session.meta);
  return [h('span', make('bdi.device', { title: agent }, deviceName(session)),
    h('small', h('code', session.handle))), h('bdi', ip), moment(session.created)];
}

/** A place that is filled when its content has come. @param {Promise<Node | undefined>} content */
function later(content) {
  const place = h('div', h('p.empty', 'Loading…'));
  content.catch(failure).then(node => place.replaceChildren(...node ? [node] : []));
  return place;
}

/**
 * A list that a command gives in pages. Undefined: the account may not read it.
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

/** @param {User} user @param {((...which: string[]) => void) | false} revoke */
async function devices({ ns, id }, revoke) {
  /** @param {string} label @param {string} question @param {string} of @param {string[]} which */
  const button = (label, question, of, which) => revoke && make('button.danger', {
    'aria-label': `${label}: ${of}`,
    click: () => confirmThen(question, h('span', 'User ', h('bdi', id), ' will be logged out of ',
      h('bdi', ns), ' on ', h('bdi', of), '.'), 'Yes, log out', () => revoke(...which)),
  }, label);
  const list = await paged(['SESSION.LIST', ns, id], async sessions => sessions.length === 0
    ? h('p.empty', 'Not logged in anywhere.')
    : table(['Device', 'Address', 'Logged in', 'Last used', 'Ends', ''],
      sessions.map(named).map(each => [
        ...deviceCells(each), moment(each.seen), moment(each.deadline),
        button('End', 'End this session?', deviceName(each), ['HANDLE', '1', each.handle])]))
  ).catch(failure);
  return card('Devices', button('End all sessions', 'End all sessions?', 'all devices', ['ALL']),
    list ?? h('p.empty', 'This account may not list them.'));
}

/** @param {User} user */
async function ended({ ns, id }) {
  /** @type {any[][] | undefined} */
  const sessions = await read('SESSION.ENDED', ns, id);
  return sessions && card('Ended sessions', null, sessions.length === 0
    ? h('p.empty', 'None is remembered. The policy’s “history” says for how long they are.')
    : table(['Device', 'Address', 'Logged in', 'Ended', 'Why'], sessions.map(named).map(each => [
      ...deviceCells(each), moment(each.ended),
      h('span.badge', REASONS[each.reason] ?? each.reason, each.by && ` by ${each.by}`)])));
}

/** @param {User} user @param {boolean} withNames */
async function friends({ ns, id }, withNames) {
  const list = await paged(['FRIEND.LIST', ns, id], async pairs => {
    if (pairs.length === 0) return h('p.empty', 'None.');
    const rows = await ask((withNames ? pairs : [])
      .map(([other]) => ['USER.GET', ns, other, 'FIELDS', '2', 'name', 'username']));
    return h('ul.chips', ...pairs.map(([other, since], i) => h('li', make('a', {
      href: addressOf(ns, other, 'id'), title: `Since ${new Date(since).toLocaleString()}`,
    }, h('bdi', (Array.isArray(rows[i]) && named(rows[i]).fields[1]) || `User ${other}`)))));
  });
  return list && card('Friends', null, list);
}

/** @param {User} user @param {string} foundBy @param {boolean} mayRevoke */
async function profile(user, foundBy, mayRevoke) {
  const row = await read('USER.GET', user.ns, user.id);
  const fields = row && named(named(row).fields);
  const [notice, sessions] = [make('div', { role: 'status', tabindex: -1 }), h('div.stack')];
  const show = () =>
    sessions.replaceChildren(later(devices(user, mayRevoke && revoke)), later(ended(user)));
  /** @param {...string} which */
  async function revoke(...which) {
    notice.replaceChildren(h('p.notice', 'Ending…'));
    notice.focus();
    const [reply] = await ask([['SESSION.REVOKE', user.ns, user.id, ...which]])
      .catch(error => [error]);
    notice.replaceChildren(reply instanceof Error
      ? failure(reply, 'Failed: the user may still be logged in. Try again. ')
      : h('p.notice.good', `Ended ${count(reply, 'session')}.`));
    if (!(reply instanceof Error)) show();
  }
  show();
  const name = fields?.name || fields?.username;
  return h('div.stack',
    h('div.person', h('h2', h('bdi', name || `User ${user.id}`)),
      name && h('span.badge', `User ${user.id}`), h('span.badge', user.ns),
      foundBy && h('span.badge', foundBy)),
    notice, sessions, later(friends(user, row !== undefined)),
    fields && card('Fields', null, facts(Object.entries(fields))));
}

/** The ids that `text` leads to, each with how. @param {string} ns @param {string} text */
async function find(ns, text) {
  const kinds = ['id', 'email', 'username'];
  let ids = await ask(kinds.map(kind => ['USER.ID', ns, kind, text]));
  if (ids.some(isDenied)) {
    const rows = await ask(kinds.map(kind =>
      kind === 'id' ? ['USER.GET', ns, text] : ['USER.FIND', ns, kind, text]));
    ids = rows.map(row => Array.isArray(row) ? named(row).id : row);
  }
  // An application may keep its users elsewhere, and only their sessions or friends here.
  const traces = typeof ids[0] === 'string' ? [] : await ask([['SESSION.ENDED', ns, text],
    ['SESSION.LIST', ns, text, 'COUNT', '1'], ['FRIEND.LIST', ns, text, 'COUNT', '1']]);
  if (traces.some((each, i) => (i === 0 ? each : each[1])?.length > 0)) ids[0] = text;
  const found = new Map(ids.flatMap((id, i) => typeof id === 'string' ? [[id, kinds[i]]] : []));
  if (found.size > 0) return found;
  const replies = [...ids, ...traces];
  replies.forEach(allowed);
  if (!replies.every(isDenied)) return found;
  if (replies.every(each => each.message.includes(' to run '))) return found.set(text, 'id');
  throw new Error('This account has no right to this namespace.');
}

/** @param {string[]} words @param {boolean} mayRevoke */
async function result([ns, text, exact], mayRevoke) {
  const found = exact ? [[text, 'id']] : [...await find(ns, text)];
  if (found.length === 0) {
    return h('p.card.empty', 'No user “', h('bdi', text), '” was found in ', h('bdi', ns), '.');
  }
  if (found.length > 1) {
    return card('Several users match', null, h('ul.chips', ...found.map(([id, kind]) =>
      h('li', make('a', { href: addressOf(ns, id, 'id') }, `User ${id}, by ${kind}`)))));
  }
  const [[id, kind]] = found;
  return profile({ ns, id }, kind === 'id' ? '' : text, mayRevoke);
}

/** @param {string[]} words @param {string[]} names the namespaces to offer */
function searchForm(words, names) {
  /** @param {Record<string, string>} values */
  function submit({ ns, user }) {
    const address = addressOf(ns, user.trim() || user);
    if (address === location.hash) dispatchEvent(new Event('hashchange'));
    else location.hash = address;
  }
  const [ns = names[0] ?? '', text = ''] = words;
  return form('form.card.search', submit,
    field('Namespace', { name: 'ns', value: ns, list: 'names', required: '', maxlength: '255' }),
    field('User', { name: 'user', value: text, placeholder: 'Id, email or username', required: '',
      maxlength: '1024', autocomplete: 'off' }),
    h('button.solid', 'Find'),
    make('datalist', { id: 'names' }, ...names.map(value => make('option', { value }))),
    names.length > 1 && !text && h('ul.chips', ...names.slice(0, 30).map(name =>
      h('li', make('a', { href: addressOf(name) }, name)))));
}

/** @param {string[]} encoded the words of `addressOf` @param {boolean} mayRevoke */
export function supportPage(encoded, mayRevoke) {
  let words = /** @type {string[]} */ ([]);
  try {
    words = encoded.map(decode);
  } catch {
    return failure(null, 'This link is damaged.');
  }
  return h('div.stack', later(namespaces().catch(() => []).then(all => searchForm(words, all))),
    words[1] ? later(result(words, mayRevoke))
      : h('p.empty', 'Find a user to see devices, ended sessions and friends.'));
}
