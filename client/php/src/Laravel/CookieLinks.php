<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;
use Illuminate\Auth\SessionGuard;
use Symfony\Component\HttpFoundation\Response;

/**
 * @internal Follows one request's "remember me" cookies. It resumes their device, ties new ones and ends old ones.
 *
 * The cookies of all guards share the device's secret. Only the guard that owns the session resumes it.
 */
final class CookieLinks
{
    private readonly Remembered $server;
    /** @var array<string, Recaller> The cookies as they came with the request, by name. */
    private readonly array $received;
    /** @var array<string, ?string> The user of each checked cookie's device, or null if it has no live secret. */
    private array $owners = [];
    /** @var array<string, Recaller> The cookies with which a guard may be about to log in, by the guard's key. */
    private array $offered = [];
    /** The cookie of the latest automatic login. */
    private ?Recaller $used = null;
    /** Whether the user who owns the session has logged in since the last linkCookies(). */
    private bool $hasLoggedIn = false;
    /** @var list<string> The guards that have logged out since the last linkCookies(). */
    private array $loggedOut = [];
    /** @var array<string, string> The values of the cookies that tie() has queued with a secret, by name. */
    private array $tied = [];

    public function __construct(private readonly Session $session, private readonly RememberMe $rememberMe)
    {
        $this->server = new Remembered($session);
        $this->received = Recaller::received();
    }

