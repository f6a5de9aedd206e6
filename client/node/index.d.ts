import type { IncomingMessage } from 'node:http';
import type { Request, RequestHandler } from 'express';
import { type SessionData, type SessionOptions, Store } from 'express-session';
import type { Client, Device, DeviceOptions, EndOptions, EndedLogin, Id, Label } from './core.js';
import type { Closable, CloseReason, SocketIoServer, Watch, WatchOptions } from './sockets.js';

export { CloakroomError } from './core.js';
export type {
  BindingOptions, Client, Device, EndOptions, EndedLogin, Id, Label, Login,
} from './core.js';
export type { CloseReason, Watch };

declare global {
  namespace Express {
    interface Request {
      /** Set if the session is bound to a device, but the request has no valid device cookie. */
      wrongDevice?: true;
      /** Set if the id travels in headers. No other site can make a browser send this request. */
      isBearer?: true;
    }
  }
}

export interface TakeOver {
  /** When the first worker switched to this store. Use the same constant in all workers. */
  since: Date | number;
  /** Keeps the old keys for workers that still use connect-redis. */
  keep?: boolean;
  /** The old connect-redis options. The defaults are this store's client, `sess:` and `JSON`. */
  client?: Client;
  prefix?: string;
  serializer?: {
    parse(text: string): SessionData | Promise<SessionData>;
    stringify(session: SessionData): string;
  };
}

/** A session key, or the path of a nested one: `['auth', 'employeeId']`. */
export type SessionKey = string | readonly string[];

/**
 * The session key that holds an employee's id while he impersonates the session's user. If the key
 * holds something else, `id` finds his id in its value. With `id`, the key may also be set after
 * Passport's login of the customer, so a login over another user's session waits for the save.
 */
export type ImpersonatorOption =
  SessionKey | { key: SessionKey; id(value: any): Id | null | undefined };

export interface StoreOptions extends WatchOptions, DeviceOptions {
  client: Client;
  namespace: string;
  /** Returns the logged-in user, if any. The default reads Passport's user. */
  user?: (session: Partial<SessionData>) => Id | null | undefined;
  impersonator?: ImpersonatorOption;
  /** Returns the label of a user who logs in. `req` is missing if a session is saved by its id. */
  label?(session: Partial<SessionData>, req: Request): Label | Promise<Label>;
  /** Returns metadata for the device list. Default: `agent` and `ip`. */
  meta?(req: Request): Record<string, string | undefined>;
  /**
   * How many milliseconds the old id stays valid after `regenerate`, for requests in flight.
   * Applies only to logged-in sessions. Default: 10000.
   */
  graceMs?: number;
  /** Receives warnings. Default: `console.warn`. */
  warn?: (message: string) => void;
  /** Migrates existing connect-redis sessions. */
  takeOver?: TakeOver;
}

/** Identifies a user, either by a logged-in request or by id. */
export type Who = IncomingMessage | Id;

export class CloakroomStore extends Store {
  constructor(options: StoreOptions);
  get(sid: string,
    callback?: (error: unknown, session?: SessionData | null) => void): Promise<SessionData | null>;
  set(sid: string, session: SessionData, callback?: (error?: unknown) => void): Promise<void>;
  touch(sid: string, session: SessionData, callback?: (error?: unknown) => void): Promise<void>;
  destroy(sid: string, callback?: (error?: unknown) => void): Promise<void>;
  length(callback?: (error: unknown, length?: number) => void): Promise<number>;
  clear(callback?: (error?: unknown) => void): Promise<void>;

