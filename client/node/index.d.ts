import type { IncomingMessage } from 'node:http';
import type { Request, RequestHandler } from 'express';
import { type SessionData, type SessionOptions, Store } from 'express-session';
import type { Client, Device, DeviceOptions, EndedLogin, Id } from './core.js';
import type { Closable, CloseReason, SocketIoServer, Watch, WatchOptions } from './sockets.js';

export { CloakroomError } from './core.js';
export type { BindingOptions, Client, Device, EndedLogin, Id, Login } from './core.js';
export type { CloseReason, Watch };

declare global {
  namespace Express {
    interface Request {
      /** Set if the cookie's session is bound, and the request came without a valid device cookie. */
      wrongDevice?: true;
    }
  }
}

export interface TakeOver {
  /** When the first worker got this store. It must be the same in all workers, at each start. */
  since: Date | number;
  /** Leaves the keys to workers that still have connect-redis. */
  keep?: boolean;
  /** As given to connect-redis. The defaults are this store's client, `sess:` and `JSON`. */
  client?: Client;
  prefix?: string;
  serializer?: {
    parse(text: string): SessionData | Promise<SessionData>;
    stringify(session: SessionData): string;
  };
}

export interface StoreOptions extends WatchOptions, DeviceOptions {
  client: Client;
  namespace: string;
  /** Who is logged in, if anybody. The default finds the user of Passport. */
  user?: (session: Partial<SessionData>) => Id | null | undefined;
  /** What the list of devices shows. The default has `agent` and `ip`. */
  meta?(req: Request): Record<string, string | undefined>;
  /** How long a user's old id works after `regenerate`, for requests under way. Default: 10000. */
  graceMs?: number;
  /** The default is `console.warn`. */
  warn?: (message: string) => void;
  /** Takes over the sessions of connect-redis. */
  takeOver?: TakeOver;
}

/** A request, for the user who is logged in, or the id of any user. */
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

  /** As `session({ store, ...options })`. `bindToDevice` and `recordAddresses` need it. */
  middleware(options: Omit<SessionOptions, 'store'>): RequestHandler;
  /** Adds to an integer of the session, and loses nothing of what other requests add. */
  increment(req: IncomingMessage, key: string, by?: number): Promise<number>;
  /** After a password check of the user who is logged in: a new id, and a new absolute end. */
  reauth(req: IncomingMessage): Promise<void>;
  /** The user's sessions. An anonymous session has none. */
  devices(who: Who): Promise<Device[]>;
  /** Logs out one device. Tells whether it was logged in. */
  endDevice(who: Who, handle: string): Promise<boolean>;
  /** Logs out all other devices. Tells how many. */
  endOtherDevices(req: IncomingMessage): Promise<number>;
  /** Logs out everywhere. Tells how many sessions have ended. */
  endAllDevices(who: Who): Promise<number>;
  /** Sets and removes keys in all of the user's sessions. Tells in how many. */
  updateAllDevices(who: Who, set: Record<string, unknown>,
    remove?: readonly string[]): Promise<number>;
  /** How the login of the request's cookie has ended. Needs the policy `history`. */
  whyEnded(req: IncomingMessage): Promise<EndedLogin | null>;
  /** The user's ended logins, the newest first. Needs the policy `history`. */
  endedDevices(who: Who): Promise<EndedLogin[]>;
  /** Calls `onEnd` once when the request's stream must close. Only logins are watched. */
  watch(req: IncomingMessage, onEnd: (reason: CloseReason) => unknown): Promise<Watch>;
  /** Closes a socket when its login ends. A socket of `ws` needs its upgrade request. */
  closeWith(socket: Closable, req?: IncomingMessage): Promise<Watch>;
  /** Wraps the session middleware for handshakes, which then do not extend the session. */
  forSockets(middleware: (req: any, res: any, next: any) => unknown):
    (req: IncomingMessage, res: any, next: (error?: any) => void) => void;
  /** Keeps Socket.IO from extending sessions, and from recovering the events of ended ones. */
  guard(io: SocketIoServer): void;

  // The names of version 0.3.0.
  endOthers(req: IncomingMessage): Promise<number>;
  endAll(who: Who): Promise<number>;
  why(req: IncomingMessage): Promise<EndedLogin | null>;
  ended(who: Who): Promise<EndedLogin[]>;
}

