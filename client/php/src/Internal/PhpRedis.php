<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal phpredis leaves the socket open when rawCommand() times out, so the next command gets the late reply. */
final class PhpRedis
{
    /** @var \WeakMap<\Redis, int> closed connections whose database has yet to be selected again */
    private static \WeakMap $databases;

    /**
     * Sends a command, and closes the connection unless the whole reply arrives.
     *
     * @param list<string> $words
     */
    public static function call(\Redis $redis, array $words): mixed
    {
        self::$databases ??= new \WeakMap();
        $database = (int) $redis->getDbNum();
        try {
            self::reselect($redis);
            return self::send($redis, $words);
        } catch (\RedisException $e) {
            self::reset($redis, $database);
            throw $e;
        }
    }

    /** @param list<string> $words */
    private static function send(\Redis $redis, array $words): mixed
    {
        $timeout = $redis->getReadTimeout() ?: (float) ini_get('default_socket_timeout');
        $redis->clearLastError();
        $start = hrtime(true);
        try {
            $reply = $redis->rawCommand(...$words);
        } catch (\RedisException $e) {
            $isErrorReply = !(new StoreException($e->getMessage()))->is('');
            $reply = $isErrorReply && $redis->getLastError() !== null ? false : throw $e;
        }
        // A reply that breaks off within a line comes back as null, or as the part that has arrived.
        if ($reply === null || ($timeout > 0 && (hrtime(true) - $start) / 1e9 >= $timeout - 0.001)) {
            throw new \RedisException('The reply is incomplete');
        }
        if ($reply !== false) {
            return $reply;
        }
        $error = $redis->getLastError();
        return $error === null ? null : throw new StoreException(rtrim($error));
    }

    /** close() also takes a persistent connection out of the pool. */
    private static function reset(\Redis $redis, int $database): void
    {
        if ($database !== 0) {
            self::$databases[$redis] = $database;
        }
        try {
            $redis->close();
            self::reselect($redis);
        } catch (\RedisException) {
            // The next command tries again.
        }
    }

    /** After close(), phpredis 5 reconnects to database 0. */
    private static function reselect(\Redis $redis): void
    {
        if (!isset(self::$databases[$redis])) {
            return;
        }
        try {
            self::send($redis, ['SELECT', (string) self::$databases[$redis]]);
        } catch (\RedisException $e) {
            $redis->close();
            throw $e;
        }
        unset(self::$databases[$redis]);
    }
}
