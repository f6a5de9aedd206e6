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
        $isVersion5 = (int) phpversion('redis') === 5;
        $retries = (int) Settings::get('lock_retries') ?: ($isVersion5 ? 10 : 100);
        $microseconds = (int) Settings::get('lock_wait_time') ?: ($isVersion5 ? 2000 : 20000);
        try {
            for ($this->tryToTake(); !$this->isOwned && $retries-- !== 0; $this->tryToTake()) {
                usleep(max(0, $microseconds));
            }
        } catch (StoreException $e) {
            // Continue without the lock, because a logout must work even when the server's memory is full.
            $e->is('NOPERM', 'OOM') || throw $e;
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
        if ($setting === false && $isVersion5) {
            return trigger_error('Cloakroom: Acquire of session lock was not successful', E_USER_NOTICE);
        }
        $result = (int) $setting ? ', session will be read only' : '';
        trigger_error("Cloakroom: Failed to acquire session lock$result", E_USER_WARNING);
        return (bool) (int) $setting;
    }

    public function allowsWrite(): bool
    {
        if ($this->isOwned && (int) Settings::get('lock_expire') && $this->hasExpired()) {
            $this->isReadOnly = true;
            trigger_error('Cloakroom: Session lock expired', E_USER_WARNING);
        }
        return !$this->isReadOnly;
    }

    /** Releases the lock. Errors are only logged: the session is already saved, or another error is being thrown. */
    public function release(): void
    {
        try {
            $this->isOwned && $this->delete();
        } catch (StoreException $e) {
            error_log("Cloakroom: a session stays locked for up to $this->seconds s: {$e->getMessage()}");
        }
        $this->isOwned = false;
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
            return $e->is('OOM') ? false : throw $e;
        }
    }

    private function delete(): void
    {
        $connection = $this->records->connection;
        try {
            $connection->callWithRetry(['DELIFEQ', $this->key, $this->owner], static fn ($count) => $count === 1);
        } catch (StoreException $e) {
            // If the account may not run the atomic release, fall back to expiring the lock with SET.
            $e->is('NOPERM', 'ERR') || throw $e;
            $this->tryToTake();
            $this->isOwned && $connection->call(['SET', $this->key, $this->owner, 'XX', 'PXAT', 1]);
        }
    }
}
