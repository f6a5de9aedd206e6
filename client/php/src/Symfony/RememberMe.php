<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\CookieScope;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Native\RequestState;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Http\Authenticator\Passport\Credentials\PasswordCredentials;
use Symfony\Component\Security\Http\Authenticator\RememberMeAuthenticator;
use Symfony\Component\Security\Http\Event\LoginSuccessEvent;
use Symfony\Component\Security\Http\RememberMe\AbstractRememberMeHandler;
use Symfony\Component\Security\Http\RememberMe\ResponseListener;
use Symfony\Component\Security\Http\RememberMe\SignatureRememberMeHandler;

/**
 * @internal Follows a firewall's logins and logouts in one request, and what they do to `remember_me` cookies. Each
 * login is stored from here, also one without such a cookie. SecurityListener calls:
 *
 *     for an automatic login         check(), and logIn() once Symfony has accepted the cookie
 *     for another login, a logout    afterLogin() or afterLogout(), which only record it
 *     for endOtherDevices()          endCopies(), which likewise waits for the response
 *     before the session is saved    storeLoginAndLinks(), which acts on that record, and finishCopies()
 *     after it is saved              withdrawOutdated()
 */
final class RememberMe
{
    /** The cookie with which Symfony is logging in, from check() until logIn(). */
    private ?RememberCookie $used = null;
    /** When Symfony issued that cookie, in Unix milliseconds. */
    private int $issued = Remembered::EARLIEST;
    /** Whether the last automatic login has failed although its cookie may be valid. */
    private bool $isIgnored = false;
    /** Whether another tab has just replaced the secret in this request's cookie. */
    private bool $isLateTab = false;
    /** The response's cookie for which CookieLinks::$sent is final. */
    private ?Cookie $settled = null;
    /** What the firewall has done since the last storeLoginAndLinks(). */
    private ?FirewallAction $action = null;
    /** The last login that was not automatic. */
    private ?LoginSuccessEvent $login = null;
    private ?CookieCopies $copies = null;

    public function __construct(
        private readonly SessionHandler $store,
        private readonly Request $request,
        private readonly CookieLinks $links,
    ) {
    }

    private static function ended(?\Throwable $cause = null): AuthenticationException
    {
        return new AuthenticationException('The device has been logged out.', 0, $cause);
    }

    /** Throws an AuthenticationException unless the authenticator may use its cookie. */
    public function check(RememberMeAuthenticator $authenticator): void
    {
        // Another request has just logged in or renewed the id, and its response is on its way to the browser. Resuming
        // the device now would end the id in that response. A passive request does not use the cookie either.
        $this->isIgnored = $this->store->isPassive() || $this->links->session()->leavesCookie();
        if ($this->isIgnored) {
            throw new AuthenticationException('The request is passive, or the browser has a newer session cookie.');
        }
        $name = CookieSettings::property(RememberMeAuthenticator::class, 'cookieName', $authenticator);
        $cookie = $this->links->received[$name] ?? new RememberCookie($name, $this->request->cookies->get($name));
        $this->requireDevice($cookie);
        $this->issued = self::issueTime($cookie, $authenticator);
        $this->used = $cookie;
        // Symfony renews the cookie even if the login then fails. A linked cookie keeps its link in that case. An
        // unlinked one that tells its age is not sent, because a later time of issue would get it past a revocation.
        $maySendRenewed = $cookie->isLinked() || $this->issued === Remembered::EARLIEST;
        $this->links->sent = $maySendRenewed ? $cookie : null;
    }

