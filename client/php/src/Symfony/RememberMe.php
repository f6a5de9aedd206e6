<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Native\RequestState;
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

/**
 * @internal Follows a firewall's logins and logouts in one request, and what they do to `remember_me` cookies. Each
 * login is stored from here, also one without such a cookie. SecurityListener calls:
 *
 *     for an automatic login         check(), and logIn() once Symfony has accepted the cookie
 *     for another login, a logout    afterLogin() or afterLogout(), which only record it
 *     before the session is saved    storeLoginAndLinks(), which acts on that record
 *     after it is saved              withdrawOutdated()
 */
final class RememberMe
{
    /** The cookie with which Symfony is logging in, from check() until logIn(). */
    private ?RememberCookie $used = null;
    /** When Symfony issued that cookie, in Unix milliseconds. */
    private int $issued = Remembered::EARLIEST;
    /** Whether the last check() has failed although its cookie may be valid. */
    private bool $isIgnored = false;
    /** The response's cookie for which CookieLinks::$sent is final. */
    private ?Cookie $settled = null;
    /** What the firewall has done since the last storeLoginAndLinks(). */
    private ?FirewallAction $action = null;

    public function __construct(
        private readonly SessionHandler $store,
        private readonly Request $request,
        private readonly CookieLinks $links,
    ) {
    }

    public static function ended(?\Throwable $cause = null): AuthenticationException
    {
        return new AuthenticationException('The device has been logged out.', 0, $cause);
    }

    /** Throws an AuthenticationException unless the authenticator may use its cookie. */
    public function check(RememberMeAuthenticator $authenticator): void
    {
        // Another request has just logged in or renewed the id, and its response is on its way to the browser. Resuming
        // the device now would end the id in that response.
        $this->isIgnored = $this->links->session()->leavesCookie();
        if ($this->isIgnored) {
            throw new AuthenticationException('The browser has a newer session cookie.');
        }
        $name = self::property(RememberMeAuthenticator::class, 'cookieName', $authenticator);
        $cookie = $this->links->received[$name] ?? new RememberCookie($name, $this->request->cookies->get($name));
        $this->requireDevice($cookie);
        $this->issued = self::issueTime($cookie, $authenticator);
        $this->used = $cookie;
        // Symfony renews the cookie even if the login then fails. A linked cookie keeps its link in that case. An
        // unlinked one that tells its age is not sent, because a later time of issue would get it past a revocation.
        $maySendRenewed = $cookie->isLinked() || $this->issued === Remembered::EARLIEST;
        $this->links->sent = $maySendRenewed ? $cookie : null;
    }

    /** Returns whether the last check() has failed although its cookie may be valid. */
    public function takeIgnored(): bool
    {
        $isIgnored = $this->isIgnored;
        $this->isIgnored = false;
        return $isIgnored;
    }

    /** Stores the automatic login whose token is in the session, and links its cookie. */
    public function logIn(): void
    {
        $state = $this->store->requestState();
        $cookie = $this->used;
        $this->used = null;
        $this->settled = $this->responseCookie();
        if ($state === null) {
            return;
        }
        if ($cookie === null) {
            self::logInUnlinked($state);
            return;
        }
        $store = fn (string $user, array $data): bool => $this->storeLogin($cookie, $user, $data);
        $isResumed = $state->idChange()->saveAutomaticLogin($store);
        try {
            $this->links->linkUsedCookie($cookie, $this->responseCookie()?->getValue(), $isResumed);
        } catch (StoreException $e) {
            // An exception here would make the firewall remove its token, and so log the device out.
            $state->failure = $e->is('NOSESSION') ? null : $e;
        }
    }

    public function afterLogin(bool $hasPassword): void
    {
        $this->action = $hasPassword ? FirewallAction::PasswordLogin : FirewallAction::Login;
        $this->used = null;
    }

    public function afterLogout(): void
    {
        $this->action = FirewallAction::Logout;
    }

    /** Stores the session, links a new cookie to it, and ends the cookies that a login or logout has replaced. */
    public function storeLoginAndLinks(): void
    {
        $action = $this->action;
        $this->action = null;
        $cookie = $this->responseCookie();
        $hasNewCookie = $this->isNew($cookie);
        if (!$hasNewCookie && $action === null) {
            return;
        }
        $replaced = $this->replacedCookies($cookie, $action);
        $this->links->received = array_diff_key($this->links->received, $replaced);
        $this->settled = $cookie;
        if ($hasNewCookie) {
            // The new cookie is sent only if its link succeeds.
            $this->links->sent = null;
        }
        $isLogin = $action?->isLogin();
        if ($isLogin) {
            $this->saveSession(continued: $replaced, needsCurrentId: $hasNewCookie);
        } else {
            $this->saveSession(continued: [], needsCurrentId: false);
        }
        $this->updateLinks($cookie, $hasNewCookie, $replaced);
        $this->links->endDevicesOf($replaced);
        if ($isLogin) {
            $this->warnIfLoginWasDropped();
        }
    }

    /**
     * Removes the cookies of an automatic login from the response if another tab has since logged in or renewed the id,
     * by the rule "a late response keeps the newer cookie".
     */
    public function withdrawOutdated(Response $response): void
    {
        $session = $this->links->session();
        if ($session->id !== $session->resumedId || !$session->leavesCookie()) {
            return;
        }
        $names = [session_name()];
        $sent = $this->links->sent;
        if ($sent?->owner) {
            $handles = $sent->handles($session->site);
            if (!$handles) {
                $names[] = $sent->cookieName;
            }
        }
        foreach ($response->headers->getCookies() as $cookie) {
            if (in_array($cookie->getName(), $names, true)) {
                $response->headers->removeCookie($cookie->getName(), $cookie->getPath(), $cookie->getDomain());
            }
        }
    }

