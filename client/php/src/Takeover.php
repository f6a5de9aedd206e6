<?php

declare(strict_types=1);

namespace Cloakroom;

/** Options for migrating sessions from the plain Redis keys of a previous store (the "old keys"). */
final class Takeover
{
    /**
     * @param int $since when the migration began, in Unix milliseconds; must be the same in all workers
     * @param bool $keep whether to keep the old keys for workers that still use the old store
     * @param string $prefix the full key prefix that precedes the session id in the old keys
     * @param \Redis|\Predis\Client|\Closure|null $redis the client for the old keys, if they need a separate one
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
        // A revocation before that time would miss the sessions that have not migrated.
        if ($since > ceil(microtime(true) * 1000)) {
            throw new \InvalidArgumentException("The migration's since must not be in the future: $since");
        }
    }
}
