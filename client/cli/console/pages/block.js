// Shows whether a user is blocked and why, and sets or lifts the block.

import { loading, persist } from './loading.js';
import { mayIn } from './rights.js';
import { allowed, ask, atServerTime, attempt, named, read } from './store.js';
import {
  TIME_UNITS, action, card, checkbox, confirmThen, count, date, facts, failure, field, form, h,
  make, moment,
} from './view.js';

/** @typedef {import('./user.js').User} User */
/** @typedef {import('./store.js').Fields} Fields */

/**
 * Returns the reply of SESSION.BLOCKED, or undefined if the account cannot see blocks.
 * @param {User} user
 */
export const blockOf = async ({ ns, id }) =>
  await mayIn(ns, 'seeBlocks') ? read('SESSION.BLOCKED', ns, 'USER', id) : undefined;

/**
 * Warns unless the account finds a record, session or history with this id.
 * @param {User} user
 */
async function unknownNotice({ ns, id }) {
  const replies = (await ask([['USER.ID', ns, 'id', id], ['SESSION.LIST', ns, id, 'COUNT', '1'],
    ['SESSION.ENDED', ns, id]])).map(allowed);
  const [record, live, ended] = replies;
  return typeof record !== 'string' && !live?.[1].length && !ended?.length && h('p.notice.warn',
    'No record, session or history in ', h('bdi', ns), ' has the id “', h('bdi', id), '”',
    replies.includes(undefined) ? ', as far as this account can see. ' : '. ',
    'If this is a name or an email, and not the id that the application uses, nobody is blocked.');
}

/**
 * Returns the seconds left until a time, rounded up. Uses the server's clock if the account may
 * read it.
 * @param {number} until
 */
async function secondsUntil(until) {
  const time = await read('TIME');
  const seconds = Math.ceil((until - (time ? time[0] * 1000 + time[1] / 1000 : Date.now())) / 1000);
  if (seconds <= 0) throw new Error('The end of this block has passed. Enter a duration.');
  return seconds;
}

/**
 * Converts the form's values to SESSION.BLOCK options. Throws if they are invalid.
 * @param {Record<string, string>} values @param {number} [until] the end time if no duration is set
 */
async function blockOptions({ duration, reason }, until) {
  const options = reason ? ['REASON', reason] : [];
  if (duration.trim().toLowerCase() === 'forever') return options;
  if (duration.trim() === '') {
    return until ? ['FOR', String(await secondsUntil(until)), ...options] : options;
  }
  const [, amount, unit] = duration.toLowerCase().match(/^\s*(\d+)\s*([a-z]+)\s*$/) ?? [];
  const seconds = Number(amount) * TIME_UNITS[unit];
  if (!seconds) throw new Error('The duration must be a time such as 30min, 12h, 7d or forever.');
  return ['FOR', String(seconds), ...options];
}

/**
 * @param {Fields | undefined} old the block to change
 * @param {boolean} isUnknown whether the id must be confirmed @param {() => void} cancel
 * @param {(values: Record<string, string>) => Promise<void>} block saves the block, or throws
 */
function blockForm(old, isUnknown, cancel, block) {
  const { reason = '', until = 0 } = old ?? {};
  const placeholder = until ? `Until ${date(until)}` : 'No end';
  const [notice, button] = [h('div'), h('button.danger.solid', 'Block and log out')];
  /** @param {Record<string, string>} values */
  async function submit(values) {
    notice.replaceChildren();
    button.toggleAttribute('disabled');
    try {
      await block(values);
    } catch (error) {
      notice.replaceChildren(failure(error));
    }
    button.toggleAttribute('disabled');
  }
  return form('form.stack', submit,
    field('Reason (optional)', { name: 'reason', value: reason, autocomplete: 'off' },
      'It is shown here and in the audit log. A refused login does not reveal it.'),
    field('Duration (optional)', { name: 'duration', placeholder, autocomplete: 'off' },
      'From now on, such as 30min, 12h, 7d or forever.'
      + (old ? ' Leave it empty to keep the current end.' : '')),
    isUnknown && checkbox('This is the id that the application uses, and not a name or an email',
      { name: 'is-id', required: '' }),
    notice, h('div.buttons', action('Cancel', cancel), button));
}

