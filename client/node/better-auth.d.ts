import type { Client, Label } from './core.js';

/** The plugin: `betterAuth({ database, plugins: [cloakroom({ client, namespace })] })`. */
declare function cloakroom(options: cloakroom.Options): {
  id: 'cloakroom';
  /** Keeps earlier revocations from refusing a login of the running request. */
  beginLogin(): void;
  /**
   * Resolves to the seconds until a session ends, or to null if it has. It does not extend it.
   * @param session the `session` in the result of `getSession`
   */
  endsIn(session?: { token: string; expiresAt: Date | string } | null): Promise<number | null>;
  /** Runs calls of Better Auth that end sessions, and gives the history this reason for them. */
  withReason<Result>(reason: string, calls: () => Result): Result;
};

declare namespace cloakroom {
  export interface Options {
    /** A client, or a factory that is called on first use, once per process and namespace. */
    client: Client | (() => Client);
    namespace: string;
    /** Returns a text by which operators find the user of a login: `(user) => user.email`. */
    label?(user: Record<string, any>): Label | Promise<Label>;
  }
  export { cloakroom, cloakroom as default };
}

export = cloakroom;