    /** Returns whether the last automatic login has failed although its cookie may be valid. */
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
            $state->failure = $e->is('NOSESSION') || $e->isOverLimit() ? null : $e;
        }
    }

    /** Returns the exception that leaves a visitor if the server has refused an automatic login, or else `$error`. */
    public function refusalFor(StoreException $error): \Exception
    {
        if ($error->isOverLimit()) {
            // The cookie stays, and works once there is room.
            $this->isIgnored = true;
            $this->links->session()->wasLoginOverLimit = true;
            return new AuthenticationException('There is no room for the session.', 0, $error);
        }
        return match ($error->reason) {
            'BLOCKED' => new AuthenticationException('The user is blocked.', 0, $error),
            'REVOKED' => self::ended($error),
            default => $error,
        };
    }

    /** @param string|null $user the identifier of the firewall's user */
    public function endCopies(?string $user): void
    {
        $this->copies ??= new CookieCopies($this->links, $this->request, $user);
    }

    public function finishCopies(): void
    {
        $copies = $this->copies;
        $this->copies = null;
        try {
            if ($this->links->hasMissedNewLinks()) {
                $this->links->relinkCookies($this->links->received);
            } else {
                $copies?->end();
            }
        } catch (StoreException $e) {
            if ($e->isOverLimit()) {
                $copies?->endWithoutRoom();
                return;
            }
            // Another request has renewed or ended the session, and only the current id gets a secret.
            $e->throwUnless('NOSESSION', 'VERCONFLICT');
        }
    }

    public function afterLogin(LoginSuccessEvent $login): void
    {
        $this->login = $login;
        $hasPassword = $login->getPassport()->hasBadge(PasswordCredentials::class);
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
            $this->releaseIfDeleted($cookie);
            return;
        }
        $this->settled = $cookie;
        if (!$hasNewCookie && $cookie?->getValue() && $action->isLogin()) {
            // An automatic login of this request has renewed the cookie, and the later login has left it as it is.
            $cookie = null;
        }
        $replaced = $this->replacedCookies($cookie, $action);
        $kept = $cookie === null ? $this->keptByLogin($replaced) : [];
        $this->links->received = array_diff_key($this->links->received, $replaced);
        $ofOtherFirewalls = $action?->isLogin() ? $this->cookiesOfOtherFirewalls() : [];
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
        $this->updateLinks($cookie, $hasNewCookie, $replaced, $kept, $ofOtherFirewalls);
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
        $mayBeLate = $this->isLateTab || $session->id === $session->resumedId;
        if (!$mayBeLate || !$session->leavesCookie()) {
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

    /**
     * Throws an AuthenticationException if the cookie's link has ended, or a linked cookie has taken its place.
     *
     * Symfony would then delete the cookie and its persistent token. But a late tab would delete the browser's newer
     * cookie, and a copy the token that its owner still uses. So a cookie that may have a successor is ignored.
     */
    private function requireDevice(RememberCookie $cookie): void
    {
        $site = $this->store->site;
        if (!$cookie->isLinked()) {
            $this->isIgnored = $cookie->isLockedOut($site);
            if ($this->isIgnored) {
                throw self::ended();
            }
            return;
        }
        $handles = $cookie->handles($site);
        if ($handles && !$cookie->hasLostSecret($this->links->session(), $handles)) {
            return;
        }
        $isLateTab = (new Remembered($this->links->session()))->wasJustReplaced($cookie->secret);
        if ($isLateTab) {
            $this->startNoSession();
        }
        $this->isIgnored = $isLateTab
            || $this->links->scopeOf($cookie)->mayWorkElsewhere($cookie->issuer)
            || $site->users()->devices($cookie->owner);
        throw self::ended();
    }

    /** Keeps a late tab from storing a visitor's session, which would overwrite the id that the other tab has got. */
    private function startNoSession(): void
    {
        if ($this->request->attributes->has(Tokens::KEY)) {
            // Only a started session keeps this state. Starting it stores nothing.
            $this->request->getSession()->start();
            $session = $this->links->session();
            $session->cookieWasReplaced = !$session->isStored();
            $this->isLateTab = true;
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
        $isOwnDevice = $user === $cookie->owner && !$this->links->isForeign($cookie);
        if ($cookie->secret !== '' && $isOwnDevice) {
            $isResumed = $server->resumeDevice($cookie->secret, $user, $data);
            if ($isResumed) {
                return true;
            }
        }
        // The cookie has no live secret. Its device may have been logged out since check().
        $this->requireDevice($cookie);
        $session->login()->replacesDevice = $isOwnDevice;
        $request = $this->request;
        $headers = $request->headers;
        $browser = [$cookie->value, $headers->get('Cookie'), $headers->get('User-Agent'), $request->getClientIp()];
        $overrules = fn (): bool => $this->overrulesRevocation($cookie);
        $server->logInWithout($browser, $user, $data, $this->issued, $overrules);
        return false;
    }

    /**
     * Whether a cookie may log in although its user has had a revocation. It may if its device has survived that. So
     * may one that can neither be linked nor tell its age, or each would be refused after the user's first revocation.
     */
    private function overrulesRevocation(RememberCookie $cookie): bool
    {
        $site = $this->store->site;
        if ($cookie->isLinked()) {
            return CookieScope::namespaceOf($cookie->issuer, $site) === $site->namespace;
        }
        return $this->issued === Remembered::EARLIEST && $this->links->scopeOf($cookie)->isWider();
    }

    /** Symfony deletes the cookie if it rejects it, if the user has changed, and after each failed login. */
    private function releaseIfDeleted(?Cookie $cookie): void
    {
        if ($cookie === null || $cookie->getValue() || !isset($this->links->received[$cookie->getName()])) {
            return;
        }
        $deleted = $this->links->received[$cookie->getName()];
        unset($this->links->received[$cookie->getName()]);
        try {
            $this->links->releaseCookie($deleted);
        } catch (StoreException) {
            // The page must not fail for this. The device then stays listed.
        }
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
     * Returns the request's cookies that end: the one that the response sets or deletes, or else the firewall's own
     * after a login with a password or as another user.
     *
     * @return array<string, RememberCookie>
     */
    private function replacedCookies(?Cookie $cookie, ?FirewallAction $action): array
    {
        if ($cookie !== null) {
            return array_intersect_key($this->links->received, [$cookie->getName() => 0]);
        }
        if (!$action?->isLogin() || !$this->links->received) {
            return [];
        }
        $name = $this->links->settings()->names()[$this->login->getFirewallName()] ?? '';
        $own = array_intersect_key($this->links->received, [$name => 0]);
        if ($action === FirewallAction::PasswordLogin) {
            // Without the settings, any cookie may be the firewall's.
            return $this->links->settings()->names() ? $own : $this->links->received;
        }
        return array_filter($own, fn (RememberCookie $each): bool => !$this->isOfLoginUser($each));
    }

    /**
     * An authenticator without a RememberMeBadge leaves the cookie. The same user then stays remembered, unless her
     * device has ended. Call this before the login ends the cookie's secret.
     *
     * @param array<string, RememberCookie> $replaced
     * @return array<string, RememberCookie> those of them that get a new link
     */
    private function keptByLogin(array $replaced): array
    {
        $isKept = fn (RememberCookie $each): bool => $this->isOfLoginUser($each)
            && in_array($each->cookieName, $this->links->settings()->names(), true)
            && $each->handles($this->store->site);
        return array_filter($replaced, $isKept);
    }

    /**
     * A login may give the session another owner, which ends its device. The other firewalls' users stay logged in, and
     * so must stay remembered. Call this before the login is stored.
     *
     * @return array<string, RememberCookie> their cookies that are linked to the request's device
     */
    private function cookiesOfOtherFirewalls(): array
    {
        $session = $this->links->session();
        if (!$this->links->received || $session->user === '') {
            return [];
        }
        $names = array_diff_key($this->links->settings()->names(), [$this->login->getFirewallName() => 0]);
        $isOnDevice = fn (RememberCookie $each): bool => in_array($each->cookieName, $names, true)
            && in_array($session->findHandle(), $each->handles($session->site), true);
        return array_filter($this->links->received, $isOnDevice);
    }

    private function isOfLoginUser(RememberCookie $cookie): bool
    {
        return $cookie->user() === $this->login->getAuthenticatedToken()->getUserIdentifier();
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
        $own = array_filter($continued, fn (RememberCookie $each): bool => !$this->links->isForeign($each));
        $state->session->login()->secrets = array_values(array_filter(array_column($own, 'secret')));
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

    /**
     * @param array<string, RememberCookie> $replaced
     * @param array<string, RememberCookie> $kept see keptByLogin()
     * @param array<string, RememberCookie> $others see cookiesOfOtherFirewalls()
     */
    private function updateLinks(?Cookie $cookie, bool $isNew, array $replaced, array $kept, array $others): void
    {
        try {
            if ($isNew) {
                $this->links->linkNewCookie(new RememberCookie($cookie->getName(), $cookie->getValue()), $replaced);
            } elseif ($kept && $this->links->session()->user !== '') {
                $this->links->relinkCookies($kept + $this->links->sharingSecretWith($kept));
            } else {
                $names = $cookie === null ? array_keys($replaced) : [$cookie->getName()];
                $this->links->unlinkCookies($names, $replaced);
            }
            $this->links->moveToNewOwner($others);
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
        $handler = CookieSettings::property(RememberMeAuthenticator::class, 'rememberMeHandler', $authenticator);
        if (!$handler instanceof SignatureRememberMeHandler) {
            return Remembered::EARLIEST;
        }
        $lifetime = CookieSettings::property(AbstractRememberMeHandler::class, 'options', $handler)['lifetime'];
        return max(Remembered::EARLIEST, 1000 * min(time(), $cookie->expires() - $lifetime));
    }
}
