import type { Closable, CloseReason, SocketIoServer, Watch, WatchOptions } from './sockets.js';

export type { CloseReason, Watch };

/** A client of node-redis (4 or later) or of ioredis. */
export interface Client {
  sendCommand(...args: never[]): unknown;
}

/** An error reported by the server or the store. Connection errors have other classes. */
export class CloakroomError extends Error {
  constructor(message: string, options?: { cause?: unknown });
  /**
   * The error code, such as `SESSLIMIT`, `BLOCKED`, `REVOKED`, `NOSESSION`, `NOLOGIN` or `NOCOOKIE`.
   */
  code: string;
  /** 403 for a refused login. Frameworks use it as the status of their error page. */
  status?: number;
  statusCode?: number;
  /** The current version, for a `VERCONFLICT` error. */
  version?: number;
  /** For a `TAKEN` error: the unique field, and the id of the user who holds the value. */
  field?: string;
  holder?: string;
}

/** A user id. A number is converted to a decimal string. */
export type Id = string | number;

/** A text by which operators find a user, such as her email. It is cut to 200 bytes. */
export type Label = string | null | undefined;

export interface EndOptions {
  /** Why the sessions end, for the history and the audit log. It is cut to 200 bytes. */
  reason?: string;
}

export interface Login {
  handle: string;
  /** Such as `Chrome on macOS`. It derives from the client's User-Agent, so escape it in HTML. */
  name: string;
  agent?: string;
  ip?: string;
  meta: Record<string, string>;
  created: Date;
  seen: Date;
  /** Whether the session is bound to a private key held by the browser. */
  bound: boolean;
  /** The session's recent client addresses, newest first. Needs `recordAddresses`. */
  addresses: { address: string; seen: Date }[];
  /** The user whom the session's owner impersonates, if any. */
  actingAs: string | null;
}

export interface Device extends Login {
  /** Whether this device is the one that sent the current request. */
  current: boolean;
  /** When the session expires if it stays idle. */
  deadline: Date;
}

export interface EndedLogin extends Login {
  user: string;
  reason: 'logout' | 'revoked' | 'blocked' | 'cap' | 'reuse' | 'idle' | 'absolute';
  /** The ACL account that ended the session, if the reason is `revoked` or `blocked`. */
  by: string;
  /** The reason that a revocation or the store has given, such as `password changed`. */
  detail: string | null;
  ended: Date;
}

/** Metadata shown in the device list. Empty values are omitted. */
export type Meta = Record<string, string | null | undefined>;

/** Session data, as JSON values. Declare your keys in `declare module 'cloakroom-session/core'`. */
export interface SessionData {
  [key: string]: any;
}

/** A cookie to set. After a logout, `value` is empty and `maxAge` is 0, which deletes it. */
export interface Cookie {
  value: string;
  /** The cookie's lifetime in seconds, or undefined if it lasts until the browser closes. */
  maxAge: number | undefined;
}

export interface BindingOptions {
  /** Admits requests without a valid device cookie. The server still counts and audits them. */
  reportOnly?: boolean;
  /** The device cookie's lifetime in seconds. Default: 600. */
  maxAge?: number;
  /** The endpoint for device proofs, below the mount path. Default: `/.cloakroom/device`. */
  path?: string;
  /** The device cookie's name. Default: that of the session cookie, plus `.device`. */
  cookie?: string;
  /** Other hosts whose requests may cause a refresh, such as `*.example.com`. Default: `['*']`. */
  allowedRefreshInitiators?: readonly string[];
}

export interface DeviceOptions {
  /** Binds logins to a key in the browser, so that a copy of the cookies soon stops working. */
  bindToDevice?: boolean | BindingOptions;
  /** Records `meta.ip` on each read, so that the device list shows recent `addresses`. */
  recordAddresses?: boolean;
  /**
   * Lets clients other than browsers send the id as `Authorization: Bearer`, and get a new one in
   * the header `Session-Token`.
   */
  bearer?: boolean;
}

export interface SessionsOptions extends WatchOptions, Omit<DeviceOptions, 'bindToDevice'> {
  client: Client;
  namespace: string;
  /**
   * The idle timeout of the session and its cookie, in seconds. Default: 14 days. With null, the
   * cookie lasts until the browser closes, and the namespace's policy sets the session's timeout.
   */
  maxAge?: number | null;
  /**
   * A random text that all workers share. It replaces the server's secret, with which a login form
   * that is sent twice logs in one device.
   */
  secret?: string;
  /** Extracts the user from the session data, so that a data change can log in or out. */
  user?: (data: SessionData) => Id | null | undefined;
  /** Returns the label of a user who logs in, unless `login` is given one. */
  label?(data: SessionData, user: string): Label | Promise<Label>;
  /**
   * How many milliseconds the old id stays valid after `renew`, for requests in flight. Applies
   * only to logged-in sessions. Default: 10000.
   */
  graceMs?: number;
  /** Receives warnings. Default: `console.warn`. */
  warn?: (message: string) => void;
}

