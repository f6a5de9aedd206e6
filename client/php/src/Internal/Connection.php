<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal One way to send commands with phpredis and Predis. Their prefixes and serializers do not apply. */
final class Connection
{
    /**
     * @param \Closure(): (\Redis|\Predis\Client) $client
     * @param (\Closure(): mixed)|null $discard is called when the connection has failed
     */
    public function __construct(private readonly \Closure $client, private readonly ?\Closure $discard = null)
    {
    }

    /** Returns null for nil, and throws for every error. */
    public function call(string|int ...$words): mixed
    {
        $words = array_map(strval(...), $words);
        try {
            $redis = ($this->client)();
            if ($redis instanceof \Redis) {
                return PhpRedis::call($redis, $words);
            }
            $reply = $redis->executeRaw($words, $failed);
        } catch (\RedisException | \Predis\PredisException $e) {
            $failure = new StoreException($e->getMessage(), $e);
            if ($failure->is('')) {
                $this->discard?->__invoke();
            }
            throw $failure;
        }
        return $failed ? throw new StoreException($reply) : $reply;
    }

    /**
     * @param list<mixed> $flat name, value, name, value, ...
     * @return array<mixed>
     */
    public static function map(array $flat): array
    {
        return array_column(array_chunk($flat, 2), 1, 0);
    }

    /**
     * The words of an option such as `FIELDS n f v ...`, or none if there are no pairs.
     *
     * @param array<string> $pairs
     * @return list<string|int>
     */
    public static function pairs(string $option, array $pairs): array
    {
        $words = $pairs ? [$option, count($pairs)] : [];
        foreach ($pairs as $name => $value) {
            array_push($words, $name, $value);
        }
        return $words;
    }
}
