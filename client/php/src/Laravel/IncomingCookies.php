<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\CookieScope;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;

/**
 * @internal Checks the remember cookies that a request brings, and stores the automatic logins with them.
 *
 * Such a login goes through beforeRecall(), takeRecaller() and logIn(), and cancelLogin() if the server refuses it. The
 * cookies of all guards share the device's secret, but only the guard that owns the session resumes it.
 */
final class IncomingCookies
{
    /** The cookie of the latest automatic login. */
    public ?Recaller $used = null;

    /** @var array<string, true> The names of the cookies that beforeRecall() has checked, as keys. */
    private array $checked = [];
    /** @var array<string, Recaller> The cookies with which a guard may be about to log in, by the guard's key. */
    private array $offered = [];

    /** @param array<string, Recaller> $received the cookies as they came with the request, by name */
    public function __construct(
        private readonly Session $session,
        private readonly RememberMe $rememberMe,
        private readonly Remembered $server,
        private readonly CookieDevices $devices,
        private readonly array $received,
    ) {
    }

    /** Prepares a cookie for its guard, which will try it unless it can load the session's user. */
    public function beforeRecall(string $name): void
    {
        $cookie = $this->received[$name] ?? null;
        if ($cookie === null || isset($this->checked[$name])) {
            return;
        }
        if ($this->session->leavesCookie()) {
            // The request is passive, or resuming the session would end the id that is on its way to the browser.
            request()->cookies->remove($name);
            return;
        }
        $owner = $this->devices->ownerOf($cookie);
        $this->checked[$name] = true;
        if ($owner !== null) {
            $this->offerLinked($cookie);
        } elseif ($cookie->secret === null || $this->server->isUnavailable) {
            $this->offerUnlinked($cookie);
        } elseif ($this->server->wasJustReplaced($cookie->secret)) {
            // This is a late tab. A visitor's session would overwrite the id that the other tab has got.
            $this->session->cookieWasReplaced = !$this->session->isStored();
            request()->cookies->remove($name);
        } elseif ($this->mayHaveSuccessor($cookie)) {
            request()->cookies->remove($name);
        } else {
            // All devices of the cookie's user have ended.
            Recaller::delete($name);
        }
    }

    /**
     * Returns the cookie with which a guard is logging in, if the login is an automatic one.
     *
     * @param array<string, mixed> $logins has the keys of the guards that have logged in
     * @param array<mixed> $attributes
     */
    public function takeRecaller(array $logins, array $attributes): ?Recaller
    {
        $cookie = count($logins) === 1 ? $this->offered[key($logins)] ?? null : null;
        $this->offered = array_diff_key($this->offered, $logins);
        $guard = $cookie ? Recaller::guardNamed($cookie->guard) : null;
        // In Laravel 13, viaRemember() stays true after the guard has rejected the cookie's password hash.
        $isUsed = $guard?->viaRemember() && $guard->hasUser() && $cookie->isLoggedIn($attributes);
        $this->used = $isUsed ? $cookie : null;
        return $this->used;
    }

    /**
     * Stores an automatic login. Throws REVOKED if the cookie's device has ended.
     *
     * @param string $user who owns the session afterwards
     * @param array<mixed> $data
     */
    public function logIn(Recaller $cookie, string $user, array $data): void
    {
        $session = $this->session;
        $owner = $this->devices->ownerOf($cookie);
        $scope = $this->devices->scopeOf($cookie);
        $isShared = $scope->isWider() || $this->devices->isForeign($cookie);
        if ($user === $session->user) {
            // The cookie's guard does not own the session, so its login only adds a privilege.
            $session->renewal()->grant($data, $session->makeId($user));
        } elseif ($user === $owner && !$isShared) {
            $this->resumeDevice($cookie, $user, $data);
        } else {
            $browser = [$cookie->value, request()->header('Cookie'), request()->userAgent(), request()->ip()];
            $overrules = fn (): bool => $this->overrulesRevocation($cookie);
            $issued = min($cookie->issued ?? Remembered::EARLIEST, Recaller::nowMs());
            $this->server->logInWithout($browser, $user, $data, $issued, $overrules);
        }
        if ($isShared) {
            $scope->warn();
        } elseif ($session->user !== '' && $session->user !== $owner && !$this->server->isUnavailable) {
            // The cookie is not linked to this session yet.
            $this->devices->sendAgain($cookie);
        }
    }

