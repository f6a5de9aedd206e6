<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Keys;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Update;
use Cloakroom\Internal\Users;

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
        return $this->revoke(null, ['ALL'], exceptOwn: true);
    }

    /** Returns how many sessions have ended. */
    public function endAllDevices(string|int|null $user = null): int
    {
        return $this->revoke($user, ['ALL']);
    }

    /**
     * Sets and removes keys in all sessions of the user, also in that of this request. Returns in how many.
     *
     * @param array<mixed> $set the values by key
     * @param list<string|int> $remove
     */
    public function updateAllDevices(array $set = [], array $remove = [], string|int|null $user = null): int
    {
        $session = $this->current();
        $user = (string) ($user ?? $session->user);
        $update = new Update($this->sessionKeys(), $session->site->codec, $set, $remove);
        [$count, $changes] = $update->run(self::usersOf($session), $user, $session->site->userOf(...));
        if ($changes && $user === $session->user) {
            $session->afterUpdate($changes);
            $this->afterUpdate($changes);
        }
        return $count;
    }

    /** Why the session of the request's cookie has ended, if the policy `history` remembers it. */
    public function whyEnded(): ?Ended
    {
        $session = $this->current();
        $reply = $session->origin === null ? null : $session->site->call('WHY', $session->origin);
        return $reply ? Users::endedOf($reply) : null;
    }

    /** @return list<Ended> the newest first */
    public function endedDevices(string|int|null $user = null): array
    {
        $session = $this->current();
        return self::usersOf($session)->ended((string) ($user ?? $session->user));
    }

    /** The session of the request, with a login that is under way saved. */
    abstract private function current(): Session;

    /** Ends other ways in which the user's devices could log in again. */
    abstract private function beforeRevoking(string $user): void;

    abstract private function sessionKeys(): Keys;

    /** @param array<?string> $changes those of the request's session, which its data must get too */
    abstract private function afterUpdate(array $changes): void;

    /** Empties the data of the request. */
    abstract private function clear(): void;

    /** @return list<Device> */
    private static function devicesOf(Session $session, string|int|null $user): array
    {
        $user = (string) ($user ?? $session->user);
        return self::usersOf($session)->devices($user, $user === $session->user ? $session->id : null);
    }

    /** @param list<string|int> $which */
    private function revoke(string|int|null $user, array $which, bool $exceptOwn = false): int
    {
        $session = $this->current();
        $user = (string) ($user ?? $session->user);
        if ($user === '') {
            return 0;
        }
        $this->beforeRevoking($user);
        if (!$exceptOwn && $user === $session->user) {
            $session->login()->beforeOwnEnd();
        }
        $count = self::usersOf($session)->revoke($user, $exceptOwn ? [...$which, 'EXCEPT', $session->id] : $which);
        if (!$session->login()->survivesRevocation($user)) {
            $this->clear();
        }
        return $count;
    }

    private static function usersOf(Session $session): Users
    {
        return new Users($session->site->connection, $session->site->namespace);
    }
}
