import type { Context, MiddlewareHandler } from 'hono';
import type { AdapterOptions, Session, Sessions } from './core.js';

declare module 'hono' {
  interface ContextVariableMap {
    session: Session;
    sessions: Sessions;
  }
}

/** The middleware: `app.use(cloakroom({ client, namespace }))`. */
declare function cloakroom(options: cloakroom.Options): MiddlewareHandler;

declare namespace cloakroom {
  export type Options = AdapterOptions<Context>;
  export { cloakroom, cloakroom as default };
}

export = cloakroom;
