<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Sends commands with phpredis, which leaves the socket open when rawCommand() times out. */
final class PhpRedis
{
    /** The commands whose replies contain strings. All of them are idempotent. */
    private const WITH_STRINGS = [
        'SESSION.GET', 'SESSION.LOAD', 'SESSION.SAVE', 'SESSION.PUT', 'SESSION.ROTATE', 'SESSION.LIST', 'SESSION.WHY',
        'SESSION.ENDED', 'SESSION.REMEMBER', 'SESSION.RESUME', 'SESSION.SECRET', 'GET', 'SET', 'ECHO', 'TIME',
    ];

    /** @var \WeakMap<\Redis, PhpRedisSettings> */
    private static \WeakMap $known;

    private ?PhpRedisSettings $settings;

    public function __construct(private readonly \Redis $redis)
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
        // phpredis 5 reconnects in the middle of a reply, and then waits forever for the rest of a string.
        $mayHang = \in_array($args[0], self::WITH_STRINGS, true) && (int) phpversion('redis') < 6;
        if (!$mayHang || !$this->settings?->complete || !\defined('Redis::OPT_MAX_RETRIES')) {
            return $this->exchange($args, $age);
        }
        try {
            return $this->exchangeWithoutReconnect($args, $age);
        } catch (\RedisException $e) {
            // Reconnect and retry, as the server may have closed an idle connection. This is the lowest of the retries
            // that Connection lists. An ECHO is not retried, because its purpose is to check the old connection.
            if ($this->isConnected() || $args[0] === 'ECHO') {
                throw $e;
            }
            $this->restore();
            return $this->exchangeWithoutReconnect($args, $age);
        }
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
        } catch (\RedisException) {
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
        $timeout = $redis->getReadTimeout() ?: (float) ini_get('default_socket_timeout');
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
        $hasTimedOut = $timeout > 0 && (hrtime(true) - $start) / 1e9 >= $timeout - 0.001;
        if ($reply === null || $hasTimedOut) {
            throw new \RedisException('The reply is incomplete');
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
        } catch (\RedisException $e) {
            $this->redis->close();
            throw $e;
        }
        $settings->pending = false;
    }

    /** Whether the client is connected. The check reopens a closed connection, but not a lost one. */
    private function isConnected(): bool
    {
        return $this->redis->getHost() !== false;
    }
}
