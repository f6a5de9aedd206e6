<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;

/** @internal The sessions of one namespace, by id. Nothing about a request is kept here. */
final class Records
{
    public function __construct(
        public readonly Connection $connection,
        public readonly string $namespace,
        public readonly string|\Closure|null $user,
        private readonly ?\Closure $meta,
        public readonly ?OldKeys $oldKeys,
    ) {
        if ($namespace === '' || strlen($namespace) > 255) {
            throw new \InvalidArgumentException('The namespace must be 1 to 255 bytes long');
        }
    }

    /** In seconds, as phpredis chooses it, up to the server's limit. */
    public static function lifetime(): int
    {
        $seconds = (int) ini_get('session.gc_maxlifetime');
        return $seconds > 0 ? min($seconds, 315360000) : 1440;
    }

    /** Reads a session, after moving it from its plain key if it is still there. */
    public function load(string $id): Read
    {
        $read = $this->find($id);
        if ($read->handle !== null || $this->oldKeys === null) {
            return $read;
        }
        if ($fields = $this->oldKeys->read($id)) {
            $login = $this->label($this->userOf($fields), $this->oldKeys->takeover->since);
            try {
                $this->save($id, ['NX', ...$login, ...$read->changesTo($fields)]);
            } catch (StoreException $e) {
                $e->is('SESSLIMIT') || throw $e;
            }
            $this->oldKeys->moved($id, self::lifetime());
        }
        // Also without an old key, which another request may just have moved.
        $read = $this->find($id);
        if ($fields && $read->handle === null) {
            $this->oldKeys->delete($id);
        }
        return $read;
    }

    /**
     * @param list<string|int> $options
     * @return string|null the session's handle, or null if a condition or a logout has prevented the write
     */
    public function save(string $id, array $options): ?string
    {
        try {
            return $this->call('SESSION.SAVE', $id, ['IDLE', self::lifetime(), ...$options])[1] ?? null;
        } catch (StoreException $e) {
            return $e->is('REVOKED') ? null : throw $e;
        }
    }

    public function destroy(string $id): void
    {
        $this->oldKeys?->delete($id);
        $this->connection->callWithRetry(['SESSION.DESTROY', $id, 'NS', $this->namespace]);
    }

    /** Whether the session of `$read` has ended since. */
    public function hasEnded(Read $read): bool
    {
        return $read->handle !== null && $this->find($read->id)->handle !== $read->handle;
    }

    /**
     * @param array<string> $fields
     * @param array<mixed>|null $data what they hold, if that is at hand
     * @return string empty for an anonymous session
     */
    public function userOf(array $fields, ?array $data = null): string
    {
        $data = $this->user === null ? [] : $data ?? Fields::data($fields);
        $user = $data ? (is_string($this->user) ? $data[$this->user] ?? null : ($this->user)($data)) : null;
        if ($user !== null && !is_string($user) && !is_int($user)) {
            $type = get_debug_type($user);
            throw new \UnexpectedValueException("The option \"user\" must give a string, an int or null, not $type");
        }
        return (string) $user;
    }

    /** @return list<string|int> the options of SESSION.SAVE that label a session with `$user` */
    public function label(string $user, ?int $authAt): array
    {
        return $user === ''
            ? ['LOGOUT']
            : ['USER', $user, ...($authAt === null ? [] : ['AUTHAT', $authAt]), ...Users::meta($this->meta)];
    }

    public function users(): Users
    {
        return new Users($this->connection, $this->namespace);
    }

    private function find(string $id): Read
    {
        $reply = $this->call('SESSION.LOAD', $id, []);
        if ($reply === null) {
            return new Read($id);
        }
        [, $idle, $quietMs, $handle, $user] = $reply;
        return new Read($id, $handle, $user, Fields::ofReply($reply), $idle, $quietMs);
    }

    /**
     * @param list<string|int> $options
     * @return list<mixed>|null
     */
    private function call(string $command, string $id, array $options): ?array
    {
        $expected = static function (mixed $reply) use ($id): ?bool {
            if (!is_array($reply) || ($reply[0] ?? null) !== $id) {
                return $reply === null ? null : false;
            }
            // phpredis returns false for the elements that it has not received.
            return is_string(end($reply)) || throw new StoreException('The reply is incomplete');
        };
        return $this->connection->callWithRetry([$command, $this->namespace, $id, ...$options], $expected);
    }
}
