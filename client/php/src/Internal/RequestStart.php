<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal A request's start time. The server rejects a login if all of the user's sessions were revoked after it,
 * which is the rule "a revocation refuses earlier logins".
 */
final class RequestStart
{
    /** The maximum plausible request age when the store is first used. A greater age indicates a wall-clock jump. */
    private const MAX_LEAD_SECONDS = 30;
    private const MAX_REVOCATIONS = 1000;
    public const ADVICE = 'If the page logs in after another service has reset the password, call beginLogin() first';

    /** @var array{mixed, self}|null The last seen REQUEST_TIME_FLOAT, and the instance cached for it. */
    private static ?array $current = null;
    /** @var array<int|float> When this process logged each user out everywhere. The key '' means all users. */
    private static array $revocations = [];
    /** When this process last began a login. That only matters to the request that was running then. */
    private static int|float $loginBegan = 0;

    /** @param int|float $time the request's start, as returned by hrtime() */
    public function __construct(private readonly int|float $time)
    {
    }

    /**
     * Returns the start time of a CLI process, or null under a web server. A new handler keeps it to pass to current(),
     * because in the CLI, REQUEST_TIME_FLOAT is the process start until a worker changes it.
     */
    public static function ofProcess(): ?self
    {
        $start = self::current();
        return \PHP_SAPI === 'cli' || \PHP_SAPI === 'phpdbg' ? $start : null;
    }

    /** Returns the start of the current request, or null if it is unknown. */
    public static function current(?self $ofProcess = null): ?self
    {
        $began = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
        if (self::$current === null || self::$current[0] !== $began) {
            // PHP reports a request's start only as wall-clock time.
            $lead = \microtime(true) - (float) $began;
            $lead = $lead > 0 && $lead < self::MAX_LEAD_SECONDS ? $lead : 0;
            self::$current = [$began, new self(\hrtime(true) - $lead * 1e9)];
        }
        return $began === null || self::$current[1] === $ofProcess ? null : self::$current[1];
    }

    /** @param int|float $time from when the age of the request's logins counts, as returned by hrtime() */
    public static function beginLogin(int|float $time): void
    {
        self::$loginBegan = max(self::$loginBegan, $time);
    }

    /**
     * Records this process's own "log out everywhere", so that any handler in it can still log the user in afterwards,
     * as in a password reset.
     */
    public static function restartFor(string $user): void
    {
        if (count(self::$revocations) >= self::MAX_REVOCATIONS) {
            self::$revocations = ['' => hrtime(true)];
        }
        self::$revocations[$user] = hrtime(true);
    }

    /** Returns the age in milliseconds with which `$user` would log in now. */
    public function age(string $user): int
    {
        $began = max($this->time, self::$loginBegan, self::revokedAt($user));
        return max(0, (int) ((hrtime(true) - $began) / 1e6));
    }

    /**
     * Sends a command that logs `$user` in, with the request's age.
     *
     * @param list<string|int> $args
     * @param (\Closure(mixed): ?bool)|null $expected see Connection::call()
     * @param list<string> $firstOptions see Connection::callWithRetry()
     */
    public function send(
        Connection $connection,
        array $args,
        string $user,
        ?\Closure $expected = null,
        array $firstOptions = [],
    ): mixed {
        try {
            return $connection->callWithRetry($args, $expected, fn (): int => $this->age($user), $firstOptions);
        } catch (StoreException $e) {
            throw $e->is('REVOKED') ? (new StoreException("{$e->getMessage()}. " . self::ADVICE))->withStatus() : $e;
        }
    }

    private static function revokedAt(string $user): int|float
    {
        return self::$revocations[$user] ?? self::$revocations[''] ?? 0;
    }
}
