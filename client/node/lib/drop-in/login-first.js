// express-session sends the status before it saves, so a refused login would look like a success.
// This module saves a login first. Every other valid response is left to express-session.
'use strict';
const { callUser } = require('../core/users');
const { checkStatus, override, replaceWithError, seal } = require('../express/response');

const SAVES_FIRST = Symbol('saves a login before the response');

/** @param {any} session @param {(session: any) => unknown} findUser */
function userIn(session, findUser) {
  try {
    return session?.save ? String(callUser(findUser, session) ?? '') : '';
  } catch {
    return ''; // Saving the session will report the error.
  }
}

/**
 * Whether the store may answer express-session's `res.end` synchronously. The response then takes
 * one write instead of two. Without a length, it would also get other headers than with any store
 * that answers later.
 * @param {any} res
 */
const mayEndAtOnce = (res) => Boolean(res?.hasHeader?.('content-length'));

/** @param {() => void} callback */
const callAtOnce = (callback) => callback();

/**
 * Keeps express-session from saving what a route has changed after its `res.end`.
 * @param {any} session @param {any} res @param {() => void} end
 */
function endWithoutSave(session, res, end) {
  const restore = override(session, { save: mayEndAtOnce(res) ? callAtOnce : queueMicrotask });
  try {
    end();
  } finally {
    restore();
  }
}

/**
 * @param {any} req @param {(session: any) => unknown} findUser
 * @param {() => import('./request-state').RequestState} requestState
 */
function saveLoginFirst(req, findUser, requestState) {
  const { res } = req;
  if (!res?.end || res[SAVES_FIRST]) return;
  res[SAVES_FIRST] = true;
  const { end } = res;
  const first = { id: req.sessionID, user: userIn(req.session, findUser) };
  const hasUnsavedLogin = () => {
    const user = userIn(req.session, findUser);
    if (!user || (user === first.user && req.sessionID === first.id)) return false;
    return user !== requestState().sentUser;
  };
  /** @type {'open' | 'waiting' | 'saved'} */
  let phase = 'open';
  res.end = (/** @type {unknown[]} */ ...args) => {
    if (phase === 'waiting') return res;
    checkStatus(res);
    if (phase === 'saved' || res.headersSent || !hasUnsavedLogin()) return end.apply(res, args);
    const { next, session } = req;
    const unseal = seal(res);
    phase = 'waiting';
    session.save((/** @type {unknown} */ error) => {
      phase = 'saved';
      unseal();
      try {
        if (error) replaceWithError(res, error, next);
        else endWithoutSave(session, res, () => end.apply(res, args));
      } catch (thrown) {
        res.destroy(thrown);
      }
    });
    return res;
  };
}

module.exports = { mayEndAtOnce, saveLoginFirst, userIn };
