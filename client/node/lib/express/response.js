// express-session sends status and cookie first, saves afterwards, and has no hook in between. A
// failed save would look like a success, and a refused login would overwrite the valid cookie. So
// this module delays a response until its changes are saved, while making it appear sent.
'use strict';
const { setTimeout } = require('../clock');
const { isPageHeader } = require('../headers');
const { statusFor } = require('../link');

/** @import { Exchange } from './exchange' */

const CLOSE_AFTER_MS = 5000;

function refuseHeaders() {
  const error = new Error('Cannot set headers after they are sent to the client');
  throw Object.assign(error, { code: 'ERR_HTTP_HEADERS_SENT' });
}

const SEALED = {
  appendHeader: refuseHeaders,
  removeHeader: refuseHeaders,
  setHeader: refuseHeaders,
  setHeaders: refuseHeaders,
  writeHead: refuseHeaders,
  flushHeaders() {},
  write: () => false,
};

/**
 * Overrides methods of an object. They are assigned, because deleting slows V8's objects down.
 * @param {any} object @param {Record<string, Function>} methods
 * @returns {() => void} a function that restores the original methods
 */
function override(object, methods) {
  const names = Object.keys(methods);
  const originals = names.map((name) => object[name]);
  Object.assign(object, methods);
  return () => names.forEach((name, at) => {
    object[name] = originals[at];
  });
}

/** Makes a getter of Node's response return true. @param {any} res @param {string} name */
function overrideFlag(res, name) {
  const own = Object.getOwnPropertyDescriptor(res, name);
  Object.defineProperty(res, name, { value: true, writable: true, configurable: true });
  return () => (own ? Object.defineProperty(res, name, own) : delete res[name]);
}

/**
 * Delays closing the socket until the response and its cookie are sent. Express closes the socket
 * if a route throws after responding, for example by calling `res.send` twice.
 * @param {any} res
 */
function postponeClose(res) {
  const { socket } = res;
  const close = socket.destroy.bind(socket);
  return override(socket, {
    destroy(/** @type {unknown} */ error) {
      if (error || !socket.writable) return close(error);
      res.shouldKeepAlive = false;
      setTimeout(close, CLOSE_AFTER_MS).unref();
      return socket;
    },
  });
}

/**
 * Makes a response behave as if it had been sent.
 * @param {any} res @returns {() => void} a function that restores the normal behavior
 */
function seal(res) {
  const { statusCode, statusMessage } = res;
  // Only HTTP/2 responses have `res.stream`.
  const delaysHeaders = !res.headersSent && !res.stream && res.socket?.destroy;
  const overrides = [
    overrideFlag(res, 'headersSent'), overrideFlag(res, 'writableEnded'), override(res, SEALED)];
  if (delaysHeaders) overrides.push(postponeClose(res));
  return () => {
    for (const undo of overrides) undo();
    Object.assign(res, { statusCode, statusMessage });
  };
}

/** @param {any} res @param {unknown} error @param {(error: unknown) => void} [next] */
function replaceWithError(res, error, next) {
  if (res.headersSent) {
    res.destroy();
  } else {
    Object.assign(res, { statusCode: statusFor(error), statusMessage: undefined });
    for (const name of res.getHeaderNames()) if (isPageHeader(name)) res.removeHeader(name);
  }
  if (next) next(error);
  else res.end();
}

/**
 * Throws Node's error for an invalid status, as from `res.status(error.status)`, before
 * express-session's `res.end` would. That ignores all later calls, also the error page's.
 * @param {any} res
 */
function checkStatus(res) {
  if ((res.statusCode >= 100 && res.statusCode <= 999) || res.headersSent) return;
  const error = new RangeError(`Invalid status code: ${res.statusCode}`);
  throw Object.assign(error, { code: 'ERR_HTTP_INVALID_STATUS_CODE' });
}

/**
 * Runs the part of express-session's `res.end` that sends the response. If that throws, nothing can
 * end the response any more, so the browser must not be left waiting.
 * @template T @param {any} res @param {() => T} end
 */
function endOrDestroy(res, end) {
  try {
    return end();
  } catch (error) {
    res.destroy();
    throw error;
  }
}

/** The response that can carry a cookie. Plain Node servers do not set `req.res`.
 * @param {any} req */
function responseOf(req) {
  if (req.upgrade) return undefined;
  return req.res ?? (req.socket?._httpMessage?.req === req ? req.socket._httpMessage : undefined);
}

/**
 * Whether a cookie can still be set. Socket.IO's `handshake` has no response, and a plain HTTP/2
 * request has only its stream.
 * @param {any} req @param {any} res
 */
const canSetCookie = (req, res = req.stream) => Boolean(res) && !res.headersSent;

/** @param {any} req @param {any} res @param {Exchange} exchange */
function saveBeforeSending(req, res, exchange) {
  const { end, writeHead } = res;
  /** @type {'open' | 'waiting' | 'failed' | 'ended'} */
  let phase = 'open';
  res.writeHead = (/** @type {unknown[]} */ ...args) => (
    exchange.sendHeaders(args, () => writeHead.apply(res, args)));
  res.end = (/** @type {unknown[]} */ ...args) => {
    if (phase === 'waiting') return res;
    if (phase === 'ended') return end.apply(res, args);
    checkStatus(res);
    const saving = exchange.finish();
    const send = () => {
      phase = 'ended';
      return endOrDestroy(res, () => (
        exchange.sendEnd({ hasSaved: Boolean(saving) }, () => end.apply(res, args))));
    };
    if (!saving) return send();
    const isErrorPage = phase === 'failed';
    const { next } = req;
    phase = 'waiting';
    // An error page is sent even if its own save fails. It carries the cookie that the failed call
    // has left, such as both ids after a lost reply.
    const sendIfErrorPage = (/** @type {unknown} */ error) => {
      if (!isErrorPage) throw error;
      return send();
    };
    const unseal = seal(res);
    saving.finally(unseal)
      .then(send, sendIfErrorPage)
      .catch((error) => {
        if (phase !== 'ended') phase = 'failed';
        replaceWithError(res, error, next);
      });
    return res;
  };
}

module.exports = {
  canSetCookie, checkStatus, endOrDestroy, override, replaceWithError, responseOf,
  saveBeforeSending, seal,
};
