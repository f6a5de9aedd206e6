<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\Device;
use Cloakroom\Ended;
use Cloakroom\RecentAddress;
use Cloakroom\StoreException;

/** @internal The commands that act on all of a user's sessions. An empty user id matches no sessions. */
final class Users
{
    public const DEVICE_ENDED = 'device logged out';
    public const OTHERS_ENDED = 'other devices logged out';
    public const ALL_ENDED = 'logged out everywhere';
    public const PASSWORD_CHANGED = 'password changed';
    public const USER_DELETED = 'user deleted';
    public const ID_REPLACED = 'session id replaced';
    public const REPLACED_BY_LOGIN = 'replaced by a login';

    /** The page size is large, because a listing can miss a session that is used between two pages. */
    private const PAGE = 1000;

    public function __construct(private readonly Connection $connection, private readonly string $namespace)
    {
    }

    /**
     * @param (\Closure(): array<string, ?string>)|null $more returns metadata that extends or overrides `agent` and
     *     `ip`
     * @return array<string, string> the metadata that describes the device of the request
     */
    public static function meta(?\Closure $more): array
    {
        $meta = ($more ? $more() : [])
            + ['agent' => $_SERVER['HTTP_USER_AGENT'] ?? '', 'ip' => $_SERVER['REMOTE_ADDR'] ?? ''];
        return array_map(static fn ($value) => substr((string) $value, 0, 512), $meta);
    }

    /** @param list<mixed> $reply one entry from the history of ended sessions */
    private static function endedOf(array $reply): Ended
    {
        $row = Connection::map($reply);
        $rest = [$row['created'], $row['seen'], $row['ended'], ...self::deviceOf($row)];
        $rest['detail'] = $row['detail'] ?? null;
        return new Ended($row['user'], $row['handle'], $row['reason'], $row['by'], ...$rest);
    }

    /** @return list<Device> */
    public function devices(string $user, ?string $currentId = null): array
    {
        $devices = [];
        foreach ($this->rows($user, $currentId) as $row) {
            $rest = [$row['created'], $row['seen'], $row['deadline'], ...self::deviceOf($row)];
            $devices[] = new Device($row['handle'], (bool) $row['current'], ...$rest);
        }
        return $devices;
    }

    /** Returns when a device's secret ends, in Unix seconds, or null if it has none. */
    public function rememberedUntil(string $user, string $handle): ?int
    {
        $untilMs = array_column($this->rows($user, currentId: null), 'remembered', 'handle')[$handle] ?? 0;
        return $untilMs > 0 ? intdiv($untilMs, 1000) : null;
    }

    /** @return array{array<array<string>>, list<string>} the fields of each session by handle, and the impersonated */
    public function fields(string $user): array
    {
        $sessions = [];
        $impersonated = [];
        foreach ($this->devices($user) as $device) {
            $reply = $this->call('READ', $user, [$device->handle]);
            if ($reply) {
                $sessions[$device->handle] = Connection::map(Connection::map($reply)['fields']);
            }
            if ($device->actingAs !== null) {
                $impersonated[] = $device->handle;
            }
        }
        return [$sessions, $impersonated];
    }

    /** @param list<string|int> $options the options of SESSION.UPDATE */
    public function update(string $user, array $options): int
    {
        return $this->connection->callWithRetry(['SESSION.UPDATE', $this->namespace, $user, ...$options]);
    }

