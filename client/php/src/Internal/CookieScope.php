<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal Recognizes hosts that share a remember cookie, but not their session cookie.
 *
 * A device has one session, so each host that resumed it would end the other's. There are two such set-ups:
 *
 * - The remember cookie's domain is wider than the session cookie's. New cookies then stay unlinked.
 * - The hosts' session cookies or namespaces have different names. No host sees that in its own settings, so a linked
 *   cookie with a domain names its *issuer*, the namespace and session cookie of its device.
 *
 * A linked cookie in either set-up is *foreign*. It logs in while its device lasts, but into a session of its own, and
 * never ends a running session.
 */
final class CookieScope
{
    /** How many of a request's other cookies are tried as session ids. */
    private const MAX_OTHER_IDS = 4;

    private readonly string $domain;
    private readonly string $sessionDomain;

    /** @param string|null $domain the remember cookie's */
    public function __construct(
        private readonly Site $site,
        ?string $domain,
        ?string $sessionDomain,
        private readonly string $sessionCookie,
    ) {
        $this->domain = strtolower(ltrim($domain ?? '', '.'));
        $this->sessionDomain = strtolower(ltrim($sessionDomain ?? '', '.'));
    }

    /** Returns the namespace of a cookie's device. */
    public static function namespaceOf(string $issuer, Site $site): string
    {
        return $issuer === '' ? $site->namespace : rawurldecode(explode('/', $issuer)[0]);
    }

    /** Whether the remember cookie reaches hosts that the session cookie does not. */
    public function isWider(): bool
    {
        if ($this->domain === '') {
            return false;
        }
        return $this->sessionDomain === '' || str_ends_with($this->sessionDomain, ".$this->domain");
    }

    /** Returns the issuer for a cookie that this host links. A cookie without a domain needs none. */
    public function issuer(): string
    {
        return $this->domain === '' ? '' : $this->ownIssuer();
    }

    /** Whether a cookie whose device is not found may still work at another host, so that it must not be deleted. */
    public function mayWorkElsewhere(string $issuer): bool
    {
        return $issuer === '' ? $this->domain !== '' : $issuer !== $this->ownIssuer();
    }

    /**
     * @param array<mixed> $cookies the request's cookies, by name
     * @param \Closure(): list<string> $handles returns the handles of the linked cookie's device
     */
    public function isForeign(string $issuer, #[\SensitiveParameter] array $cookies, \Closure $handles): bool
    {
        if ($this->isWider()) {
            return true;
        }
        if ($issuer !== '' || $this->domain === '') {
            return $this->mayWorkElsewhere($issuer);
        }
        // The cookie names no issuer. But the browser also sends the other host's session cookie, while it has one.
        $others = $this->otherSessions($cookies);
        return $others && array_intersect($others, $handles());
    }

    public function warn(): void
    {
        $reason = 'hosts share it, but not their sessions';
        $this->site->warnings()->log('hosts', Remembered::UNLINKED_WARNING . ": $reason");
    }

    private function ownIssuer(): string
    {
        return rawurlencode($this->site->namespace) . '/' . rawurlencode($this->sessionCookie);
    }

    /**
     * @param array<mixed> $cookies
     * @return list<string> the handles of the sessions whose ids are in other cookies than this host's
     */
    private function otherSessions(#[\SensitiveParameter] array $cookies): array
    {
        unset($cookies[$this->sessionCookie]);
        $ids = array_filter($cookies, static fn (mixed $value): bool => is_string($value) && Ids::isOwn($value));
        $handles = [];
        foreach (array_slice($ids, 0, self::MAX_OTHER_IDS) as $id) {
            try {
                $reply = $this->site->call('GET', $id, ['NODATA', 'NOTOUCH', Site::NO_REUSE]);
                $handles[] = Connection::map($reply ?? [])['handle'] ?? null;
            } catch (StoreException $e) {
                $e->throwUnless('REPLACED');
            }
        }
        return array_values(array_filter($handles));
    }
}
