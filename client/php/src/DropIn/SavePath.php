<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Takeover;

/** @internal `session.save_path` in the syntax of phpredis. No error quotes it, because it may hold a password. */
final class SavePath
{
    private const TEXTS = ['namespace', 'prefix', 'persistent', 'persistent_id'];
    private const NUMBERS = ['timeout', 'read_timeout', 'retry_interval', 'database', 'weight'];
    private const OTHERS = ['user', 'impersonator', 'label', 'take_over', 'auth', 'stream'];
    private const TIMEOUT_SECONDS = 5;

    public readonly string $namespace;
    public readonly string|\Closure|null $user;
    /** @var string|list<string>|null */
    public readonly string|array|null $impersonator;
    public readonly string|\Closure|null $label;
    public readonly ?Takeover $takeOver;

    /** @var array<string, string|int> the parts of the first server's address */
    private readonly array $address;
    /** @var array<mixed> */
    private readonly array $parameters;
    private readonly bool $hasMoreServers;
    private bool $lacksSelect = false;

    public function __construct(#[\SensitiveParameter] public readonly string $text)
    {
        $servers = preg_split('/[\s,]+/', $text, flags: PREG_SPLIT_NO_EMPTY);
        [$url, $query] = explode('?', $servers[0] ?? '', 2) + [1 => ''];
        $this->address = parse_url(preg_replace('/^unix:/', 'file:', $url)) ?: [];
        $this->hasMoreServers = count($servers) > 1;
        if (!isset($this->address['host']) && !str_starts_with($this->address['path'] ?? '', '/')) {
            throw self::invalid('it must name a server, as in tcp://127.0.0.1:6379?namespace=shop');
        }
        parse_str($query, $parameters);
        self::validate($parameters);
        $this->parameters = $parameters;
        $this->namespace = $parameters['namespace'];
        $this->user = isset($parameters['user']) ? self::keyOf('user', $parameters['user']) : null;
        $this->impersonator = $parameters['impersonator'] ?? null;
        $this->label = isset($parameters['label']) ? self::keyOf('label', $parameters['label']) : null;
        $this->takeOver = isset($parameters['take_over']) ? $this->takeOverOf($parameters['take_over']) : null;
    }

    public function connect(): \Redis
    {
        if (!extension_loaded('redis')) {
            throw new \RuntimeException('The prepend file needs the extension phpredis');
        }
        $redis = new \Redis();
        $this->open($redis);
        // A persistent connection is still on the database that its last user has selected.
        if ($this->database() > 0 || $this->isPersistent()) {
            $this->select($redis);
        }
        return $redis;
    }

    /**
     * Lists the parts of the save path that have no effect.
     *
     * @return list<string>
     */
    public function ignored(): array
    {
        $names = array_diff(array_keys($this->parameters), self::TEXTS, self::NUMBERS, self::OTHERS);
        $unused = array_filter([
            'prefix' => !$this->takeOver && isset($this->parameters['prefix']),
            'database (the account lacks +select)' => $this->lacksSelect && $this->database() > 0,
            'weight' => ($this->parameters['weight'] ?? '1') !== '1',
            'all servers but the first' => $this->hasMoreServers,
            'the credentials before the host' => isset($this->address['user']),
        ]);
        return array_map(static fn ($name) => "$name in session.save_path", [...$names, ...array_keys($unused)]);
    }

    /** @param array<mixed> $parameters */
    private static function validate(#[\SensitiveParameter] array $parameters): void
    {
        foreach ($parameters as $name => $value) {
            if (in_array($name, self::NUMBERS, true) && !is_numeric($value)) {
                throw self::invalid("$name must be a number");
            }
            if (in_array($name, self::TEXTS, true) && !is_string($value)) {
                throw self::invalid("$name must be a single value");
            }
        }
        if (!array_is_list((array) ($parameters['impersonator'] ?? []))) {
            throw self::invalid('impersonator must name a key of $_SESSION, or nested keys as impersonator[]');
        }
        if (isset($parameters['takeover'])) {
            throw self::invalid('takeover is spelled take_over');
        }
        if (!is_array($parameters['stream'] ?? [])) {
            throw self::invalid('stream takes options, as in stream[cafile]=');
        }
        if (!isset($parameters['namespace'])) {
            throw self::invalid('it needs the parameter namespace, as in tcp://127.0.0.1:6379?namespace=shop');
        }
    }

    private function open(\Redis $redis): void
    {
        $address = $this->address;
        $given = $this->parameters;
        $host = isset($address['host']) ? ($address['scheme'] ?? 'tcp') . '://' . trim($address['host'], '[]') : null;
        $method = $this->isPersistent() ? 'pconnect' : 'connect';
        $isConnected = $redis->$method(
            $host ?? $address['path'],
            $host ? $address['port'] ?? 6379 : 0,
            (float) ($given['timeout'] ?? self::TIMEOUT_SECONDS),
            $given['persistent_id'] ?? null,
            (int) ($given['retry_interval'] ?? 0),
            (float) ($given['read_timeout'] ?? self::TIMEOUT_SECONDS),
            array_filter(['auth' => $given['auth'] ?? null, 'stream' => $given['stream'] ?? null]),
        );
        if (!$isConnected) {
            throw new \RedisException('Cannot connect to the server of session.save_path');
        }
    }

    private function isPersistent(): bool
    {
        return self::isOn($this->parameters['persistent'] ?? '');
    }

    private function database(): int
    {
        return max(0, (int) ($this->parameters['database'] ?? 0));
    }

    /** An account that may not select stays on database 0, unless a migration or locks need the keys of another. */
    private function select(\Redis $redis): void
    {
        try {
            $error = $redis->select($this->database()) ? null : (string) $redis->getLastError();
        } catch (\RedisException $e) {
            $error = str_starts_with($e->getMessage(), 'NOPERM') ? $e->getMessage() : throw $e;
        }
        if ($error === null) {
            return;
        }
        $needsKeys = $this->database() > 0 && ($this->takeOver || (int) Settings::get('locking_enabled'));
        if ($needsKeys || !str_starts_with($error, 'NOPERM')) {
            throw self::invalid("database: $error");
        }
        $this->lacksSelect = true;
        if ($this->database() > 0) {
            // phpredis has recorded the refused database, and would select it when it reconnects.
            $redis->close();
            $this->open($redis);
        }
    }

    /**
     * Builds the handler's option `user` or `label` from a session key or a path of nested keys.
     *
     * @param string|array<mixed> $keys the key, or the keys that lead to it
     */
    private static function keyOf(string $option, string|array $keys): string|\Closure
    {
        foreach ((array) $keys as $key) {
            if (!is_string($key) || $key === '') {
                throw self::invalid("$option must name a key of \$_SESSION");
            }
        }
        $enter = static fn (mixed $value, string $key): mixed => ((array) $value)[$key] ?? null;
        return is_string($keys) ? $keys : static fn (array $data): mixed => array_reduce($keys, $enter, $data);
    }

    private function takeOverOf(mixed $options): Takeover
    {
        if (!is_numeric($options['since'] ?? null) || array_diff_key($options, ['since' => 0, 'keep' => 0])) {
            throw self::invalid('take_over takes take_over[since] in unix milliseconds, and take_over[keep]');
        }
        $prefix = array_intersect_key($this->parameters, ['prefix' => 0]);
        return new Takeover((int) $options['since'], self::isOn($options['keep'] ?? ''), ...$prefix);
    }

    private static function isOn(mixed $value): bool
    {
        return filter_var($value, FILTER_VALIDATE_BOOL);
    }

    private static function invalid(string $why): \InvalidArgumentException
    {
        return new \InvalidArgumentException("Cloakroom cannot use session.save_path: $why");
    }
}
