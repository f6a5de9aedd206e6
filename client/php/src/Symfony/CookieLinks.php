<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\CookieScope;
use Cloakroom\Internal\Relink;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\SessionHandler;
use Psr\Container\ContainerInterface;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Security\Http\RememberMe\ResponseListener;

/**
 * @internal Links a request's `remember_me` cookies to its session, and unlinks them. RememberMe decides when.
 *
 * Each firewall has its own cookie. All of them share the device's secret, but each has its own mark: see
 * RememberCookie.
 */
final class CookieLinks
{
    /** @var array<string, RememberCookie> The linked cookies that the browser has and keeps, by name. */
    public array $received = [];
    /** @var list<string> The names of all linked cookies in the request, also of those that have ended since. */
    public array $decrypted = [];
    /** The cookie that the response sets, with its link. If this is null, the cookie must not be sent. */
    public ?RememberCookie $sent = null;
    /** @var array<string, RememberCookie> The cookies that the response must set although Symfony does not. */
    public array $relinked = [];

    private ?CookieSettings $settings = null;
    /** @var array<string, bool> The results of isForeign(), by mark. */
    private array $isForeign = [];

    public function __construct(
        private readonly SessionHandler $store,
        private readonly Request $request,
        private readonly ?ContainerInterface $services,
    ) {
    }

    public function settings(): CookieSettings
    {
        return $this->settings ??= new CookieSettings($this->services);
    }

    public function scopeOf(RememberCookie $cookie): CookieScope
    {
        $set = $this->request->attributes->get(ResponseListener::COOKIE_ATTR_NAME);
        $name = $cookie->cookieName;
        $domain = $set?->getName() === $name ? $set->getDomain() : $this->settings()->domain($name);
        return new CookieScope($this->store->site, $domain, ini_get('session.cookie_domain'), session_name());
    }

    /** Whether the cookie is linked, and its device may be another host's. */
    public function isForeign(RememberCookie $cookie): bool
    {
        if (!$cookie->isLinked()) {
            return false;
        }
        $handles = fn (): array => $cookie->handles($this->store->site);
        return $this->isForeign[$cookie->mark]
            ??= $this->scopeOf($cookie)->isForeign($cookie->issuer, $this->request->cookies->all(), $handles);
    }

    /**
     * Links the cookie that a login has issued. The secrets of the cookies that it replaces end, unless the cookie of
     * another firewall still needs the device's secret.
     *
     * @param array<string, RememberCookie> $replaced
     */
    public function linkNewCookie(RememberCookie $cookie, array $replaced): void
    {
        $scope = $this->scopeOf($cookie);
        if ($scope->isWider()) {
            $scope->warn();
            $this->sent = $cookie;
            return;
        }
        $oldMark = $replaced[$cookie->cookieName]->mark ?? '';
        $this->sent = $this->linkCookie($cookie, $oldMark, $this->sharedSecret(), $replaced);
    }

    /**
     * Gives cookies that Symfony leaves as they are a new secret and new marks, so that their copies end. Each keeps
     * its value, and so its end. Without cookies, this only ends the session's secret.
     *
     * @param array<string, RememberCookie> $cookies by name, each one of CookieSettings::names()
     */
    public function relinkCookies(array $cookies): void
    {
        $old = [...array_values($this->received), ...array_values($cookies)];
        $this->received = $cookies;
        if (!$cookies) {
            (new Remembered($this->session()))->issue(0);
        }
        $secret = null;
        foreach ($cookies as $name => $cookie) {
            $linked = $this->linkCookie(new RememberCookie("$name", $cookie->value), $cookie->mark, $secret, $old);
            $secret = $linked->secret;
            $this->relinked[$name] = $linked;
            $this->received[$name] = $linked;
            $this->recordIfUnlinked("$name");
        }
        if ($cookies) {
            RememberCookie::lockOutUnlinked($this->session());
            $this->noteRelink($cookies);
        }
    }

    /** Whether the session has just relinked the request's cookies, in a response that the browser may have dropped. */
    public function hasMissedNewLinks(): bool
    {
        $state = $this->store->requestState();
        $note = $state?->open && !$state->session->isPassive ? $_SESSION[Bags::RELINK] ?? null : null;
        return $note !== null && Relink::isRecent($note, $this->session(), array_column($this->received, 'mark'));
    }

