import type { Closable, CloseReason, SocketIoServer, Watch, WatchOptions } from './sockets.js';

export type { CloseReason, Watch };

/** A client of node-redis (4 or later) or of ioredis. */
export interface Client {
  sendCommand(...args: never[]): unknown;
}

/** A refusal by the server or the store. Connection errors have other classes. */
export class CloakroomError extends Error {
  constructor(message: string, options?: { cause?: unknown });
  /** The first word: `SESSLIMIT`, `BLOCKED`, `REVOKED`, `NOSESSION`, `NOCOOKIE`, `TAKEN`, ... */
  code: string;
  /** With `VERCONFLICT`: the present version. */
  version?: number;
  /** With `TAKEN`: the unique field, and the id of the user who has the value. */
  field?: string;
  holder?: string;
}

/** A user's id. A number stands for its digits. */
export type Id = string | number;

export interface Login {
  handle: string;
  agent?: string;
  ip?: string;
  meta: Record<string, string>;
  created: Date;
  seen: Date;
  /** Whether the browser has bound the session to its key. */
  bound: boolean;
  /** With `recordAddresses`: where it was last used, the newest first. */
  addresses: { address: string; seen: Date }[];
}

export interface Device extends Login {
  /** Whether this is the session of the request. */
  current: boolean;
  /** When it ends if nobody uses it. */
  deadline: Date;
}

export interface EndedLogin extends Login {
  user: string;
  reason: 'logout' | 'revoked' | 'blocked' | 'cap' | 'reuse' | 'idle' | 'absolute';
  /** With `revoked` and `blocked`: the server's account that did it. */
  by: string;
  ended: Date;
}

/** What the list of devices shows. Empty values are left out. */
export type Meta = Record<string, string | null | undefined>;

/** JSON values. Declare your keys in `declare module 'cloakroom-session/core'`. */
export interface SessionData {
  [key: string]: any;
}

/** A cookie to set. After a logout, `value` is empty and `maxAge` is 0, which deletes it. */
export interface Cookie {
  value: string;
  /** Seconds. Undefined if the cookie lasts until the browser closes. */
  maxAge: number | undefined;
}

export interface BindingOptions {
  /** Admits requests without a valid device cookie. The server still counts and audits them. */
  reportOnly?: boolean;
  /** The seconds that a device cookie lasts. Default: 600. */
  maxAge?: number;
  /** Where the store answers proofs, below its mount path. Default: `/.cloakroom/device`. */
  path?: string;
  /** The device cookie's name. Default: that of the session cookie, plus `.device`. */
  cookie?: string;
  /** Other hosts whose requests may cause a refresh, such as `*.example.com`. Default: `['*']`. */
  allowedRefreshInitiators?: readonly string[];
}

export interface DeviceOptions {
  /** Binds logins to a key in the browser, so that a copy of the cookies soon stops working. */
  bindToDevice?: boolean | BindingOptions;
  /** Passes the `ip` of `meta` with each read, for `addresses` in the list of devices. */
  recordAddresses?: boolean;
}

export interface SessionsOptions extends WatchOptions, Pick<DeviceOptions, 'recordAddresses'> {
  client: Client;
  namespace: string;
  /**
   * Seconds that an unused session and its cookie last. Without it, the namespace's policy decides
   * for the session, and the cookie lasts 14 days, or with null until the browser closes.
   */
  maxAge?: number | null;
  /** Finds the user in the data, so that changing them is a login or logout. */
  user?: (data: SessionData) => Id | null | undefined;
  /** How long a user's old id works after `renew`, for requests under way. Default: 10000. */
  graceMs?: number;
  /** The default is `console.warn`. */
  warn?: (message: string) => void;
}

export interface OpenOptions {
  /** Stored whenever the session gets an id. */
  meta?: Meta | (() => Meta);
  /** For a handshake: it does not extend the session, counts as no reuse, and sets no cookie. */
  socket?: boolean;
  /** For the `sessions` of an adapter with `bindToDevice`. Without it, a bound session is refused. */
  deviceCookie?: string | null;
  /** If it returns false, calls that need a new cookie fail with `NOCOOKIE`. */
  canSetCookie?: () => boolean;
  /** Receives each new cookie at once, even from a call that fails. */
  onCookie?: (cookie: Cookie) => void;
}

/** The sessions of one namespace. Create it once for each process. */
export class Sessions {
  constructor(options: SessionsOptions);
  /** Loads the session of a cookie. A missing or unknown value gives an empty session. */
  open(cookieValue?: string | null, options?: OpenOptions): Promise<Session>;
  devices(user: Id): Promise<Device[]>;
  /** Logs out one device. Resolves to whether it was logged in. */
  endDevice(user: Id, handle: string): Promise<boolean>;
  /** Logs the user out everywhere. Resolves to the number of ended sessions. */
  endAllDevices(user: Id): Promise<number>;
  /** Sets and removes keys in all of the user's sessions. Resolves to their number. */
  updateAllDevices(user: Id, set: Partial<SessionData>, remove?: readonly string[]): Promise<number>;
  /** The user's ended logins, the newest first. Needs the policy `history`. */
  endedDevices(user: Id): Promise<EndedLogin[]>;
  /** Calls `onEnd` once when a stream of this login must close. Only logins are watched. */
  watch(session: Session, onEnd: (reason: CloseReason) => unknown): Promise<Watch>;
  /** Closes a socket when the session's login ends. */
  closeWith(socket: Closable, session: Session): Promise<Watch>;
  /** Keeps Socket.IO from recovering the events of ended sessions. */
  guard(io: SocketIoServer): void;

