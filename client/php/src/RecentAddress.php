<?php

declare(strict_types=1);

namespace Cloakroom;

/** An IP address from which a session was used. */
final class RecentAddress
{
    /** @param int $seen its last use, in unix milliseconds */
    public function __construct(public readonly string $address, public readonly int $seen)
    {
    }
}
