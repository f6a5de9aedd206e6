// Closes the sockets of Socket.IO and ws when their watches say so. A client may ignore the close,
// so the application gets none of its later messages.
'use strict';

/** @import { CloseReason, Watch } from '../../sockets' */
/** @import { Watcher } from './watcher' */
/** @typedef {Parameters<Watcher['watch']>[0]} Session */

const CLOSE_CODES = { ended: 4401, reauth: 4409, unavailable: 4503 };
const CLOSE_HANDSHAKE_MS = 1000;

/**
 * The namespaces of a Socket.IO connection share its request, whose token may be outdated when the
 * client joins another one. So they share a watch, too.
 * @type {WeakMap<object, {sockets: Set<any>, watching: Promise<Watch>}>}
 */
const connections = new WeakMap();

/** @param {Promise<Watch>} watching @param {any} emitter @param {boolean} isClosed */
function stopOnClose(watching, emitter, isClosed) {
  const stop = () => watching.then((watch) => watch.stop());
  if (isClosed) stop();
  else emitter.once('close', stop);
  return watching;
}

/** @param {any} conn @param {any[]} sockets @param {CloseReason} reason */
function closeSocketIo(conn, sockets, reason) {
  for (const socket of sockets) socket.emit('session:close', reason);
  // After `disconnect` the client stays away. If only the transport closes, it reconnects.
  if (reason === 'ended') sockets[0]?.disconnect(true);
  conn.close();
}

/** @param {Watcher} watcher @param {any} socket @param {Session} session */
function watchSocketIo(watcher, socket, session) {
  const { conn, data } = socket;
  const known = connections.get(conn);
  const sockets = known?.sockets ?? new Set();
  const watching = known?.watching ?? stopOnClose(
    watcher.watch(session, (reason) => closeSocketIo(conn, [...sockets], reason)),
    conn, conn.readyState === 'closed');
  connections.set(conn, { sockets: sockets.add(socket), watching });
  socket.once('disconnect', () => sockets.delete(socket));
  // A client can join long after its handshake, so its events wait until the session is confirmed.
  socket.use((/** @type {unknown} */ _, /** @type {() => void} */ next) => {
    watching.then((watch) => watch.reason || process.nextTick(next));
  });
  // Connection state recovery restores a socket's rooms and data, whatever cookie it brings.
  if (socket.pid && session) {
    data.cloakroomUser ||= session.user;
    if (data.cloakroomUser !== session.user) closeSocketIo(conn, [socket], 'ended');
  }
  return watching;
}

/** @param {any} socket @param {CloseReason} reason */
function closeWebSocket(socket, reason) {
  const { emit } = socket;
  socket.emit = (/** @type {any[]} */ ...args) => args[0] !== 'message' && emit.apply(socket, args);
  socket.close(CLOSE_CODES[reason], reason);
  setTimeout(() => socket.terminate(), CLOSE_HANDSHAKE_MS).unref();
}

/** @param {Watcher} watcher @param {any} socket @param {Session} session */
function closeWith(watcher, socket, session) {
  if (socket?.conn) return watchSocketIo(watcher, socket, session);
  if (!socket?.terminate) throw new TypeError('closeWith needs a socket of Socket.IO or ws');
  const watching = watcher.watch(session, (reason) => closeWebSocket(socket, reason));
  return stopOnClose(watching, socket, socket.readyState === socket.CLOSED);
}

module.exports = { closeWith, stopOnClose };
