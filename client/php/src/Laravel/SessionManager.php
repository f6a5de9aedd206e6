<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Codec;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\Site;
use Cloakroom\Takeover;
use Illuminate\Contracts\Container\Container;
use Illuminate\Contracts\Encryption\DecryptException;
use Illuminate\Support\MessageBag;
use Illuminate\Support\Str;
use Illuminate\Support\ViewErrorBag;

/**
 * @internal Replaces Laravel's session manager. Its `extend()` only accepts a handler, and a handler can neither choose
 * session ids nor detect renewals.
 */
final class SessionManager extends \Illuminate\Session\SessionManager
{
    public function __construct(Container $container, private readonly string $guard)
    {
        parent::__construct($container);
    }

    public function storesPreviousUrl(): bool
    {
        return (bool) ($this->config['session.cloakroom.previous_url'] ?? true);
    }

    protected function createCloakroomDriver(): Store
    {
        $config = $this->config['session'];
        $options = $config['cloakroom'] ?? [];
        if (array_key_exists('takeover', $options)) {
            throw new \InvalidArgumentException('The option "takeover" is spelled "take_over"');
        }
        $takeOver = $options['take_over'] ?? null;
        $json = $this->usesJson();
        $rememberMe = new RememberMe($this->guard);
        $guards = new Guards($this->guard, $options['impersonator'] ?? null);
        // Jobs and console commands have a fake request, with no cookies and no real address.
        $address = static fn (): ?string => request()->cookies->has($config['cookie']) ? request()->ip() : null;
        $store = $this->connection($options['connection'] ?? $config['connection'] ?? null);
        $namespace = $options['namespace'] ?? (Str::slug($this->config['app.name'] ?? '') ?: 'laravel');
        $log = fn (string $line) => $this->container['log']->warning($line);
        $site = new Site(
            $store,
            $namespace,
            isset($options['user']) ? $options['user'](...) : $guards->user(...),
            fn (): int => (int) ($this->config['session.lifetime'] * 60),
            fn (): array => ['agent' => request()->userAgent(), 'ip' => request()->ip()]
                + $rememberMe->meta($this->driver('cloakroom')->all()),
            $log,
            (int) ($options['grace'] ?? 30),
            $takeOver === null ? null : $this->oldKeys($takeOver, $store, $namespace, $log),
            $this->codec($config, $json),
            Store::HOUSEKEEPING,
            ($options['record_addresses'] ?? false) ? $address : null,
        );
        $site->impersonatorKey = $guards->impersonatorKey;
        $site->hasDefaultKey = !isset($options['impersonator']);
        $site->customer = isset($options['user']) ? null : $guards->customer(...);
        $site->label = isset($options['label']) ? self::label($options['label'], $guards) : null;
        $site->secret = (string) $this->config['app.key'];
        $site->previousSecrets = array_values(array_filter((array) $this->config['app.previous_keys']));
        $site->route = static fn (): string => request()->method() . ' ' . request()->url();
        $site->headers = static fn (): array => array_map(current(...), request()->headers->all());
        return new Store($config['cookie'], $site, new Handler($site, $json), $rememberMe, $guards);
    }

    /**
     * Uses the Redis client directly, because Laravel's wrapper may send a command twice. The client is replaced after
     * a failure, because phpredis never reconnects it, which would break a long-lived worker.
     */
    private function connection(?string $name): Connection
    {
        return new Connection(
            fn () => $this->container['redis']->connection($name)->client(),
            fn () => $this->container['redis']->purge($name),
        );
    }

    /** @param array<mixed> $config the configuration `session` */
    private function codec(array $config, bool $json): Codec
    {
        $classes = $json ? [ViewErrorBag::class, MessageBag::class] : null;
        if (empty($config['encrypt'])) {
            return new Codec(classes: $classes);
        }
        $decrypt = fn (string $text): ?string => $this->decrypt($text, unserialize: false);
        return new Codec($this->container['encrypter']->encryptString(...), $decrypt, $classes);
    }

    /** @return \Closure(array<mixed>, string): mixed see Site::$label */
    private static function label(mixed $option, Guards $guards): \Closure
    {
        // A string is always an attribute, although `name` or `mail` might be a function's name too.
        if (!is_string($option) && !is_callable($option)) {
            throw new \InvalidArgumentException('The option "label" must be an attribute of the user, or a callable');
        }
        return static function (array $data, string $id) use ($option, $guards): mixed {
            $user = $guards->find($id);
            return $user === null ? null : (is_string($option) ? data_get($user, $option) : $option($user));
        };
    }

    /** @param array{since: int|string, keep?: bool} $options */
    private function oldKeys(array $options, Connection $store, string $namespace, \Closure $log): OldKeys
    {
        $cache = $this->createRedisDriver()->getHandler()->getCache()->getStore();
        $redis = $cache->connection()->client();
        $prefix = $redis instanceof \Redis ? $redis->_prefix('') : $redis->getOptions()->prefix?->getPrefix();
        $prefix .= $cache->getPrefix();
        $takeover = new Takeover((int) $options['since'], (bool) ($options['keep'] ?? false), $prefix);
        $connection = $this->connection($this->config['session.connection']);
        $decode = fn (string $value): ?array => $this->decodeOldKey($redis, $value);
        return new OldKeys($takeover, $connection, $decode, $store, $namespace, $log);
    }

    /**
     * Undoes up to three layers of serialization: the Redis client's, the cache's and the session's. Newer Laravel
     * caches omit their layer if the client serializes.
     *
     * @return array<mixed>|null
     */
    private function decodeOldKey(object $redis, string $value): ?array
    {
        $text = $redis instanceof \Redis ? $redis->_unpack($value) : $value;
        if (is_string($text) && str_starts_with($text, 's:')) {
            $text = @unserialize($text);
        }
        if (is_string($text) && $this->config['session.encrypt']) {
            $text = $this->decrypt($text, unserialize: true);
        }
        if (!is_string($text)) {
            return null;
        }
        $json = $this->usesJson();
        $data = $json ? json_decode($text, true) : @unserialize($text);
        if (!is_array($data)) {
            return null;
        }
        if (!$this->storesPreviousUrl()) {
            unset($data['_previous']);
        }
        if ($json) {
            // JSON cannot restore the object of form validation errors.
            unset($data['errors']);
        }
        return $data;
    }

    /** Whether sessions are serialized as JSON. Laravel 8 ignores `session.serialization`. */
    private function usesJson(): bool
    {
        return $this->config['session.serialization'] === 'json' && property_exists(Store::class, 'serialization');
    }

    private function decrypt(string $text, bool $unserialize): mixed
    {
        try {
            return $this->container['encrypter']->decrypt($text, $unserialize);
        } catch (DecryptException) {
            return null;
        }
    }
}
