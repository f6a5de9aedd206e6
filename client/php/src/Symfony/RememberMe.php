<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Http\Authenticator\RememberMeAuthenticator;
use Symfony\Component\Security\Http\RememberMe\AbstractRememberMeHandler;
use Symfony\Component\Security\Http\RememberMe\ResponseListener;
use Symfony\Component\Security\Http\RememberMe\SignatureRememberMeHandler;

/** @internal Follows one request's `remember_me` cookies. It resumes their device, ties new ones and ends old ones. */
final class RememberMe
{
    /** @var array<string, RememberCookie> The request's tied cookies that it has not ended, by name. */
    public array $received = [];
    /** The tie for the cookie that the response sets. Without one, the cookie must not be sent. */
    public ?RememberCookie $sent = null;

    /** The cookie with which Symfony is logging in, from check() until logIn(). */
    private ?RememberCookie $used = null;
    /** When Symfony issued that cookie, in Unix milliseconds. */
    private int $issued = Remembered::EARLIEST;
    private bool $isIgnored = false;
    /** The response's cookie for which `$sent` is final. */
    private ?Cookie $settled = null;
    /** What the firewall has done since the last settle(). */
    private ?FirewallAction $action = null;

    public function __construct(private readonly SessionHandler $store, private readonly Request $request)
    {
    }

    public static function ended(?\Throwable $cause = null): AuthenticationException
    {
        return new AuthenticationException('The device has been logged out.', 0, $cause);
    }

    /** Throws an AuthenticationException unless the authenticator may use its cookie. */
    public function check(RememberMeAuthenticator $authenticator): void
    {
        // Resuming the session would end the id that is on its way to the browser.
        $this->isIgnored = $this->session()->leavesCookie();
        $this->isIgnored && throw new AuthenticationException('The browser has a newer session cookie.');
        $name = self::property(RememberMeAuthenticator::class, 'cookieName', $authenticator);
        $tie = $this->received[$name] ?? new RememberCookie($name, $this->request->cookies->get($name));
        if ($tie->owner !== '' && !$tie->handles($this->store->site)) {
            throw self::ended();
        }
        [$this->used, $this->issued] = [$tie, self::issueTime($tie, $authenticator)];
        // After an error, the renewed cookie keeps its tie. An untied one must not get a later time of issue.
        $this->sent = $tie->owner !== '' || $this->issued === Remembered::EARLIEST ? $tie : null;
    }

    /** Returns whether the last check() has failed although its cookie may be valid. */
    public function takeIgnored(): bool
    {
        [$isIgnored, $this->isIgnored] = [$this->isIgnored, false];
        return $isIgnored;
    }

    /** Stores the automatic login whose token is in the session. */
    public function logIn(): void
    {
        [$state, $tie, $this->used, $this->settled] = [$this->store->requestState(), $this->used, null, $this->cookie()];
        if ($state === null) {
            return;
        }
        if ($tie === null) {
            $this->logInUnlinked();
            return;
        }
        $isResumed = false;
        $state->saveRememberedLogin(function (string $user, array $data) use ($tie, &$isResumed): void {
            $isResumed = $this->storeLogin($tie, $user, $data);
        });
        try {
            $this->extend($tie, $isResumed);
        } catch (StoreException $e) {
            // An exception here would make the firewall remove its token, and so log the device out.
            $state->failure = $e->is('NOSESSION') ? null : $e;
        }
    }

    public function afterLogin(bool $hasPassword): void
    {
        [$this->action, $this->used] = [$hasPassword ? FirewallAction::PasswordLogin : FirewallAction::Login, null];
    }

    public function afterLogout(): void
    {
        $this->action = FirewallAction::Logout;
    }

    /** Stores the session, ties a new cookie to it, and ends the cookies that a login or logout has replaced. */
    public function settle(): void
    {
        [$cookie, $action, $this->action] = [$this->cookie(), $this->action, null];
        $isNew = $cookie?->getValue() && $cookie !== $this->settled && $this->used === null;
        if (!$isNew && $action === null) {
            return;
        }
        $old = match (true) {
            $cookie !== null => array_intersect_key($this->received, [$cookie->getName() => 0]),
            default => $action === FirewallAction::PasswordLogin ? $this->received : [],
        };
        [$this->settled, $this->received] = [$cookie, array_diff_key($this->received, $old)];
        $this->sent = $isNew ? null : $this->sent;
        $isLogin = $action !== null && $action !== FirewallAction::Logout;
        $this->save($isLogin ? $old : [], $isLogin && $isNew);
        $session = $this->session();
        try {
            $this->replace($isNew ? new RememberCookie($cookie->getName(), $cookie->getValue()) : null, $old, $cookie);
        } catch (StoreException $e) {
            $e->is('NOSESSION', 'VERCONFLICT') || throw $e;
        }
        foreach ($old as $tie) {
            if ($tie->secret !== '' && $session->user === '') {
                (new Remembered($session))->forget($tie->secret);
            }
            $tie->endOthers($session);
        }
        if ($isLogin && $session->user !== '' && $session->id === $session->cookieId && !$session->login()->isLive()) {
            error_log("Cloakroom: a login was not saved: the request's session has ended. " . RequestStart::ADVICE);
        }
    }