  /**
   * Replaces `session({ store, ...options })`. Required for `bearer`, `bindToDevice` and
   * `recordAddresses`.
   */
  middleware(options: Omit<SessionOptions, 'store'>): RequestHandler;
  /** Atomically adds to an integer in the session, so that no concurrent increment is lost. */
  increment(req: IncomingMessage, key: string, by?: number): Promise<number>;
  /**
   * Keeps earlier revocations from refusing the request's login. Call it after another service has
   * reset the password, or just before you check one. The default is the running request.
   */
  beginLogin(req?: IncomingMessage): void;
  /**
   * Replaces the session id and restarts the absolute timeout. Call it after a password check or a
   * second factor. An anonymous session only gets a new id.
   */
  reauth(req: IncomingMessage): Promise<void>;
  /**
   * Marks a request as passive: it extends neither the session nor its cookie, unless it changes
   * the session. Use it as a route's middleware, or call it with the request.
   */
  passive(this: void, req: IncomingMessage, res?: unknown, next?: () => void): void;
  /** Resolves to the seconds until the session ends, or to null without one. Extends nothing. */
  endsIn(req: IncomingMessage): Promise<number | null>;
  /** Lists the user's sessions. The list is empty if nobody is logged in. */
  devices(who: Who): Promise<Device[]>;
  /** Logs out one device. Resolves to whether it was logged in. */
  endDevice(who: Who, handle: string, options?: EndOptions): Promise<boolean>;
  /** Logs out all other devices, and resolves to how many. The response has a new session id. */
  endOtherDevices(req: IncomingMessage, options?: EndOptions): Promise<number>;
  /** Logs the user out everywhere. Resolves to the number of ended sessions. */
  endAllDevices(who: Who, options?: EndOptions): Promise<number>;
  /** Sets and removes keys in all of the user's sessions. Resolves to the session count. */
  updateAllDevices(who: Who, set: Record<string, unknown>,
    remove?: readonly string[]): Promise<number>;
  /** Returns the reason why the cookie's session ended. Requires the `history` policy. */
  whyEnded(req: IncomingMessage): Promise<EndedLogin | null>;
  /** The user's ended logins, newest first. Needs the policy `history`. */
  endedDevices(who: Who): Promise<EndedLogin[]>;
  /** Watches the request's login, and calls `onEnd` once when its socket or stream must close. */
  watch(req: IncomingMessage, onEnd: (reason: CloseReason) => unknown): Promise<Watch>;
  /** Closes a socket when its login ends. A socket of `ws` needs its upgrade request. */
  closeWith(socket: Closable, req?: IncomingMessage): Promise<Watch>;
  /** Wraps the session middleware so that socket handshakes do not extend the session. */
  forSockets(middleware: (req: any, res: any, next: any) => unknown):
    (req: IncomingMessage, res: any, next: (error?: any) => void) => void;
  /** Keeps Socket.IO from extending sessions, and from replaying events to ended sessions. */
  guard(io: SocketIoServer): void;
}

export interface DropInOptions {
  client: Client;
  namespace: string;
  /** Returns a session's user, which enables the device methods and session limits. */
  user?: (session: any) => string | number | null | undefined;
  /** `impersonator` and `label` work as in CloakroomStore, and need `user`. */
  impersonator?: ImpersonatorOption;
  label?(session: any, req: any): Label | Promise<Label>;
  /** Returns metadata for the device list. Default: `agent` and `ip`. */
  meta?(req: any): Record<string, string | undefined>;
  /**
   * As in connect-redis: the TTL in seconds if the cookie has no `expires`, or a function that
   * returns the TTL of every session.
   */
  ttl?: number | ((session: SessionData) => number);
  disableTTL?: boolean;
  disableTouch?: boolean;
  serializer?: TakeOver['serializer'];
  /** The default for `takeOver.prefix`. If unused, it causes a warning, as `scanCount` does. */
  prefix?: string;
  scanCount?: number;
  /** Receives warnings. Default: `console.warn`. */
  warn?: (message: string) => void;
  /** Migrates existing connect-redis sessions. */
  takeOver?: TakeOver;
}

/** Identifies a user, either by a logged-in Express or Fastify request or by id. */
export type DropInWho = { headers: object } | Id;

/** A store for existing applications. The framework still controls ids, cookies and lifetimes. */
export class DropInStore extends Store {
  constructor(options: DropInOptions);
  get(sid: string, callback?: (error: any, session?: any) => void): Promise<any>;
  set(sid: string, session: any, callback?: (error?: any) => void): Promise<null>;
  /** The conditional save of @fastify/session. Fails with `ENOENT` if `generation` is outdated. */
  compareAndSet(sid: string, generation: string, session: any,
    callback?: (error?: any) => void): Promise<null>;
  touch(sid: string, session: any, callback?: (error?: any) => void): Promise<null>;
  destroy(sid: string, callback?: (error?: any) => void): Promise<null>;
  length(callback?: (error: any, length?: number) => void): Promise<number>;
  clear(callback?: (error?: any) => void): Promise<null>;

