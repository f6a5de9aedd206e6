/**
 * - `ended`: the session has ended.
 * - `reauth`: a password check has replaced the cookie. The browser should reconnect.
 * - `unavailable`: the server could not be reached. The user may still be logged in.
 */
export type CloseReason = 'ended' | 'reauth' | 'unavailable';

export interface WatchOptions {
  /** The milliseconds between checks of all watched sessions. Default: 10000. */
  checkEvery?: number;
  /** For how many milliseconds checks may fail before a socket closes. Default: 30000. */
  maxOutage?: number;
  /** Replaces the close codes of WebSockets, from 3000 to 4999. */
  closeCodes?: Partial<Record<CloseReason, number>>;
}

export interface Watch {
  /** Why the socket must close, or undefined while it may stay open. */
  readonly reason?: CloseReason;
  /** Restarts the session's idle timeout. Resolves to whether it succeeded, and never rejects. */
  touch(): Promise<boolean>;
  /** Stops watching. The socket stays open. */
  stop(): void;
}

/** A socket of Socket.IO, or a WebSocket of `ws`, Hono, Bun or Deno. */
export type Closable =
  | { conn: unknown; disconnect(close?: boolean): unknown }
  | { close(code?: number, reason?: string): void };

/** A Socket.IO server. */
export interface SocketIoServer {
  of(name: string): unknown;
}
