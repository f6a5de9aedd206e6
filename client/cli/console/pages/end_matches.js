// The "End all matches" dialog: counts the sessions, asks for confirmation, ends them, and checks
// that none is left.

import { isTransient, named, revoke, serverTime, shareBefore } from './store.js';
import {
  count, facts, failure, go, h, make, number, pause, percentBar, reasonField, update,
} from './view.js';

/** @typedef {import('./view.js').Child} Child */

const PAGE_SESSIONS = '2000';
const ROUNDS_MAX = 3;
const RETRY_MS = 10_000;

/** Runs commands over the sessions that match. */
class Matches {
  isStopped = false;
  ended = 0;
  /** False after a failed page, which may have ended sessions without counting them. */
  isEndedExact = true;

  /**
   * @param {string} ns @param {string[]} options the conditions
   * @param {(label: string, share: number) => void} showProgress
   */
  constructor(ns, options, showProgress) {
    this.ns = ns;
    this.options = options;
    this.showProgress = showProgress;
  }

  /**
   * Runs a command once for each page. Throws if it is stopped, or a page keeps failing.
   * @param {string} label @param {string[]} command
   * @param {(result: any) => void} take gets each result, and each error
   */
  async pass(label, [name, ...flags], take, reason = '') {
    let [cursor, giveUpAt] = ['0', Date.now() + RETRY_MS];
    for (;;) {
      if (this.isStopped) throw new Error('You stopped it.');
      this.showProgress(label, shareBefore(cursor));
      const reply = await revoke(reason, name, this.ns, 'CURSOR', cursor, 'COUNT', PAGE_SESSIONS,
        ...flags, ...this.options);
      take(reply instanceof Error ? reply : reply[1]);
      if (reply instanceof Error) {
        if (!isTransient(reply) || Date.now() > giveUpAt) throw reply;
        await pause(500);
      } else if (reply[0] === '0') return;
      else [cursor, giveUpAt] = [reply[0], Date.now() + RETRY_MS];
    }
  }

  /**
   * Counts the matching sessions. `old` counts those created at or before `time`.
   * @param {string} label
   */
  async count(label, time = Infinity) {
    const sums = { all: 0, anonymous: 0, old: 0 };
    await this.pass(label, ['SESSION.SCAN', 'ALL'], page => {
      for (const { user, created } of page instanceof Error ? [] : page.map(named)) {
        sums.all += 1;
        sums.anonymous += Number(!user);
        sums.old += Number(created <= time);
      }
    });
    return sums;
  }

  /**
   * Ends every match that exists now, or throws. Returns how many newer sessions match.
   * @param {string} reason
   */
  async end(reason) {
    // Without permission for TIME, newer sessions cannot be identified, so every match must end.
    const began = await serverTime() ?? Infinity;
    // Repeat, because a pass misses a session that a rotation or login moves behind its cursor.
    for (let round = 1; ; ++round) {
      await this.pass('Ending…', ['SESSION.REVOKEMATCH'], ended => {
        if (ended instanceof Error) this.isEndedExact = false;
        else this.ended += ended;
      }, reason);
      const { all, old } = await this.count('Checking that none is left…', began);
      if (old === 0) return all;
      if (round === ROUNDS_MAX) throw new Error(`The last check found ${count(old, 'session')}.`);
    }
  }
}

/** @param {Event} event */
const warnOfLeaving = event => event.preventDefault();

/** @param {string} ns @param {import('./sessions.js').Condition[]} conditions */
export async function endMatches(ns, conditions) {
  const dialog = /** @type {HTMLDialogElement} */ (
    make('dialog.card', { 'aria-label': 'End all matches' }));
  const [progress, reason] = [h('div'), reasonField()];
  let isEnding = false;
  const matches = new Matches(ns, conditions.flatMap(each => each.options), (label, share) => {
    matches.isStopped ||= !dialog.isConnected;
    update(progress, h('div', percentBar(label, share)));
  });
  function close() {
    if (isEnding) matches.isStopped = true;
    else dialog.close();
  }
  /** @param {string} title @param {Child} body @param {string} leave @param {Child} [button] */
  function show(title, body, leave, button) {
    const first = /** @type {HTMLElement} */ (make('button', { click: close }, leave));
    dialog.replaceChildren(h('h2', title), facts([['Namespace', h('bdi', ns)],
      ...conditions.map(({ label, shown }) => [label, h('bdi', shown)])]),
    h('div', body), h('div.buttons', first, button));
    first.focus();
  }

  async function end() {
    if (!reason.input.reportValidity()) return;
    // Keep the dialog open across navigation until the result has been read. Closing it early only
    // stops the work.
    dialog.classList.add('lasting');
    isEnding = true;
    addEventListener('beforeunload', warnOfLeaving);
    show('Ending sessions', progress, 'Stop');
    const newer = await matches.end(reason.input.value.trim()).catch(error => error);
    removeEventListener('beforeunload', warnOfLeaving);
    isEnding = false;
    const sum = (matches.isEndedExact ? 'Ended ' : 'Ended at least ')
      + count(matches.ended, 'session');
    if (newer instanceof Error) {
      return show('Not finished: matches may remain',
        failure(newer, matches.ended > 0 ? `${sum}. ` : ''), 'Close');
    }
    show('Finished', make(`p.notice.${newer ? 'warn' : 'good'}`, { role: 'status' }, `${sum}. `,
      newer ? `Matches that began meanwhile remain: ${number(newer)}.` : 'No match is left.'),
    'Close');
  }

  dialog.onclose = () => {
    matches.isStopped = true;
    if (isEnding) return dialog.showModal();
    dialog.remove();
    if (dialog.classList.contains('lasting')) go(location.hash);
  };
  document.body.append(dialog);
  dialog.showModal();
  show('End all matches', progress, 'Cancel');
  try {
    const { all, anonymous } = await matches.count('Counting…');
    if (all === 0) return show('Nothing to end', h('p', 'No session matches.'), 'Close');
    show(`End ${count(all, 'session')}?`, h('div', h('p',
      anonymous > 0 && `This includes ${count(anonymous, 'anonymous session')}. `,
      'Their data is lost. Users can log in again unless you block them.'), reason.label),
    'Cancel', make('button.danger.solid', { click: end }, 'Yes, end them'));
  } catch (error) {
    show('Nothing was ended', failure(error, 'The matches cannot be counted. '), 'Close');
  }
}
