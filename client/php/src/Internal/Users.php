<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\Compat\OlderServer;
use Cloakroom\Device;
use Cloakroom\Ended;
use Cloakroom\RecentAddress;
use Cloakroom\StoreException;

/** @internal The commands that act on all of a user's sessions. An empty user id matches no sessions. */
final class Users
{
    /** The page size is large, because a listing can miss a session that is used between two pages. */
    private const PAGE = 1000;

    public function __construct(private readonly Connection $connection, private readonly string $namespace)
    {
    }

    /**
     * @param (\Closure(): array<string, ?string>)|null $more returns metadata that extends or overrides `agent` and
     *     `ip`
     * @return list<string|int> the option META, which describes the device of the request
     */
    public static function meta(?\Closure $more): array
    {
        $meta = ($more ? $more() : [])
            + ['agent' => $_SERVER['HTTP_USER_AGENT'] ?? '', 'ip' => $_SERVER['REMOTE_ADDR'] ?? ''];
        return Connection::pairs('META', array_map(static fn ($value) => substr((string) $value, 0, 512), $meta));
    }

    /** @param list<mixed> $reply one entry from the history of ended sessions */
    public static function endedOf(array $reply): Ended
    {
        $row = Connection::map($reply);
        $rest = [$row['created'], $row['seen'], $row['ended'], ...self::deviceOf($row)];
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

    /** @return array<array<string>> the fields of each session, by handle */
    public function fields(string $user): array
    {
        $sessions = [];
        foreach ($this->devices($user) as $device) {
            $reply = $this->call('READ', $user, [$device->handle]);
            if ($reply) {
                $sessions[$device->handle] = Connection::map(Connection::map($reply)['fields']);
            }
        }
        return $sessions;
    }

    /** @param list<string|int> $options the options of SESSION.UPDATE */
    public function update(string $user, array $options): int
    {
        return $this->connection->callWithRetry(['SESSION.UPDATE', $this->namespace, $user, ...$options]);
    }

    /** @return list<Ended> */
    public function ended(string $user): array
    {
        return array_map(self::endedOf(...), $this->call('ENDED', $user) ?? []);
    }

    /**
     * Returns a session's version, and the application's fields that SESSION.UPDATE has set or removed after the
     * version `$seen`. Returns null if the id has no session, or an older server cannot tell.
     *
     * @return array{int, array<true>}|null the version, and the fields as keys
     */
    public function updatedSince(#[\SensitiveParameter] string $id, int $seen): ?array
    {
        $args = ['SESSION.GET', $id, 'NODATA', 'NOTOUCH', 'NS', $this->namespace];
        try {
            $reply = $this->connection->call($args, optional: ['NOREUSE' => [], 'SEEN' => [$seen]]);
        } catch (StoreException $e) {
            $e->throwUnless('REPLACED', 'NOPERM');
            return null;
        }
        $row = Connection::map($reply ?? []);
        $names = preg_grep('/^_cloakroom_/', $row['updated'] ?? [], PREG_GREP_INVERT);
        return isset($row['updated']) ? [$row['version'], array_fill_keys($names, true)] : null;
    }

    /** @param list<string|int> $which the options of SESSION.REVOKE */
    public function revoke(string $user, array $which): int
    {
        try {
            return $this->call('REVOKE', $user, $which) ?? 0;
        } finally {
            if ($user !== '' && $which[0] === 'ALL') {
                RequestStart::restartFor($user);
            }
        }
    }

    /** Ends all of a user's sessions but one. Its handle still finds that session after its id has been replaced. */
    public function revokeOthers(string $user, ?string $handle, #[\SensitiveParameter] string $id): int
    {
        try {
            return $this->revoke($user, $handle === null ? ['ALL', 'EXCEPT', $id] : ['ALL', 'EXCEPTHANDLE', $handle]);
        } catch (StoreException $e) {
            if (!OlderServer::lacksExceptHandle($e)) {
                throw $e;
            }
            return $this->revokeOthers($user, handle: null, id: $id);
        }
    }

    /**
     * Extracts the device details from a server reply.
     *
     * @param array<mixed> $row a listed or ended session
     * @return array{array<string, string>, bool, list<RecentAddress>} the session's `meta`, `bound` and `addresses`
     */
    private static function deviceOf(array $row): array
    {
        $pairs = array_chunk($row['addresses'] ?? [], 2);
        $addresses = array_map(static fn (array $pair) => new RecentAddress(...$pair), $pairs);
        return [Connection::map($row['meta']), (bool) ($row['bound'] ?? false), $addresses];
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
