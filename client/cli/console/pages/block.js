// Shows whether a user is blocked and why, and sets or lifts the block.

import { mayIn, verdict } from './rights.js';
import { attempt, named } from './store.js';
import {
  TIME_UNITS, action, card, confirmThen, count, facts, failure, field, form, h, make, moment,
} from './view.js';

/** @typedef {import('./user.js').User} User */

/**
 * The reply of SESSION.BLOCKED, which may be an Error. Undefined: the account cannot tell.
 * @param {User} user
 */
export const blockOf = async ({ ns, id }) =>
  await mayIn(ns, 'seeBlocks') ? attempt('SESSION.BLOCKED', ns, 'USER', id) : undefined;

/** The options of SESSION.BLOCK, or it throws. @param {Record<string, string>} values */
function blockOptions({ duration, reason }) {
  const options = reason ? ['REASON', reason] : [];
  if (duration.trim() === '') return options;
  const [, amount, unit] = duration.toLowerCase().match(/^\s*(\d+)\s*([a-z]+)\s*$/) ?? [];
  const seconds = Number(amount) * TIME_UNITS[unit];
  if (!seconds) throw new Error('The duration must be a time such as 30min, 12h, 7d or 2w.');
  return ['FOR', String(seconds), ...options];
}

/**
 * @param {string} reason @param {() => void} cancel
 * @param {(options: string[]) => Promise<void>} block may throw
 */
function blockForm(reason, cancel, block) {
  const [notice, button] = [h('div'), h('button.danger.solid', 'Block and log out')];
  /** @param {Record<string, string>} values */
  async function submit(values) {
    notice.replaceChildren();
    button.toggleAttribute('disabled');
    try {
      await block(blockOptions(values));
    } catch (error) {
      notice.replaceChildren(failure(error));
    }
    button.toggleAttribute('disabled');
  }
  return form('form.stack', submit,
    field('Reason (optional)', { name: 'reason', value: reason, autocomplete: 'off' },
      'It is shown here and in the audit log. A refused login does not reveal it.'),
    field('Duration (optional)', { name: 'duration', placeholder: 'No end', autocomplete: 'off' },
      'From now on, such as 30min, 12h or 7d.'),
    notice, h('div.buttons', action('Cancel', cancel), button));
}

/** @param {import('./store.js').Fields} block */
const details = ({ reason, by, since, until }) => h('div',
  reason && facts([['Reason', h('bdi', reason)]]),
  facts([['Blocked by', h('bdi', by)], ['Since', moment(since)],
    ['Until', until ? moment(until) : 'No end']]));

/**
 * Stays empty if the account can neither change a block nor sees one.
 * @param {User} user @param {(isBlocked: boolean) => void} loaded
 * @param {() => void} sessionsEnded
 */
export function accessCard(user, loaded, sessionsEnded) {
  const { ns, id } = user;
  const place = make('div.access.stack', { tabindex: -1 });
  async function show() {
    if (await verdict(ns, 'seeBlocks') === 'unsupported') return;
    const [reply, mayBlock, mayUnblock] =
      await Promise.all([blockOf(user), mayIn(ns, 'block'), mayIn(ns, 'unblock')]);
    const block = Array.isArray(reply) ? named(reply) : undefined;
    const buttons = h('div.buttons',
      mayBlock && make('button.danger', { click: () => edit(block?.reason ?? '') },
        block ? 'Change block' : 'Block user'),
      mayUnblock && reply !== null && action('Unblock', confirmUnblock));
    const box = block ? card('Blocked', buttons, details(block))
      : reply === null ? card('Not blocked', buttons)
        : card('Block', buttons, reply ? failure(reply, 'The block cannot be read. ')
          : h('small', 'This account may not see whether the user is blocked.'));
    box.classList.toggle('blocked', Boolean(block));
    place.replaceChildren(...reply || buttons.hasChildNodes() ? [box] : []);
    loaded(Boolean(block));
  }
  /** @param {Node} notice */
  async function report(notice) {
    await show();
    place.prepend(notice);
    place.focus({ preventScroll: true });
  }
  /** @param {string} text */
  const success = text => make('p.notice.good', { role: 'status' }, text);
  /** @param {string} reason */
  function edit(reason) {
    place.replaceChildren(card('Block this user', null, blockForm(reason, show, async options => {
      const reply = await attempt('SESSION.BLOCK', ns, id, ...options);
      if (reply instanceof Error) {
        throw new Error(/^(ERR|NOPERM) /.test(reply.message) ? `Not blocked: ${reply.message}`
          : `Failed: the user may still be able to log in. Try again. ${reply.message}`);
      }
      sessionsEnded();
      await report(success(`The user is blocked. Ended ${count(reply, 'session')}.`));
    })));
    place.querySelector('input')?.focus();
  }
  const confirmUnblock = () => confirmThen('Unblock this user?', h('span', 'User ', h('bdi', id),
    ' will be able to log in to ', h('bdi', ns), ' again.'), 'Yes, unblock', async () => {
    const reply = await attempt('SESSION.UNBLOCK', ns, id);
    await report(reply instanceof Error ? failure(reply, 'Failed: the user may still be blocked. ')
      : success(reply ? 'The block is lifted.' : 'The user was not blocked.'));
  });
  show();
  return place;
}
