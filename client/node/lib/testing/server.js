// Manages a test worker's server, as documented in testing.d.ts. A separate thread controls the
// server, so that `start` can block, and fake timers or mocked modules cannot affect the
// connection.
'use strict';
const { once } = require('node:events');
const { join } = require('node:path');
const threads = require('node:worker_threads');
const { setImmediate } = require('../clock');
const { testClock } = require('../test-clock');

const START_TIMEOUT_MS = 60000;
const SERVER = Symbol.for('cloakroom-session: test server');
/** Jest gives each test file new globals and modules, but a worker's files share Node's modules.
 * @type {{[SERVER]?: {url: string, thread: threads.Worker}}} */
const shared = /** @type {object} */ (threads);

function start() {
  if (shared[SERVER]) return shared[SERVER].url;
  const { port1: answers, port2: port } = new threads.MessageChannel();
  const done = new Int32Array(new SharedArrayBuffer(4));
  const thread = new threads.Worker(join(__dirname, 'thread.js'), {
    workerData: { port, done, endsWithProcess: threads.isMainThread },
    transferList: [port],
    // Clear Node's options, which may preload the file that called `start`.
    execArgv: [],
    env: { ...process.env, NODE_OPTIONS: '' },
  });
  thread.unref();
  Atomics.wait(done, 0, 0, START_TIMEOUT_MS);
  const { url, error = `the test server is not ready after ${START_TIMEOUT_MS} ms` } =
    threads.receiveMessageOnPort(answers)?.message ?? {};
  answers.close();
  if (!url) {
    thread.terminate();
    throw new Error(`cloakroom-session: ${error}`);
  }
  shared[SERVER] = { url, thread };
  return url;
}

/** @param {...string} args */
async function send(...args) {
  if (!shared[SERVER]) {
    throw new Error('cloakroom-session: call start() first, and give its URL to the application');
  }
  const { port1: answers, port2: port } = new threads.MessageChannel();
  shared[SERVER].thread.postMessage({ args, port }, [port]);
  const [{ error }] = await once(answers, 'message');
  answers.close();
  if (error) throw new Error(`cloakroom-session: ${error}`);
}

async function reset() {
  await send('TEST.RESET');
  testClock.advancedMs = 0;
  // Let a client created at import time start its handshake before a test can fake timers.
  await new Promise((resolve) => setImmediate(resolve));
}

/** @param {number} milliseconds */
async function advance(milliseconds) {
  if (!Number.isFinite(milliseconds) || milliseconds < 0) {
    throw new TypeError(`advance needs a number of milliseconds, 0 or more, got ${milliseconds}`);
  }
  await send('TEST.ADVANCE', String(Math.round(milliseconds)));
  testClock.advancedMs += Math.round(milliseconds);
}

module.exports = { advance, reset, start };
