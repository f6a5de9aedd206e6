// The thread behind server.js: it starts or claims a server, and then relays commands to it.
'use strict';
const { spawn } = require('node:child_process');
const { join } = require('node:path');
const { parentPort, workerData } = require('node:worker_threads');
const { claim } = require('./claim');

const { env } = process;

function findProgram() {
  if (env.CLOAKROOM_SERVER) return env.CLOAKROOM_SERVER;
  try {
    const paths = [process.cwd(), __dirname];
    const manifest = require.resolve('cloakroom-server/package.json', { paths });
    return join(manifest, '../bin/cloakroom-server');
  } catch {
    return 'cloakroom-server';
  }
}

/** Starts a server in test mode. @returns {Promise<string>} the URL */
function launch() {
  const program = findProgram();
  const server = spawn(program,
    ['--test-mode', 'yes', '--port', '0', '--parent-pid', String(process.pid)]);
  if (server.pid && !workerData.endsWithProcess) {
    // Vitest terminates its thread after each file without running exit handlers. So a watchdog
    // shell kills the server when the thread's pipe closes.
    const watchdog = spawn('/bin/sh', ['-c', `read line; kill ${server.pid}`]);
    // Without a shell there is no watchdog, and the server only exits with the process.
    watchdog.on('error', () => {});
    server.on('exit', () => watchdog.kill());
  }
  return new Promise((resolve, reject) => {
    let output = '';
    for (const stream of [server.stdout, server.stderr]) {
      stream.on('data', (bytes) => {
        output = output.slice(-2000) + bytes;
        const port = /Ready to accept connections on port (\d+)\s/.exec(output)?.[1];
        if (port) resolve(`redis://127.0.0.1:${port}`);
      });
    }
    server.on('error', ({ message }) => reject(new Error(`cannot run the server (${message}). `
      + "Install the package cloakroom-server from its file, set CLOAKROOM_SERVER to the program's "
      + 'path, or set CLOAKROOM_TEST_URLS to servers in test mode, as on macOS and Windows')));
    server.on('close', (status, signal) => reject(new Error(`${program} has not started in test `
      + `mode (exit status ${status ?? signal}): ${output.trim()}`)));
  });
}

/** @param {Error} error */
const failure = ({ message }) => ({ error: message });

async function serve() {
  const urls = env.CLOAKROOM_TEST_URLS?.match(/[^\s,]+/g);
  const worker = Number(env.VITEST_POOL_ID ?? env.JEST_WORKER_ID);
  let control;
  if (urls) {
    control = await claim(urls, worker);
  } else {
    const url = await launch();
    control = await claim([url]);
  }
  await control.send('TEST.RESET');
  parentPort?.on('message', async ({ args, port }) => {
    port.postMessage(await control.send(...args).then(() => ({}), failure));
  });
  return { url: control.url };
}

serve().catch(failure).then((answer) => {
  workerData.port.postMessage(answer);
  Atomics.store(workerData.done, 0, 1);
  Atomics.notify(workerData.done, 0);
});
