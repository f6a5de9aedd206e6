// express-session sends the status before it saves, so a refused login would look like a success.
// This module saves a login first. Every other response is left to express-session.
'use strict';
const { callUser } = require('../core/users');
const { override, replaceWithError, seal } = require('../express/response');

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
 * Keeps express-session from saving what a route has changed after its `res.end`.
 * @param {any} session @param {() => void} end
 */
function endWithoutSave(session, end) {
  const restore = override(session, { save: queueMicrotask });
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
    if (phase === 'saved' || res.headersSent || !hasUnsavedLogin()) return end.apply(res, args);
    const { next, session } = req;
    const unseal = seal(res);
    phase = 'waiting';
    session.save((/** @type {unknown} */ error) => {
      phase = 'saved';
      unseal();
      try {
        if (error) replaceWithError(res, error, next);
        else endWithoutSave(session, () => end.apply(res, args));
      } catch (thrown) {
        res.destroy(thrown);
      }
    });
    return res;
  };
}

module.exports = { saveLoginFirst, userIn };
