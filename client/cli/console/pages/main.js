// The login form, and the navigation between the pages that the account may see.

import { accessPage, lacksAccessList } from './access.js';
import { applicationsPage, startSampling } from './applications.js';
import { clusterPage } from './cluster.js';
import { loading, persist } from './loading.js';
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
  /**
   * The results of the permission probes. They outlast a reload, because no probe is answered
   * during an outage. A right that is still unknown counts as missing.
   * @type {Record<string, boolean | undefined>}
   */
  const rights = JSON.parse(sessionStorage.rights ?? '{}');
  const may = (/** @type {string} */ right) => rights[right] === true;
  const probing = h('div', loading());
  /** @type {Record<string, (words: string[]) => Element>} */
  const pages = {
    Support: words => supportPage(words, may),
    Sessions: sessionsPage,
    Logins: loginsPage,
    Applications: ([ns]) => ns ? policyPage(ns) : applicationsPage(may('Logins')),
    Cluster: clusterPage,
    Access: accessPage,
  };

  /** @param {string} name @param {string[] | undefined} words undefined if they are invalid */
  function content(name, words) {
    if (!pages[name]) {
      return h('p.card.empty', 'This account may not read anything that the console shows.');
    }
    if (!may(name)) return probing;
    if (!words) return failure(null, 'This link is invalid.');
    if (words[0]) sessionStorage.namespace = words[0];
    return pages[name](words);
  }

  function route() {
    if (may('Applications')) startSampling(() => may('Applications'));
    const [address, ...encoded] = location.hash.slice(1).split('.');
    const names = Object.keys(pages);
    const wanted = names.find(name => name.toLowerCase() === address);
    const shown = [...wanted ? [wanted] : [], ...names].find(name => rights[name] !== false)
      ?? 'No access';
    nav.replaceChildren(...names.filter(may).map(name => make('a', {
      href: `#${name.toLowerCase()}`, 'aria-current': name === shown ? 'page' : 'false' }, name)));
    document.title = `${shown} · Cloakroom`;
    document.querySelector('dialog:not(.lasting)')?.remove();
    main.replaceChildren(h('h1', shown), h('div', wanted && wanted !== shown
      && h('p.notice', `This account may not open the page “${wanted}”.`)),
    content(shown, decoded(shown === wanted ? encoded : [])));
    main.focus({ preventScroll: true });
  }

  /** @param {string} right @param {() => Promise<boolean>} isLacking */
  async function probe(right, isLacking) {
    const isAllowed = !await persist(probing, isLacking, () => true);
    if (rights[right] === isAllowed) return;
    rights[right] = isAllowed;
    sessionStorage.rights = JSON.stringify(rights);
    if (main.hasChildNodes()) route();
  }
  const tried = Promise.all([probe('Access', lacksAccessList),
    ...Object.entries(TRIALS).map(([right, commands]) => probe(right, () => lacks(commands))),
  ]).then(() => main.removeAttribute('aria-busy'),
    error => probing.replaceChildren(failure(error)));
  // Limit the wait for the permission probes, because an allowed command may hang on a dead shard.
  await Promise.race([tried, pause(1000)]);
  window.onhashchange = route;
  route();
}

if (sessionStorage.ticket) showConsole();
else showLogin();
