import type { Id } from './core.js';

/**
 * Starts this test worker's server, or claims one of `CLOAKROOM_TEST_URLS`, and returns its URL.
 * It is synchronous, so it can run before the application is imported. Later calls return the same
 * URL. The server ends with the worker.
 */
export function start(): string;

/** Empties the worker's server, including blocks and policies: `beforeEach(reset)`. */
export function reset(): Promise<void>;

/**
 * Advances the clock of the worker's server, and makes cookies that much closer to their extension.
 * The application's clock is unaffected.
 */
export function advance(milliseconds: number): Promise<void>;

export interface LoginOptions {
  /** More data for the session. With Better Auth, its additional fields. */
  data?: Record<string, unknown>;
  /** The cookie's name, for the core (default `sid`) and @fastify/session (`sessionId`). */
  name?: string;
  /** For express-session and @fastify/session: properties of the request that logs in. */
  request?: Record<string, unknown>;
}

/**
 * Logs a user in on a new device, and resolves to the value for the header `Cookie`.
 * @param app an application of Express, Fastify or Hono or its session middleware, the Fetch
 *   wrapper, the core's `Sessions`, or an instance of Better Auth
 * @param user the user's id, or the session data that name the user, such as `{ userId: 7 }`.
 *   express-session and @fastify/session need the data.
 */
export function login(
  app: object, user: Id | Record<string, unknown>, options?: LoginOptions): Promise<string>;

export interface NextBrowserOptions {
  /** The cookies that the browser begins with, such as the result of `login`. */
  cookie?: string;
  /** Headers for all its requests, such as `user-agent`. */
  headers?: RequestInit['headers'];
}

export interface RouteInit extends RequestInit {
  /** The values of the route's dynamic segments. */
  params?: Record<string, string | string[]>;
}

/**
 * Calls the code of a Next.js application in a request, without a build. It keeps the cookies
 * between calls, also of a call that throws, and ignores their paths and domains. A call resolves
 * when the tasks of `after()` are done. `unstable_cache` and `'use cache'` cache nothing.
 */
export class NextBrowser {
  constructor(options?: NextBrowserOptions);
  /** The header `Cookie` of the next request. `advance` makes cookies expire. */
  readonly cookie: string;
  /** The headers of the last response. */
  readonly headers: Headers;
  /** Calls a server action. After `redirect()` it rejects with the error `NEXT_REDIRECT`. */
  action<Args extends unknown[], Result>(
    action: (...args: Args) => Result, ...args: Args): Promise<Awaited<Result>>;
  /** Calls a route handler or the proxy. `redirect()` and `notFound()` become responses. */
  route(
    handler: (request: any, context: any) => unknown, path?: string, init?: RouteInit,
  ): Promise<Response>;
  /** Calls a Server Component, which cannot set cookies. Its children are not rendered. */
  render<Props, Result>(
    component: (props: Props) => Result, props?: Props): Promise<Awaited<Result>>;
}