    /** Throws an AuthenticationException if the cookie is linked to a device that has ended. */
    private function requireDevice(RememberCookie $cookie): void
    {
        if (!$cookie->isLinked()) {
            return;
        }
        $handles = $cookie->handles($this->store->site);
        if (!$handles) {
            throw self::ended();
        }
    }

    /**
     * Stores an automatic login. Returns whether the cookie's device was resumed, rather than another session used.
     *
     * @param array<mixed> $data
     */
    private function storeLogin(RememberCookie $cookie, string $user, array $data): bool
    {
        $session = $this->links->session();
        if ($user === $session->user) {
            // The firewall is not the one whose user owns the session, so its login only adds a privilege.
            $session->renewal()->grant($data, $session->makeId($user));
            return false;
        }
        $server = new Remembered($session);
        if ($cookie->secret !== '' && $user === $cookie->owner) {
            $isResumed = $server->resumeDevice($cookie->secret, $user, $data);
            if ($isResumed) {
                return true;
            }
        }
        // The cookie has no live secret. Its device may have been logged out since check().
        $this->requireDevice($cookie);
        $session->login()->replacesDevice = $user === $cookie->owner;
        // A linked cookie overrules a revocation, because its device is still there, and so was spared.
        $server->logInWithout($cookie->value, $user, $data, $this->issued, overrules: $cookie->isLinked(...));
        return false;
    }

    /** Stores the login of a custom authenticator. During a migration, revocations since its start apply to it. */
    private static function logInUnlinked(RequestState $state): void
    {
        $login = $state->session->login();
        $login->authAt = $state->session->site->oldKeys?->takeover->since;
        try {
            $state->saveLogin();
        } finally {
            $login->authAt = null;
        }
    }

    /** Whether Symfony has issued this cookie for a login, rather than deleted it or renewed it in an automatic one. */
    private function isNew(?Cookie $cookie): bool
    {
        return $cookie?->getValue() && $cookie !== $this->settled && $this->used === null;
    }

    /**
     * Returns the request's cookies that end: the one that the response sets or deletes, or else all of them after a
     * login with a password.
     *
     * @return array<string, RememberCookie>
     */
    private function replacedCookies(?Cookie $cookie, ?FirewallAction $action): array
    {
        if ($cookie !== null) {
            return array_intersect_key($this->links->received, [$cookie->getName() => 0]);
        }
        return $action === FirewallAction::PasswordLogin ? $this->links->received : [];
    }

    /**
     * @param array<RememberCookie> $continued the cookies whose device a login continues
     * @param bool $needsCurrentId whether the login must give the session a new id if the request's is not current
     */
    private function saveSession(array $continued, bool $needsCurrentId): void
    {
        $state = $this->store->requestState();
        if (!$state?->open) {
            return;
        }
        $state->session->login()->secrets = array_values(array_filter(array_column($continued, 'secret')));
        $state->save();
        if ($needsCurrentId) {
            self::reauthIfStale($state);
        }
    }

    /**
     * Symfony keeps the id when the same user logs in again. If another request has renewed or ended that id meanwhile,
     * the new cookie could get no secret, so the login needs an id of its own.
     */
    private static function reauthIfStale(RequestState $state): void
    {
        $session = $state->session;
        if ($session->user === '' || $session->id !== $session->cookieId) {
            return;
        }
        // The logins of other firewalls must not be copied from a session that may have ended.
        if (count(Tokens::logins($state->stored)) !== 1) {
            return;
        }
        $latest = $session->site->current($session->id, $session->user);
        if ($latest === null) {
            $session->login()->allow();
            $state->idChange()->reauth();
        }
    }

    /** @param array<string, RememberCookie> $replaced */
    private function updateLinks(?Cookie $cookie, bool $isNew, array $replaced): void
    {
        try {
            if ($isNew) {
                $this->links->linkNewCookie(new RememberCookie($cookie->getName(), $cookie->getValue()), $replaced);
            } else {
                $names = $cookie === null ? array_keys($replaced) : [$cookie->getName()];
                $this->links->unlinkCookies($names, $replaced);
            }
        } catch (StoreException $e) {
            // Another request has renewed or ended the session. A new cookie then has no link, and is not sent.
            $e->throwUnless('NOSESSION', 'VERCONFLICT');
        }
    }

    /** A login of the session's own user keeps the id, and so is lost if another request has logged that user out. */
    private function warnIfLoginWasDropped(): void
    {
        $session = $this->links->session();
        if ($session->user === '' || $session->id !== $session->cookieId) {
            return;
        }
        $isLive = $session->login()->isLive();
        if (!$isLive) {
            error_log("Cloakroom: a login was not saved: the request's session has ended. " . RequestStart::ADVICE);
        }
    }

    /** Returns the cookie that Symfony's handler has set or deleted. */
    private function responseCookie(): ?Cookie
    {
        return $this->request->attributes->get(ResponseListener::COOKIE_ATTR_NAME);
    }

    /** Only the signature handler signs a cookie's expiry, from which its time of issue follows. */
    private static function issueTime(RememberCookie $cookie, RememberMeAuthenticator $authenticator): int
    {
        $handler = self::property(RememberMeAuthenticator::class, 'rememberMeHandler', $authenticator);
        if (!$handler instanceof SignatureRememberMeHandler) {
            return Remembered::EARLIEST;
        }
        $lifetime = self::property(AbstractRememberMeHandler::class, 'options', $handler)['lifetime'];
        return max(Remembered::EARLIEST, 1000 * min(time(), $cookie->expires() - $lifetime));
    }

    /** Reads a setting for which Symfony has no getter. */
    private static function property(string $class, string $name, object $object): mixed
    {
        return (new \ReflectionProperty($class, $name))->getValue($object);
    }
}
