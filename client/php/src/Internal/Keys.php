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
     * Returns the name of the field that stores a session key. Throws if the keys are not stored as separate fields.
     *
     * @param array<mixed> $data the decoded fields of a user's session
     */
    public function field(string|int $key, array $data): string|int;

    /** @return array<mixed> sample session data in which `$user` is logged in, or [] if the structure is unknown */
    public function login(string $user): array;
}
