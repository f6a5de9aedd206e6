// The login form, and the navigation between the pages that the account may see.

import { accessPage, lacksAccessList } from './access.js';
import { applicationsPage, startSampling } from './applications.js';
import { clusterPage } from './cluster.js';
import { loginsPage } from './logins.js';
import { policyPage } from './policy.js';
import { TRIALS, lacks } from './rights.js';
import { sessionsPage } from './sessions.js';
import { decode, logIn, logOut } from './store.js';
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
    h('div', h('h1', 'Log in'), h('small', 'Use an ACL account of the server.')),
    notice,
    field('Account', { name: 'account', autocomplete: 'username', placeholder: 'default' }),
    field('Password', { name: 'password', type: 'password', autocomplete: 'current-password' }),
    h('button.solid', 'Log in'))));
  document.querySelector('input')?.focus();
}

/** Decodes base64 arguments. Returns undefined if any is invalid. @param {string[]} words */
function decoded(words) {
  try {
    return words.map(decode);
  } catch {
    return undefined;
  }
}

async function showConsole() {
  const [nav, main] = [h('nav'), make('main.stack', { tabindex: -1, 'aria-busy': 'true' })];
  document.body.replaceChildren(h('header', brand(), nav, h('span.account',
    h('bdi', sessionStorage.account), make('button', { click: logOut }, 'Log out'))), main);
  const denied = new Set();
  /** @type {Record<string, (words: string[]) => Element>} */
  const pages = {
    Support: words => supportPage(words, right => !denied.has(right)),
    Sessions: sessionsPage,
    Logins: loginsPage,
    Applications: ([ns]) => ns ? policyPage(ns) : applicationsPage(!denied.has('Logins')),
    Cluster: clusterPage,
    Access: accessPage,
  };

  function route() {
    const [wanted, ...encoded] = location.hash.slice(1).split('.');
    const names = Object.keys(pages).filter(name => !denied.has(name));
    const shown = names.find(name => name.toLowerCase() === wanted) ?? names[0] ?? 'No access';
    nav.replaceChildren(...names.map(name => make('a', {
      href: `#${name.toLowerCase()}`, 'aria-current': name === shown ? 'page' : 'false' }, name)));
    document.title = `${shown} · Cloakroom`;
    document.querySelector('dialog:not(.lasting)')?.remove();
    const words = decoded(shown.toLowerCase() === wanted ? encoded : []);
    main.replaceChildren(h('h1', shown), (words ? pages[shown]?.(words)
      : failure(null, 'This link is invalid.'))
      ?? h('p.card.empty', 'This account may not read anything that the console shows.'));
    main.focus({ preventScroll: true });
  }

  /** @param {string} name @param {Promise<boolean>} isLacking */
  async function hideIf(name, isLacking) {
    if (!await isLacking) return;
    denied.add(name);
    if (main.hasChildNodes()) route();
  }
  const tried = Promise.all([hideIf('Access', lacksAccessList()),
    ...Object.entries(TRIALS).map(([name, commands]) => hideIf(name, lacks(commands))),
  ]).then(() => main.removeAttribute('aria-busy'));
  // Limit the wait for the permission probes, because an allowed command may hang on a dead shard.
  await Promise.race([tried, pause(1000)]);
  startSampling(() => !denied.has('Applications'));
  window.onhashchange = route;
  route();
}

if (sessionStorage.ticket) showConsole();
else showLogin();
