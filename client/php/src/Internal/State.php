<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The states of a request's session. See tests/stores/contract. */
enum State
{
    /** The session is not stored yet. */
    case New;
    case Anonymous;
    case LoggedIn;
    /** Another request has renewed the id. */
    case Superseded;
    /** The session ended during the request, so writes are dropped. */
    case Ended;
    /** The reply to a login or renewal was lost, so the id may have been replaced. */
    case Unknown;
}
