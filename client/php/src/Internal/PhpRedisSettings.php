<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The settings needed to reconnect a phpredis client, which no longer reports them once disconnected. */
final class PhpRedisSettings
{
    /** Whether the connection was closed and still has to be restored. */
    public bool $pending = false;
    public readonly int $database;
    /** Whether all settings are known. phpredis hides its TLS options, so a reconnect could fall back to plain text. */
    public readonly bool $complete;
    /** Whether any stream's last read timed out. phpredis does not reveal which stream is its own. */
    public readonly bool $timedOut;

    /** @var list<mixed> */
    private readonly array $address;
    private readonly float $readTimeout;
    private readonly mixed $auth;
    /** @var array<int, mixed> */
    private array $options;

    public function __construct(\Redis $redis)
    {
        $this->database = $redis->getDbNum();
        $this->address = [$redis->getHost(), $redis->getPort(), $redis->getTimeout()];
        $this->readTimeout = $redis->getReadTimeout();
        $this->auth = $redis->getAuth();
        $hasTls = false;
        $timedOut = false;
        foreach (get_resources('stream') + get_resources('persistent stream') as $stream) {
            $state = @stream_get_meta_data($stream);
            $hasTls = $hasTls || isset($state['crypto']);
            $timedOut = $timedOut || !empty($state['timed_out']);
        }
        $this->complete = !$hasTls;
        $this->timedOut = $timedOut;
    }

    /** Reconnects the client. The new connection is not persistent, and uses database 0. */
    public function connect(\Redis $redis): void
    {
        $this->options ??= self::optionsOf($redis);
        $context = $this->auth ? [['auth' => $this->auth]] : [];
        $redis->connect(...[...$this->address, null, 0, max(0, $this->readTimeout), ...$context]);
        foreach ($this->options as $option => $value) {
            // The value of OPT_SCAN is a set of flags, which are set one by one.
            $parts = $option === \Redis::OPT_SCAN ? array_filter([$value & 1, $value & 2]) : [$value];
            foreach ($parts as $part) {
                if ($redis->getOption($option) !== $value) {
                    $redis->setOption($option, $part);
                }
            }
        }
    }

    /** @return array<int, mixed> */
    private static function optionsOf(\Redis $redis): array
    {
        $constants = (new \ReflectionClass(\Redis::class))->getConstants();
        $options = array_filter($constants, static fn ($name) => str_starts_with($name, 'OPT_'), ARRAY_FILTER_USE_KEY);
        return array_combine($options, array_map($redis->getOption(...), $options));
    }
}
