// The login, and the frame around the pages that the account may see.

import { applicationsPage, startSampling } from './applications.js';
import { clusterPage } from './cluster.js';
import { ask, isDenied, logIn, logOut } from './store.js';
import { supportPage } from './support.js';
import { failure, field, form, h, make, pause } from './view.js';

const brand = () => h('span.brand', make('img', { src: 'icon.svg', alt: '' }), 'Cloakroom');

function showLogin() {
  const notice = h('div', sessionStorage.farewell && failure(null, sessionStorage.farewell));
  /** @param {Record<string, string>} values */
  function submit({ account, password }) {
    notice.replaceChildren();
    logIn(account || 'default', password)
      .then(showConsole, error => notice.replaceChildren(failure(error)));
  }
  document.body.replaceChildren(h('main.login', brand(), form('form.card.stack', submit,
    h('div', h('h1', 'Log in'), h('small', 'With an account of the store, and its rights.')),
    notice,
    field('Account', { name: 'account', autocomplete: 'username', placeholder: 'default' }),
    field('Password', { name: 'password', type: 'password', autocomplete: 'current-password' }),
    h('button.solid', 'Log in'))));
  document.querySelector('input')?.focus();
}

/** Tries commands on the empty namespace, which cannot exist. @returns {Promise<boolean[]>} */
async function findRights() {
  const replies = await ask([
    ['SESSION.REVOKE', '', '', 'ALL'], ['SESSION.STATS', '', ''], ['INFO', 'cluster'],
    ['CLUSTER', 'SHARDS'], ['SESSION.LIST', '', ''], ['SESSION.ENDED', '', ''],
    ['USER.GET', '', ''], ['USER.ID', '', '', ''], ['FRIEND.LIST', '', '']]);
  return replies.map(reply => !isDenied(reply) || !reply.message.includes(' to run '));
}

async function showConsole() {
  const [nav, main] = [h('nav'), make('main.stack', { tabindex: -1 })];
  document.body.replaceChildren(h('header', brand(), nav, h('span.account',
    h('bdi', sessionStorage.account), make('button', { click: logOut }, 'Log out'))), main);
  let rights;
  while (!(rights = await findRights().catch(error => main.replaceChildren(failure(error))))) {
    await pause(1000);
  }
  const [revoke, stats, info, shards, ...support] = rights;
  /** @type {Map<string, (words: string[]) => Element>} */
  const pages = new Map();
  if (revoke || support.includes(true)) pages.set('Support', words => supportPage(words, revoke));
  if (stats) pages.set('Applications', applicationsPage);
  if (info || shards) pages.set('Cluster', clusterPage);
  if (stats) startSampling();

  function route() {
    const [wanted, ...words] = location.hash.slice(1).split('.');
    const names = [...pages.keys()];
    const shown = names.find(name => name.toLowerCase() === wanted) ?? names[0] ?? 'No rights';
    nav.replaceChildren(...names.map(name => make('a', {
      href: `#${name.toLowerCase()}`, 'aria-current': name === shown ? 'page' : 'false' }, name)));
    document.title = `${shown} · Cloakroom`;
    document.querySelector('dialog')?.remove();
    main.replaceChildren(h('h1', shown), pages.get(shown)?.(words)
      ?? h('p.card.empty', 'This account may read nothing that the console shows.'));
    main.focus({ preventScroll: true });
  }
  window.onhashchange = route;
  route();
}

if (sessionStorage.ticket) showConsole();
else showLogin();
