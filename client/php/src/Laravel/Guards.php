<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\ImpersonatorKey;
use Illuminate\Contracts\Auth\Authenticatable;

/**
 * @internal Finds the users of Laravel's guards in a session's data.
 *
 * lab404's laravel-impersonate can log the employee out of one guard, and the customer in at another. It notes both
 * guards in the session. The session then stays the employee's if his guard owns it, and is anonymous if hers does.
 */
final class Guards
{
    /** Matches the session key of a guard's user, and captures the guard. */
    public const KEY = '/^login_(.+)_[0-9a-f]{40}$/D';

    /** The session key that holds the employee during an impersonation. */
    public readonly ImpersonatorKey $impersonatorKey;

    /** @param string $owner the guard whose user owns the session */
    public function __construct(public readonly string $owner, mixed $impersonatorKey)
    {
        $this->impersonatorKey = ImpersonatorKey::of(
            $impersonatorKey ?? config('laravel-impersonate.session_key') ?? 'impersonated_by',
            static fn (mixed $key): mixed => is_string($key = SessionKeys::nameOf($key)) ? explode('.', $key) : null,
        );
    }

    /** @param array<mixed> $data */
    public function user(array $data): mixed
    {
        $user = self::userOf($this->owner, $data);
        [$from, $to] = $this->crossing($data) ?? [null, null];
        if ($to === $this->owner) {
            return null;
        }
        $isAway = $user === null && $from === $this->owner && self::userOf($to, $data) !== null;
        return $isAway ? $this->impersonatorKey->employeeIn($data) : $user;
    }

    /**
     * Returns the customer of an impersonation across guards.
     *
     * @param array<mixed> $data
     */
    public function customer(array $data): ?string
    {
        $guards = $this->crossing($data);
        $isEntered = $guards !== null && self::userOf($guards[0], $data) === null;
        $customer = $isEntered && in_array($this->owner, $guards, true) ? self::userOf($guards[1], $data) : null;
        return $customer === null ? null : "$customer";
    }

    /**
     * Whether a key is that of the employee's guard, from which he is logged out while he impersonates at another.
     *
     * @param array<mixed> $data
     */
    public function isVacated(string $key, array $data): bool
    {
        return preg_replace(self::KEY, '$1', $key) === ($this->crossing($data)[0] ?? null);
    }

    /**
     * Whether the customer is another kind of user than those who own sessions, so that her id means somebody else.
     *
     * @param array<mixed> $data
     */
    public function hasForeignCustomer(array $data): bool
    {
        $to = $this->crossing($data)[1] ?? $this->owner;
        return config("auth.guards.$to.provider") !== config("auth.guards.$this->owner.provider");
    }

    /** Returns the user with this id, as the guard that owns sessions would load her. */
    public function find(string $id): ?Authenticatable
    {
        return auth()->createUserProvider(config("auth.guards.$this->owner.provider"))?->retrieveById($id);
    }

    /**
     * @param array<mixed> $data
     * @return array{string, string}|null the guards of the employee and of the customer, if they differ
     */
    private function crossing(array $data): ?array
    {
        if (!$this->impersonatorKey->isIn($data)) {
            return null;
        }
        $from = $data[config('laravel-impersonate.session_guard') ?? 'impersonator_guard'] ?? null;
        $to = $data[config('laravel-impersonate.session_guard_using') ?? 'impersonator_guard_using'] ?? null;
        if ($to === null && $from !== null) {
            // The plugin has used the default guard, which middleware can change for one request.
            $isAtOwner = self::userOf($this->owner, $data) !== null;
            $others = preg_filter(self::KEY, '$1', array_keys($data));
            $to = $isAtOwner ? $this->owner : reset($others);
        }
        return is_string($from) && is_string($to) && $from !== $to ? [$from, $to] : null;
    }

    /** @param array<mixed> $data */
    public static function userOf(string $guard, array $data): mixed
    {
        $keys = preg_grep('/^login_' . preg_quote($guard, '/') . '_[0-9a-f]{40}$/', array_keys($data));
        $id = $keys ? $data[reset($keys)] : null;
        // A guard stores the user's id, which may be an object such as a UUID.
        return $id instanceof \Stringable ? "$id" : $id;
    }
}
