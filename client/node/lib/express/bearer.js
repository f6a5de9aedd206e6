// express-session knows only cookies. So for a bearer request, this module shows it the id as a
// signed cookie, and turns the cookie that it sets into a header.
'use strict';
const { createHmac } = require('node:crypto');
const { NO_ID, bearerIdOf, tokenHeaders } = require('../bearer');
const { guestNameOf } = require('../device');
const { addAtWriteHead } = require('../headers');
const { exchangeOf } = require('./request');

/**
 * Returns the result of `bearerIdOf` for an Express request.
 * @param {any} req @param {string} name the session cookie's name
 */
function presentedId({ headers }, name) {
  const names = String(headers.cookie ?? '').split(';').map((pair) => pair.split('=')[0].trim());
  const hasCookie = names.includes(name) || names.includes(guestNameOf(name));
  return bearerIdOf((header) => headers[header], hasCookie);
}

/**
 * Returns the cookie to show. A client without an id gets one too, which names no session.
 * Otherwise express-session would open the session of a cookie that the client has sent.
 * @param {string} presented @param {any} secrets the option `secret` of express-session
 */
function signedCookie(presented, secrets) {
  const id = presented || NO_ID;
  const signature = createHmac('sha256', [secrets].flat()[0]).update(id).digest('base64');
  return encodeURIComponent(`s:${id}.${signature.replace(/=+$/, '')}`);
}

/**
 * Replaces the session cookie of a response with the header. Call it before express-session runs.
 * @param {any} req @param {any} res @param {string} name @param {string} presented
 */
function sendAsHeader(req, res, name, presented) {
  addAtWriteHead(res, () => {
    const lines = [res.getHeader('set-cookie') ?? []].flat().map(String);
    const own = lines.filter((line) => line.startsWith(`${name}=`));
    if (own.length) res.setHeader('set-cookie', lines.filter((line) => !own.includes(line)));
    const id = /=s%3A([\w~-]+)\./.exec(own.join())?.[1];
    const core = exchangeOf(req)?.core;
    return tokenHeaders(id ?? (core?.hasEndedOwnSession && !core.id ? '' : undefined), presented);
  });
}

module.exports = { presentedId, sendAsHeader, signedCookie };
