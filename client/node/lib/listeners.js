// Adds listeners to emitters that belong to the application, such as responses and sockets.
'use strict';

/**
 * Listens for `close` once, and raises the emitter's limit of listeners by one meanwhile. Node
 * warns of a leak at the eleventh listener, and a proxy's response can have ten of its own.
 * @param {import('node:events').EventEmitter} emitter @param {() => void} listener
 * @returns {() => void} removes the listener
 */
function onClose(emitter, listener) {
  const raiseLimit = (/** @type {number} */ by) => {
    const limit = emitter.getMaxListeners?.(); // 0 means no limit.
    if (limit) emitter.setMaxListeners(Math.max(limit + by, 1));
  };
  let isListening = true;
  const stop = () => {
    if (!isListening) return;
    isListening = false;
    emitter.off?.('close', closed);
    raiseLimit(-1);
  };
  const closed = () => {
    stop();
    listener();
  };
  raiseLimit(1);
  emitter.once('close', closed);
  return stop;
}

module.exports = { onClose };
