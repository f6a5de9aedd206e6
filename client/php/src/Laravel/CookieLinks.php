<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\CookieScope;
use Cloakroom\Internal\Relink;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;
use Symfony\Component\HttpFoundation\Response;

/**
 * @internal Follows one request's remember cookies. It resumes their device, links new ones and ends old ones.
 *
 * The cookies of all guards share the device's secret. Only the guard that owns the session resumes it.
 *
 *     an automatic login    beforeRecall(), takeRecaller(), logIn(), and cancelLogin() if the server refuses it
 *     any other login       beforeLogin(), afterLogin()
 *     a logout              afterLogout()
 *     a device call         sendAgain(), endCopies()
 *     the save              linkCookies(), which acts on what the others have recorded
 *     the response          afterResponse(), for cookies that a guard has rejected or the application has deleted
 */
final class CookieLinks
{
    private readonly Remembered $server;
    private readonly CookieDevices $devices;
    /** @var array<string, Recaller> The cookies as they came with the request, by name. */
    private readonly array $received;
    /** @var array<string, true> The names of the cookies that beforeRecall() has checked, as keys. */
    private array $checked = [];
    /** @var array<string, Recaller> The cookies with which a guard may be about to log in, by the guard's key. */
    private array $offered = [];
    /** The cookie of the latest automatic login. */
    private ?Recaller $used = null;
    /** Whether the user who owns the session has logged in since the last linkCookies(). */
    private bool $hasLoggedIn = false;
    /** Whether the next linkCookies() must replace the device's secret, although nobody has logged in. */
    private bool $endsCopies = false;
    /** @var list<string> The guards that have logged out since the last linkCookies(). */
    private array $loggedOut = [];
    /** @var array<string, string> The values of the cookies that linkCookies() has given a secret, by name. */
    private array $linked = [];

    public function __construct(private readonly Session $session, private readonly RememberMe $rememberMe)
    {
        $this->server = new Remembered($session);
        $this->devices = new CookieDevices($session, $this->server, $rememberMe);
        $this->received = Recaller::received();
    }

