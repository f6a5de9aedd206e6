// Shared UI components. Strings always become text nodes, never markup.

/** @typedef {Node | string | false | null | undefined} Child */

const SVG_TAGS = ['svg', 'circle', 'path', 'text', 'title'];
const REASON_BYTES_MAX = 200;

/**
 * Escapes invalid UTF-8 bytes as \xHH, and characters that can reorder other text as \uHHHH.
 * @param {string} text
 */
const legible = text => text
  .replace(/\p{Surrogate}/gu, each => `\\x${(each.charCodeAt(0) & 255).toString(16)}`)
  .replace(/(?![\t\n\r])[\p{Bidi_Control}\p{Cc}\p{Zp}]/gu,
    each => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`);

/**
 * @param {string} kind a tag name with optional classes, such as "p.notice.bad"
 * @param {Record<string, string | number | ((event: Event) => unknown)>} attributes or listeners
 * @param {...Child} children
 */
export function make(kind, attributes, ...children) {
  const [tag, ...classes] = kind.split('.');
  const element = SVG_TAGS.includes(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else element.setAttribute(name, name === 'value' ? String(value) : legible(String(value)));
  }
  for (const child of children) {
    if (child) element.append(typeof child === 'string' ? legible(child) : child);
  }
  return element;
}

/** @param {string} kind @param {...Child} children */
export const h = (kind, ...children) => make(kind, {}, ...children);

/**
 * Patches the element `old` to match `next`. Unchanged nodes keep their focus and selection.
 * @param {Element} old @param {Element} next
 */
export function update(old, next) {
  for (const { name } of [...old.attributes]) {
    if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) old.setAttribute(name, value);
  const children = [...next.childNodes];
  while (old.childNodes.length > children.length) old.lastChild?.remove();
  children.forEach((child, i) => {
    const had = old.childNodes[i];
    if (!had) old.append(child);
    else if (had.isEqualNode(child)) return;
    else if (had instanceof Element && child instanceof Element && had.tagName === child.tagName) {
      update(had, child);
    } else had.replaceWith(child);
  });
}

/** @param {number} ms */
export const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

/** @param {unknown} error @param {string} lead */
export const failure = (error, lead = '') =>
  make('p.notice.bad', { role: 'alert' }, lead, error instanceof Error && error.message);

/** @param {string} label @param {() => unknown} click */
export const action = (label, click) => make('button', { type: 'button', click }, label);

/** @param {Child} title @param {Child} aside @param {...Child} children */
export const card = (title, aside, ...children) =>
  h('section.card', h('div.head', h('h2', title), aside), ...children);

/** @param {string[]} heads @param {Child[][]} rows */
export const table = (heads, rows) => h('table',
  h('thead', h('tr', ...heads.map(head => h('th', head)))),
  h('tbody', ...rows.map(row =>
    h('tr', ...row.map((cell, i) => make('td', { 'data-head': heads[i] }, cell))))));

/** @param {Child[][]} pairs */
export const facts = pairs =>
  h('dl', ...pairs.map(([name, value]) => h('div', h('dt', name), h('dd', value))));

/** @param {Child} label @param {Record<string, string>} attributes @param {Child} [hint] */
export const field = (label, attributes, hint) => h('label', label,
  make('input', { autocapitalize: 'none', spellcheck: 'false', ...attributes }),
  hint && h('small', hint));

/** @param {Child} label @param {Record<string, string>} attributes */
export const checkbox = (label, attributes) =>
  h('label.check', make('input', { type: 'checkbox', ...attributes }), label);

/** @param {string} value @param {string[]} names the namespaces to offer */
export const namespaceField = (value, names) => h('div',
  field('Namespace', { name: 'ns', value, list: 'names', required: '', maxlength: '255' }),
  make('datalist', { id: 'names' }, ...names.map(name => make('option', { value: name }))));

/** Navigates to `address`, or redraws the page if it is already shown. @param {string} address */
export function go(address) {
  if (address === location.hash) dispatchEvent(new Event('hashchange'));
  else location.hash = address;
}

/**
 * @param {string} kind @param {(values: Record<string, string>) => unknown} submit
 * @param {...Child} children
 */
export const form = (kind, submit, ...children) => make(kind, {
  submit(event) {
    event.preventDefault();
    // FormData would replace the lone surrogates that stand for bytes which are not UTF-8.
    /** @type {NodeListOf<HTMLInputElement | HTMLSelectElement>} */
    const inputs = /** @type {HTMLFormElement} */ (event.target).querySelectorAll('[name]');
    submit(Object.fromEntries([...inputs].map(input =>
      [input.name, input.matches('[type=checkbox]:not(:checked)') ? '' : input.value])));
  },
}, ...children);

/** The input for the reason of a revocation. */
export function reasonField() {
  const label = field('Reason (optional)', { name: 'why', autocomplete: 'off' },
    'It is shown in the history and the audit log, and the application can read it.');
  const input = /** @type {HTMLInputElement} */ (label.querySelector('input'));
  input.oninput = () => input.setCustomValidity(
    new Blob([input.value]).size > REASON_BYTES_MAX ? `At most ${REASON_BYTES_MAX} bytes.` : '');
  return { label, input };
}

/**
 * @param {string} question @param {Child} detail @param {string} yes @param {() => void} act
 * @param {ReturnType<typeof reasonField>} [reason]
 */
export function confirmThen(question, detail, yes, act, reason) {
  const dialog = /** @type {HTMLDialogElement} */ (
    make('dialog.card', { 'aria-label': question, close: () => dialog.remove() }));
  function click() {
    if (reason && !reason.input.reportValidity()) return;
    dialog.close();
    act();
  }
  reason?.input.addEventListener('keydown', event => {
    if (event.key !== 'Enter' || event.isComposing) return;
    event.preventDefault();  // or the key would press the button that gets the focus back
    click();
  });
  dialog.append(h('h2', question), h('p', detail), reason?.label ?? '', h('div.buttons',
    make('button', { autofocus: '', click: () => dialog.close() }, 'Cancel'),
    make('button.danger.solid', { click }, yes)));
  document.body.append(dialog);
  dialog.showModal();
}

/**
 * Asks whether to log a user out, and why.
 * @param {string} question @param {{ns: string, id: string}} user @param {string} device
 * @param {(reason: string) => void} act
 */
export function confirmLogout(question, { ns, id }, device, act) {
  const reason = reasonField();
  confirmThen(question, h('span', 'User ', h('bdi', id), ' will be logged out of ', h('bdi', ns),
    ' on ', h('bdi', device), '.'), 'Yes, log out', () => act(reason.input.value.trim()), reason);
}

/** @param {number} value */
export const number = value => value.toLocaleString('en', { maximumFractionDigits: 1 });

/** @param {number} value @param {string} noun */
export const count = (value, noun) => `${number(value)} ${noun}${number(value) === '1' ? '' : 's'}`;

/** @param {string} label @param {number} share from 0 to 1 */
export const percentBar = (label, share) => h('small', `${label} ${Math.floor(100 * share)}%`,
  make('progress', { value: share, 'aria-label': label }));

/** @param {number} bytes */
export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${number(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

/** @param {number} seconds @param {(value: number) => number} round */
export function duration(seconds, round = value => value) {
  const [unit, length] = Object.entries({ day: 86400, hour: 3600, minute: 60 })
    .find(each => seconds >= each[1]) ?? ['second', 1];
  return count(round(seconds / length), unit);
}

/**
 * The duration suffixes that the server accepts, with their lengths in seconds.
 * @type {Record<string, number>}
 */
export const TIME_UNITS = { w: 604800, d: 86400, h: 3600, min: 60, s: 1 };

/** @param {number} ms a unix time */
export function distance(ms) {
  const ahead = (ms - Date.now()) / 1000;
  const span = duration(Math.abs(ahead), Math.round);
  return ahead > 5 ? `in ${span}` : ahead > -5 ? 'just now' : `${span} ago`;
}

/** @param {number} ms a unix time */
export const date = ms =>
  new Date(ms).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short', hourCycle: 'h23' });

/** @param {number} ms a unix time */
export const moment = ms => h('span', distance(ms), h('small', date(ms)));

/**
 * Shows usage against a limit. A `max` of 0 means no limit.
 * @param {number} used @param {number} max @param {(value: number) => string} words
 */
export const gauge = (used, max, words) => h('span', words(used), max > 0 && ` of ${words(max)}`,
  max > 0 && make(`progress.${used >= 0.9 * max ? 'bad' : ''}`,
    { value: used, max, 'aria-label': 'Usage' }));