export interface OpenOptions {
  /** Device metadata, which is stored whenever the session gets a new id. */
  meta?: Meta | (() => Meta);
  /**
   * Set this for a socket handshake. Opening the session then does not extend it or set a cookie,
   * and a replaced id does not count as token reuse.
   */
  socket?: boolean;
  /** Set this for a poll. It then extends neither session nor cookie, unless it makes a change. */
  passive?: boolean;
  /**
   * The request's device cookie. If an adapter has `bindToDevice` set, a device-bound session
   * cannot be opened without this cookie.
   */
  deviceCookie?: string | null;
  /**
   * Identifies the request's form, so that a login can be sent twice. Only the path of `url`
   * counts, and `action` tells apart forms that share it.
   */
  form?: { method: string; url: string; action?: string };
  /**
   * Finds a request header by its lowercase name, for the option `bearer`. A bearer request
   * ignores the cookie's value, which must be null or undefined if there is no cookie. The headers
   * also tell a page from a background request, so that a page can start a session after a double
   * click on the login form.
   */
  header?: (name: string) => string | null | undefined;
  /** Whether a cookie can still be set. If not, calls that need one fail with `NOCOOKIE`. */
  canSetCookie?: () => boolean;
  /** Called as soon as there is a new cookie to set, even if the operation then fails. */
  onCookie?: (cookie: Cookie) => void;
}

/** The sessions of one namespace. Create it once for each process. */
export class Sessions {
  constructor(options: SessionsOptions);
  /** Loads the session of a cookie. A missing or unknown value gives an empty session. */
  open(cookieValue?: string | null, options?: OpenOptions): Promise<Session>;
  /** Does the same as `Session.beginLogin`, for the running request. */
  beginLogin(): void;
  devices(user: Id): Promise<Device[]>;
  /** Logs out one device. Resolves to whether it was logged in. */
  endDevice(user: Id, handle: string, options?: EndOptions): Promise<boolean>;
  /** Logs the user out everywhere. Resolves to the number of ended sessions. */
  endAllDevices(user: Id, options?: EndOptions): Promise<number>;
  /** Sets and removes keys in all of the user's sessions. Resolves to the session count. */
  updateAllDevices(user: Id, set: Partial<SessionData>, remove?: readonly string[]): Promise<number>;
  /** The user's ended logins, newest first. Needs the policy `history`. */
  endedDevices(user: Id): Promise<EndedLogin[]>;
  /** Watches a logged-in session, and calls `onEnd` once when its socket or stream must close. */
  watch(session: Session, onEnd: (reason: CloseReason) => unknown): Promise<Watch>;
  /** Closes a socket when the session's login ends. */
  closeWith(socket: Closable, session: Session): Promise<Watch>;
  /** Keeps Socket.IO's connection state recovery from replaying events to ended sessions. */
  guard(io: SocketIoServer): void;
}

type Callback = (error?: any) => void;

/**
 * One request's session. Calls run in order. A failed write resets `data` to what is stored. The
 * keys of `data` are also properties of the session, unless they clash with a member.
 */
