// Next.js hides the response object: a page cannot set cookies, an action cannot set headers, and a
// route that throws loses both. So each request gets a header that identifies Node's response.
'use strict';
const { randomUUID } = require('node:crypto');
const { subscribe } = require('node:diagnostics_channel');
const { ServerResponse } = require('node:http');
const { onClose } = require('../listeners');

const KEY_HEADER = 'x-cloakroom-request';

/**
 * Starts tracking Node's responses. Call it once per process.
 * @returns {(headers: Headers) => ServerResponse | undefined} finds a request's open response
 */
function trackResponses() {
  /** @type {Map<string | null, ServerResponse>} */
  const responses = new Map();
  const track = (/** @type {ServerResponse} */ res) => {
    const key = randomUUID();
    res.req.headers[KEY_HEADER] = key;
    responses.set(key, res);
    // Watch the socket too, because a pipelined request's response may never close.
    const stops = [res, res.req.socket].map((emitter) => onClose(emitter, () => {
      responses.delete(key);
      for (const stop of stops) stop();
    }));
  };
  subscribe('http.server.request.start', (/** @type {any} */ { response }) => track(response));
  // Next.js may load this module for a request that has already begun.
  for (const handle of /** @type {any} */ (process)._getActiveHandles?.() ?? []) {
    if (handle._httpMessage instanceof ServerResponse) track(handle._httpMessage);
  }
  return (headers) => responses.get(headers.get(KEY_HEADER));
}

/** Runs `task` when the headers are about to be sent, and delays the output until it is done.
 * @param {any} res @param {() => Promise<unknown>} task an async function that must not reject */
function beforeHeaders(res, task) {
  /** @type {(() => void)[]} */
  const delayed = [];
  let isReleased = false;
  const release = () => {
    isReleased = true;
    delete res.headersSent;
    for (const call of delayed.splice(0)) call();
  };
  for (const name of ['flushHeaders', 'write', 'flush', 'end'].filter((each) => res[each])) {
    const send = res[name].bind(res);
    res[name] = (/** @type {unknown[]} */ ...args) => {
      if (isReleased) return send(...args);
      delayed.push(() => send(...args));
      if (delayed.length === 1) {
        task().then(release).catch((error) => res.destroy(error));
        Object.defineProperty(res, 'headersSent', { value: true, configurable: true });
      }
      return name === 'end' ? res : true;
    };
  }
}

module.exports = { beforeHeaders, trackResponses };
