<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Keys;

/** @internal The keys of Laravel's session. */
final class SessionKeys implements Keys
{
    public function __construct(private readonly string $impersonatorKey)
    {
    }

    /** Returns the key for which an enum stands, as in Laravel 12.45 and later. Any other key stays as it is. */
    public static function nameOf(mixed $key): mixed
    {
        return $key instanceof \UnitEnum ? $key->value ?? $key->name : $key;
    }

    public function whyRefused(string|int $key): ?string
    {
        return match (true) {
            "$key" === $this->impersonatorKey, (bool) preg_match(Guards::KEY, "$key") => self::HOLDS_USER,
            str_contains("$key", '.') => 'a top-level key is stored whole, so set or remove all of it',
            default => null,
        };
    }

    public function field(string|int $key, array $data): string|int
    {
        return $key;
    }

    public function login(string $user): array
    {
        return [];
    }
}
