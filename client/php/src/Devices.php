<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Keys;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\UnknownLogin;
use Cloakroom\Internal\Update;
use Cloakroom\Internal\Users;

/**
 * Methods that list and end a user's sessions. `$user` defaults to the logged-in user. The history and the audit log
 * show the first 200 bytes of a `$reason`.
 */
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
        $session = $this->current();
        $user = (string) ($user ?? $this->shownUser($session));
        return $session->site->users()->devices($user, $user === $session->user ? $session->id : null);
    }

    /** Logs out one of the user's devices, and returns whether it was logged in. */
    public function endDevice(string $handle, string|int|null $user = null, ?string $reason = null): bool
    {
        return $this->revoke($user, $handle, $reason ?? Users::DEVICE_ENDED) > 0;
    }

    /** Logs out the user's other devices and the copies of this one's cookies. Returns the session count. */
    public function endOtherDevices(?string $reason = null): int
    {
        $reason ??= Users::OTHERS_ENDED;
        $session = $this->current();
        $user = $this->shownUser($session);
        if ($user === '') {
            return $this->endNoDevices($session);
        }
        if ($user !== $session->user) {
            // An impersonated session is none of the customer's devices.
            return $this->revoke($user, handle: null, reason: $reason);
        }
        $session->isPassive = false;
        $this->beforeRevoking($user);
        $this->endCookieCopies();
        $session->hasEndedOthers = true;
        $count = $session->site->users()->revokeOthers($user, $session->findHandle(), $session->id, $reason);
        if ($session->renewal()->mustEndCopies()) {
            $this->prepareNewId();
        }
        return $count;
    }

    /** Logs the user out everywhere, and returns the number of ended sessions. */
    public function endAllDevices(string|int|null $user = null, ?string $reason = null): int
    {
        return $this->revoke($user, handle: null, reason: $reason ?? Users::ALL_ENDED);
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
        $user = (string) ($user ?? $this->shownUser($session));
        $update = new Update($this->sessionKeys(), $session->site->codec, $set, $remove);
        [$count, $changes] = $update->run($session->site->users(), $user, $session->site->userOf(...));
        if ($changes && $user === $session->user) {
            $changes = $session->record->actingAs === '' ? $changes : Update::removals($changes);
            $session->afterUpdate($changes);
            $this->afterUpdate($changes);
        }
        return $count;
    }

    /** Returns why the cookie's session ended, if the `history` policy has recorded it. */
    public function whyEnded(): ?Ended
    {
        $session = $this->current();
        return $session->cookieId === null ? null : $session->site->users()->why($session->cookieId);
    }

    /**
     * Lists the user's ended sessions, newest first.
     *
     * @return list<Ended>
     */
    public function endedDevices(string|int|null $user = null): array
    {
        $session = $this->current();
        return $session->site->users()->ended((string) ($user ?? $this->shownUser($session)));
    }

    /** Returns the seconds until the session ends, or null if there is none. This does not extend the session. */
    public function endsIn(): ?int
    {
        $session = $this->current();
        $seconds = $session->isStored() ? $session->site->users()->secondsLeft($session->id) : null;
        return $seconds === null ? null : max(0, min($seconds, $this->ownEndsIn() ?? $seconds));
    }

    /** Returns the seconds until the store or the cookie ends the session, if that may come before the server does. */
    abstract private function ownEndsIn(): ?int;

    /** Returns whose devices a call means by default. During an impersonation, that may be the customer. */
    abstract private function shownUser(Session $session): string;

    /** Returns the request's session, after saving any pending login. */
    abstract private function current(): Session;

    /** Returns the request's session if it has been read. Unlike current(), this saves nothing. */
    abstract private function loaded(): ?Session;

    /** Invalidates other credentials, such as "remember me" cookies, that could log the devices in again. */
    abstract private function beforeRevoking(string $user): void;

    /** Has the response replace this device's remember cookies, so that their copies end. */
    abstract private function endCookieCopies(): void;

    /** Has the response replace the session's id, so that its copies end. A login may do that instead. */
    abstract private function prepareNewId(): void;

    abstract private function sessionKeys(): Keys;

    /** @param array<?string> $changes the changes of updateAllDevices(), to apply to the request's own data */
    abstract private function afterUpdate(array $changes): void;

    /** Empties the request's session data. */
    abstract private function clear(): void;

    /** Answers a call that ends all or all other devices, if it has no user. */
    private function endNoDevices(Session $session): int
    {
        $mayHideLogin = $session->isStored() && $session->user === '' && UnknownLogin::mayBeIn($session->record->fields)
            && $session->site->current($session->id, '') !== null;
        return $mayHideLogin ? throw UnknownLogin::error() : 0;
    }

    /** Ends the user's session with this handle, or all of them. */
    private function revoke(string|int|null $user, ?string $handle, string $reason): int
    {
        $session = $this->current();
        $user = (string) ($user ?? $this->shownUser($session));
        if ($user === '') {
            return $handle === null ? $this->endNoDevices($session) : 0;
        }
        $this->beforeRevoking($user);
        $endsOwn = $user === $session->user;
        if ($endsOwn && $handle !== null) {
            $endsOwn = $handle === $session->findHandle();
        }
        if ($endsOwn) {
            $session->login()->beforeOwnEnd();
        }
        $count = $session->site->users()->revoke($user, $handle === null ? ['ALL'] : ['HANDLE', 1, $handle], $reason);
        if ($endsOwn) {
            $session->site->oldKeys?->delete($session->id);
            $session->isPassive = false;
            $session->reset();
            $this->clear();
        }
        return $count;
    }
}
