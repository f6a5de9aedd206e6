<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;
use Cloakroom\Takeover;

/**
 * @internal The plain Redis keys of the application's previous session store ("old keys").
 *
 * If a key is kept after migration, two markers prevent it from being migrated again. One is an empty session, which
 * survives FLUSHDB and key eviction. The other is a key, which survives session eviction.
 */
final class OldKeys
{
    /**
     * How much longer than the session lifetime to remember that a session was migrated. Workers that still use the
     * previous store may keep extending the original Redis key.
     */
    private const STAGE_SECONDS = 30 * 86400;

    /**
     * @param Connection $connection the connection to the previous store's server
     * @param \Closure(string): ?array<mixed> $decode
     * @param Connection $store the connection to the Cloakroom server
     * @param \Closure(string): mixed $log
     */
    public function __construct(
        public readonly Takeover $takeover,
        private readonly Connection $connection,
        private readonly \Closure $decode,
        private readonly Connection $store,
        private readonly string $namespace,
        private readonly \Closure $log,
    ) {
    }

    public function exists(string $id): bool
    {
        return $this->connection->call(['EXISTS', $this->takeover->prefix . $id]) === 1;
    }

    /**
     * Reads a session's data from the previous store. Returns an empty array if it was already migrated.
     *
     * @return array<mixed>
     */
    public function read(#[\SensitiveParameter] string $id): array
    {
        try {
            $text = $this->connection->call(['GET', $this->takeover->prefix . $id]);
            if (!$text) {
                return [];
            }
            $hasMoved = $this->hasMoved($id);
            if ($hasMoved) {
                return [];
            }
            $data = ($this->decode)($text);
            if ($data === null) {
                throw new \UnexpectedValueException('Its data cannot be decoded');
            }
            return $data;
        } catch (\Throwable $e) {
            $this->giveUp($e);
            return [];
        }
    }

    /** Logs why a session cannot migrate. Throws the error instead if a later request may succeed. */
    public function giveUp(\Throwable $error): void
    {
        if ($error instanceof StoreException) {
            if ($error->is('NOSESSION', 'REVOKED')) {
                return;
            }
            $isFinal = $error->is('TOOBIG', 'QUOTA', 'SESSLIMIT', 'BLOCKED', 'USERMISMATCH', 'WRONGTYPE')
                || str_starts_with($error->getMessage(), 'ERR user has ');
            if (!$isFinal) {
                throw $error;
            }
        }
        ($this->log)("Cloakroom: a session of \"$this->namespace\" cannot migrate, so its browser gets a new one: "
            . $error->getMessage());
    }

    /** Returns the session's TTL in the previous store, in seconds, or a negative number if it has none. */
    public function secondsLeft(string $id): int
    {
        return $this->connection->call(['TTL', $this->takeover->prefix . $id]);
    }

    public function moved(string $id, int $lifetime): void
    {
        if (!$this->takeover->keep) {
            $this->delete($id);
            return;
        }
        $seconds = min($lifetime + self::STAGE_SECONDS, Site::MAX_SECONDS);
        $this->connection->call(['SET', $this->mark($id), 1, 'EX', $seconds]);
        $args = ['SESSION.PUT', $this->namespace, $this->markId($id), '', 'NX', 'IDLE', $seconds, 'ABS', $seconds];
        try {
            $this->store->callWithRetry($args);
        } catch (StoreException $e) {
            // Without the second marker, the key could be migrated again, so it cannot be kept.
            $e->throwUnless('QUOTA', 'NOSESSION');
            $this->delete($id);
        }
    }

    public function delete(string $id): void
    {
        try {
            $this->connection->call(['DEL', $this->takeover->prefix . $id]);
        } catch (StoreException $e) {
            // A full disk refuses this even if there is no such key, which must not prevent a logout.
            if (!$e->is(StoreException::DISK_FULL) || $this->exists($id)) {
                throw $e;
            }
        }
    }

    private function hasMoved(string $id): bool
    {
        $hasMarkerKey = $this->connection->call(['EXISTS', $this->mark($id)]);
        if ($hasMarkerKey) {
            return true;
        }
        return (bool) $this->store->call(['SESSION.GET', $this->markId($id), 'NODATA', 'NS', $this->namespace]);
    }

    /**
     * Returns the id of the empty session that marks `$id` as migrated. It contains a space, which PHP and Laravel
     * reject in ids, so no browser can end that session.
     */
    private function markId(string $id): string
    {
        return "$this->namespace {$this->mark($id)}";
    }

    private function mark(string $id): string
    {
        return 'cloakroom:moved:' . hash('sha256', $this->takeover->prefix . $id);
    }
}
