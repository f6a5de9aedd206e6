// Shows the results of a scan in full pages. A scan step returns any number of rows, so filling a
// page may take many steps.

import { later, loading, persist } from './loading.js';
import { atServerTime, shareBefore } from './store.js';
import { action, card, count, failure, h, make, number, percentBar, update } from './view.js';

/** @typedef {any[]} Row a table row, whose first element is its unique key */
/**
 * @typedef {object} Source
 * @property {string} title
 * @property {string} noun the word for one row, such as "user"
 * @property {Row[]} known rows that come first
 * @property {string} unit what the scan examines
 * @property {number} total the number of items to examine, or NaN
 * @property {(...options: string[]) => Promise<[string, Row[], number] | undefined>} step
 *   returns the next cursor, the rows and the number examined (or NaN), or undefined if denied
 * @property {(rows: Row[], redraw: () => void) => Node} table sorts and draws a page
 * @property {(row: Row) => number} [until] the unix time at which a row disappears, or 0
 */

const PAGE_ROWS = 50;
const STEP_MIN = 200;
const STEP_MAX = 10_000;

/** @param {Source} source @param {string} cursor @param {number} examined @param {string} lead */
const progress = ({ total, unit }, cursor, examined, lead) => isNaN(examined)
  ? percentBar(lead, shareBefore(cursor))
  : h('small', `${lead} `, total > 0
    ? `${number(Math.min(examined, total))} of ${count(total, unit)}` : count(examined, unit),
  total > 0 && make('progress', { value: examined, max: total, 'aria-label': 'Searched' }));

/**
 * A paged list that scans only while it is visible and its current page is not full.
 * @param {Source} source
 * @param {(size?: number) => import('./loading.js').Load | undefined} replacement is called when
 *   the scan has ended with `size` rows, or was denied. It may say what to show instead
 */
export function pagedList(source, replacement) {
  const found = new Map(source.known.map(row => [row[0], row]));  // a scan may repeat a row
  let first = history.state?.first ?? 0;  // the Back button returns to the same page
  let [cursor, examined] = ['0', 0];
  /** @type {'idle' | 'running' | 'stopping' | 'done'} */
  let state = 'idle';
  const needsMore = () => state !== 'done' && found.size <= first + PAGE_ROWS;
  const [size, status, trouble, rows] = [h('div'), h('div'), h('div'), h('div')];
  const stop = action('Stop', () => { state = 'stopping'; });
  const resume = action('Continue', fill);
  const previous = action('Previous', () => turn(-PAGE_ROWS));
  const next = action('Next', () => turn(PAGE_ROWS));
  const list = card(source.title, size,
    h('div.buttons.pager', status, stop, resume, previous, next), rows);
  const place = h('div.list.stack', trouble);
  trouble.append(loading());

  function draw() {
    const isDone = state === 'done';
    if (isDone && first >= found.size) first = 0;
    const shown = [...found.values()].slice(first, first + PAGE_ROWS);
    const isWhole = isDone && found.size <= PAGE_ROWS;
    update(size, h('div', source.total > 0 && h('span.badge', count(source.total, source.unit))));
    update(status, h('div', needsMore()
      ? progress(source, cursor, examined, state === 'idle' ? 'Stopped after' : 'Searching…')
      : h('small', `${number(first + 1)} to ${number(first + shown.length)}`,
        isDone && ` of ${count(found.size, source.noun)}`)));
    update(rows, h('div', shown.length > 0 && source.table(shown, draw)));
    stop.toggleAttribute('hidden', state !== 'running');
    resume.toggleAttribute('hidden', state !== 'idle' || !needsMore());
    for (const button of [previous, next]) button.toggleAttribute('hidden', isWhole);
    previous.toggleAttribute('disabled', first === 0);
    next.toggleAttribute('disabled', found.size <= first + PAGE_ROWS);
    if (!list.parentNode) place.append(list);
  }

  /** @param {number | undefined} size as for `replacement` */
  function drawOrReplace(size) {
    const other = state === 'done' && replacement(size);
    if (other) place.replaceWith(later(other));
    else draw();
  }

  /** @param {Row} row */
  function add(row) {
    found.set(row[0], row);
    const until = source.until?.(row);
    if (!until) return;
    atServerTime(until, () => found.delete(row[0]) && drawOrReplace(found.size));
  }

  async function fill() {
    if (state !== 'idle') return draw();
    state = 'running';
    try {
      for (let step = STEP_MIN; state === 'running' && needsMore(); step *= 3) {
        const page = await persist(trouble,
          () => source.step('CURSOR', cursor, 'COUNT', `${Math.min(step, STEP_MAX)}`));
        if (!place.isConnected) return;
        trouble.replaceChildren();
        page?.[1].forEach(add);
        [cursor, examined] = page ? [page[0], examined + page[2]] : ['0', 0];
        if (cursor === '0') state = 'done';
        drawOrReplace(page && found.size);
        if (state === 'done') return;
      }
    } catch (error) {
      trouble.replaceChildren(failure(error, 'The list is incomplete. '));
    }
    state = 'idle';
    draw();
  }

  /** @param {number} by the number of rows to move forward or back */
  function turn(by) {
    first += by;
    history.replaceState({ first }, '');
    fill();
    draw();
  }

  fill();
  return place;
}