    /**
     * Cancels an automatic login that the server has refused, because an exception would break every page that checks
     * the user. Returns false for any other login or error.
     *
     * @param array<string, mixed> $logins has the keys of the guards that have logged in
     */
    public function cancelLogin(array $logins, StoreException $error): bool
    {
        $cookie = $this->used;
        $isRefused = $error->is('BLOCKED', 'REVOKED') || $error->isOverLimit();
        if ($cookie === null || !isset($logins[$cookie->key()]) || !$isRefused) {
            return false;
        }
        $guard = Recaller::guardNamed($cookie->guard);
        if ($error->isOverLimit()) {
            // The cookie stays, and works once there is room.
            $this->session->wasLoginOverLimit = true;
        } elseif ($cookie->secret === null || !$this->mayHaveSuccessor($cookie)) {
            // The server forgets a block or revocation sooner than the browser forgets the cookie.
            if ($cookie->secret === null && $error->is('REVOKED')) {
                (new RememberMe($cookie->guard))->forgetUpTo($guard->getUser(), $cookie);
            } elseif ($cookie->secret === null) {
                (new RememberMe($cookie->guard))->forget($guard->getUser(), [], kept: null);
            }
            $this->rememberMe->forgetThisDevice();
        }
        // Reset the guard directly: forgetUser() is missing in Laravel 8, and would leave viaRemember() true.
        $resetGuard = function (): void {
            $this->user = null;
            $this->viaRemember = false;
        };
        $resetGuard->call($guard);
        return true;
    }

    /** @return array<string, Recaller> the linked cookies that a guard has found invalid, by name */
    public function rejected(): array
    {
        return array_column(array_filter($this->offered, $this->wasRejected(...)), null, 'name');
    }

    /** Whether deleting a cookie whose secret has ended could hit a newer one, or one that works at another host. */
    private function mayHaveSuccessor(Recaller $cookie): bool
    {
        $owner = array_column($this->received, 'user', 'guard')[$this->rememberMe->guard] ?? null;
        return $owner === null
            || $this->devices->scopeOf($cookie)->mayWorkElsewhere($cookie->issuer)
            || $this->session->site->users()->devices($owner);
    }

    /** Whether a guard has not logged in with a linked cookie because it is invalid. No event tells that. */
    private function wasRejected(Recaller $cookie): bool
    {
        $guard = Recaller::guardNamed($cookie->guard);
        if ($cookie->secret === null || $guard === null || $guard->hasUser()) {
            return false;
        }
        if ($guard->viaRemember()) {
            // Laravel 13 has found the token, but rejected the password hash.
            return true;
        }
        try {
            $cookie = (new RememberMe($cookie->guard))->updated($cookie) ?? $cookie;
            return $guard->getProvider()->retrieveByToken($cookie->user, $cookie->token) === null;
        } catch (\Exception) {
            // A failure of the database is no rejection.
            return false;
        }
    }

    private function offerUnlinked(Recaller $cookie): void
    {
        $updated = (new RememberMe($cookie->guard))->pastCutoff($cookie);
        if ($updated !== null) {
            request()->cookies->set($cookie->name, $updated->value);
        }
        $this->offered[$cookie->key()] = $updated ?? $cookie;
    }

    /** Lets the guard accept a cookie whose device is still there. */
    private function offerLinked(Recaller $cookie): void
    {
        // The end of another device may have changed the user's remember token, which the guard compares.
        $cookie = (new RememberMe($cookie->guard))->updated($cookie) ?? $cookie;
        request()->cookies->set($cookie->name, $cookie->text($cookie->secret, $cookie->issuer));
        $this->offered[$cookie->key()] = $cookie;
        if ($cookie->guard !== $this->rememberMe->guard && $this->session->user === '') {
            // Let the owner's guard resume the device first, so that this login becomes part of it.
            Recaller::guardNamed($this->rememberMe->guard)?->user();
        }
    }

    /** @param array<mixed> $data */
    private function resumeDevice(Recaller $cookie, string $user, array $data): void
    {
        $isResumed = $this->server->resumeDevice($cookie->secret, $user, $data);
        if (!$isResumed) {
            throw new StoreException('REVOKED the device has been logged out');
        }
    }

    /**
     * Whether a cookie may log in although its user has had a revocation. It may if its device has survived that. One
     * without a date also may as long as no cookie can get a secret, or each would be refused after any revocation.
     */
    private function overrulesRevocation(Recaller $cookie): bool
    {
        $site = $this->session->site;
        if ($this->devices->ownerOf($cookie) !== null) {
            return CookieScope::namespaceOf($cookie->issuer, $site) === $site->namespace;
        }
        return $cookie->issued === null && ($this->server->isUnavailable || !$this->server->canIssue());
    }
}
