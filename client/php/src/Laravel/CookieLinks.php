<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;
use Illuminate\Auth\SessionGuard;
use Symfony\Component\HttpFoundation\Response;

/**
 * @internal Follows one request's remember cookies. It resumes their device, links new ones and ends old ones.
 *
 * The cookies of all guards share the device's secret. Only the guard that owns the session resumes it.
 *
 *     an automatic login    beforeRecall(), takeRecaller(), logIn(), and cancelLogin() if the server refuses it
 *     any other login       beforeLogin(), afterLogin()
 *     a logout              afterLogout()
 *     the save              linkCookies(), which acts on what the others have recorded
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
    /** @var array<string, string> The values of the cookies that linkCookies() has given a secret, by name. */
    private array $linked = [];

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
        if ($owner !== null) {
            $this->offerLinked($cookie);
            return;
        }
        $hasDeviceEnded = $cookie->secret !== null && !$this->server->isUnavailable;
        if ($hasDeviceEnded) {
            Recaller::delete($name);
            return;
        }
        $this->offered[$cookie->key()] = $cookie;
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
        assert(array_key_exists($cookie->name, $this->owners));
        $session = $this->session;
        $owner = $this->owners[$cookie->name];
        if ($user === $session->user) {
            // The cookie's guard does not own the session, so its login only adds a privilege.
            $session->renewal()->grant($data, $session->makeId($user));
        } elseif ($user === $owner) {
            $this->resumeDevice($cookie, $user, $data);
        } else {
            $overrules = fn (): bool => $this->overrulesRevocation($owner);
            $this->server->logInWithout($cookie->value, $user, $data, Remembered::EARLIEST, $overrules);
        }
        if ($session->user !== '' && $session->user !== $owner && !$this->server->isUnavailable) {
            // The cookie is not linked to this session yet. Queue it, so that linkCookies() does that.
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
        $resetGuard = function (): void {
            $this->user = null;
            $this->viaRemember = false;
        };
        $resetGuard->call($guard);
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
        $session = $this->session;
        $hasLoggedIn = $this->hasLoggedIn;
        // While the session has a user, the logout of another guard does not end the device.
        $loggedOut = $session->user === '' ? $this->loggedOut : [];
        $this->hasLoggedIn = false;
        $this->loggedOut = [];
        if ($issued || $hasLoggedIn || ($loggedOut && $session->isCurrent())) {
            try {
                $this->queue($issued, $this->otherCookies($issued, $attributes, $hasLoggedIn), $hasLoggedIn);
            } catch (StoreException $e) {
                // Another request has renewed or ended the session, and only the current id gets a secret.
                $e->throwUnless('NOSESSION');
                if (!$hasLoggedIn) {
                    $this->queueWithOldSecrets($issued);
                }
                return;
            }
        }
        $this->unlinkCookies($hasLoggedIn ? array_column($this->received, 'guard') : $loggedOut);
    }

    /** Warns if a cookie leaves unencrypted, so that a thief could remove its secret. */
    public function checkEncrypted(Response $response): void
    {
        if (!$this->linked) {
            return;
        }
        foreach ($response->headers->getCookies() as $cookie) {
            if ($cookie->getValue() === ($this->linked[$cookie->getName()] ?? false)) {
                $this->warn('EncryptCookies does not encrypt it');
            }
        }
    }

    /** Lets the guard accept a cookie whose device is still there. */
    private function offerLinked(Recaller $cookie): void
    {
        // The end of another device may have changed the user's remember token, which the guard compares.
        $cookie = (new RememberMe($cookie->guard))->updated($cookie) ?? $cookie;
        request()->cookies->set($cookie->name, $cookie->text($cookie->secret));
        $this->offered[$cookie->key()] = $cookie;
        if ($cookie->guard !== $this->rememberMe->guard && $this->session->user === '') {
            // Let the owner's guard resume the device first, so that this login becomes part of it.
            self::guard($this->rememberMe->guard)?->user();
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
     * Whether a cookie may log in although its user has had a revocation. It may if its device has survived that. It
     * also may as long as no cookie can get a secret, or each would be refused after the user's first revocation.
     */
    private function overrulesRevocation(?string $owner): bool
    {
        if ($owner !== null || $this->server->isUnavailable) {
            return true;
        }
        return !$this->server->canIssue();
    }

    /**
     * @param array<string, Recaller> $issued
     * @param array<string, Recaller> $others the cookies that are only sent again if their secret changes
     */
    private function queue(array $issued, array $others, bool $hasLoggedIn): void
    {
        $cookies = $issued + $others;
        $secret = $this->secretFor($cookies, $issued, $hasLoggedIn);
        foreach ($cookies as $name => $cookie) {
            if (isset($issued[$name]) || $cookie->secret !== $secret) {
                $cookie->queue($secret);
            }
            if ($secret !== null) {
                $this->linked[$name] = $cookie->text($secret);
            }
        }
        if (!$issued) {
            return;
        }
        if ($this->session->user === '') {
            $this->warn("no user of the guard \"{$this->rememberMe->guard}\" owns its session");
        } elseif ($this->server->isUnavailable) {
            $this->warn('it needs version 0.6.0 on all nodes, and an account with +session.remember +session.resume');
        }
    }

    /**
     * Gets the device's secret for the cookies that the browser will have. Without cookies, ends that secret. Throws
     * NOSESSION if the request's id is not the current one.
     *
     * @param array<string, Recaller> $cookies
     * @param array<string, Recaller> $issued those of them that are new
     */
    private function secretFor(array $cookies, array $issued, bool $hasLoggedIn): ?string
    {
        $session = $this->session;
        $seconds = $this->secondsFor($cookies);
        if (!$session->isCurrent() && ($session->isStored() || $hasLoggedIn)) {
            throw Session::ended();
        }
        $isNewDevice = $session->user !== $session->userRead && $session->resumedId === null;
        if ($session->user === '' || ($isNewDevice && !$cookies)) {
            // There is no secret to end.
            return null;
        }
        if ($hasLoggedIn || $this->outdates($issued)) {
            return $this->server->replace($seconds, $this->secrets());
        }
        $kept = array_values(array_intersect_key($this->secrets(), $cookies));
        return $this->server->issue($seconds, $kept[0] ?? null);
    }

    /**
     * Returns for how long the cookies need their secret.
     *
     * @param array<string, Recaller> $cookies
     */
    private function secondsFor(array $cookies): int
    {
        if (!$cookies) {
            return 0;
        }
        $seconds = max(array_map(static fn (Recaller $cookie): int => $cookie->seconds(), $cookies));
        // Cookies that end with the browser get a secret that lasts as long as the session.
        return $seconds > 0 ? $seconds : $this->session->lifetime();
    }

    /**
     * Queues the cookies that came with a secret, with that secret. The others are not sent.
     *
     * @param array<string, Recaller> $issued
     */
    private function queueWithOldSecrets(array $issued): void
    {
        $secrets = $this->secrets();
        foreach (array_intersect_key($issued, $secrets) as $name => $cookie) {
            $cookie->queue($secrets[$name]);
        }
    }

    /**
     * Ends the secrets in the request's cookies of these guards.
     *
     * @param list<string> $guards
     */
    private function unlinkCookies(array $guards): void
    {
        foreach (array_intersect_key($this->received, $this->secrets()) as $cookie) {
            if (in_array($cookie->guard, $guards, true)) {
                $this->server->forget($cookie->secret);
            }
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
        $staysValid = function (Recaller $cookie) use ($attributes, $hasLoggedIn): bool {
            if (!$hasLoggedIn) {
                return self::isLoggedIn($cookie, $attributes);
            }
            // The owner's login ends her earlier cookie. Those of other guards move to the new secret.
            if ($cookie->guard === $this->rememberMe->guard) {
                return false;
            }
            return self::isLoggedIn($cookie, $attributes) || isset($this->owners[$cookie->name]);
        };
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
