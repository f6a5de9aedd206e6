import type { AdapterOptions, Session, Sessions } from './core.js';

/** Creates the session wrapper for Fetch handlers. Call it once per process. */
declare function cloakroom(options: cloakroom.Options): cloakroom.WithSession;

declare namespace cloakroom {
  export type Options = AdapterOptions<Request>;
  /**
   * Opens the session of the request's cookie, runs the handler, stores the changes, and adds the
   * cookie to the response. `ip` is the client's address, for the list of devices. `passive`
   * marks this request, as the option of that name would.
   */
  export type Wrapper = (
    request: Request,
    handler: (session: Session) => Response | Promise<Response>,
    client?: { ip?: string; passive?: boolean },
  ) => Promise<Response>;
  export type WithSession = Wrapper & { sessions: Sessions };
  export { cloakroom, cloakroom as default };
}

export = cloakroom;
