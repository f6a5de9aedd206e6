// express-session sets its cookie from `req.sessionID`, under a fixed name, and even on responses
// that shared caches may keep. This module makes it send the right cookie, or none.
'use strict';
const { TOKEN_HEADER } = require('../bearer');
const { guestNameOf } = require('../device');
const { headersOf, isCacheHeader, isShared, makePrivate } = require('../headers');

/** @import { Visit } from './visit' */

/**
 * Renames a guest's cookie, and makes its response private.
 * @param {Visit} visit @param {() => unknown} writeHead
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
 * @param {Visit} visit @param {boolean} addsHeaders whether `writeHead` was given further headers
 * @param {() => unknown} writeHead express-session's `writeHead`, which sets the cookie
 */
function sendHeaders(visit, addsHeaders, writeHead) {
  const { core, device, ids, req, res } = visit;
  if (!req.session || res.headersSent) return writeHead();
  const mayAdjust = addsHeaders || device?.isGuest || res.getHeaderNames().some(isCacheHeader);
  const isSaved = visit.site.ending?.isSaved;
  const user = isSaved ? core.user : visit.currentUser();
  const id = isSaved || (core.isJustReplaced && !user) ? core.id : visit.id;
  // Save a login, logout or new id now, because a stream may stay open for a long time.
  if (user !== core.user || (core.id && id !== core.id)) {
    visit.save(true).catch((error) => visit.steps.reportLater(error));
  }
  const { assigned, next } = ids;
  if (id === core.id && core.cookie !== id) {
    // The outcome of a login or renewal is unknown, so the browser gets both ids.
    ids.next = { id: core.cookie, user, reads: 0 };
    ids.assigned = undefined;
  } else if (id === core.id && (!id || core.isStale)) {
    ids.assigned = { id: undefined }; // Without an id, express-session sets no cookie.
  }
  // Switch from the guest cookie to the session cookie even if the login is still being saved.
  if (device?.isGuest && !isSaved && user) device.endGuest();
  try {
    return mayAdjust ? adjustCookie(visit, writeHead) : writeHead();
  } finally {
    ids.assigned = assigned;
    ids.next = isSaved && core.id ? undefined : next;
    const sent = String(res.getHeader(req.isBearer ? TOKEN_HEADER : 'set-cookie'));
    if (id && sent.includes(id)) ids.sent = id;
  }
}

/**
 * Takes the cookie back out of headers that `writeHead` has built, but that Node has yet to send.
 * @param {any} res @param {string} id
 */
function withdrawCookie(res, id) {
  if (!res._header || res._headerSent !== false) return;
  const isOurs = (/** @type {string} */ line) => (
    /^(set-cookie|session-token):/i.test(line) && line.includes(id));
  res._header = res._header.split('\r\n').filter((/** @type {string} */ line) => !isOurs(line))
    .join('\r\n');
}

/**
 * Ends the response, and keeps express-session from saving the session again.
 * @param {Visit} visit @param {boolean} hasSaved
 * @param {() => unknown} end express-session's `res.end`
 */
function sendEnd(visit, hasSaved, end) {
  const { core, ids, req, res, site } = visit;
  // A save after `writeHead` may have found that the browser has a newer id.
  const isLate = core.id ? core.isStale && core.id === ids.sent : core.isJustReplaced;
  if (isLate && ids.sent) withdrawCookie(res, ids.sent);
  // express-session's own save is needed only for an empty session under `saveUninitialized`.
  site.ending = { req, isSaved: hasSaved || !ids.draft };
  // Pin the session id, so that changes made after `res.end` cannot replace it.
  if (req.session && !ids.draft) ids.assigned ??= { id: core.id || visit.id };
  try {
    return end();
  } finally {
    site.ending = undefined;
  }
}

/**
 * Records that the session id was sent in a Socket.IO WebSocket handshake. The store can only tell
 * because express-session calls `touch` when it sets the cookie.
 * @param {Visit} visit
 */
function noteHandshakeCookie(visit) {
  const { ids, req } = visit;
  if (req.upgrade && ids.draft && !req.socket?.bytesWritten) ids.sent = visit.id;
}

module.exports = { noteHandshakeCookie, sendEnd, sendHeaders };
