<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Describes a framework's session keys for updateAllDevices(). */
interface Keys
{
    public const HOLDS_USER = 'it holds the user of the session';

    /** Returns why an update may not change the key, or null if it may. */
    public function whyRefused(string|int $key): ?string;

    /**
     * The field that stores the key. Throws if the session is stored whole.
     *
     * @param array<mixed> $data the decoded fields of a user's session
     */
    public function field(string|int $key, array $data): string|int;

    /** @return array<mixed> sample session data in which `$user` is logged in, if their structure is known */
    public function login(string $user): array;
}
