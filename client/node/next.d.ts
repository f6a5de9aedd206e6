import type { NextFetchEvent, NextRequest } from 'next/server';
import type { AdapterOptions, Client, Session, SessionData, Sessions } from './core.js';

/**
 * Creates the session functions for the App Router. Export them from one module, such as
 * `lib/session.ts`.
 */
declare function cloakroom(options: cloakroom.Options): cloakroom.Adapter;

declare namespace cloakroom {
  /** What the options `meta` and `passive` get. */
  export interface RequestInfo {
    headers: Headers;
    /** The path and the query. Outside the proxy, it is empty on a host without Node's server. */
    url: string;
  }

  export interface Options extends Omit<AdapterOptions<RequestInfo>, 'client' | 'skip'> {
    /** A client, or a factory that is called on first use, once per process and namespace. */
    client: Client | (() => Client);
  }

  /** A frozen copy of a session, without its id. */
  export interface Snapshot {
    readonly user: string | null;
    readonly impersonator: string | null;
    readonly data: Readonly<SessionData>;
    readonly wrongDevice: boolean;
  }

  /** A handler for `proxy.ts`. It returns nothing to pass the request on. */
  export type ProxyHandler = (
    request: NextRequest,
    event: NextFetchEvent,
  ) => Response | null | void | Promise<Response | null | void>;

  export interface Adapter {
    /** Reads the request's session. All calls of a render share one read. */
    getSession(): Promise<Snapshot>;
    /** Runs `action`, then stores its changes and sets the cookie, also after `redirect()`. */
    withSession<Result>(action: (session: Session) => Result | Promise<Result>): Promise<Result>;
    /**
     * For `proxy.ts`: extends the cookie, handles device binding requests, and runs your handler.
     */
    createProxy(
      handler?: ProxyHandler,
    ): (request: NextRequest, event: NextFetchEvent) => Promise<Response>;
    /** The methods that act on any user, such as `endAllDevices`. */
    sessions: Sessions;
  }

  export { cloakroom, cloakroom as default };
}

export = cloakroom;
