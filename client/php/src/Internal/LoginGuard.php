<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Whether a request may store a login, given that its data may stem from a login that has ended. */
enum LoginGuard
{
    /** No end of the request's login is known. The server must be asked before a login is stored. */
    case AskServer;
    /** Another request has ended the login. Storing a user now could undo that logout. */
    case Refuse;
    /** The request has ended its login by itself, or the user has authenticated again. */
    case Allow;
}
