<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal A comparison of a request's session with the server's, which shows what other requests have stored. */
final class ConcurrentChanges
{
    /**
     * @param array<string> $read the fields as the request knows them
     * @param array<string> $latest the fields on the server
     * @param array<true> $updated the fields that an update of all sessions has changed, as keys
     */
    public function __construct(
        public readonly string $user,
        public readonly array $read,
        public readonly array $latest,
        public readonly array $updated,
    ) {
    }
}
