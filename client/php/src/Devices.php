<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Session;

/** The calls for a page of devices. Without `$user` they concern the user who is logged in. */
trait Devices
{
    /** @return list<Device> the one that was used last comes first */
    public function devices(string|int|null $user = null): array
    {
        return self::devicesOf($this->current(), $user);
    }

    /** Returns whether the user had a device with this handle. */
    public function endDevice(string $handle, string|int|null $user = null): bool
    {
        return $this->revoke($user, ['HANDLE', 1, $handle]) > 0;
    }

    /** Returns how many sessions have ended. */
    public function endOtherDevices(): int
    {
        return $this->revoke(null, ['ALL'], 'EXCEPT');
    }

    /** Returns how many sessions have ended. */
    public function endAllDevices(string|int|null $user = null): int
    {
        return $this->revoke($user, ['ALL']);
    }

    /** Why the session of the request's cookie has ended, if the policy `history` remembers it. */
    public function whyEnded(): ?Ended
    {
        $session = $this->current();
        $reply = $session->origin === null ? null : $session->site->call('WHY', $session->origin);
        return $reply ? self::ended($reply) : null;
    }

    /** @return list<Ended> the newest first */
    public function endedDevices(string|int|null $user = null): array
    {
        return array_map(self::ended(...), self::callAbout($this->current(), $user, 'ENDED') ?? []);
    }

    /** The session of the request, with a login that is under way saved. */
    abstract private function current(): Session;

    /** Ends other ways in which the user's devices could log in again. */
    abstract private function beforeRevoking(string $user): void;

    /** Empties the data of the request. */
    abstract private function clear(): void;

    /** @return list<Device> */
    private static function devicesOf(Session $session, string|int|null $user): array
    {
        $devices = [];
        $cursor = '0';
        do {
            [$cursor, $page] = self::callAbout($session, $user, 'LIST', ['CURSOR', $cursor], 'CURRENT') ?? ['0', []];
            foreach (array_map(Connection::map(...), $page) as $row) {
                $times = [$row['created'], $row['seen'], $row['deadline'], Connection::map($row['meta'])];
                $devices[] = new Device($row['handle'], (bool) $row['current'], ...$times);
            }
        } while ($cursor !== '0');
        return $devices;
    }

    /** @param list<string|int> $which */
    private function revoke(string|int|null $user, array $which, ?string $except = null): int
    {
        $session = $this->current();
        $user = (string) ($user ?? $session->user);
        if ($user === '') {
            return 0;
        }
        $this->beforeRevoking($user);
        $count = self::callAbout($session, $user, 'REVOKE', $which, $except);
        if (!$session->survivesRevocation($user)) {
            $this->clear();
        }
        return $count;
    }

    /**
     * Returns null for a visitor.
     *
     * @param list<string|int> $words
     * @param string|null $own the option that takes the id of this session
     */
    private static function callAbout(
        Session $session,
        string|int|null $user,
        string $command,
        array $words = [],
        ?string $own = null,
    ): mixed {
        $user = (string) ($user ?? $session->user);
        if ($own !== null && $user === $session->user) {
            array_push($words, $own, $session->id);
        }
        $site = $session->site;
        return $user === '' ? null : $site->connection->call(["SESSION.$command", $site->namespace, $user, ...$words]);
    }

    /** @param list<mixed> $reply */
    private static function ended(array $reply): Ended
    {
        $row = Connection::map($reply);
        $times = [$row['created'], $row['seen'], $row['ended'], Connection::map($row['meta'])];
        return new Ended($row['user'], $row['handle'], $row['reason'], $row['by'], ...$times);
    }
}
