<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Relink;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;
use Symfony\Component\HttpFoundation\Response;

/**
 * @internal Links the remember cookies of a response to the device, and ends the secrets of old ones.
 *
 * The cookies of all guards share the device's secret.
 *
 *     an automatic login    see IncomingCookies
 *     any other login       beforeLogin(), afterLogin()
 *     a logout              afterLogout()
 *     a device call         endCopies()
 *     the save              linkCookies(), which acts on what the others have recorded
 *     the response          afterResponse(), for cookies that a guard has rejected or the application has deleted
 */
final class CookieLinks
{
    public readonly IncomingCookies $incoming;
    public readonly CookieDevices $devices;

    private readonly Remembered $server;
    /** @var array<string, Recaller> The cookies as they came with the request, by name. */
    private readonly array $received;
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
        $this->incoming = new IncomingCookies($session, $rememberMe, $this->server, $this->devices, $this->received);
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
        if ($this->incoming->used === null && !in_array($guard, array_column(Recaller::queued(), 'guard'), true)) {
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
        $gone = $this->incoming->rejected();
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

    /**
     * @param array<string, Recaller> $issued
     * @param array<string, Recaller> $others the cookies that are only sent again if their secret changes
     */
    private function queue(array $issued, array $others): void
    {
        $cookies = $issued + $others;
        $linkable = array_filter($cookies, fn (Recaller $each): bool => !$this->devices->scopeOf($each)->isWider());
        // Take the time first. If secretFor() then finds the session, every revocation that ends it is later.
        $now = Recaller::nowMs();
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
            $this->warn('it needs an account with +session.remember +session.resume');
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
        $isAutomatic = $this->incoming->used !== null && !$this->hasLoggedIn;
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
        $session = $this->session;
        $isImpersonators = $session->record->actingAs !== '' && $cookie->guard === $this->rememberMe->guard;
        $isLoggedIn = $isImpersonators ? $cookie->user === $session->user : $cookie->isLoggedIn($attributes);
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
}