/** @param {Fields} block */
const details = ({ reason, by, since, until }) => h('div',
  reason && facts([['Reason', h('bdi', reason)]]),
  facts([['Blocked by account', h('bdi', by)], ['Since', moment(since)],
    ['Until', until ? moment(until) : 'No end']]));

/**
 * The card that shows and edits a user's block. It stays empty if the account may neither see nor
 * change it.
 * @param {User} user @param {(isBlocked: boolean) => void} loaded
 * @param {() => void} sessionsEnded
 */
export function accessCard(user, loaded, sessionsEnded) {
  const { ns, id } = user;
  const place = make('div.access.stack', { tabindex: -1 });
  /**
   * Replaces the card by a notice until `load` has succeeded.
   * @template T @param {() => Promise<T>} load @param {(result: T) => void} draw
   */
  function loadThen(load, draw) {
    const notice = h('div', loading());
    place.replaceChildren(notice);
    return persist(notice, load).then(draw, error => place.replaceChildren(failure(error)));
  }
  const show = () => loadThen(
    () => Promise.all([blockOf(user), mayIn(ns, 'block'), mayIn(ns, 'unblock')]), drawCard);
  /** @param {[any, boolean, boolean]} state */
  function drawCard([reply, mayBlock, mayUnblock]) {
    const block = reply ? named(reply) : undefined;
    const buttons = h('div.buttons',
      mayBlock && make('button.danger', { click: () => edit(block) },
        block ? 'Change block' : 'Block user'),
      mayUnblock && reply !== null && action('Unblock', confirmUnblock));
    const box = block ? card('Blocked', buttons, details(block))
      : reply === null ? card('Not blocked', buttons)
        : card('Block', buttons,
          h('small', 'This account may not see whether the user is blocked.',
            mayBlock && ' A new block replaces any earlier one, even a longer one.'));
    box.classList.toggle('blocked', Boolean(block));
    place.replaceChildren(...reply !== undefined || buttons.hasChildNodes() ? [box] : []);
    loaded(Boolean(block));
    if (block?.until) atServerTime(block.until, () => box.isConnected && show());
  }
  /** @param {Node} notice */
  async function report(notice) {
    const shown = show();
    place.prepend(notice);  // at once, because the card may be unreachable
    await shown;
    place.prepend(notice);
    place.focus({ preventScroll: true });
  }
  /** @param {string} text */
  const success = text => make('p.notice.good', { role: 'status' }, text);
  /** @param {Fields | undefined} shown */
  const edit = shown => loadThen(async () => !shown && unknownNotice(user),
    unknown => drawForm(shown, unknown));
  /** @param {Fields | undefined} shown @param {Node | false} unknown */
  function drawForm(shown, unknown) {
    const title = shown ? 'Change this block' : 'Block this user';
    const inputs = blockForm(shown, Boolean(unknown), show, async values => {
      // SESSION.BLOCK replaces any block, including one that was set after the page was loaded.
      const current = await blockOf(user).catch(error => {
        throw new Error(`Not saved: the current block cannot be read. ${error.message}`);
      });
      if (JSON.stringify(current ? named(current) : undefined) !== JSON.stringify(shown)) {
        sessionsEnded();
        await report(failure(null, 'Not saved: the block has changed in the meantime.'));
        return;
      }
      const options = await blockOptions(values, shown?.until);
      const reply = await attempt('SESSION.BLOCK', ns, id, ...options);
      if (reply instanceof Error) {
        throw new Error(/^(ERR|NOPERM) /.test(reply.message) ? `Not blocked: ${reply.message}`
          : `Failed: the user may still be able to log in. Try again. ${reply.message}`);
      }
      sessionsEnded();
      await report(unknown && reply === 0 ? unknown
        : success(`The user is blocked. Ended ${count(reply, 'session')}.`));
    });
    place.replaceChildren(card(title, null, unknown, inputs));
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
