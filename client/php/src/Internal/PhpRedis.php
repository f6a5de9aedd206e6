<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Sends commands with phpredis, which leaves the socket open when rawCommand() times out. */
final class PhpRedis
{
    /** @var \WeakMap<\Redis, int> closed connections whose database has yet to be selected again */
    private static \WeakMap $unselected;

    private readonly int $database;

    public function __construct(private readonly \Redis $redis)
    {
        self::$unselected ??= new \WeakMap();
        $this->database = (int) $redis->getDbNum();
    }

    /**
     * Returns an error reply as a StoreException, and throws if the connection fails.
     *
     * @param list<string> $words
     */
    public function send(array $words): mixed
    {
        $this->reselect();
        return $this->exchange($words);
    }

    /** Drops all unread replies. close() also takes a persistent connection out of the pool. */
    public function reset(): void
    {
        if ($this->database !== 0) {
            self::$unselected[$this->redis] = $this->database;
        }
        try {
            $this->redis->close();
            $this->reselect();
        } catch (\RedisException) {
            // The next command tries again.
        }
    }

    /** @param list<string> $words */
    private function exchange(array $words): mixed
    {
        $redis = $this->redis;
        $timeout = $redis->getReadTimeout() ?: (float) ini_get('default_socket_timeout');
        $redis->clearLastError();
        $start = hrtime(true);
        try {
            $reply = $redis->rawCommand(...$words);
        } catch (\RedisException $e) {
            $error = new StoreException($e->getMessage(), $e);
            return $error->is('') ? throw $e : $error;
        }
        // A reply that breaks off within a line comes back as null, or as the part that has arrived.
        if ($reply === null || ($timeout > 0 && (hrtime(true) - $start) / 1e9 >= $timeout - 0.001)) {
            throw new \RedisException('The reply is incomplete');
        }
        if ($reply !== false) {
            return $reply;
        }
        // phpredis throws for most errors, but returns false for ERR, as it does for nil.
        $error = $redis->getLastError();
        return $error === null ? null : new StoreException(rtrim($error));
    }

    /** After close(), phpredis 5 reconnects to database 0. */
    private function reselect(): void
    {
        try {
            $database = self::$unselected[$this->redis] ?? null;
            if ($database && !$this->exchange(['SELECT', "$database"]) instanceof StoreException) {
                unset(self::$unselected[$this->redis]);
            }
        } catch (\RedisException $e) {
            $this->redis->close();
            throw $e;
        }
    }
}
