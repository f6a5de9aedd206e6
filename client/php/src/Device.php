<?php

declare(strict_types=1);

namespace Cloakroom;

/** A running session of a user. Times are unix milliseconds. */
final class Device
{
    /** @param array<string, string> $meta `agent` and `ip` */
    public function __construct(
        public readonly string $handle,
        public readonly bool $current,
        public readonly int $created,
        public readonly int $seen,
        public readonly int $deadline,
        public readonly array $meta,
    ) {
    }
}
