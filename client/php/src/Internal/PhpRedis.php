<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Sends commands with phpredis, which leaves the socket open when rawCommand() times out. */
final class PhpRedis
{
    /** @var \WeakMap<\Redis, PhpRedisSettings> */
    private static \WeakMap $known;

    private ?PhpRedisSettings $settings;

    /** @param bool $isRepeated whether the caller repeats its command after a failure */
    public function __construct(private readonly \Redis $redis, private readonly bool $isRepeated)
    {
        self::$known ??= new \WeakMap();
        $this->settings = self::$known[$redis] ?? null;
    }

    /**
     * Returns an error reply as a StoreException, and throws if the connection fails.
     *
     * @param list<string|int> $args
     */
    public function send(array $args, ?\Closure $age = null): mixed
    {
        if ($this->settings?->pending || !$this->isConnected()) {
            $this->restore();
        } else {
            $this->settings = new PhpRedisSettings($this->redis);
            self::$known[$this->redis] = $this->settings;
        }
        // phpredis 5 also reconnects in the middle of a reply, and then waits for the rest: for a string, forever. An
        // ECHO has the purpose to check the old connection. Other commands need phpredis to replace an idle connection
        // that has died, which it does before it sends them.
        $needsNoReconnect = $this->isRepeated || $args[0] === 'ECHO';
        return $needsNoReconnect && $this->settings?->complete && \defined('Redis::OPT_MAX_RETRIES')
            ? $this->exchangeWithoutReconnect($args, $age)
            : $this->exchange($args, $age);
    }

    /** Whether the client's timeout for a reply has passed since that hrtime(). */
    public function hasTimedOut(int|float $start): bool
    {
        $timeout = $this->settings?->readTimeout ?: (float) ini_get('default_socket_timeout');
        return $timeout > 0 && (hrtime(true) - $start) / 1e9 >= $timeout - 0.001;
    }

    /** Whether the client has given up its connection, and its settings for a new one are unknown. */
    public function isBeyondRepair(): bool
    {
        return !$this->settings?->complete && !$this->isConnected();
    }

    /** Whether the connection may hold an unread reply, because one of the application's commands timed out. */
    public function isSuspect(): bool
    {
        $checksPool = ini_get('redis.pconnect.pooling_enabled') && ini_get('redis.pconnect.echo_check_liveness');
        return $this->settings?->timedOut || !$checksPool;
    }

    /** Drops all unread replies. close() also takes a persistent connection out of the pool. */
    public function reset(): void
    {
        try {
            $this->redis->close();
            $this->restore();
        } catch (\RedisException | \ErrorException) {
            // The next command tries to reconnect again.
        }
    }

    /** @param list<string|int> $args */
    private function exchangeWithoutReconnect(array $args, ?\Closure $age): mixed
    {
        $retries = $this->redis->getOption(\Redis::OPT_MAX_RETRIES);
        $this->redis->setOption(\Redis::OPT_MAX_RETRIES, 0);
        try {
            return $this->exchange($args, $age);
        } finally {
            $this->redis->setOption(\Redis::OPT_MAX_RETRIES, $retries);
        }
    }

    /** @param list<string|int> $args */
    private function exchange(array $args, ?\Closure $age): mixed
    {
        $redis = $this->redis;
        $redis->clearLastError();
        $start = hrtime(true);
        try {
            if ($age !== null) {
                array_push($args, 'AUTHAGE', $age());
            }
            $reply = $redis->rawCommand(...$args);
        } catch (\RedisException $e) {
            $error = new StoreException($e->getMessage(), $e);
            $isConnectionFailure = $error->is('');
            if ($isConnectionFailure) {
                throw $e;
            }
            return $error;
        }
        // A reply that breaks off within a line comes back as null, or as the part that has arrived.
        if ($reply === null || $this->hasTimedOut($start)) {
            throw new \RedisException(Connection::INCOMPLETE);
        }
        if ($reply !== false) {
            return $reply;
        }
        // phpredis throws for most errors, but returns false for ERR, as it does for nil.
        $error = $redis->getLastError();
        return $error === null ? null : new StoreException(rtrim($error));
    }

    /**
     * Reconnects and restores the settings. phpredis never reopens a lost connection, and after close(), version 5
     * reconnects to database 0.
     */
    private function restore(): void
    {
        $settings = $this->settings;
        if ($settings === null) {
            return;
        }
        $settings->pending = true;
        try {
            if (!$this->isConnected() && $settings->complete) {
                $settings->connect($this->redis);
            }
            if ($settings->database !== 0) {
                $isSelected = $this->redis->select($settings->database);
                if ($isSelected !== true) {
                    throw new \RedisException('The database cannot be selected');
                }
            }
        } catch (\RedisException | \ErrorException $e) {
            $this->redis->close();
            throw $e;
        }
        $settings->pending = false;
    }

    /** Whether the client is connected. The check reopens a closed connection, but not a lost one. */
    private function isConnected(): bool
    {
        try {
            return $this->redis->getHost() !== false;
        } catch (\ErrorException) {
            return false; // The application's error handler has thrown the warning of a failed TLS handshake.
        }
    }
}
