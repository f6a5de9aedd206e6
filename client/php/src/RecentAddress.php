<?php

declare(strict_types=1);

namespace Cloakroom;

/** An IP address from which a session was used. */
final class RecentAddress
{
    /** @param int $seen when the address was last used, in Unix milliseconds */
    public function __construct(public readonly string $address, public readonly int $seen)
    {
    }
}
