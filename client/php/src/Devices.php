<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Keys;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Update;
use Cloakroom\Internal\Users;

/** Methods that list and end a user's sessions. `$user` defaults to the logged-in user. */
trait Devices
{
    /**
     * Lets the request log in although the user was logged out everywhere since it began. Call it after another service
     * has reset the password, or just before you check one. If the request's own login has ended, its data is cleared.
     */
    public function beginLogin(): void
    {
        RequestStart::beginLogin(hrtime(true));
        $hasEnded = $this->loaded()?->login()->leaveEnded();
        if ($hasEnded) {
            $this->clear();
        }
    }

    /**
     * Lists the user's sessions, most recently used first.
     *
     * @return list<Device>
     */
    public function devices(string|int|null $user = null): array
    {
        return self::devicesOf($this->current(), $user);
    }

    /** Logs out one of the user's devices, and returns whether it was logged in. */
    public function endDevice(string $handle, string|int|null $user = null): bool
    {
        return $this->revoke($user, $handle) > 0;
    }

    /** Logs out the user's other devices and the copies of this one's remember cookie. Returns the session count. */
    public function endOtherDevices(): int
    {
        $session = $this->current();
        if ($session->user === '') {
            return 0;
        }
        $this->beforeRevoking($session->user);
        $this->endCookieCopies();
        $session->hasEndedOthers = true;
        return $session->site->users()->revokeOthers($session->user, $session->findHandle(), $session->id);
    }

    /** Logs the user out everywhere, and returns the number of ended sessions. */
    public function endAllDevices(string|int|null $user = null): int
    {
        return $this->revoke($user, handle: null);
    }

    /**
     * Sets and removes keys in all of the user's sessions, including the current one. Returns the session count.
     *
     * @param array<mixed> $set the values by key
     * @param list<string|int> $remove
     */
    public function updateAllDevices(array $set = [], array $remove = [], string|int|null $user = null): int
    {
        $session = $this->current();
        $user = (string) ($user ?? $session->user);
        $update = new Update($this->sessionKeys(), $session->site->codec, $set, $remove);
        [$count, $changes] = $update->run($session->site->users(), $user, $session->site->userOf(...));
        if ($changes && $user === $session->user) {
            $session->afterUpdate($changes);
            $this->afterUpdate($changes);
        }
        return $count;
    }

    /** Returns why the cookie's session ended, if the `history` policy has recorded it. */
    public function whyEnded(): ?Ended
    {
        $session = $this->current();
        if ($session->cookieId === null) {
            return null;
        }
        $reply = $session->site->call('WHY', $session->cookieId);
        return $reply ? Users::endedOf($reply) : null;
    }

    /**
     * Lists the user's ended sessions, newest first.
     *
     * @return list<Ended>
     */
    public function endedDevices(string|int|null $user = null): array
    {
        $session = $this->current();
        return $session->site->users()->ended((string) ($user ?? $session->user));
    }

    /** Returns the request's session, after saving any pending login. */
    abstract private function current(): Session;

    /** Returns the request's session if it has been read. Unlike current(), this saves nothing. */
    abstract private function loaded(): ?Session;

    /** Invalidates other credentials, such as "remember me" cookies, that could log the devices in again. */
    abstract private function beforeRevoking(string $user): void;

    /** Has the response replace this device's remember cookies, so that their copies end. */
    abstract private function endCookieCopies(): void;

    abstract private function sessionKeys(): Keys;

    /** @param array<?string> $changes the changes of updateAllDevices(), to apply to the request's own data */
    abstract private function afterUpdate(array $changes): void;

    /** Empties the request's session data. */
    abstract private function clear(): void;

    /** @return list<Device> */
    private static function devicesOf(Session $session, string|int|null $user): array
    {
        $user = (string) ($user ?? $session->user);
        return $session->site->users()->devices($user, $user === $session->user ? $session->id : null);
    }

    /** Ends the user's session with this handle, or all of them. */
    private function revoke(string|int|null $user, ?string $handle): int
    {
        $session = $this->current();
        $user = (string) ($user ?? $session->user);
        if ($user === '') {
            return 0;
        }
        $this->beforeRevoking($user);
        $endsOwn = $user === $session->user;
        if ($endsOwn && $handle !== null) {
            $endsOwn = $handle === $session->findHandle();
        }
        if ($endsOwn) {
            $session->login()->beforeOwnEnd();
        }
        $count = $session->site->users()->revoke($user, $handle === null ? ['ALL'] : ['HANDLE', 1, $handle]);
        if ($endsOwn) {
            $session->site->oldKeys?->delete($session->id);
            $session->reset();
            $this->clear();
        }
        return $count;
    }
}