    /**
     * Links cookies to the session if a login has given it another user than theirs.
     *
     * @param array<string, RememberCookie> $cookies by name, each one of CookieSettings::names()
     */
    public function moveToNewOwner(array $cookies): void
    {
        $user = $this->session()->user;
        foreach ($cookies as $name => $cookie) {
            if ($user === '' || $cookie->owner === $user) {
                continue;
            }
            $secret = $this->sent?->secret ?: $this->sharedSecret();
            $linked = $this->linkCookie(new RememberCookie("$name", $cookie->value), $cookie->mark, $secret);
            $this->relinked[$name] = $linked;
            $this->received[$name] = $linked;
        }
    }

    /**
     * Ends the secret of a cookie that Symfony deletes without a login or logout, as after a mistyped password. A
     * running session stays.
     */
    public function releaseCookie(RememberCookie $cookie): void
    {
        if ($cookie->secret === '' || in_array($cookie->secret, array_column($this->received, 'secret'), true)) {
            return;
        }
        // A cookie whose mark has ended may be an old copy. Its secret may still serve the owner's other firewalls.
        $handles = $cookie->handles($this->store->site);
        if ($handles) {
            (new Remembered($this->session()))->release($cookie->secret, $cookie->issuer);
        }
    }

    /**
     * Links the cookie of an automatic login to the session, for as long as Symfony has renewed it.
     *
     * @param string|null $renewed the cookie's new value, if it has one
     * @param bool $isResumed whether the session is the one to which `$old` was linked
     */
    public function linkUsedCookie(
        RememberCookie $old,
        #[\SensitiveParameter] ?string $renewed,
        bool $isResumed,
    ): void {
        $session = $this->session();
        $scope = $this->scopeOf($old);
        if ($scope->isWider() || $this->isForeign($old)) {
            $scope->warn();
            $this->sent = $old;
            return;
        }
        $this->recordIfUnlinked($old->cookieName);
        // A token provider renews a cookie at most once a minute.
        if (!$renewed && ($isResumed || !$old->isLinked())) {
            return;
        }
        // The cookie of a firewall that does not own its device stays with that device, which another one resumes.
        if ($old->isLinked() && $old->owner !== $session->user) {
            return;
        }
        $cookie = new RememberCookie($old->cookieName, $renewed ?: $old->value, mark: $old->mark);
        $this->sent = $this->linkCookie($cookie, $old->mark, $this->secretToKeep($old, $isResumed));
        if ($session->user === '') {
            return;
        }
        $this->received[$old->cookieName] = $this->sent;
        if (!$isResumed) {
            $old->endOthers($session);
        }
    }

    /**
     * Ends cookies whose session goes on, as after a logout at one of several firewalls. Their marks are removed, and
     * their secret ends unless the cookie of another firewall still needs it.
     *
     * @param list<string|int> $names
     * @param array<string, RememberCookie> $replaced those of these cookies that came with the request
     */
    public function unlinkCookies(array $names, array $replaced): void
    {
        $session = $this->session();
        if (!$names || $session->user === '') {
            return;
        }
        $isNewDevice = !$replaced && $session->user !== $session->userRead;
        if ($isNewDevice) {
            return;
        }
        $shared = $this->sharedSecret();
        foreach ($names as $name) {
            (new RememberCookie("$name", ''))->markSession($session);
        }
        // If no cookie is left, this asks for 0 seconds, which only ends the secret.
        self::getSecret(new Remembered($session), self::secondsFor($this->received), $shared, $replaced);
    }

    /**
     * Ends the other sessions to which replaced cookies are linked, so that no copy of such a cookie logs in.
     *
     * @param array<RememberCookie> $replaced
     */
    public function endDevicesOf(array $replaced): void
    {
        $session = $this->session();
        foreach ($replaced as $cookie) {
            if ($this->isForeign($cookie)) {
                $this->releaseCookie($cookie);
                continue;
            }
            if ($cookie->secret !== '' && $session->user === '') {
                (new Remembered($session))->forget($cookie->secret);
            }
            $cookie->endOthers($session);
        }
    }

    /**
     * @param array<RememberCookie> $cookies
     * @return array<string, RememberCookie> the cookies of other firewalls that have the same secret, and a live mark
     */
    public function sharingSecretWith(array $cookies): array
    {
        $known = array_intersect_key($this->received, array_flip($this->settings()->names()));
        $secrets = array_column($cookies, 'secret');
        $shares = fn (RememberCookie $each): bool => in_array($each->secret, $secrets, true)
            && $each->handles($this->store->site);
        return array_filter($known, $shares);
    }

    /** Returns the request's session, or an empty one if it has started none. */
    public function session(): Session
    {
        return $this->store->requestState()->session ?? new Session($this->store->site);
    }