    /** Removes the cookies of an automatic login that another tab's login or renewal has overtaken. */
    public function withdrawOutdated(Response $response): void
    {
        $session = $this->session();
        if ($session->id !== $session->resumedId || !$session->leavesCookie()) {
            return;
        }
        $hasEnded = $this->sent?->owner && !$this->sent->handles($session->site);
        $names = [session_name(), $hasEnded ? $this->sent->cookieName : null];
        foreach ($response->headers->getCookies() as $cookie) {
            if (in_array($cookie->getName(), $names, true)) {
                $response->headers->removeCookie($cookie->getName(), $cookie->getPath(), $cookie->getDomain());
            }
        }
    }

    /**
     * Returns whether the cookie's session was resumed. Otherwise the login is stored in another session.
     *
     * @param array<mixed> $data
     */
    private function storeLogin(RememberCookie $tie, string $user, array $data): bool
    {
        $session = $this->session();
        if ($user === $session->user) {
            // The firewall is not the one whose user owns the session.
            $session->renewal()->grant($data, $session->makeId($user));
            return false;
        }
        $remembered = new Remembered($session);
        if ($tie->secret !== '' && $user === $tie->owner && $remembered->resumeDevice($tie->secret, $user, $data)) {
            return true;
        }
        $isTied = $tie->owner !== '';
        if ($isTied && !$tie->handles($session->site)) {
            throw self::ended();
        }
        $session->login()->replacesDevice = $user === $tie->owner;
        // A revocation has spared a device that is still there.
        $remembered->logInWithout($tie->value, $user, $data, $this->issued, static fn (): bool => $isTied);
        return false;
    }

    /** Stores the login of a custom authenticator. During a migration, revocations since its start apply to it. */
    private function logInUnlinked(): void
    {
        $state = $this->store->requestState();
        $state->session->login()->authAt = $state->session->site->oldKeys?->takeover->since;
        try {
            $state->saveLogin();
        } finally {
            $state->session->login()->authAt = null;
        }
    }

    /** Ties the cookie of an automatic login to the session, for as long as Symfony has renewed it. */
    private function extend(RememberCookie $old, bool $isResumed): void
    {
        [$session, $renewed] = [$this->session(), $this->cookie()?->getValue()];
        // A token provider renews a cookie at most once a minute.
        $isUnchanged = !$renewed && ($isResumed || $old->owner === '');
        // The cookie of a firewall that does not own its device stays with that device, which another one resumes.
        if ($isUnchanged || !in_array($old->owner, ['', $session->user], true)) {
            return;
        }
        $cookie = new RememberCookie($old->cookieName, $renewed ?: $old->value, mark: $old->mark);
        $kept = $isResumed ? $old->secret : $this->sharedSecret($old->cookieName) ?? $old->secret;
        $this->linkCookie($cookie, $old->mark, static fn (Remembered $server, int $seconds) => $server
            ->issue($seconds, $kept ?: null));
        if ($session->user !== '') {
            $this->received[$old->cookieName] = $this->sent;
        }
        if (!$isResumed && $session->user !== '') {
            $old->endOthers($session);
        }
    }

    /**
     * Stores the session.
     *
     * @param array<RememberCookie> $old the cookies whose device a login continues
     * @param bool $needsCurrentId whether the login must give the session a new id if the request's is not current
     */
    private function save(array $old, bool $needsCurrentId): void
    {
        $state = $this->store->requestState();
        if (!$state?->open) {
            return;
        }
        $session = $state->session;
        $session->login()->secrets = array_values(array_filter(array_column($old, 'secret')));
        $state->save();
        // Symfony keeps the id when the same user logs in again, but only the current id gets a secret. The logins of
        // other firewalls must not be copied from a session that may have ended.
        $isStale = $needsCurrentId && $session->user !== '' && $session->id === $session->cookieId
            && count(Tokens::logins($state->stored)) === 1 && !$session->site->current($session->id, $session->user);
        if ($isStale) {
            $session->login()->allow();
            $state->reauth();
        }
    }

