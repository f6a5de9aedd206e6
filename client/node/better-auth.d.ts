import type { Client } from './core.js';

/** The plugin: `betterAuth({ database, plugins: [cloakroom({ client, namespace })] })`. */
declare function cloakroom(options: cloakroom.Options): {
  id: 'cloakroom';
  /** Keeps earlier revocations from refusing a login of the running request. */
  beginLogin(): void;
};

declare namespace cloakroom {
  export interface Options {
    /** A client, or a factory that is called on first use, once per process and namespace. */
    client: Client | (() => Client);
    namespace: string;
  }
  export { cloakroom, cloakroom as default };
}

export = cloakroom;
