// Decides which failed commands are sent again, and for how long.
'use strict';
const { isSafeToResend } = require('./clients');
const { monotonicNow, sleep } = require('./clock');
const { currentScope } = require('./core/scope');
const { isTimeout, markOf } = require('./faults');
const { CloakroomError, hasCode, sender } = require('./link');

// The steps of a save or login that have the same effect when they are repeated after a lost reply.
const IDEMPOTENT = /^SESSION\.(PUT|SET|ROTATE|DESTROY|SAVE|UPDATE|SECRET)$/;
const RETRY_FOR_MS = 3000;
const RETRY_PAUSE_MS = 20;

/**
 * Whether a command may have taken effect although it has failed: the connection broke or timed out
 * before the reply, or the server itself cannot tell.
 * @param {unknown} error
 */
const isLostReply = (error) => (
  error instanceof CloakroomError ? error.code === 'UNCERTAIN' : !markOf(error));

/** @param {string} name @param {unknown} error @param {boolean} servesWrite */
function mayRetry(name, error, servesWrite) {
  if (!isLostReply(error)) return markOf(error) === 'unsent' || hasCode(error, 'TRYAGAIN');
  if (error instanceof TypeError) return false;
  // After a timeout, a read has waited for as long as the application allows. A write goes on,
  // because its request must learn whether it has taken effect.
  return IDEMPOTENT.test(name) || (isSafeToResend(name) && (servesWrite || !isTimeout(error)));
}

/**
 * Runs a command, and repeats it where that is safe, for up to RETRY_FOR_MS after its first
 * failure. When a request has used that time up, its next commands get one attempt each, so that
 * their waits do not add up.
 * @template T
 * @param {string} name the command's full name
 * @param {(failure?: unknown) => Promise<T>} attempt gets the error of the previous attempt
 * @param {boolean} [servesWrite] whether this read is a step of a write, and is repeated like one
 */
async function withRetries(name, attempt, servesWrite = false) {
  let failure, giveUpAt;
  for (;;) {
    try {
      return await attempt(failure);
    } catch (error) {
      if (!mayRetry(name, error, servesWrite)) throw error;
      failure = error;
    }
    const [now, scope] = [monotonicNow(), currentScope()];
    const hasJustGivenUp = now - (scope?.gaveUpAt ?? -Infinity) < RETRY_FOR_MS;
    giveUpAt ??= hasJustGivenUp ? now : now + RETRY_FOR_MS;
    if (now >= giveUpAt) {
      if (scope && !hasJustGivenUp) scope.gaveUpAt = now;
      throw failure;
    }
    await sleep(RETRY_PAUSE_MS);
  }
}

/** Like `sender`, with retries. @param {any} client @returns {import('./link').Send} */
function retryingSender(client) {
  const send = sender(client);
  return (key, args) => withRetries(String(args[0]), () => send(key, args));
}

module.exports = { isLostReply, retryingSender, withRetries };
