import type { Id } from './core.js';

/**
 * Starts this test worker's server, or claims one of `CLOAKROOM_TEST_URLS`, and returns its URL.
 * It is synchronous, so it can run before the application is imported. Later calls return the same
 * URL. The server ends with the worker.
 */
export function start(): string;

/** Empties the worker's server, including blocks and policies: `beforeEach(reset)`. */
export function reset(): Promise<void>;

/** Advances the clock of the worker's server. The application's clock is unaffected. */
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