    public function why(#[\SensitiveParameter] string $id): ?Ended
    {
        $reply = $this->connection->call(['SESSION.WHY', $id, 'NS', $this->namespace]);
        return $reply ? self::endedOf($reply) : null;
    }

    /** @return list<Ended> */
    public function ended(string $user): array
    {
        return array_map(self::endedOf(...), $this->call('ENDED', $user) ?? []);
    }

    /**
     * Returns a session's version, and the application's fields that SESSION.UPDATE has set or removed after the
     * version `$seen`. Returns null if the id has no session, or the account may not read it.
     *
     * @return array{int, array<true>}|null the version, and the fields as keys
     */
    public function updatedSince(#[\SensitiveParameter] string $id, int $seen): ?array
    {
        $args = ['SESSION.GET', $id, 'NODATA', 'NOTOUCH', 'NOREUSE', 'SEEN', $seen, 'NS', $this->namespace];
        try {
            $reply = $this->connection->call($args);
        } catch (StoreException $e) {
            $e->throwUnless('REPLACED', 'NOPERM');
            return null;
        }
        $row = Connection::map($reply ?? []);
        $names = preg_grep('/^_cloakroom_/', $row['updated'] ?? [], PREG_GREP_INVERT);
        return isset($row['updated']) ? [$row['version'], array_fill_keys($names, true)] : null;
    }

    /** Returns the seconds until the session of a token ends, or null if there is none. This does not extend it. */
    public function secondsLeft(#[\SensitiveParameter] string $id): ?int
    {
        $args = ['SESSION.GET', $id, 'NODATA', 'NOTOUCH', 'NOREUSE', 'WITHTTL', 'NS', $this->namespace];
        try {
            $row = Connection::map($this->connection->call($args) ?? []);
        } catch (StoreException $e) {
            $e->throwUnless('REPLACED');
            return null;
        }
        return $row ? max(0, intdiv($row['ttl'], 1000)) : null;
    }

    /** Returns the server's secret for an id, or null if the server or the account lacks the command. */
    public function secretOf(#[\SensitiveParameter] string $id): ?string
    {
        try {
            return $this->connection->callWithRetry(['SESSION.SECRET', $this->namespace, $id]);
        } catch (StoreException $e) {
            return $e->isLostReply() ? throw $e : null;
        }
    }

    /** Tells the history why the store or the framework has just logged a session out. No error fails the request. */
    public function explain(#[\SensitiveParameter] string $id, string $detail): void
    {
        if ($this->connection->isExplainForbidden) {
            return;
        }
        try {
            $this->connection->call(['SESSION.EXPLAIN', $id, $detail, 'NS', $this->namespace]);
        } catch (StoreException $e) {
            $this->connection->isExplainForbidden = $e->is('NOPERM');
        }
    }

    /** @param list<string|int> $which the options of SESSION.REVOKE */
    public function revoke(string $user, array $which, string $reason): int
    {
        try {
            $why = $reason === '' ? [] : ['REASON', Text::cut($reason)];
            return $this->call('REVOKE', $user, [...$which, ...$why]) ?? 0;
        } finally {
            if ($user !== '' && $which[0] === 'ALL') {
                RequestStart::restartFor($user);
            }
        }
    }

    /** Ends all of a user's sessions but one. Its handle still finds that session after its id has been replaced. */
    public function revokeOthers(string $user, ?string $handle, #[\SensitiveParameter] string $id, string $reason): int
    {
        $except = $handle === null ? ['EXCEPT', $id] : ['EXCEPTHANDLE', $handle];
        return $this->revoke($user, ['ALL', ...$except], $reason);
    }

    /**
     * Extracts the device details from a server reply.
     *
     * @param array<mixed> $row a listed or ended session
     * @return array{meta: array<string, string>, bound: bool, addresses: list<RecentAddress>, name: string}
     */
    private static function deviceOf(array $row): array
    {
        $pairs = array_chunk($row['addresses'] ?? [], 2);
        $addresses = array_map(static fn (array $pair) => new RecentAddress(...$pair), $pairs);
        $meta = Connection::map($row['meta']);
        $name = $row['name'] ?? $meta['agent'] ?? '';    // A node of 0.7.0 sends none.
        $bound = (bool) ($row['bound'] ?? false);
        return ['meta' => $meta, 'bound' => $bound, 'addresses' => $addresses, 'name' => $name];
    }

    /** @return list<array<mixed>> all rows of SESSION.LIST */
    private function rows(string $user, #[\SensitiveParameter] ?string $currentId): array
    {
        $current = $currentId === null ? [] : ['CURRENT', $currentId];
        $rows = [];
        $cursor = '0';
        do {
            [$cursor, $page] = $this->call('LIST', $user, ['CURSOR', $cursor, 'COUNT', self::PAGE, ...$current])
                ?? ['0', []];
            array_push($rows, ...array_map(Connection::map(...), $page));
        } while ($cursor !== '0');
        return $rows;
    }

    /** @param list<string|int> $args */
    private function call(string $command, string $user, array $args = []): mixed
    {
        if ($user === '') {
            return null;
        }
        return $this->connection->call(["SESSION.$command", $this->namespace, $user, ...$args]);
    }
}
