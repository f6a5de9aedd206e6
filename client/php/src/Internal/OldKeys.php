<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;
use Cloakroom\Takeover;

/**
 * @internal The plain keys of the application's previous session store.
 *
 * A kept key must not migrate twice, so it gets two markers. One is an empty session, which outlasts FLUSHDB and the
 * eviction of keys. The other is a key, which outlasts the eviction of sessions, and which version 0.4.0 reads.
 */
final class OldKeys
{
    /** How long a migration marker outlives the old key, which old workers may keep extending. */
    private const STAGE_SECONDS = 30 * 86400;

    /**
     * @param Connection $connection the connection to the server with the old keys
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
     * Returns the data of an old key, unless it has already migrated.
     *
     * @return array<mixed>
     */
    public function read(#[\SensitiveParameter] string $id): array
    {
        try {
            $text = $this->connection->call(['GET', $this->takeover->prefix . $id]);
            $data = !$text || $this->hasMoved($id) ? [] : ($this->decode)($text);
            return $data ?? throw new \UnexpectedValueException('Its data cannot be decoded');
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
            $isFinal = $error->is('TOOBIG', 'QUOTA', 'SESSLIMIT', 'BLOCKED', 'USERMISMATCH', 'WRONGTYPE');
            $isFinal || str_starts_with($error->getMessage(), 'ERR user has ') || throw $error;
        }
        ($this->log)("Cloakroom: a session of \"$this->namespace\" cannot migrate, so its browser gets a new one: "
            . $error->getMessage());
    }

    /** Returns the old key's TTL in seconds, or a negative number if it has none. */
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
        $words = ['SESSION.PUT', $this->namespace, $this->markId($id), '', 'NX', 'IDLE', $seconds, 'ABS', $seconds];
        try {
            $this->store->callWithRetry($words);
        } catch (StoreException $e) {
            $e->is('QUOTA', 'NOSESSION') ? $this->delete($id) : throw $e;
        }
    }

    public function delete(string $id): void
    {
        $this->connection->call(['DEL', $this->takeover->prefix . $id]);
    }

    private function hasMoved(string $id): bool
    {
        return $this->connection->call(['EXISTS', $this->mark($id)])
            || $this->store->call(['SESSION.GET', $this->markId($id), 'NODATA', 'NS', $this->namespace]);
    }

    /** Returns the marker session's id. PHP and Laravel reject ids with a space, so no browser can end it. */
    private function markId(string $id): string
    {
        return "$this->namespace {$this->mark($id)}";
    }

    private function mark(string $id): string
    {
        return 'cloakroom:moved:' . hash('sha256', $this->takeover->prefix . $id);
    }
}