  /** These three work as in CloakroomStore. In Fastify, `passive` is a route's hook. */
  beginLogin(req?: { headers: object }): void;
  passive(this: void, req: { headers: object }, res?: unknown, next?: () => void): void;
  endsIn(req: { headers: object }): Promise<number | null>;
  /** The device methods work as in CloakroomStore, and need the option `user`. */
  devices(who: DropInWho): Promise<Device[]>;
  endDevice(who: DropInWho, handle: string, options?: EndOptions): Promise<boolean>;
  endOtherDevices(req: { headers: object }, options?: EndOptions): Promise<number>;
  endAllDevices(who: DropInWho, options?: EndOptions): Promise<number>;
  updateAllDevices(who: DropInWho, set: Record<string, unknown>,
    remove?: readonly string[]): Promise<number>;
  whyEnded(req: { headers: object }): Promise<EndedLogin | null>;
  endedDevices(who: DropInWho): Promise<EndedLogin[]>;
}

export class Ids {
  constructor(client: Client);
  next(sequence: string, options?: { above?: number }): Promise<number>;
  block(sequence: string, count: number): Promise<{ first: number; last: number }>;
  uuid(): Promise<string>;
  uuids(count: number): Promise<string[]>;
}

export type Fields = Record<string, string | number>;

export interface User {
  id: string;
  version: number;
  fields: Record<string, string>;
}

export interface FoundUser extends User {
  /** When the user was read, in Unix milliseconds on the server's clock. */
  at: number;
}

export class Users {
  constructor(client: Client, namespace: string);
  /** Creates a user. Fails with `EXISTS` or `TAKEN` if the id or a unique value is in use. */
  create(id: Id, fields: Fields): Promise<void>;
  get(id: Id, options?: { fields?: string[] }): Promise<FoundUser | null>;
  find(field: string, value: string, options?: { fields?: string[] }): Promise<FoundUser | null>;
  /**
   * Updates a user's fields; null deletes one. Resolves to the new version, or fails with `NOUSER`,
   * `TAKEN` or `VERCONFLICT`.
   */
  set(id: Id, fields: Record<string, string | number | null>,
    options?: { ifVersion?: number }): Promise<number>;
  /** Deletes a user and ends their sessions. Resolves to whether the user existed. */
  delete(id: Id): Promise<boolean>;
  count(): Promise<number>;
  /** Iterates over users. `match` maps fields to globs, of which at least one must match. */
  scan(options?: { count?: number; fields?: string[]; match?: Record<string, string> }):
    AsyncGenerator<User>;
  repair(id: Id): Promise<void>;
}

export type FriendState = 'none' | 'sent' | 'received' | 'friends';

export interface FriendPage {
  /** The cursor of the next page, or null after the last page. */
  cursor: string | null;
  friends: { id: string; since: Date }[];
}

export class Friends {
  constructor(client: Client, namespace: string);
  /** Adds a friendship or request. Resolves to the new state, or null if it is unchanged. */
  add(a: Id, b: Id,
    options?: { ask?: boolean; nx?: boolean; since?: Date | number }): Promise<FriendState | null>;
  /** Removes a friendship or request. Resolves to the previous state, or null if it was `none`. */
  remove(a: Id, b: Id): Promise<FriendState | null>;
  check(a: Id, others: Id[]): Promise<FriendState[]>;
  list(a: Id, options?: { state?: Exclude<FriendState, 'none'>; cursor?: string | null;
    count?: number }): Promise<FriendPage>;
  count(a: Id): Promise<{ friends: number; sent: number; received: number }>;
  /** Removes all friendships and friend requests of the user `a`. */
  clear(a: Id): Promise<void>;
  /** Iterates over the users who have friends or requests. A user may appear more than once. */
  scan(options?: { count?: number }): AsyncGenerator<string>;
  repair(a: Id, b: Id): Promise<void>;
}
