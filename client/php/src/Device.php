<?php

declare(strict_types=1);

namespace Cloakroom;

/** One of a user's active sessions. Times are in Unix milliseconds. */
final class Device implements \JsonSerializable
{
    use Internal\DeviceJson;

    /** The user whom the session's user impersonates, if any. */
    public readonly ?string $actingAs;

    /**
     * @param string $handle names the session for endDevice(). It stays when the id changes, and is safe to show,
     *     because it logs nobody in.
     * @param array<string, string> $meta the device metadata, such as `agent` and `ip`
     * @param bool $bound whether the session is bound to a key in the device
     * @param list<RecentAddress> $addresses the recent client addresses, newest first
     * @param string $name such as "Chrome on macOS". The client can choose it, so escape it in HTML.
     */
    public function __construct(
        public readonly string $handle,
        public readonly bool $current,
        public readonly int $created,
        public readonly int $seen,
        public readonly int $deadline,
        public readonly array $meta,
        public readonly bool $bound = false,
        public readonly array $addresses = [],
        public readonly string $name = '',
    ) {
        $this->actingAs = ($meta['acting_as'] ?? '') === '' ? null : $meta['acting_as'];
    }
}
