<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

/** @internal Why a request asks for a new session id. IdChange::classify() decides it. */
enum IdChangeKind
{
    /** The user who owns the session has logged in, be it the same user as before or another. */
    case Login;
    /** Another guard's user has logged in, or the application has called reauth(). */
    case Reauth;
    /** The employee enters or leaves an impersonation, or logs in on the customer's pages without his password. */
    case Impersonation;
    /** The application has called regenerate(). */
    case Renewal;
    /** It has done so right after a login. The id stays, because a duplicate login may be about to join it. */
    case None;
}