    /** Prepares a cookie for its guard, which has found no user in the session. */
    public function beforeRecall(string $name): void
    {
        $cookie = $this->received[$name] ?? null;
        if ($cookie === null || array_key_exists($name, $this->owners)) {
            return;
        }
        if ($this->session->leavesCookie()) {
            // Resuming the session would end the id that is on its way to the browser.
            request()->cookies->remove($name);
            return;
        }
        $owner = $this->ownerOf($cookie);
        if ($owner === null && $cookie->secret !== null && !$this->server->isUnavailable) {
            Recaller::delete($name);
            return;
        }
        if ($owner !== null) {
            $cookie = (new RememberMe($cookie->guard))->updated($cookie) ?? $cookie;
            request()->cookies->set($name, $cookie->text($cookie->secret));
        }
        $this->offered[$cookie->key()] = $cookie;
        if ($owner !== null && $cookie->guard !== $this->rememberMe->guard && $this->session->user === '') {
            // Let the owner's guard resume the device first, so that this login becomes part of it.
            self::guard($this->rememberMe->guard)?->user();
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
        $guard = $cookie ? self::guard($cookie->guard) : null;
        // In Laravel 13, viaRemember() stays true after the guard has rejected the cookie's password hash.
        $isUsed = $guard?->viaRemember() && $guard->hasUser() && self::isLoggedIn($cookie, $attributes);
        return $this->used = $isUsed ? $cookie : null;
    }

    /**
     * Stores an automatic login. Throws REVOKED if the cookie's device has ended.
     *
     * @param string $user who owns the session afterwards
     * @param array<mixed> $data
     */
    public function logIn(Recaller $cookie, string $user, array $data): void
    {
        [$session, $owner] = [$this->session, $this->owners[$cookie->name]];
        if ($user === $session->user) {
            $session->renewal()->grant($data, $session->makeId($user));
        } elseif ($user === $owner) {
            $isResumed = $this->server->resumeDevice($cookie->secret, $user, $data);
            $isResumed || throw new StoreException('REVOKED the device has been logged out');
        } else {
            // As long as no cookie can get a secret, each would be refused after the user's first revocation.
            $overrules = fn (): bool => $owner !== null || $this->server->isUnavailable || !$this->server->canIssue();
            $this->server->logInWithout($cookie->value, $user, $data, Remembered::EARLIEST, $overrules);
        }
        if ($session->user !== '' && $session->user !== $owner && !$this->server->isUnavailable) {
            $cookie->queue(secret: null);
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
        if ($cookie === null || !isset($logins[$cookie->key()]) || !$error->is('BLOCKED', 'REVOKED')) {
            return false;
        }
        $guard = self::guard($cookie->guard);
        if ($cookie->secret === null) {
            // The server forgets a block or revocation sooner than the browser forgets the cookie.
            (new RememberMe($cookie->guard))->forget($guard->getUser(), [], keepThisDevice: false);
        }
        // Reset the guard directly: forgetUser() is missing in Laravel 8, and would leave viaRemember() true.
        (fn () => [$this->user, $this->viaRemember] = [null, false])->call($guard);
        $this->rememberMe->forgetThisDevice();
        return true;
    }

    /** Lets the login of the session's owner continue the browser's device. */
    public function beforeLogin(): void
    {
        foreach ($this->received as $cookie) {
            if ($cookie->guard !== $this->rememberMe->guard) {
                $this->ownerOf($cookie);
            }
        }
        $this->session->login()->secrets = array_values(array_filter(array_column($this->received, 'secret')));
    }

    public function afterLogin(): void
    {
        $this->hasLoggedIn = true;
        foreach ($this->received as $name => $cookie) {
            if ($cookie->guard === $this->rememberMe->guard && $cookie->secret !== null) {
                request()->cookies->remove($name);
            }
        }
    }

    public function afterLogout(string $guard): void
    {
        $this->loggedOut[] = $guard;
    }

    /** Warns if a guard has remembered a login with a cookie in another format than Laravel's. */
    public function expectCookie(string $guard): void
    {
        if ($this->used === null && !in_array($guard, array_column(Recaller::queued(), 'guard'), true)) {
            $this->warn("the guard \"$guard\" has its own format for it");
        }
    }

    /**
     * Queues the response's cookies with the device's secret, and ends the secrets that a login or logout has replaced.
     *
     * @param array<string, Recaller> $issued the cookies that have no secret yet, by name
     * @param array<mixed> $attributes
     */
    public function linkCookies(array $issued, array $attributes): void
    {
        [$session, $hasLoggedIn, $loggedOut] = [$this->session, $this->hasLoggedIn, $this->loggedOut];
        [$this->hasLoggedIn, $this->loggedOut] = [false, []];
        $hasLeft = $loggedOut && $session->user === '';
        try {
            if ($issued || $hasLoggedIn || ($hasLeft && $session->isCurrent())) {
                $this->queue($issued, $this->otherCookies($issued, $attributes, $hasLoggedIn), $hasLoggedIn);
            }
        } catch (StoreException $e) {
            $e->is('NOSESSION') || throw $e;
            // Only the session's current id gets a secret. So a cookie keeps its old one, or is not sent.
            foreach ($hasLoggedIn ? [] : array_intersect_key($issued, $this->secrets()) as $name => $cookie) {
                $cookie->queue($this->secrets()[$name]);
            }
            return;
        }
        foreach (array_intersect_key($this->received, $this->secrets()) as $cookie) {
            if ($hasLoggedIn || ($hasLeft && in_array($cookie->guard, $loggedOut, true))) {
                $this->server->forget($cookie->secret);
            }
        }
    }

    /** Warns if a cookie leaves unencrypted, so that a thief could remove its secret. */
    public function checkEncrypted(Response $response): void
    {
        foreach ($this->tied ? $response->headers->getCookies() : [] as $cookie) {
            if ($cookie->getValue() === ($this->tied[$cookie->getName()] ?? false)) {
                $this->warn('EncryptCookies does not encrypt it');
            }
        }
    }

    /**
     * @param array<string, Recaller> $issued
     * @param array<string, Recaller> $others the cookies that are only sent again if their secret changes
     */
    private function queue(array $issued, array $others, bool $hasLoggedIn): void
    {
        [$session, $cookies, $old] = [$this->session, $issued + $others, $this->secrets()];
        $seconds = max([0, ...array_map(static fn (Recaller $each) => $each->seconds(), array_values($cookies))]);
        $seconds = $cookies ? $seconds ?: $session->lifetime() : 0;
        $secret = match (true) {
            !$session->isCurrent() && ($session->isStored() || $hasLoggedIn) => throw Session::ended(),
            $session->user === '' => null,
            !$cookies && $session->user !== $session->userRead && $session->resumedId === null => null,
            $hasLoggedIn || $this->outdates($issued) => $this->server->replace($seconds, $old),
            default => $this->server->issue($seconds, current(array_intersect_key($old, $cookies)) ?: null),
        };
        foreach ($cookies as $name => $cookie) {
            if (isset($issued[$name]) || $cookie->secret !== $secret) {
                $cookie->queue($secret);
            }
            if ($secret !== null) {
                $this->tied[$name] = $cookie->text($secret);
            }
        }
        if ($issued && $session->user === '') {
            $this->warn("no user of the guard \"{$this->rememberMe->guard}\" owns its session");
        } elseif ($issued && $this->server->isUnavailable) {
            $this->warn('it needs version 0.6.0 on all nodes, and an account with +session.remember +session.resume');
        }
    }

    /**
     * Whether a new password or remember token must lock out the copies of a cookie. A session that this request has
     * resumed keeps its secret unless the password has changed, because the browser may have no other way in.
     *
     * @param array<string, Recaller> $issued
     */
    private function outdates(array $issued): bool
    {
        foreach (array_intersect_key($issued, $this->secrets()) as $name => $new) {
            $old = $this->received[$name];
            if ($new->hash !== $old->hash || ($new->token !== $old->token && $this->session->resumedId === null)) {
                return true;
            }
        }
        return false;
    }

    /**
     * Returns the cookies that the browser keeps and that stay valid, by name.
     *
     * @param array<string, Recaller> $issued
     * @param array<mixed> $attributes
     * @return array<string, Recaller>
     */
    private function otherCookies(array $issued, array $attributes, bool $hasLoggedIn): array
    {
        $staysValid = fn (Recaller $cookie): bool => $cookie->guard === $this->rememberMe->guard
            ? !$hasLoggedIn && self::isLoggedIn($cookie, $attributes)
            : self::isLoggedIn($cookie, $attributes) || ($hasLoggedIn && isset($this->owners[$cookie->name]));
        return array_filter(array_diff_key($this->received, $issued, Recaller::queued()), $staysValid);
    }

    /** @return array<string, string> the secrets that came with the request, by cookie name */
    private function secrets(): array
    {
        return array_filter(array_column($this->received, 'secret', 'name'));
    }

    /** Asks the server once whose device a cookie belongs to. */
    private function ownerOf(Recaller $cookie): ?string
    {
        if (!array_key_exists($cookie->name, $this->owners)) {
            $device = $cookie->secret === null ? null : $this->server->find($cookie->secret);
            $this->owners[$cookie->name] = $device['user'] ?? null;
        }
        return $this->owners[$cookie->name];
    }

    private function warn(string $reason): void
    {
        ($this->session->site->log)(Remembered::UNLINKED_WARNING . ": $reason");
    }

    /** @param array<mixed> $attributes */
    private static function isLoggedIn(Recaller $cookie, array $attributes): bool
    {
        return (string) ($attributes[$cookie->key()] ?? '') === $cookie->user;
    }

    private static function guard(string $name): ?SessionGuard
    {
        $guard = config("auth.guards.$name") ? auth()->guard($name) : null;
        return $guard instanceof SessionGuard ? $guard : null;
    }
}