    /**
     * Ends the marks of the `$old` cookies, and their secret unless another firewall shares it. Ties the new cookie.
     *
     * @param array<RememberCookie> $old
     */
    private function replace(?RememberCookie $new, array $old, ?Cookie $cookie): void
    {
        $session = $this->session();
        $shared = $this->sharedSecret('');
        $getSecret = static fn (Remembered $server, int $seconds): ?string => $shared === null
            ? $server->replace($seconds, array_column($old, 'secret'))
            : $server->issue($seconds, $shared);
        if ($new !== null) {
            $this->linkCookie($new, $old[$new->cookieName]->mark ?? '', $getSecret);
            return;
        }
        $names = $cookie ? [$cookie->getName()] : array_keys($old);
        if ($names && $session->user !== '' && ($old || $session->user === $session->userRead)) {
            foreach ($names as $name) {
                (new RememberCookie("$name", ''))->markSession($session);
            }
            $getSecret(new Remembered($session), self::secondsFor($this->received));
        }
    }

    /** Returns the secret in the cookie of another firewall than that of `$name`, if it has the session's user. */
    private function sharedSecret(string $name): ?string
    {
        $isShared = fn (RememberCookie $tie): bool => $tie->cookieName !== $name && $tie->owner === $this->session()->user;
        return current(array_filter(array_column(array_filter($this->received, $isShared), 'secret'))) ?: null;
    }

    /**
     * Gives a cookie the session's secret, and a mark unless it has one.
     *
     * @param string $oldMark the mark of the cookie that it replaces
     * @param \Closure(Remembered, int): ?string $getSecret gets the seconds for which the session must last
     */
    private function linkCookie(RememberCookie $cookie, string $oldMark, \Closure $getSecret): void
    {
        [$session, $state] = [$this->session(), $this->store->requestState()];
        if ($session->user === '') {
            // The firewall is stateless or does not own the session, unless its login has already ended.
            $isLoggedIn = !$this->request->attributes->has(Tokens::KEY) || Tokens::logins($state->stored ?? []);
            if ($isLoggedIn && $cookie->mark === '') {
                $this->sent = $cookie;
                error_log(Remembered::UNLINKED_WARNING . ': its firewall is stateless, or does not own the session');
            }
            return;
        }
        // The cookies of other firewalls must not outlast the session either.
        [$server, $seconds] = [new Remembered($session), self::secondsFor([$cookie, ...$this->received])];
        $secret = $getSecret($server, $seconds) ?? '';
        if ($server->isUnavailable && $seconds > $session->lifetime()) {
            // Without a secret, the session itself must last as long as the cookie.
            $session->chooseLifetime($seconds);
            $_SESSION[Bags::REMEMBERED] = true;
        }
        // Twins get the same mark.
        $mark = $cookie->mark ?: substr(hash('sha256', "$secret $session->id $oldMark"), 0, 32);
        $tie = new RememberCookie($cookie->cookieName, $cookie->value, $session->user, $mark, $secret);
        $tie->markSession($session);
        $this->sent = $tie;
    }

    private function session(): Session
    {
        return $this->store->requestState()->session ?? new Session($this->store->site);
    }

    /** Returns the cookie that Symfony's handler has set or deleted. */
    private function cookie(): ?Cookie
    {
        return $this->request->attributes->get(ResponseListener::COOKIE_ATTR_NAME);
    }

    /** @param array<RememberCookie> $links */
    private static function secondsFor(array $links): int
    {
        return max([0, ...array_map(static fn (RememberCookie $tie): int => $tie->expires() - time(), array_values($links))]);
    }

    /** Only the signature handler signs a cookie's expiry, from which its time of issue follows. */
    private static function issueTime(RememberCookie $tie, RememberMeAuthenticator $authenticator): int
    {
        $handler = self::property(RememberMeAuthenticator::class, 'rememberMeHandler', $authenticator);
        if (!$handler instanceof SignatureRememberMeHandler) {
            return Remembered::EARLIEST;
        }
        $lifetime = self::property(AbstractRememberMeHandler::class, 'options', $handler)['lifetime'];
        return max(Remembered::EARLIEST, 1000 * min(time(), $tie->expires() - $lifetime));
    }

    /** Reads a setting for which Symfony has no getter. */
    private static function property(string $class, string $name, object $object): mixed
    {
        return (new \ReflectionProperty($class, $name))->getValue($object);
    }
}
