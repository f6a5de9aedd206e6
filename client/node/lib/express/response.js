// express-session sends status and cookie first, saves afterwards, and has no hook in between. A
// failed save would look like a success, and a refused login would cost the cookie. So a response
// with unsaved changes waits here, sealed as if it had been sent.
'use strict';

/** @import { Visit } from './visit' */

// The headers of a response that an error page must not inherit.
const NOT_FOR_ERRORS =
  /^(content-(?!security)|(etag|last-modified|location|cache-control|expires|set-cookie)$)/;

function refuseHeaders() {
  const error = new Error('Cannot set headers after they are sent to the client');
  throw Object.assign(error, { code: 'ERR_HTTP_HEADERS_SENT' });
}

const SEALED = Object.getOwnPropertyDescriptors({
  headersSent: true,
  writableEnded: true,
  appendHeader: refuseHeaders,
  removeHeader: refuseHeaders,
  setHeader: refuseHeaders,
  setHeaders: refuseHeaders,
  writeHead: refuseHeaders,
  flushHeaders() {},
  write: () => false,
});

/** @param {any} res @returns {() => void} undoes it */
function seal(res) {
  const { statusCode, statusMessage } = res;
  const names = Object.keys(SEALED);
  const own = names.map((name) => Object.getOwnPropertyDescriptor(res, name));
  Object.defineProperties(res, SEALED);
  return () => {
    for (const [at, name] of names.entries()) {
      if (own[at]) Object.defineProperty(res, name, own[at]);
      else delete res[name];
    }
    Object.assign(res, { statusCode, statusMessage });
  };
}

/** @param {any} res @param {unknown} error @param {(error: unknown) => void} [next] */
function replaceWithError(res, error, next) {
  if (res.headersSent) {
    res.destroy();
  } else {
    Object.assign(res, { statusCode: 500, statusMessage: undefined });
    for (const name of res.getHeaderNames()) if (NOT_FOR_ERRORS.test(name)) res.removeHeader(name);
  }
  if (next) next(error);
  else res.end();
}

/** The response that can carry a cookie. Plain Node servers do not set `req.res`.
 * @param {any} req */
function responseOf(req) {
  if (req.upgrade) return undefined;
  return req.res ?? (req.socket?._httpMessage?.req === req ? req.socket._httpMessage : undefined);
}

/** @param {any} req @param {any} res @param {Visit} visit */
function saveBeforeSending(req, res, visit) {
  const { end, writeHead } = res;
  /** @type {'open' | 'waiting' | 'failed' | 'ended'} */
  let state = 'open';
  res.writeHead = (/** @type {unknown[]} */ ...args) => (
    visit.sendHeaders(() => writeHead.apply(res, args)));
  res.end = (/** @type {unknown[]} */ ...args) => {
    if (state === 'waiting') return res;
    if (state === 'ended') return end.apply(res, args);
    const saving = visit.finish();
    const send = () => {
      state = 'ended';
      return visit.sendEnd(() => end.apply(res, args), Boolean(saving));
    };
    if (!saving) return send();
    const isErrorPage = state === 'failed';
    const { next } = req;
    state = 'waiting';
    saving.finally(seal(res))
      .then(send, (error) => (isErrorPage ? send() : Promise.reject(error)))
      .catch((error) => {
        if (state === 'ended') res.destroy(); // express-session does not end a response twice
        else state = 'failed';
        replaceWithError(res, error, next);
      });
    return res;
  };
}

module.exports = { responseOf, saveBeforeSending };
