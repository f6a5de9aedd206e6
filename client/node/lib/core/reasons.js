// The texts that tell an operator why a session has ended. The history shows them as `detail`.
'use strict';
const { shortened } = require('./meta');

const Reason = Object.freeze({
  DEVICE: 'device logged out',
  OTHER_DEVICES: 'other devices logged out',
  EVERYWHERE: 'logged out everywhere',
  PASSWORD: 'password changed',
  SOCKET: 'logged out on a socket',
  NEW_ID: 'session id replaced',
  NEW_LOGIN: 'replaced by a login',
  FALSE_IMPERSONATOR: 'the impersonator does not own the session',
  IMPERSONATOR_GONE: "the impersonator's session has ended",
});

/**
 * Returns the reason that the application has passed to a device call, if any.
 * @param {import('../../core').EndOptions | string} [options]
 */
function reasonIn(options) {
  const reason = typeof options === 'string' ? options : options?.reason;
  if (reason === undefined || reason === null) return undefined;
  if (typeof reason !== 'string') throw new TypeError('the reason must be a string');
  return shortened(reason) || undefined;
}

/** Explains a logout that has made room for a new session. @param {string} ended its user
 * @param {string} next the user of the new session */
const replacementReason = (ended, next) => (ended === next ? Reason.NEW_ID : Reason.NEW_LOGIN);

module.exports = { Reason, reasonIn, replacementReason };
