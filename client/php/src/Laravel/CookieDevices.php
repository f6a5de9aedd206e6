<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\CookieScope;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;

/**
 * @internal The devices to which a request's remember cookies are linked.
 *
 * Each fact is fetched once, so it is still known after a login of this request has ended the cookie's secret.
 */
final class CookieDevices
{
    /** @var array<string, array{user: string, handle: string}|null> By secret. Null if that has ended. */
    private array $devices = [];
    /** @var array<string, ?int> When each secret ends, in Unix seconds. */
    private array $ends = [];
    /** @var array<string, bool> By secret. */
    private array $isForeign = [];
    /** @var array<string, true> The secrets that this request has ended, as keys. */
    private array $unlinked = [];

    public function __construct(
        private readonly Session $session,
        private readonly Remembered $server,
        private readonly RememberMe $rememberMe,
    ) {
    }

    /** Returns the user of the cookie's device, or null if the cookie has no live secret. */
    public function ownerOf(Recaller $cookie): ?string
    {
        return $this->deviceOf($cookie)['user'] ?? null;
    }

    public function scopeOf(Recaller $cookie): CookieScope
    {
        $site = $this->session->site;
        return new CookieScope($site, $cookie->domain(), config('session.domain'), config('session.cookie'));
    }

    /** Whether the cookie is linked, and its device may be another host's. */
    public function isForeign(Recaller $cookie): bool
    {
        if ($cookie->secret === null) {
            return false;
        }
        $handles = fn (): array => (array) ($this->deviceOf($cookie)['handle'] ?? []);
        return $this->isForeign[$cookie->secret]
            ??= $this->scopeOf($cookie)->isForeign($cookie->issuer, request()->cookies->all(), $handles);
    }

    /**
     * Whether there are cookies, and all are linked to the request's session. Unlike the others, this asks anew.
     *
     * @param array<Recaller> $cookies
     */
    public function areAllOnSession(array $cookies): bool
    {
        foreach ($cookies as $cookie) {
            $device = $cookie->secret === null ? null : $this->server->find($cookie->secret, $cookie->issuer);
            if ($device === null || $device['handle'] !== $this->session->findHandle()) {
                return false;
            }
        }
        return $cookies !== [];
    }

    /** Returns when the cookie's secret ends, or null if it has. */
    public function endOf(Recaller $cookie): ?int
    {
        $device = $this->deviceOf($cookie);
        if ($device === null) {
            return null;
        }
        $site = $this->session->site;
        $users = $site->users(CookieScope::namespaceOf($cookie->issuer, $site));
        return $this->ends[$cookie->secret] ??= $users->rememberedUntil($device['user'], $device['handle']);
    }

    /**
     * Returns a cookie with the end that it has in the browser, or null if its secret has ended. The end of an unlinked
     * cookie is unknown, so it gets the guard's whole duration.
     *
     * @param bool $mayHaveDuplicate whether the same request, sent twice, may just have replaced the secret. The end is
     *     then that of the session's new secret.
     */
    public function withOldEnd(Recaller $cookie, bool $mayHaveDuplicate): ?Recaller
    {
        if ($cookie->hasEnd() || $cookie->secret === null) {
            return $cookie;
        }
        $end = $this->endOf($cookie);
        if ($end === null && $this->server->isUnavailable) {
            return $cookie;
        }
        if ($end === null && $mayHaveDuplicate) {
            $end = $this->endOfSession();
        }
        return $end === null ? null : $this->limitedTo($cookie, $end);
    }

    /** Queues one of the browser's cookies with its old end. CookieLinks then gives it the session's secret. */
    public function sendAgain(Recaller $cookie): void
    {
        $this->withOldEnd($cookie, mayHaveDuplicate: true)?->queue(secret: null);
    }

    /** Ends the cookie's device, after a logout or login. Another host's running session only loses its secret. */
    public function unlinkCookie(Recaller $cookie): void
    {
        if ($this->isForeign($cookie)) {
            $this->release($cookie);
        } elseif ($cookie->secret !== null && !isset($this->unlinked[$cookie->secret])) {
            $this->server->forget($cookie->secret);
            $this->unlinked[$cookie->secret] = true;
        }
    }

    /** Ends the cookie's secret, but no running session. */
    public function release(Recaller $cookie): void
    {
        if ($cookie->secret !== null && !isset($this->unlinked[$cookie->secret])) {
            $this->server->release($cookie->secret, $cookie->issuer);
            $this->unlinked[$cookie->secret] = true;
        }
    }

    /** @return array{user: string, handle: string}|null */
    private function deviceOf(Recaller $cookie): ?array
    {
        if ($cookie->secret === null) {
            return null;
        }
        if (!array_key_exists($cookie->secret, $this->devices)) {
            $this->devices[$cookie->secret] = $this->server->find($cookie->secret, $cookie->issuer);
        }
        return $this->devices[$cookie->secret];
    }

    private function endOfSession(): ?int
    {
        $session = $this->session;
        $handle = $session->findHandle();
        return $handle === null ? null : $session->site->users()->rememberedUntil($session->user, $handle);
    }

    /** @param int $end when the cookie's secret ends */
    private function limitedTo(Recaller $cookie, int $end): Recaller
    {
        $duration = $cookie->seconds();
        if ($duration === 0) {
            // The cookie ends with the browser.
            return $cookie;
        }
        // With several guards, the secret lasts as long as the longest of their cookies.
        return $cookie->withEnd($this->rememberMe->hasOtherGuards() ? min($end, time() + $duration) : $end);
    }
}
