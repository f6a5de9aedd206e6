import type { Client } from './core.js';

/** The plugin: `betterAuth({ database, plugins: [cloakroom({ client, namespace })] })`. */
declare function cloakroom(options: cloakroom.Options): { id: 'cloakroom' };

declare namespace cloakroom {
  export interface Options {
    /** A function is called at the first use, and once for each process and namespace. */
    client: Client | (() => Client);
    namespace: string;
  }
  export { cloakroom, cloakroom as default };
}

export = cloakroom;
