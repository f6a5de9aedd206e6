// Closes sockets when their sessions end. A client may ignore the close frame, so any messages that
// it sends afterwards are dropped.
'use strict';
const { clearInterval, setInterval, setTimeout } = require('../clock');
const { SocketIo } = require('./socket-io');
const { Watcher, stopOnClose } = require('./watcher');

/** @import { CloseReason, WatchOptions } from '../../sockets' */
/** @import { Session } from '../core/session' */
/** @import { Options } from '../core/sessions' */

const CLOSE_CODES = { ended: 4401, reauth: 4409, unavailable: 4503 };
// graphql-ws clients treat the close code 4409 as fatal, but reconnect after 4403.
const GRAPHQL_CLOSE_CODES = { ...CLOSE_CODES, reauth: 4403 };
const CLOSE_HANDSHAKE_MS = 1000;
const POLL_STATE_MS = 10000;
const CLOSING = 2; // The WebSocket `readyState` during the closing handshake.

class Sockets {
  #closeCodes;

  /** @param {Pick<Options, 'client' | 'namespace' | 'warn'> & WatchOptions} options
   * @param {ConstructorParameters<typeof SocketIo>[1]} [forSockets] */
  constructor(options, forSockets) {
    this.#closeCodes = options.closeCodes ?? {};
    for (const [reason, code] of Object.entries(this.#closeCodes)) {
      if (reason in CLOSE_CODES && Number.isInteger(code) && code >= 3000 && code < 5000) continue;
      throw new RangeError(`closeCodes.${reason} is no close reason, or is not 3000 to 4999`);
    }
    this.watcher = new Watcher(options);
    this.socketIo = new SocketIo(this.watcher, forSockets);
  }

  /** @param {any} socket @param {Session | undefined} session */
  closeWith(socket, session) {
    if (socket?.conn) return this.socketIo.closeWith(socket, session);
    if (typeof socket?.close !== 'function') {
      throw new TypeError('closeWith needs a socket of Socket.IO or ws, or another WebSocket');
    }
    const codes = socket.protocol === 'graphql-transport-ws' ? GRAPHQL_CLOSE_CODES : CLOSE_CODES;
    const raw = socket.raw ?? socket; // Hono wraps the runtime's socket.
    const close = (/** @type {CloseReason} */ reason) => (
      closeWebSocket(raw, this.#closeCodes[reason] ?? codes[reason], reason));
    const watching = this.watcher.watch(session, close).then((watch) => {
      // Close now, before the application can use another close code.
      if (watch.reason) close(watch.reason);
      return watch;
    });
    if (raw.once) return stopOnClose(watching, raw, raw.readyState > CLOSING);
    // Bun's sockets have no events.
    const timer = setInterval(async () => {
      const isClosing = raw.readyState >= CLOSING;
      if (!isClosing) return;
      const watch = await watching;
      clearInterval(timer);
      watch.stop();
    }, POLL_STATE_MS).unref();
    return watching;
  }
}

/** @param {any} socket @param {number} code @param {CloseReason} reason */
function closeWebSocket(socket, code, reason) {
  const { emit } = socket;
  if (emit) {
    socket.emit = (/** @type {any[]} */ ...args) => {
      if (args[0] === 'message') return false;
      return emit.apply(socket, args);
    };
  }
  socket.close(code, reason);
  if (socket.terminate) setTimeout(() => socket.terminate(), CLOSE_HANDSHAKE_MS).unref();
}

module.exports = { Sockets };
