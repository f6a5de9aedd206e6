<?php

declare(strict_types=1);

namespace Cloakroom;

/** One of a user's ended sessions. Times are in Unix milliseconds. */
final class Ended implements \JsonSerializable
{
    use Internal\DeviceJson;

    /**
     * @param string $reason `logout`, `revoked`, `blocked`, `cap`, `reuse`, `idle` or `absolute`
     * @param string $by the ACL account that revoked the session or blocked its user, or an empty string
     * @param array<string, string> $meta the device metadata, such as `agent` and `ip`
     * @param bool $bound whether the session was bound to a key in the device
     * @param list<RecentAddress> $addresses the recent client addresses, newest first
     * @param string|null $detail the reason that the application, the store or an operator has given
     * @param string $name as in Device
     */
    public function __construct(
        public readonly string $user,
        public readonly string $handle,
        public readonly string $reason,
        public readonly string $by,
        public readonly int $created,
        public readonly int $seen,
        public readonly int $ended,
        public readonly array $meta,
        public readonly bool $bound = false,
        public readonly array $addresses = [],
        public readonly ?string $detail = null,
        public readonly string $name = '',
    ) {
    }
}