    /** Lets the session recognize copies of the request's cookie of this name, if that is unlinked. */
    private function recordIfUnlinked(string $name): void
    {
        $value = $this->request->cookies->all()[$name] ?? null;
        if (!is_string($value) || in_array($name, $this->decrypted, true) || $this->session()->user === '') {
            return;
        }
        $cookie = new RememberCookie($name, $value);
        if ($cookie->user() !== null) {
            $cookie->recordAsUnlinked($this->session());
        }
    }

    /**
     * Prepares hasMissedNewLinks(), unless a cookie has a new value, which a late tab would replace by the old one.
     *
     * @param array<string, RememberCookie> $cookies with their old links
     */
    private function noteRelink(array $cookies): void
    {
        $marks = array_column($cookies, 'mark');
        $changed = array_diff_assoc(
            array_column($cookies, 'value', 'cookieName'),
            array_filter($this->request->cookies->all(), is_string(...)),
        );
        if (!$changed && $this->store->requestState()?->open) {
            $_SESSION[Bags::RELINK] = Relink::note($_SESSION[Bags::RELINK] ?? null, $this->session(), $marks);
        }
    }

    /**
     * Gives a cookie the session's secret, and a mark unless it has one. Returns null if it must not be sent.
     *
     * @param string $oldMark the mark of the cookie that it replaces
     * @param string|null $kept the secret to extend, or null for a new one
     * @param array<RememberCookie> $replaced the cookies from whose secrets a new one must differ
     */
    private function linkCookie(
        RememberCookie $cookie,
        string $oldMark,
        #[\SensitiveParameter] ?string $kept,
        array $replaced = [],
    ): ?RememberCookie {
        $session = $this->session();
        if ($session->user === '') {
            return $this->withoutLink($cookie);
        }
        $server = new Remembered($session);
        // The cookies of other firewalls must not outlast the session either.
        $seconds = self::secondsFor(array_filter([$cookie, $this->sent, ...$this->received]));
        $secret = self::getSecret($server, $seconds, $kept, $replaced) ?? '';
        if ($server->isUnavailable && $seconds > $session->lifetime()) {
            // Without a secret, the session itself must last as long as the cookie.
            $session->chooseLifetime($seconds);
            $_SESSION[Bags::REMEMBERED] = true;
        }
        // The mark is not random, so that both requests of a duplicate login compute the same one.
        $mark = $cookie->mark ?: substr(hash('sha256', "$secret $session->id $oldMark"), 0, 32);
        $issuer = $this->scopeOf($cookie)->issuer();
        $linked = new RememberCookie($cookie->cookieName, $cookie->value, $session->user, $mark, $secret, $issuer);
        $linked->markSession($session);
        return $linked;
    }

    /**
     * Handles a cookie whose session has no user. If its firewall is stateless or does not own the session, it is sent
     * without a link. If its login has already ended, or it has had a link before, it is not.
     */
    private function withoutLink(RememberCookie $cookie): ?RememberCookie
    {
        $isStateless = !$this->request->attributes->has(Tokens::KEY);
        $isLoggedIn = $isStateless || Tokens::logins($this->store->requestState()->stored ?? []);
        if (!$isLoggedIn || $cookie->mark !== '') {
            return null;
        }
        error_log(Remembered::UNLINKED_WARNING . ': its firewall is stateless, or does not own the session');
        return $cookie;
    }

    /** Returns the secret that an automatic login extends, or null if it needs a new one. */
    private function secretToKeep(RememberCookie $old, bool $isResumed): ?string
    {
        $own = $old->secret ?: null;
        if ($isResumed) {
            return $own;
        }
        return $this->sharedSecret(except: $old->cookieName) ?? $own;
    }

    /** Returns the secret in a cookie that the browser keeps, if that cookie's device has the session's user. */
    private function sharedSecret(?string $except = null): ?string
    {
        foreach ($this->received as $cookie) {
            if ($cookie->cookieName !== $except && $cookie->owner === $this->session()->user && $cookie->secret) {
                return $cookie->secret;
            }
        }
        return null;
    }

    /**
     * Extends the secret `$kept`, or else gets one that none of the replaced cookies has.
     *
     * @param array<RememberCookie> $replaced
     */
    private static function getSecret(
        Remembered $server,
        int $seconds,
        #[\SensitiveParameter] ?string $kept,
        array $replaced,
    ): ?string {
        if ($kept !== null) {
            return $server->issue($seconds, $kept);
        }
        return $server->replace($seconds, array_column($replaced, 'secret'));
    }

    /**
     * Returns the seconds until the last of the cookies expires.
     *
     * @param array<RememberCookie> $cookies
     */
    private static function secondsFor(array $cookies): int
    {
        $seconds = 0;
        foreach ($cookies as $cookie) {
            $seconds = max($seconds, $cookie->expires() - time());
        }
        return $seconds;
    }
}
