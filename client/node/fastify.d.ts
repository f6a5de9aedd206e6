import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { AdapterOptions, Session, Sessions } from './core.js';

declare module 'fastify' {
  interface FastifyInstance {
    sessions: Sessions;
  }
  interface FastifyRequest {
    session: Session;
  }
  interface FastifyContextConfig {
    /** The route extends neither the session nor its cookie, unless it changes the session. */
    passive?: boolean;
  }
}

/** The plugin: `app.register(cloakroom, { client, namespace })`. */
declare function cloakroom(app: FastifyInstance, options: cloakroom.Options): Promise<void>;

declare namespace cloakroom {
  export type Options = AdapterOptions<FastifyRequest>;
  export { cloakroom, cloakroom as default };
}

export = cloakroom;
