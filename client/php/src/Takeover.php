<?php

declare(strict_types=1);

namespace Cloakroom;

/** Options for migrating sessions from plain keys: where the old keys are, and whether to keep them. */
final class Takeover
{
    /**
     * @param int $since when the switch began, in unix milliseconds; the same in all workers
     * @param bool $keep leave the old keys for workers that still have the old store
     * @param string $prefix all that stands before the id in an old key
     * @param \Redis|\Predis\Client|\Closure|null $redis the connection to the old keys, if it is another one
     */
    public function __construct(
        public readonly int $since,
        public readonly bool $keep = false,
        public readonly string $prefix = 'PHPREDIS_SESSION:',
        public readonly \Redis|\Predis\Client|\Closure|null $redis = null,
    ) {
        if ($since < 10 ** 12) {
            throw new \InvalidArgumentException('The time of the switch must be in unix milliseconds');
        }
    }
}
