<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The states of a request's session. See docs/frameworks/store-rules.md. */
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
    /**
     * The replies to a login or renewal were lost, so the server may have moved the session to the unconfirmed id. That
     * id is not kept anywhere: the request and the browser go on with the old one.
     */
    case Unknown;
}
