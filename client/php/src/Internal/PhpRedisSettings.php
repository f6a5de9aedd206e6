<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The settings needed to reconnect a phpredis client, which no longer reports them once disconnected. */
final class PhpRedisSettings
{
    /** Whether the connection was closed and still has to be restored. */
    public bool $pending = false;
    public readonly int $database;
    public readonly float $readTimeout;
    /** Whether all settings are known. Without its TLS options, a reconnect could fall back to plain text. */
    public readonly bool $complete;
    /** Whether any stream's last read timed out. phpredis does not reveal which stream is its own. */
    public readonly bool $timedOut;

    /** @var list<mixed> */
    private readonly array $address;
    private readonly mixed $auth;
    /** @var array<string, mixed>|null */
    private readonly ?array $tls;
    /** @var array<int, mixed> */
    private array $options;

    public function __construct(\Redis $redis)
    {
        $this->database = $redis->getDbNum();
        $this->address = [$redis->getHost(), $redis->getPort(), $redis->getTimeout()];
        $this->readTimeout = $redis->getReadTimeout();
        $this->auth = $redis->getAuth();
        $tlsStreams = [];
        $timedOut = false;
        foreach (get_resources('stream') + get_resources('persistent stream') as $stream) {
            $state = @stream_get_meta_data($stream);
            if (isset($state['crypto'])) {
                $tlsStreams[] = $stream;
            }
            $timedOut = $timedOut || !empty($state['timed_out']);
        }
        $this->tls = $tlsStreams ? $this->tlsOptions($tlsStreams) : null;
        $this->complete = !$tlsStreams || $this->tls !== null;
        $this->timedOut = $timedOut;
    }

    /** Reconnects the client. The new connection is not persistent, and uses database 0. */
    public function connect(\Redis $redis): void
    {
        $this->options ??= self::optionsOf($redis);
        $context = array_filter(['auth' => $this->auth, 'stream' => $this->tls]);
        $context = $context ? [$context] : [];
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

    /**
     * Returns the client's TLS options, which phpredis hides, from its stream. Returns null unless its host names TLS,
     * and all streams to its port have the same options and are not persistent.
     *
     * A persistent stream loses its options with its first request. Asking for them gives it a new context, which it
     * would keep after PHP has freed it if the session is saved at shutdown. The next request could then crash.
     *
     * @param list<resource> $streams those that use TLS
     * @return array<string, mixed>|null
     */
    private function tlsOptions(array $streams): ?array
    {
        [$host, $port] = $this->address;
        if (!preg_match('/^(tls|ssl)[\w.]*:/', $host)) {
            return null;
        }
        $found = null;
        foreach ($streams as $stream) {
            if (str_ends_with((string) stream_socket_get_name($stream, true), ":$port")) {
                $isPersistent = get_resource_type($stream) !== 'stream';
                $options = $isPersistent ? [] : stream_context_get_options($stream)['ssl'] ?? [];
                if (!$options || $options !== ($found ??= $options)) {
                    return null;
                }
            }
        }
        return $found;
    }

    /** @return array<int, mixed> */
    private static function optionsOf(\Redis $redis): array
    {
        $constants = (new \ReflectionClass(\Redis::class))->getConstants();
        $options = array_filter($constants, static fn ($name) => str_starts_with($name, 'OPT_'), ARRAY_FILTER_USE_KEY);
        return array_combine($options, array_map($redis->getOption(...), $options));
    }
}
