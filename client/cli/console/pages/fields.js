// Shows the fields of a user with secrets masked, and edits them.

import { NAME_FIELDS, fieldsOf } from './names.js';
import { attempt, named } from './store.js';
import { action, card, facts, failure, form, h, make } from './view.js';

const SECRET_PART = new RegExp('pass|pwd|secret|token|hash|salt|digest|crypt|credential|private'
  + '|recovery|backup|apikey|[th]otp|mfa|2fa|cookie|security', 'i');
const SECRET_WORD =
  /(^|[^a-z])(pw|key|pin|otp|seed|jwt|nonce|ssn|iban|card|cvv|answer)s?($|[^a-z])/i;
const SECRET_CODE = /(reset|verif|confirm|auth|activat|login|access).*code/i;
// Matches password hashes (crypt, Django, Werkzeug, LDAP), JWTs, PEM keys and long random strings.
const SECRET_VALUE = new RegExp('^[\\w:-]*\\$[\\w=,-]+\\$|^(bcrypt|md5|sha1)\\w*\\$'
  + '|^\\{[\\w-]+\\}\\S|eyJ[\\w-]{8}|PRIVATE KEY|^otpauth:|^[\\w+/=]{32,}$');

/** @param {string} name */
const isSecretName = name => [SECRET_PART, SECRET_WORD, SECRET_CODE]
  .some(pattern => pattern.test(name.replace(/([a-z])([A-Z])/g, '$1 $2')));

/**
 * Whether a field looks like a secret. The keys inside a JSON value are checked too.
 * @param {string} name @param {string} value
 */
const isSecret = (name, value) => value !== '' && !NAME_FIELDS.includes(name)
  && (SECRET_VALUE.test(value) || [name, ...value.match(/"[^"]*"\s*:/g) ?? []].some(isSecretName));

/**
 * Masks a secret value. The value is in the DOM only while it is revealed.
 * @param {string} value
 */
function masked(value) {
  const [dots, text] = [h('span', '••••••••'), h('bdi', value)];
  const button = action('Show', () => {
    button.textContent = dots.isConnected ? 'Hide' : 'Show';
    if (dots.isConnected) dots.replaceWith(text);
    else text.replaceWith(dots);
  });
  return h('span', dots, button);
}

/** One row of the edit form. A row without a name adds a new field. @param {string} [name] */
function editLine(name, value = '') {
  const isMasked = isSecret(name ?? '', value);
  const [nameInput, input] = /** @type {HTMLInputElement[]} */ ([
    make('input', { name: 'new-name', 'aria-label': 'Name', placeholder: 'Name', required: '',
      autocapitalize: 'none' }),
    make(/[\r\n]/.test(value) ? 'textarea' : 'input', {
      name: name === undefined ? 'new-value' : `field-${name}`, 'aria-label': name ?? 'Value',
      placeholder: isMasked ? 'Hidden, unchanged' : '', autocomplete: 'off',
      autocapitalize: 'none', spellcheck: 'false' })]);
  if (!isMasked) input.value = value;
  const initial = input.value;  // the browser normalizes line breaks
  const element = h('div.edit', name === undefined ? nameInput : h('span', name), input);
  element.append(action('Remove', () => element.remove()));
  return {
    element,
    pair: () => [name ?? nameInput.value, input.value],
    isChanged: () => name === undefined || input.value !== initial,
  };
}

/**
 * @param {Record<string, string>} fields @param {() => void} cancel
 * @param {(changes: string[]) => Promise<void>} save takes options of USER.SET, and may throw
 */
function editForm(fields, cancel, save) {
  const lines = Object.entries(fields).map(([name, value]) => editLine(name, value));
  const [list, notice] = [h('div.notices', ...lines.map(line => line.element)), h('div')];
  const saveButton = h('button.solid', 'Save');
  function add() {
    const line = editLine();
    lines.push(line);
    list.append(line.element);
    line.element.querySelector('input')?.focus();
  }
  async function submit() {
    const kept = lines.filter(line => line.element.isConnected);
    const names = new Set(kept.map(line => line.pair()[0]));
    if (names.size < kept.length) throw new Error('Not saved: two fields have the same name.');
    const removed = Object.keys(fields).filter(name => !names.has(name));
    const changed = kept.filter(line => line.isChanged()).map(line => line.pair());
    const changes = Object.entries({ DEL: removed, FIELDS: changed }).flatMap(([option, items]) =>
      items.length > 0 ? [option, String(items.length), ...items.flat()] : []);
    if (changes.length === 0) return cancel();
    saveButton.toggleAttribute('disabled');
    await save(changes).finally(() => saveButton.toggleAttribute('disabled'));
  }
  return form('form.stack', () => submit().catch(error => notice.replaceChildren(failure(error))),
    list, h('small', 'Values are stored as typed: a password is not hashed. No session ends.'),
    notice, h('div.buttons', action('Add field', add), action('Cancel', cancel), saveButton));
}

/** @param {Error} error an error reply from USER.SET */
function explained({ message }) {
  const taken = message.match(/^TAKEN (\S+) (.*)/s);
  if (taken) return `Not saved: user ${taken[2]} has this ${taken[1]}.`;
  return message.startsWith('VERCONFLICT')
    ? 'Not saved: the user was changed in the meantime. Cancel shows the current fields.'
    : `Saving failed: ${message}`;
}

/**
 * @param {import('./user.js').User} user @param {any[]} row as USER.GET returns it
 * @param {boolean} mayEdit @param {(row: any[] | null) => void} reloaded
 */
export function fieldsCard({ ns, id }, row, mayEdit, reloaded) {
  const place = make('div.fields.stack', { tabindex: -1 });
  const view = () => card('Fields', h('span.badges',
    h('span.badge', `Version ${named(row).version}`), mayEdit && action('Edit', edit)),
  facts(Object.entries(fieldsOf(row))
    .map(([name, value]) => [name, isSecret(name, value) ? masked(value) : h('bdi', value)])));
  /** @param {...Node} notices */
  async function reload(...notices) {
    const reply = await attempt('USER.GET', ns, id);
    if (reply instanceof Error) notices.push(failure(reply, 'Not up to date. '));
    else reloaded(row = reply);
    place.replaceChildren(...notices, row ? view() : failure(null, 'The user has been deleted.'));
    place.focus({ preventScroll: true });
  }
  /** @param {string[]} changes */
  async function save(changes) {
    const reply = await attempt('USER.SET', ns, id, 'IFVER', `${named(row).version}`, ...changes);
    if (reply instanceof Error) throw new Error(explained(reply));
    await reload(make('p.notice.good', { role: 'status' }, 'Saved.'));
  }
  function edit() {
    place.replaceChildren(card('Fields', null, editForm(fieldsOf(row), () => reload(), save)));
    place.querySelector('input')?.focus();
  }
  place.append(view());
  return place;
}
