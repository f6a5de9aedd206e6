// The real clock and timers. An application's tests may fake the global ones, but the server and
// the network still run in real time. The global `Date` is used only for comparisons with
// timestamps that the application produced, such as a cookie's `expires`.
'use strict';
const { performance } = require('node:perf_hooks');
const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } =
  require('node:timers');
const { setTimeout: sleep } = require('node:timers/promises');

const { nextTick } = process;
const isDateReal = /^function now\(\) {\s*\[native/.test(Function.toString.call(Date.now));

/** The real time in Unix milliseconds. @type {() => number} */
const realNow = isDateReal ? Date.now : require('node:vm').runInNewContext('Date.now');

/** A monotonic clock in milliseconds, for measuring durations. */
const monotonicNow = performance.now.bind(performance);

/**
 * Runs `send` with the real `setImmediate` installed. node-redis uses that function to write
 * commands, and a test's fake timer may never fire.
 * @template T @param {() => T} send
 */
function withRealImmediate(send) {
  const installed = globalThis.setImmediate;
  if (installed === setImmediate) return send();
  Reflect.set(globalThis, 'setImmediate', setImmediate);
  try {
    return send();
  } finally {
    Reflect.set(globalThis, 'setImmediate', installed);
  }
}

module.exports = {
  clearInterval, clearTimeout, monotonicNow, nextTick, realNow, setImmediate, setInterval,
  setTimeout, sleep, withRealImmediate,
};
