<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Device;
use Cloakroom\Internal\Session;
use Illuminate\Contracts\Auth\Authenticatable;

/** @internal Stores a request's logins, renewals and impersonations, each under a new id. */
final class IdChange
{
    private readonly Session $session;
    /** @var array<string, Device> the user's other devices before the login, by handle */
    private array $otherDevices = [];

    public function __construct(private readonly RequestState $state, private readonly RememberMe $rememberMe)
    {
        $this->session = $state->session;
    }

    /**
     * Stores a login or renewal under a new id.
     *
     * @param array<mixed> $attributes
     * @param array<string, mixed> $logins the keys of the guards that have logged in
     * @param string|null $id the id that the application has already read, if any
     */
    public function store(array $attributes, array $logins, #[\SensitiveParameter] ?string $id, bool $reauth): void
    {
        $data = $this->state->data($attributes, sendsCookie: true);
        $user = $this->session->userOf($data);
        $recaller = $this->state->links?->incoming->takeRecaller($logins, $attributes);
        if ($recaller !== null) {
            $this->logInAutomatically($recaller, $user, $data);
            return;
        }
        match ($this->classify($user, $data, $logins, $reauth)) {
            IdChangeKind::Login => $this->logIn($user, $data, $logins, $id),
            IdChangeKind::Reauth => $this->reauth($user, $data, $logins, $id, $reauth),
            IdChangeKind::Impersonation => $this->switchUser($data, $id),
            IdChangeKind::Renewal => $this->session->renewal()->renew($data, $id ?? $this->session->makeId($user)),
            IdChangeKind::None => null,
        };
    }

    /** Keeps a device that the session limit has evicted from logging in again with a cookie that has no secret. */
    public function forgetEvicted(Authenticatable $user): void
    {
        $before = $this->otherDevices;
        $this->otherDevices = [];
        if (!$before) {
            return;
        }
        $session = $this->session;
        $now = $session->site->users()->devices($session->user);
        $notEvicted = [...array_column($now, 'handle'), ...$session->login()->forgotten];
        $evicted = array_diff_key($before, array_flip($notEvicted));
        if ($evicted) {
            $this->rememberMe->forget($user, $evicted, kept: $this->state->links());
        }
    }

    /**
     * @param array<mixed> $data
     * @param array<string, mixed> $logins
     */
    private function classify(string $user, array $data, array $logins, bool $reauth): IdChangeKind
    {
        $session = $this->session;
        if (($logins || $reauth) && $this->state->isImpersonation($data)) {
            return IdChangeKind::Impersonation;
        }
        // Setting the owner's key counts as a login, even for the same user.
        if ($user !== $session->user || $user !== $session->userOf(array_diff_key($data, $logins))) {
            return IdChangeKind::Login;
        }
        if ($logins || $reauth) {
            return IdChangeKind::Reauth;
        }
        return $session->id === $this->state->loginId ? IdChangeKind::None : IdChangeKind::Renewal;
    }

    /** @param array<mixed> $data */
    private function switchUser(array $data, #[\SensitiveParameter] ?string $id): void
    {
        $this->state->impersonation()->store($data, $id);
        $this->state->loginId = $id === null ? $this->session->id : null;
    }

    /** @param array<mixed> $data */
    private function logInAutomatically(Recaller $recaller, string $user, array $data): void
    {
        if ($recaller->secret === null) {
            $this->otherDevices = $this->devicesBesideLogin($user);
        } else {
            // A linked cookie resumes its device, which evicts no other.
            $this->otherDevices = [];
        }
        $this->state->links->incoming->logIn($recaller, $user, $data);
    }

    /**
     * @param array<mixed> $data
     * @param array<string, mixed> $logins
     */
    private function logIn(string $user, array $data, array $logins, #[\SensitiveParameter] ?string $id): void
    {
        $session = $this->session;
        if ($logins) {
            $this->otherDevices = $this->devicesBesideLogin($user);
        } else {
            $this->otherDevices = [];
        }
        // As in Auth::login(Auth::user()). If the browser drops this reply, its old remember cookie is the way back in.
        $isRepeated = $user === $session->user && isset($this->state->watchedUsers[$this->rememberMe->guard])
            && !$this->state->checkedPasswords;
        $this->state->links()->beforeLogin();
        $newId = $id ?? $session->login()->derivedId($user) ?? $session->makeId($user);
        $session->login()->logIn($user, $data, $newId);
        $this->state->links->afterLogin($isRepeated);
        $this->state->impersonation = null;
        $this->state->loginId = $id === null ? $session->id : null;
    }

    /**
     * @param array<mixed> $data
     * @param array<string, mixed> $logins
     * @param bool $isReauth whether the application has called reauth()
     */
    private function reauth(
        string $user,
        array $data,
        array $logins,
        #[\SensitiveParameter] ?string $id,
        bool $isReauth,
    ): void {
        $session = $this->session;
        if ($logins) {
            $session->login()->prepareAnonymousLogin();
        }
        $newId = $id ?? $session->login()->derivedId($user, $isReauth) ?? $session->makeId($user);
        $session->login()->reauth($data, $newId);
        if ($logins && $session->user === '') {
            $session->login()->markAnonymousLogin();
        }
        $this->state->loginId = $id === null ? $session->id : null;
    }

    /** @return array<string, Device> the user's other devices by handle, if one may have a remember cookie */
    private function devicesBesideLogin(string $user): array
    {
        if ($user === '') {
            return [];
        }
        if (!$this->rememberMe->hasOtherGuards()) {
            $rememberedUser = $this->rememberMe->find($user);
            if ($rememberedUser === null) {
                return [];
            }
        }
        $ownId = $user === $this->session->user ? $this->session->id : null;
        $devices = $this->session->site->users()->devices($user, $ownId);
        return array_column(array_filter($devices, static fn (Device $each) => !$each->current), null, 'handle');
    }
}