  // The names of version 0.3.0.
  endAll(user: Id): Promise<number>;
  ended(user: Id): Promise<EndedLogin[]>;
}

type Callback = (error?: any) => void;

/**
 * One request's session. Calls run in order. A failed write resets `data` to what is stored. Keys of
 * `data` that are no member's name are also properties of the session.
 */
export interface Session extends SessionData {
  /** The secret in the cookie. Null until the session is stored. */
  readonly id: string | null;
  /** As `id`, but a new session gets one, and is stored even if it is empty. */
  readonly sessionId: string;
  /** Null if anonymous. An assignment is a login or logout, which the next write stores. */
  get user(): string | null;
  set user(user: Id | null | undefined);
  data: SessionData;
  /** Whether the cookie's session is bound, and the request came without a valid device cookie. */
  readonly wrongDevice: boolean;
  /** Whether `commit` has anything to store, wait for or return. */
  readonly needsCommit: boolean;
  /**
   * Stores the changed keys, or fails with `NOSESSION` if the session has ended.
   * Resolves to the cookie if that has changed since the last successful commit.
   * Pass `extendCookie: false` for a response that shared caches may keep.
   */
  commit(options?: { extendCookie?: boolean }): Promise<Cookie | undefined>;
  /** Logs in under a new id, and ends all earlier ids. Clears `data` if it is another user's. */
  login(user: Id, options?: { maxAge?: number | null; meta?: Meta }): Promise<void>;
  /** Like `login` for the present user, but fails with `NOSESSION` if the session has ended. */
  reauth(): Promise<void>;
  /** Replaces the id. A user's old id works for `graceMs`, without this request's changes. */
  renew(): Promise<void>;
  /** Ends the session. With `keepData`, it continues anonymously. */
  logout(options?: { keepData?: boolean }): Promise<void>;
  /** Adds to an integer in `data` atomically. Resolves to the new value. */
  increment(key: string, by?: number): Promise<number>;
  /** The user's sessions. An anonymous session has none. */
  devices(): Promise<Device[]>;
  /** Logs out one of the user's devices. Resolves to whether it was logged in. */
  endDevice(handle: string): Promise<boolean>;
  /** Logs out the user's other devices. Resolves to their number. */
  endOtherDevices(): Promise<number>;
  /** Logs out everywhere, including here. Resolves to the number of ended sessions. */
  endAllDevices(): Promise<number>;
  /** Sets and removes keys in all of the user's sessions, and in `data`. Resolves to their number. */
  updateAllDevices(set: Partial<SessionData>, remove?: readonly string[]): Promise<number>;
  /** How the login of the request's cookie has ended. Needs the policy `history`. */
  whyEnded(): Promise<EndedLogin | null>;
  /** The user's ended logins, the newest first. Needs the policy `history`. */
  endedDevices(): Promise<EndedLogin[]>;

  // As in @fastify/session.
  get(key: string): any;
  set(key: string, value: unknown): void;
  isModified(): boolean;
  touch(): void;
  save(callback?: Callback): Promise<void>;
  reload(callback?: Callback): Promise<void>;
  destroy(callback?: Callback): Promise<void>;
  /** Continues with a new id and only these keys. Without `user` among them, it is a logout. */
  regenerate(keys?: string[], callback?: Callback): Promise<void>;
  regenerate(callback: Callback): Promise<void>;

  // The names of version 0.3.0.
  endOthers(): Promise<number>;
  endAll(): Promise<number>;
  why(): Promise<EndedLogin | null>;
  ended(): Promise<EndedLogin[]>;
}

export interface CookieOptions {
  /** Default: `sid`. */
  name?: string;
  /** Default: `/`. */
  path?: string;
  domain?: string;
  /** Default: true. */
  httpOnly?: boolean;
  /** Default: `lax`. */
  sameSite?: 'lax' | 'strict' | 'none' | 'Lax' | 'Strict' | 'None';
  /** Default: whether the request came over HTTPS, directly or through a proxy. */
  secure?: boolean;
  /** For a site that other sites embed. It implies `secure`. */
  partitioned?: boolean;
}

/** The options of the adapters for Fastify, Hono and Fetch. */
export interface AdapterOptions<Request> extends SessionsOptions, DeviceOptions {
  cookie?: CookieOptions;
  /** The default has `agent` and `ip`. */
  meta?(request: Request): Meta;
  /** Requests that need no store. Their session is empty, and fails with `SKIPPED` if it is used. */
  skip?(request: Request): unknown;
}
