// express-session sets its cookie from `req.sessionID`, under a fixed name, and even on responses
// that shared caches may keep. This module makes it send the right cookie, or none.
'use strict';
const { TOKEN_HEADER } = require('../bearer');
const { guestNameOf } = require('../device');
const { headersOf, isCacheHeader, isShared, makePrivate } = require('../headers');
const { writeHeadUnmodified } = require('./hashing');

/** @import { Exchange } from './exchange' */
/** @import { RequestState } from './request-state' */

/**
 * Renames a guest's cookie, and makes its response private.
 * @param {RequestState} state @param {() => unknown} writeHead
 */
function adjustCookie({ device, res }, writeHead) {
  const { setHeader } = res;
  res.setHeader = (/** @type {string} */ name, /** @type {string | string[]} */ value) => {
    const isCookie = /^set-cookie$/i.test(name) && String(value).includes('=s%3A');
    if (isCookie && isShared(res.getHeaders())) makePrivate(headersOf(res));
    if (!isCookie || !device?.isGuest) return setHeader.call(res, name, value);
    const { sessionName } = device;
    return setHeader.call(res, name, [value].flat().map((line) => (
      line.startsWith(`${sessionName}=s%3A`) ? line.replace(sessionName, guestNameOf) : line)));
  };
  try {
    return writeHead();
  } finally {
    res.setHeader = setHeader;
  }
}

/**
 * Sends the headers with the right session id.
 * @param {RequestState} state @param {unknown[]} args the arguments of `writeHead`
 * @param {() => unknown} writeHead express-session's `writeHead`, which sets the cookie
 */
function sendHeaders(state, args, writeHead) {
  const { core, exchange, ids, req, res } = state;
  if (!req.session || res.headersSent) return writeHead();
  const mayAdjust = mayNeedAdjusting(exchange, args);
  const isSaved = state.site.ending?.isSaved;
  const { id, user } = isSaved ? core : unsavedLogin(state);
  if (!isSaved) saveEarly(state, id, user);
  const { assigned, next } = ids;
  if (state.isPassive()) ids.assigned = { id: undefined };
  else if (id === core.id) chooseCookie(state);
  const shownId = ids.assigned ? ids.assigned.id : ids.cookieOverride ?? id;
  const send = mayAdjust ? () => adjustCookie(state, writeHead) : writeHead;
  try {
    return exchange.isUnmodified(shownId) ? writeHeadUnmodified(req.session, send) : send();
  } finally {
    ids.cookieOverride = undefined;
    ids.assigned = assigned;
    ids.next = isSaved && core.id ? undefined : next;
    recordSentId(state, id);
  }
}

/**
 * Whether the cookie may be a guest's, or be on a response that shared caches can keep.
 * @param {Exchange} exchange @param {unknown[]} args the arguments of `writeHead`
 */
function mayNeedAdjusting({ device, res }, args) {
  const addsHeaders = args.length > 1;
  return addsHeaders || device?.isGuest || res.getHeaderNames().some(isCacheHeader);
}

/**
 * Returns the id and the user that the session's next save will store.
 * @param {RequestState} state
 */
function unsavedLogin(state) {
  const { core } = state;
  const user = state.currentUser();
  // By the rule "a replaced id starts no session", this request gets a new id only by a login.
  if (core.isDeniedNewSession && !user) return { id: core.id, user };
  return { id: state.id, user };
}

/**
 * Saves a login, logout or new id when the headers go out, because a stream may stay open for a
 * long time.
 * @param {RequestState} state @param {string} id @param {string} user
 */
function saveEarly(state, id, user) {
  const { core, device } = state;
  if (user !== core.user || (core.id && id !== core.id)) {
    state.save({ isImplicit: true }).catch((error) => state.steps.reportLater(error));
  }
  // Switch from the guest cookie to the session cookie even if the login is still being saved.
  if (device?.isGuest && user) device.endGuest();
}

/**
 * Decides what express-session finds in `req.sessionID` when the session needs no new id.
 * @param {RequestState} state
 */
function chooseCookie({ core, ids }) {
  if (core.cookie !== core.id) {
    // The reply to a login or renewal was lost, so the browser gets both ids.
    ids.cookieOverride = core.cookie;
    ids.assigned = undefined;
  } else if (!core.id || core.isStale) {
    // Without an id, express-session sets no cookie. That upholds the rule "a late response keeps
    // the newer cookie".
    ids.assigned = { id: undefined };
  }
}

/** @param {RequestState} state @param {string} id */
function recordSentId({ ids, req, res }, id) {
  const header = String(res.getHeader(req.isBearer ? TOKEN_HEADER : 'set-cookie'));
  if (id && header.includes(id)) ids.sent = id;
}

/**
 * Takes the cookie back out of headers that `writeHead` has built, but that Node has yet to send.
 * @param {any} res @param {string} id
 */
function withdrawCookie(res, id) {
  if (!res?._header || res._headerSent !== false) return;
  const isOurs = (/** @type {string} */ line) => (
    /^(set-cookie|session-token):/i.test(line) && line.includes(id));
  res._header = res._header.split('\r\n').filter((/** @type {string} */ line) => !isOurs(line))
    .join('\r\n');
}

/**
 * Suppose that the application writes the headers, another request replaces the id, and this
 * request's save then notices that. The buffered cookie would overwrite the newer one.
 * @param {RequestState} state
 */
function withdrawCookieIfLate({ core, ids, res }) {
  const isLate = core.id ? core.isStale && core.id === ids.sent : core.isDeniedNewSession;
  if (isLate && ids.sent) withdrawCookie(res, ids.sent);
}

/**
 * Records that the session id was sent in a Socket.IO WebSocket handshake. The store can only tell
 * because express-session calls `touch` when it sets the cookie.
 * @param {Exchange} exchange
 */
function recordHandshakeCookie(exchange) {
  const { ids, req } = exchange;
  if (req.upgrade && ids.provisional && !req.socket?.bytesWritten) ids.sent = exchange.id;
}

module.exports = {
  mayNeedAdjusting, recordHandshakeCookie, sendHeaders, withdrawCookie, withdrawCookieIfLate,
};