    /** Prepares a cookie for its guard, which has found no user in the session. */
    public function beforeRecall(string $name): void
    {
        $cookie = $this->received[$name] ?? null;
        if ($cookie === null || isset($this->checked[$name])) {
            return;
        }
        if ($this->session->leavesCookie()) {
            // Resuming the session would end the id that is on its way to the browser.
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
            $issued = min($cookie->issued ?? Remembered::EARLIEST, self::nowMs());
            $this->server->logInWithout($browser, $user, $data, $issued, $overrules);
        }
        if ($isShared) {
            $scope->warn();
        } elseif ($session->user !== '' && $session->user !== $owner && !$this->server->isUnavailable) {
            // The cookie is not linked to this session yet.
            $this->sendAgain($cookie);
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

    /** Lets the login of the session's owner continue the browser's device. */
    public function beforeLogin(): void
    {
        $secrets = [];
        foreach (array_intersect_key($this->received, $this->secrets()) as $cookie) {
            // The login ends the secret, but the cookie may get a new one with the same end.
            $this->devices->endOf($cookie);
            $isForeign = $this->devices->isForeign($cookie);
            if (!$isForeign) {
                $secrets[] = $cookie->secret;
            }
        }
        $this->session->login()->secrets = $secrets;
    }

    /** @param bool $isRepeated whether the application has only logged its user in again, which keeps the secret */
    public function afterLogin(bool $isRepeated): void
    {
        if ($isRepeated && $this->devices->areAllOnSession($this->received)) {
            return;
        }
        $this->hasLoggedIn = true;
        foreach (array_intersect_key($this->received, $this->secrets()) as $name => $cookie) {
            if ($cookie->guard === $this->rememberMe->guard && !$this->outlastsLogin($cookie)) {
                request()->cookies->remove($name);
            }
        }
    }

    public function afterLogout(string $guard): void
    {
        $this->loggedOut[] = $guard;
        if ($this->session->user === '') {
            // Only the cookie names the device. End that now, because the save may fail, as when memory is full.
            $this->unlinkCookies([$guard]);
            return;
        }
        foreach ($this->received as $cookie) {
            if ($cookie->guard !== $guard) {
                // The save may end the secret, but the cookie of this other guard keeps its end.
                $this->devices->endOf($cookie);
            }
        }
    }

    /** Queues one of the browser's cookies with its old end. linkCookies() then gives it the session's secret. */
    public function sendAgain(Recaller $cookie): void
    {
        $this->devices->withOldEnd($cookie, mayHaveDuplicate: true)?->queue(secret: null);
    }

    /** Has linkCookies() replace the device's secret, which locks out the copies of its cookies. */
    public function endCopies(): void
    {
        $this->endsCopies = true;
    }

    /** Sends the new secret again, if the browser has missed it. See Relink. */
    public function repeatRelink(string $note): void
    {
        if (Relink::isRecent($note, $this->session, $this->secrets())) {
            $this->endsCopies = true;
        }
    }

    /**
     * Returns a note for repeatRelink(), if linkCookies() has changed only the secret of the browser's cookies. A late
     * tab must not replace a new password hash or remember token by the old one.
     */
    public function relinkNote(?string $earlier): ?string
    {
        $sent = array_intersect_key(Recaller::queued(), $this->linked, $this->secrets());
        foreach ($sent as $name => $new) {
            $old = $this->received[$name];
            $isSameLogin = $new?->hash === $old->hash && RememberMe::descends($new->token, $old->token);
            if (!$isSameLogin || $new->secret === $old->secret) {
                return null;
            }
        }
        return $sent ? Relink::note($earlier, $this->session, $this->secrets()) : null;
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
        $needsSecret = $issued || $hasLoggedIn || $this->endsCopies;
        // While the session has a user, the logout of another guard does not end the device.
        $loggedOut = $session->user === '' ? $this->loggedOut : [];
        try {
            if ($needsSecret || ($loggedOut && $session->isCurrent())) {
                $this->queue($issued, $this->otherCookies($issued, $attributes));
            }
        } catch (StoreException $e) {
            $this->keepOldSecrets($issued, $e);
            return;
        } finally {
            $this->hasLoggedIn = false;
            $this->endsCopies = false;
            $this->loggedOut = [];
        }
        $this->unlinkCookies($hasLoggedIn ? array_column($this->received, 'guard') : $loggedOut);
    }

    /**
     * Ends the secret of cookies that can log in no more, so that a device that cannot come back goes. Also warns if a
     * cookie leaves unencrypted, so that a thief could remove its secret.
     */
    public function afterResponse(Response $response): void
    {
        $gone = array_column(array_filter($this->offered, $this->wasRejected(...)), null, 'name');
        foreach ($response->headers->getCookies() as $cookie) {
            $name = $cookie->getName();
            if ($cookie->isCleared() && isset($this->received[$name])) {
                $gone[$name] = $this->received[$name];
            } elseif ($cookie->getValue() === ($this->linked[$name] ?? false)) {
                $this->warn('EncryptCookies does not encrypt it');
            }
        }
        if ($this->linked) {
            // The secrets of the browser's cookies have just been extended or replaced.
            return;
        }
        $neededByOtherGuards = array_diff_key($this->secrets(), $gone);
        foreach ($gone as $cookie) {
            if (!in_array($cookie->secret, $neededByOtherGuards, true)) {
                $this->devices->release($cookie);
            }
        }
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

    /** Laravel leaves the cookie at a login without "remember me". The same user then stays remembered. */
    private function outlastsLogin(Recaller $cookie): bool
    {
        $owner = $this->devices->ownerOf($cookie);
        if ($owner === null) {
            // The duplicate of this login may have replaced the secret.
            return $cookie->secret !== null && $this->session->login()->hasJoined;
        }
        return $owner === $this->session->user;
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

    /**
     * @param array<string, Recaller> $issued
     * @param array<string, Recaller> $others the cookies that are only sent again if their secret changes
     */
    private function queue(array $issued, array $others): void
    {
        $cookies = $issued + $others;
        $linkable = array_filter($cookies, fn (Recaller $each): bool => !$this->devices->scopeOf($each)->isWider());
        // Take the time first. If secretFor() then finds the session, every revocation that ends it is later.
        $now = self::nowMs();
        $sessionSecret = $this->secretFor($linkable, $issued);
        foreach ($cookies as $name => $cookie) {
            $secret = isset($linkable[$name]) ? $sessionSecret : null;
            if (isset($issued[$name]) || $cookie->secret !== $secret) {
                $this->linkCookie($cookie, $secret, $now);
            }
        }
        if (!$issued) {
            return;
        }
        if (array_diff_key($issued, $linkable)) {
            $this->devices->scopeOf(reset($issued))->warn();
        } elseif ($this->session->user === '') {
            $this->warn("no user of the guard \"{$this->rememberMe->guard}\" owns its session");
        } elseif ($this->server->isUnavailable) {
            $this->warn('it needs version 0.6.0 on all nodes, and an account with +session.remember +session.resume');
        }
    }

    /** Queues a cookie with its secret or date. If it was another host's, the secret that it had there ends. */
    private function linkCookie(Recaller $cookie, #[\SensitiveParameter] ?string $secret, int $nowMs): void
    {
        $scope = $this->devices->scopeOf($cookie);
        $issuer = $scope->issuer();
        if ($scope->isWider()) {
            $cookie->queueDated($nowMs);
        } else {
            $cookie->queue($secret, $issuer);
        }
        if ($secret !== null) {
            $this->linked[$cookie->name] = $cookie->text($secret, $issuer);
        }
        $old = $this->received[$cookie->name] ?? null;
        if ($old !== null && $old->secret !== $secret && $this->devices->isForeign($old)) {
            $this->devices->release($old);
        }
    }

    /**
     * Gets the device's secret for the cookies that the browser will have. Without cookies, ends that secret. Throws
     * NOSESSION if the request's id is not the current one.
     *
     * @param array<string, Recaller> $cookies
     * @param array<string, Recaller> $issued those of them that are new
     */
    private function secretFor(array $cookies, array $issued): ?string
    {
        $session = $this->session;
        $seconds = $this->secondsFor($cookies);
        $this->requireCurrentId();
        $isNewDevice = $session->user !== $session->userRead && $session->resumedId === null;
        if ($session->user === '' || ($isNewDevice && !$cookies && !$issued)) {
            // There is no secret to end.
            return null;
        }
        if ($this->hasLoggedIn || $this->endsCopies || $this->outdates($issued)) {
            return $this->server->replace($seconds, $this->secrets());
        }
        $kept = array_values(array_intersect_key($this->secrets(), $cookies));
        return $this->server->issue($seconds, $kept[0] ?? null);
    }

    /** Throws NOSESSION if the request has had a session, but not its current id, which a secret requires. */
    private function requireCurrentId(): void
    {
        $session = $this->session;
        $hasCurrentId = $session->isCurrent() || ($this->endsCopies && $session->isUnsavedLogin());
        if (!$hasCurrentId && ($session->isStored() || $this->hasLoggedIn)) {
            throw Session::ended();
        }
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
     * Handles an error while the cookies get their secret, and throws unless the browser can keep the secrets it has.
     * The cookies that came with one are then queued with it, and the others are not sent.
     *
     * @param array<string, Recaller> $issued
     */
    private function keepOldSecrets(array $issued, StoreException $error): void
    {
        if ($this->endsCopies && $error->isOverLimit()) {
            // There is no room for a new secret. The copies must end all the same, and so the browser's cookies do.
            $this->server->endSecret();
            return;
        }
        $isAutomatic = $this->used !== null && !$this->hasLoggedIn;
        if (!$isAutomatic || !$error->isOverLimit()) {
            // Another request has renewed or ended the session, and only the current id gets a secret.
            $error->throwUnless('NOSESSION');
        }
        if ($this->hasLoggedIn) {
            return;
        }
        foreach (array_intersect_key($issued, $this->secrets()) as $name => $cookie) {
            $cookie->queue($this->received[$name]->secret, $this->received[$name]->issuer);
        }
    }

    /**
     * Ends the secrets in the request's cookies of these guards.
     *
     * @param list<string> $guards
     */
    private function unlinkCookies(array $guards): void
    {
        foreach ($this->received as $cookie) {
            if (in_array($cookie->guard, $guards, true)) {
                $this->devices->unlinkCookie($cookie);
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
    private function otherCookies(array $issued, array $attributes): array
    {
        $mayHaveDuplicate = !$this->hasLoggedIn || $this->session->login()->hasJoined;
        $cookies = [];
        foreach (array_diff_key($this->received, $issued, Recaller::queued()) as $name => $cookie) {
            $staysValid = $this->staysValid($cookie, $attributes);
            if ($staysValid) {
                $cookies[$name] = $this->devices->withOldEnd($cookie, $mayHaveDuplicate);
            }
        }
        return array_filter($cookies);
    }

    /** @param array<mixed> $attributes */
    private function staysValid(Recaller $cookie, array $attributes): bool
    {
        $isLoggedIn = self::isLoggedIn($cookie, $attributes);
        if (!$this->hasLoggedIn) {
            return $isLoggedIn;
        }
        if ($cookie->guard === $this->rememberMe->guard) {
            return $isLoggedIn && $this->outlastsLogin($cookie);
        }
        // The cookies of other guards move to the new secret.
        return $isLoggedIn || $this->devices->ownerOf($cookie) !== null;
    }

    /** @return array<string, string> the secrets that came with the request, by cookie name */
    private function secrets(): array
    {
        return array_filter(array_column($this->received, 'secret', 'name'));
    }

    private function warn(string $reason): void
    {
        ($this->session->site->log)(Remembered::UNLINKED_WARNING . ": $reason");
    }

    private static function nowMs(): int
    {
        return (int) ceil(microtime(true) * 1000);
    }

    /** @param array<mixed> $attributes */
    private static function isLoggedIn(Recaller $cookie, array $attributes): bool
    {
        return (string) ($attributes[$cookie->key()] ?? '') === $cookie->user;
    }
}