export interface DropInOptions {
  client: Client;
  namespace: string;
  /** Labels a session with its user, for the calls for devices and for session limits. */
  user?: (session: any) => string | number | null | undefined;
  /** What the list of devices shows. The default has `agent` and `ip`. */
  meta?(req: any): Record<string, string | undefined>;
  /** As in connect-redis: the seconds for a cookie without `expires`, or a function for all. */
  ttl?: number | ((session: SessionData) => number);
  disableTTL?: boolean;
  disableTouch?: boolean;
  serializer?: TakeOver['serializer'];
  /** The default of `takeOver.prefix`. Otherwise it is ignored with a warning, like `scanCount`. */
  prefix?: string;
  scanCount?: number;
  /** The default is `console.warn`. */
  warn?: (message: string) => void;
  /** Takes over the sessions of connect-redis. */
  takeOver?: TakeOver;
}

/** A request of Express or Fastify, for the user of its session, or the id of any user. */
export type DropInWho = { headers: object } | Id;

/** A store for existing applications. Ids, cookies and lifetimes stay the framework's. */
export class DropInStore extends Store {
  constructor(options: DropInOptions);
  get(sid: string, callback?: (error: any, session?: any) => void): Promise<any>;
  set(sid: string, session: any, callback?: (error?: any) => void): Promise<null>;
  /** For @fastify/session. Fails with the code `ENOENT` unless the session has this generation. */
  compareAndSet(sid: string, generation: string, session: any,
    callback?: (error?: any) => void): Promise<null>;
  touch(sid: string, session: any, callback?: (error?: any) => void): Promise<null>;
  destroy(sid: string, callback?: (error?: any) => void): Promise<null>;
  length(callback?: (error: any, length?: number) => void): Promise<number>;
  clear(callback?: (error?: any) => void): Promise<null>;

  /** These six are as in CloakroomStore, and need the option `user`. */
  devices(who: DropInWho): Promise<Device[]>;
  endDevice(who: DropInWho, handle: string): Promise<boolean>;
  endOtherDevices(req: { headers: object }): Promise<number>;
  endAllDevices(who: DropInWho): Promise<number>;
  updateAllDevices(who: DropInWho, set: Record<string, unknown>,
    remove?: readonly string[]): Promise<number>;
  endedDevices(who: DropInWho): Promise<EndedLogin[]>;

  // The names of version 0.3.0.
  endOthers(req: { headers: object }): Promise<number>;
  endAll(who: DropInWho): Promise<number>;
  ended(who: DropInWho): Promise<EndedLogin[]>;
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
  /** The server's time of the read, in unix milliseconds. */
  at: number;
}

export class Users {
  constructor(client: Client, namespace: string);
  /** Fails with `EXISTS` or `TAKEN`. */
  create(id: Id, fields: Fields): Promise<void>;
  get(id: Id, options?: { fields?: string[] }): Promise<FoundUser | null>;
  find(field: string, value: string, options?: { fields?: string[] }): Promise<FoundUser | null>;
  /** Null deletes a field. Tells the new version, or fails with `NOUSER`, `TAKEN`, `VERCONFLICT`. */
  set(id: Id, fields: Record<string, string | number | null>,
    options?: { ifVersion?: number }): Promise<number>;
  /** Also ends the user's sessions. Tells whether there was such a user. */
  delete(id: Id): Promise<boolean>;
  count(): Promise<number>;
  /** `match` has a glob for each field, of which any must match. */
  scan(options?: { count?: number; fields?: string[]; match?: Record<string, string> }):
    AsyncGenerator<User>;
  repair(id: Id): Promise<void>;
}

export type FriendState = 'none' | 'sent' | 'received' | 'friends';

export interface FriendPage {
  /** For the next page. Null after the last. */
  cursor: string | null;
  friends: { id: string; since: Date }[];
}

export class Friends {
  constructor(client: Client, namespace: string);
  /** Tells the new state, or null if it is as before. */
  add(a: Id, b: Id,
    options?: { ask?: boolean; nx?: boolean; since?: Date | number }): Promise<FriendState | null>;
  /** Tells the state before, or null if that was `none`. */
  remove(a: Id, b: Id): Promise<FriendState | null>;
  check(a: Id, others: Id[]): Promise<FriendState[]>;
  list(a: Id, options?: { state?: Exclude<FriendState, 'none'>; cursor?: string | null;
    count?: number }): Promise<FriendPage>;
  count(a: Id): Promise<{ friends: number; sent: number; received: number }>;
  /** Removes all friendships and requests of `a`, however many. */
  clear(a: Id): Promise<void>;
  /** The users who have friends or requests. They can repeat. */
  scan(options?: { count?: number }): AsyncGenerator<string>;
  repair(a: Id, b: Id): Promise<void>;
}
