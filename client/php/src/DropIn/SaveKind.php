<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

/** @internal What a save means for the stored session. Saves::classifySave() decides it. */
enum SaveKind
{
    /** The read has found no session, and the data has no user. */
    case Create;
    /** The session keeps its user, or stays anonymous. Only the changed keys are sent. */
    case Merge;
    /** An anonymous or new session gets a user. */
    case Login;
    /** The session's user is removed, or replaced by another. The data is replaced, so that no key of hers stays. */
    case EndLogin;
    /** The request has not read this id, so it cannot tell what has changed. */
    case Replace;
}
