// The editor for a namespace's policy. Validation is left to the server.

import { later } from './loading.js';
import { attempt, named, read } from './store.js';
import { TIME_UNITS, card, failure, field, form, h, make } from './view.js';

/** @typedef {import('./store.js').Fields} Fields */

/** @type {Record<string, string>} */
const HINTS = {
  idle: 'Idle timeout',
  abs: 'Absolute timeout',
  'anon-idle': 'Idle timeout of anonymous sessions',
  'anon-abs': 'Absolute timeout of anonymous sessions',
  max: 'Sessions per user (0: unlimited)',
  'on-limit': 'What a login does at that limit',
  'grace-ms': 'Grace period of a rotated token',
  'quantum-ms': 'Precision of the idle timeout',
  tombstone: 'How long an ended session refuses late writes',
  'max-bytes': 'Size of one session’s fields and meta',
  'on-reuse': 'What the reuse of an old token does',
  'strict-login': 'Prevents the fixation of custom session ids',
  ack: 'server, memory, os, disk or replicas N',
  'ack-timeout-ms': 'Wait for replicas (0: unlimited)',
  preset: 'Sets and limits the timeouts as NIST does',
  'max-sessions': 'Quota (0: unlimited). Needs +config|set',
  'max-memory': 'Quota in bytes (0: unlimited). Needs +config|set',
  history: 'How long ended sessions are kept (0: off)',
  'history-max': 'Ended sessions kept per user',
  'anon-unread': 'Ends anonymous sessions that no request reads (0: off)',
  'repeat-rotation': 'A client that loses a new token can ask again',
};
/** @type {Record<string, string[]>} */
const CHOICES = {
  'on-limit': ['evict', 'reject'], 'on-reuse': ['count', 'revoke'], 'strict-login': ['no', 'yes'],
  preset: ['none', 'aal1', 'aal2', 'aal3'], 'repeat-rotation': ['no', 'yes'],
};
const IN_SECONDS = ['idle', 'abs', 'anon-idle', 'anon-abs', 'tombstone', 'history',
  'anon-unread'];

/**
 * Formats a setting for the form. A duration uses the largest unit that divides it exactly.
 * @param {[string, any]} item
 */
function typed([name, value]) {
  const unit = IN_SECONDS.includes(name) && value > 0
    && Object.keys(TIME_UNITS).find(each => value % TIME_UNITS[each] === 0);
  return [name, unit ? `${value / TIME_UNITS[unit]}${unit}` : String(value)];
}

/** @param {string[]} item */
function input([name, value]) {
  const label = h('span', h('b', name), ' ', HINTS[name]);
  if (!CHOICES[name]?.includes(value)) {
    return field(label, { name, value, required: '', autocomplete: 'off' });
  }
  return h('label', label, make('select', { name }, ...CHOICES[name].map(choice =>
    make('option', choice === value ? { selected: '' } : {}, choice))));
}

/** @param {string} ns @param {any[]} policy as SESSION.POLICY returns it */
function policyForm(ns, policy) {
  const [inputs, notice, save] = [h('div.inputs'), h('div'), h('button.solid', 'Save')];
  let saved = /** @type {string[][]} */ ([]);
  /** @param {any[]} reply */
  function show(reply) {
    saved = Object.entries(named(reply)).map(typed);
    inputs.replaceChildren(...saved.map(input));
  }
  /**
   * Sends only the edited settings, to preserve other people's concurrent changes.
   * @param {Fields} values
   */
  async function submit(values) {
    const changes = saved.flatMap(([name, value]) =>
      values[name].trim() === value ? [] : [name, values[name].trim()]);
    if (changes.length === 0) return notice.replaceChildren(h('p.notice', 'Nothing was changed.'));
    notice.replaceChildren();
    save.toggleAttribute('disabled');
    const reply = await attempt('SESSION.POLICY', ns, 'SET', ...changes);
    save.toggleAttribute('disabled');
    if (!(reply instanceof Error)) show(reply);
    notice.replaceChildren(reply instanceof Error
      ? failure(reply, /^(ERR|NOPERM) /.test(reply.message) ? 'Not saved: '
        : 'Failed: some shards may have the change. Save again. ')
      : make('p.notice.good', { role: 'status' }, 'Saved.'));
    notice.scrollIntoView({ block: 'nearest' });
  }
  show(policy);
  return card(h('span', 'Policy of ', h('bdi', ns)), null, form('form.stack', submit,
    h('small', 'Times take units such as 90s, 30min, 12h or 14d, and sizes such as 64kb. ',
      'Changed timeouts apply only to new sessions, unless a preset sets them.'),
    inputs, notice, h('div.buttons', save)));
}

/** @param {string} ns */
export const policyPage = ns => h('div.stack',
  make('a', { href: '#applications' }, '← All applications'),
  later(() => read('SESSION.POLICY', ns).then(policy => policy ? policyForm(ns, policy)
    : h('p.card.empty', 'This account has no access to this policy.'))));
