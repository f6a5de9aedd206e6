// Reserves a test server for one worker by opening a named connection to it. The reservation
// therefore ends when the worker exits, and is also visible to the Python testing module.
'use strict';
const { sleep } = require('../clock');
const { Control } = require('./control');

const NAME = 'cloakroom-test-worker';
// Workers that claim a server at the same moment both withdraw, and try again.
const COLLISION_MS = 300;
// A test pool can start a worker while its predecessor with the same number is still exiting.
const HANDOVER_MS = 3000;

/** @param {string[]} urls */
async function connectToAll(urls) {
  /** @type {Map<string | undefined, Control>} */
  const byRunId = new Map();
  for (const url of urls) {
    const control = await Control.open(url);
    const info = await control.send('INFO', 'server');
    if (!/^test_mode:1/m.test(info)) {
      const fault = /^cloakroom_version:/m.test(info) ? 'in test mode' : 'a Cloakroom server';
      throw new Error(`${control.address} is not ${fault}, so tests will not empty it. `
        + 'Start cloakroom-server with --test-mode yes');
    }
    const runId = /^run_id:(\w+)/m.exec(info)?.[1];
    const earlier = byRunId.get(runId);
    if (earlier) {
      throw new Error(`CLOAKROOM_TEST_URLS names the same server twice, as ${earlier.address} and `
        + `${control.address}. Workers cannot share a server`);
    }
    byRunId.set(runId, control);
  }
  return [...byRunId.values()];
}

/** @param {Control} control */
async function tryClaim(control) {
  const countClaims = async () => {
    const clients = await control.send('CLIENT', 'LIST');
    return clients.split(` name=${NAME} `).length - 1;
  };
  const before = await countClaims();
  if (before > 0) return false;
  await control.send('CLIENT', 'SETNAME', NAME);
  const after = await countClaims();
  if (after === 1) return true;
  await control.send('CLIENT', 'SETNAME', '');
  return false;
}

/**
 * Claims one of the servers for this worker.
 * @param {string[]} urls
 * @param {number} [worker] the worker number, starting at 1. If it is omitted, as in node:test, any
 *   free server is used.
 */
async function claim(urls, worker = 0) {
  const advice = 'Workers cannot share a server: give CLOAKROOM_TEST_URLS one URL for each';
  if (worker > urls.length) {
    throw new Error(`too few URLs (${urls.length}) for worker ${worker}. ${advice}`);
  }
  const all = await connectToAll(urls);
  const candidates = worker ? [all[worker - 1]] : all;
  for (let waitedMs = 0; waitedMs < (worker ? HANDOVER_MS : COLLISION_MS);) {
    for (const control of candidates) {
      const isClaimed = await tryClaim(control);
      if (!isClaimed) continue;
      for (const other of all) if (other !== control) other.close();
      return control;
    }
    const pauseMs = Math.random() * 50;
    await sleep(pauseMs);
    waitedMs += pauseMs;
  }
  const addresses = candidates.map(({ address }) => address).join(', ');
  throw new Error(`in use by another worker or test run: ${addresses}. ${advice}`);
}

module.exports = { claim };
