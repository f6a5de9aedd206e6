<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\StoreException;

/**
 * @internal The per-session lock that `redis.session.locking_enabled` turns on.
 *
 * Warnings about a busy or expired lock use phpredis's text and error levels, because applications match on them.
 */
final class Lock
{
    private readonly string $key;
    private readonly string $owner;
    private readonly int $seconds;
    /** Whether this request may be holding the lock. */
    private bool $isOwned = false;
    private bool $isReadOnly = false;

    public function __construct(private readonly Records $records, #[\SensitiveParameter] public readonly string $id)
    {
        $this->key = "cloakroom:lock:$records->namespace:" . hash('sha256', "lock:$id");
        $this->owner = bin2hex(random_bytes(16));
        $seconds = (int) Settings::get('lock_expire') ?: (int) ini_get('max_execution_time');
        // Always give the lock an expiry, so that a killed worker cannot hold it forever.
        $this->seconds = $seconds > 0 ? $seconds : Records::lifetime();
    }

    /** Waits for the lock. Returns whether the session may be read. */
    public function acquire(): bool
    {
        try {
            $this->waitForLock();
        } catch (StoreException $e) {
            // Continue without the lock, because a logout must work even when the server's memory or disk is full.
            $e->throwUnless('NOPERM', 'OOM', StoreException::DISK_FULL);
            $rights = ". The account needs +set +delifeq ~cloakroom:lock:{$this->records->namespace}:*";
            $reason = rtrim($e->getMessage(), '.') . ($e->is('NOPERM') ? $rights : '');
            error_log("Cloakroom: redis.session.locking_enabled is ignored: $reason");
            return true;
        }
        $this->isReadOnly = !$this->isOwned;
        if ($this->isOwned) {
            return true;
        }
        $setting = Settings::get('lock_failure_readonly');
        if ($setting === false && self::isPhpRedis5()) {
            trigger_error('Cloakroom: Acquire of session lock was not successful', E_USER_NOTICE);
            return true;
        }
        $mayRead = (int) $setting !== 0;
        $result = $mayRead ? ', session will be read only' : '';
        trigger_error("Cloakroom: Failed to acquire session lock$result", E_USER_WARNING);
        return $mayRead;
    }

    public function allowsWrite(): bool
    {
        if ($this->isOwned && (int) Settings::get('lock_expire')) {
            $hasExpired = $this->hasExpired();
            if ($hasExpired) {
                $this->isReadOnly = true;
                trigger_error('Cloakroom: Session lock expired', E_USER_WARNING);
            }
        }
        return !$this->isReadOnly;
    }

    /** Releases the lock. Errors are only logged: the session is already saved, or another error is being thrown. */
    public function release(): void
    {
        if (!$this->isOwned) {
            return;
        }
        try {
            $this->delete();
        } catch (StoreException $e) {
            error_log("Cloakroom: a session stays locked for up to $this->seconds s: {$e->getMessage()}");
        }
        $this->isOwned = false;
    }

    /** Tries to take the lock as often as phpredis would. A negative `lock_retries` never runs out. */
    private function waitForLock(): void
    {
        $retries = (int) Settings::get('lock_retries') ?: (self::isPhpRedis5() ? 10 : 100);
        $microseconds = (int) Settings::get('lock_wait_time') ?: (self::isPhpRedis5() ? 2000 : 20000);
        $this->tryToTake();
        while (!$this->isOwned && $retries !== 0) {
            $retries--;
            usleep(max(0, $microseconds));
            $this->tryToTake();
        }
    }

    private static function isPhpRedis5(): bool
    {
        return (int) phpversion('redis') === 5;
    }

    /** Takes the lock if it is free, and returns its previous owner. This is safe to retry after a lost reply. */
    private function tryToTake(): ?string
    {
        $args = ['SET', $this->key, $this->owner, 'NX', 'GET', 'EX', $this->seconds];
        $expected = fn (mixed $reply): ?bool => $reply === null ? null : $reply === $this->owner;
        $previous = $this->records->connection->callWithRetry($args, $expected);
        $this->isOwned = $previous === null || $previous === $this->owner;
        return $previous;
    }

    private function hasExpired(): bool
    {
        try {
            return $this->tryToTake() !== $this->owner;
        } catch (StoreException $e) {
            $e->throwUnless('OOM', StoreException::DISK_FULL);
            return false;
        }
    }

    private function delete(): void
    {
        $connection = $this->records->connection;
        try {
            $connection->callWithRetry(['DELIFEQ', $this->key, $this->owner], static fn ($count) => $count === 1);
        } catch (StoreException $e) {
            // If the account may not run the atomic release, fall back to expiring the lock with SET.
            $e->throwUnless('NOPERM', 'ERR');
            $this->tryToTake();
            if ($this->isOwned) {
                $connection->call(['SET', $this->key, $this->owner, 'XX', 'PXAT', 1]);
            }
        }
    }
}
