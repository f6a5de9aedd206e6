// Supports the features specific to Socket.IO: namespaces, long polling and connection state
// recovery.
'use strict';
const { nextTick } = require('../clock');
const { stopOnClose } = require('./watcher');

/** @import { CloseReason, Watch } from '../../sockets' */
/** @import { Session } from '../core/session' */
/** @import { Login, Watcher } from './watcher' */
/** @typedef {{sockets: Set<any>, watching: Promise<Watch>, user?: string, login?: Login}}
 * Connection */

/** @param {any} conn @param {any[]} sockets @param {CloseReason} reason */
function close(conn, sockets, reason) {
  for (const socket of sockets) socket.emit('session:close', reason);
  // A Socket.IO client reconnects if its transport closes, but not after `disconnect`.
  if (reason === 'ended') sockets[0]?.disconnect(/* close */ true);
  conn.close();
}

/** Delays the events to a client, until the caller sends or drops them. @param {any} client */
function delayEvents(client) {
  const { writeToEngine } = client;
  /** @type {unknown[][]} */
  const delayed = [];
  client.writeToEngine = (/** @type {unknown[]} */ ...args) => delayed.push(args);
  return {
    drop() {
      client.writeToEngine = writeToEngine;
    },
    send() {
      client.writeToEngine = writeToEngine;
      for (const args of delayed) writeToEngine.apply(client, args);
    },
  };
}

class SocketIo {
  #watcher;
  #forSockets;
  /** The servers, adapters and middlewares that are already guarded. @type {WeakSet<object>} */
  #guarded = new WeakSet();
  /**
   * One watch per connection, shared by its Socket.IO namespaces.
   * @type {WeakMap<object, Connection>}
   */
  #connections = new WeakMap();

  /** @param {Watcher} watcher
   * @param {(middleware: any) => any} [forSockets] wraps a middleware that may read the session */
  constructor(watcher, forSockets) {
    this.#watcher = watcher;
    this.#forSockets = forSockets;
  }

  /**
   * Keeps a Socket.IO server from extending sessions, and from recovering ended sessions.
   * @param {any} io
   */
  guard(io) {
    if (!io?._nsps) throw new TypeError('guard needs a server of Socket.IO 4');
    const middlewares = (this.#forSockets && io.engine?.middlewares) ?? [];
    middlewares.forEach((/** @type {any} */ middleware, /** @type {number} */ at) => {
      if (this.#guarded.has(middleware)) return;
      middlewares[at] = this.#forSockets?.(middleware);
      this.#guarded.add(middlewares[at]);
    });
    if (this.#guarded.has(io)) return;
    this.#guarded.add(io);
    for (const namespace of io._nsps.values()) this.#guardRecovery(namespace);
    io.on('new_namespace', (/** @type {any} */ namespace) => this.#guardRecovery(namespace));
  }

  /** @param {any} socket @param {Session | undefined} session */
  closeWith(socket, session) {
    const { conn, data, nsp } = socket;
    this.guard(nsp.server);
    // Guard recovery again, in case the application has replaced the Socket.IO adapter.
    this.#guardRecovery(nsp);
    // Verify the user, because Socket.IO's connection state recovery restores a socket's rooms and
    // data regardless of its cookie.
    if (socket.pid && session) {
      data.cloakroomUser ||= session.shownUser;
      if (data.cloakroomUser !== session.shownUser) {
        close(conn, [socket], session.awaitsCookie ? 'reauth' : 'ended');
      }
    }
    let connection = this.#connections.get(conn);
    if (!connection) connection = this.#watch(socket, session);
    const { sockets, watching } = connection;
    sockets.add(socket);
    socket.once('disconnect', () => sockets.delete(socket));
    // A client can join long after its handshake, so events wait until the session is confirmed.
    socket.use((/** @type {unknown} */ _, /** @type {() => void} */ next) => {
      watching.then((watch) => {
        if (!watch.reason) nextTick(next);
      });
    });
    return watching;
  }

  /** @param {any} socket @param {Session | undefined} session @returns {Connection} */
  #watch(socket, session) {
    const { conn } = socket;
    const sockets = new Set();
    const watching = this.#watcher.watch(session, (reason) => close(conn, [...sockets], reason),
      (login) => Object.assign(connection, { login }));
    const connection = { sockets, watching, user: session?.shownUser };
    this.#connections.set(conn, connection);
    const events = delayEvents(socket.client);
    watching.then(({ reason }) => {
      if (reason) {
        events.drop();
        close(conn, [...sockets], reason);
      } else {
        events.send();
      }
    });
    stopOnClose(watching, conn, conn.readyState === 'closed');
    return connection;
  }

  /** Socket.IO sends the missed events before any middleware or handler runs. @param {any} nsp */
  #guardRecovery({ adapter, sockets }) {
    if (this.#guarded.has(adapter)) return;
    this.#guarded.add(adapter);
    const { persistSession, restoreSession } = adapter;
    adapter.persistSession = (/** @type {any} */ state) => {
      const { user, login } = this.#connections.get(sockets.get(state.sid)?.conn) ?? {};
      if (!user) return persistSession.call(adapter, state);
      const cloakroomUser = state.data?.cloakroomUser || user;
      const cloakroomLogin = cloakroomUser === user ? login : undefined;
      return persistSession.call(adapter,
        { ...state, data: { ...state.data, cloakroomUser, cloakroomLogin } });
    };
    adapter.restoreSession = async (/** @type {unknown[]} */ ...args) => {
      const restore = async () => restoreSession.apply(adapter, args);
      const state = await restore();
      const { cloakroomUser, cloakroomLogin: login } = state?.data ?? {};
      if (!cloakroomUser) return state;
      if (!login) return null;
      const isLoggedIn = await this.#watcher.confirms(login);
      if (!isLoggedIn) return null;
      // Fetch the recovery state again, to include events sent during the session check. Fall back
      // to the first result, because some Socket.IO adapters return the state only once.
      const latest = await restore().catch(() => {});
      return latest ?? state;
    };
  }
}

module.exports = { SocketIo };