export interface Session extends SessionData {
  /** The secret in the cookie. Null until the session is stored. */
  readonly id: string | null;
  /**
   * The session id. Reading it assigns one to a new session, which is then stored even if empty.
   */
  readonly sessionId: string;
  /** The user id, or null if anonymous. Assigning it logs in or out at the next write. */
  get user(): string | null;
  set user(user: Id | null | undefined);
  /** The session's owner while he impersonates `user`, and otherwise null. */
  readonly impersonator: string | null;
  data: SessionData;
  /** Whether the session is bound to a device, but the request has no valid device cookie. */
  readonly wrongDevice: boolean;
  /** Whether the id travels in headers. No other site can make a browser send this request. */
  readonly isBearer: boolean;
  /** The headers to set in place of a cookie after a bearer request. The adapters set them. */
  readonly bearerHeaders: Record<string, string>;
  /** Whether `commit` is needed, because of unsaved changes, pending calls or a new cookie. */
  readonly needsCommit: boolean;
  /**
   * Stores the changed keys, or fails with `NOSESSION` if the session has ended.
   * Resolves to the cookie if that has changed since the last successful commit.
   * Pass `extendCookie: false` for a response that shared caches may keep.
   */
  commit(options?: { extendCookie?: boolean }): Promise<Cookie | undefined>;
  /**
   * Keeps earlier revocations from refusing this request's login. Call it after another service has
   * reset the password, or just before you check one.
   */
  beginLogin(): void;
  /** Logs in under a new id, and ends all earlier ids. Clears `data` if it is another user's. */
  login(user: Id, options?: { maxAge?: number | null; meta?: Meta; label?: Label }): Promise<void>;
  /**
   * Lets the logged-in user act as another, under a new id and with the same data. The session
   * stays his device. Fails with `NOSESSION` if his login has ended.
   */
  impersonate(user: Id): Promise<void>;
  /** Returns to the impersonator, under a new id. Does nothing if there is none. */
  stopImpersonating(): Promise<void>;
  /** Resolves to the seconds until the session ends, or to null without one. Extends nothing. */
  endsIn(): Promise<number | null>;
  /** Logs the current user in again. Fails with `NOSESSION` if the login has ended. */
  reauth(): Promise<void>;
  /**
   * Replaces the session id. In a logged-in session, the old id stays valid for `graceMs`, but
   * requests that use it do not see this request's changes.
   */
  renew(): Promise<void>;
  /** Logs the user out. With `keepData`, the data remain in an anonymous session. */
  logout(options?: { keepData?: boolean }): Promise<void>;
  /** Adds to an integer in `data` atomically. Resolves to the new value. */
  increment(key: string, by?: number): Promise<number>;
  /** Lists the user's sessions. The list is empty if nobody is logged in. */
  devices(): Promise<Device[]>;
  /** Logs out one of the user's devices. Resolves to whether it was logged in. */
  endDevice(handle: string, options?: EndOptions): Promise<boolean>;
  /** Logs out the user's other devices, and resolves to how many. The id changes at the commit. */
  endOtherDevices(options?: EndOptions): Promise<number>;
  /** Logs the user out on all devices, including this one. Resolves to the session count. */
  endAllDevices(options?: EndOptions): Promise<number>;
  /**
   * Sets and removes keys in `data` and all of the user's sessions. Resolves to the session count.
   */
  updateAllDevices(set: Partial<SessionData>, remove?: readonly string[]): Promise<number>;
  /** Returns the reason why the cookie's session ended. Requires the `history` policy. */
  whyEnded(): Promise<EndedLogin | null>;
  /** The user's ended logins, newest first. Needs the policy `history`. */
  endedDevices(): Promise<EndedLogin[]>;

  // Methods for compatibility with @fastify/session.
  get(key: string): any;
  set(key: string, value: unknown): void;
  isModified(): boolean;
  touch(): void;
  save(callback?: Callback): Promise<void>;
  reload(callback?: Callback): Promise<void>;
  destroy(callback?: Callback): Promise<void>;
  /** Replaces the session id and keeps only `keys`. Logs out unless they include `user`. */
  regenerate(keys?: string[], callback?: Callback): Promise<void>;
  regenerate(callback: Callback): Promise<void>;
}

export interface CookieOptions {
  /** The cookie's name. Default: `sid`. */
  name?: string;
  /** The cookie's path. Default: `/`. */
  path?: string;
  domain?: string;
  /** Hides the cookie from scripts. Default: true. */
  httpOnly?: boolean;
  /** The SameSite attribute. Default: `lax`. */
  sameSite?: 'lax' | 'strict' | 'none' | 'Lax' | 'Strict' | 'None';
  /** The Secure attribute. By default it is set for HTTPS requests, also behind a proxy. */
  secure?: boolean;
  /** Sets the Partitioned attribute, for sites that are embedded in others. Implies `secure`. */
  partitioned?: boolean;
}

/** The options of the adapters for Fastify, Hono and Fetch. */
export interface AdapterOptions<Request> extends SessionsOptions, DeviceOptions {
  cookie?: CookieOptions;
  /** Returns metadata for the device list. Default: `agent` and `ip`. */
  meta?(request: Request): Meta;
  /**
   * Selects requests that bypass the store. Their session is empty, and its calls fail with
   * `SKIPPED`.
   */
  skip?(request: Request): unknown;
  /** Selects requests that extend neither the session nor its cookie, unless they change it. */
  passive?(request: Request): unknown;
}
