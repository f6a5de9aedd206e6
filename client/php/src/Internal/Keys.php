<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal What an Update must know about a framework's session keys. */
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

    /** @return array<mixed> the data that would name `$user`, if that is known without a session */
    public function login(string $user): array;
}
