// Keeps a session from expiring while a request prepares its response. With plain Redis keys,
// saving would recreate an expired session, but Cloakroom drops writes to an ended session.
'use strict';
const { clearTimeout, monotonicNow, realNow, setTimeout } = require('../clock');
const { record } = require('../link');
const { onClose } = require('../listeners');
const { keyOf } = require('./records');

const MARGIN_MS = 1000;
const QUICK_REQUEST_MS = 250;
const QUIET_MS_MAX = 5000;
const REQUEST_MS_MAX = 3600000;

/**
 * Extends the session periodically until the response is sent.
 * @param {import('./records').Records} records @param {import('./records').Read} read
 * @param {import('node:http').ServerResponse | undefined} res
 * @param {{touches: boolean, isPassive: () => boolean}} request `touches` says whether it extends
 *   the session at its end even if it only reads
 */
function keepAlive({ sessions, followsCookie }, read, res, { touches, isPassive }) {
  const { id, handle, idle, expires, ttlMs } = read;
  if (!res?.once || res.headersSent || !handle || !idle) return;
  const idleMs = idle * 1000;
  /** @type {NodeJS.Timeout | undefined} */
  let timer;
  const later = (/** @type {() => unknown} */ step, /** @type {number} */ ms) => {
    if (ms > REQUEST_MS_MAX) return;
    if (!timer) onClose(res, () => clearTimeout(timer));
    const stepIfOpen = () => {
      if (!res.headersSent && !res.destroyed && !isPassive()) step();
    };
    timer = setTimeout(stepIfOpen, Math.max(ms, touches ? 0 : QUICK_REQUEST_MS)).unref();
  };

  // Errors are ignored, because the request's own commands will report an outage.
  function extend() {
    read.quietUntil = monotonicNow() + Math.min(idleMs / 20, QUIET_MS_MAX);
    sessions.onId('SAVE', keyOf(id), ['IFHANDLE', String(handle)])
      .catch(() => { read.quietUntil = 0; });
    later(extend, idleMs / 2);
  }

  function askDeadline() {
    sessions.onToken('GET', keyOf(id), 'NODATA', 'NOTOUCH', 'NOREUSE').then((reply) => {
      if (!reply || res?.headersSent) return;
      const leftMs = record(reply).deadline - realNow();
      later(extend, touches ? leftMs / 2 : leftMs - MARGIN_MS);
    }, () => {});
  }

  // The extension waits as long as it safely can, because the request may turn out to be passive.
  if (Number(read.quietUntil) > read.time) later(extend, idleMs / 2); // It was just extended.
  else if (touches && ttlMs !== undefined) later(extend, ttlMs / 2);
  else if (!touches && expires && followsCookie) later(extend, expires - Date.now() - MARGIN_MS);
  else later(askDeadline, 0);
}

module.exports = { keepAlive };
