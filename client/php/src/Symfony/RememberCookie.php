<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Device;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\CookieScope;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\StoreException;
use Symfony\Component\Security\Core\Exception\AuthenticationException;
use Symfony\Component\Security\Http\RememberMe\RememberMeDetails;

/**
 * @internal A `remember_me` cookie and its link to the session of one device. Cipher encrypts all parts but the name.
 *
 * The secret resumes the session. The cookie also has a mark, whose digest is in the session's metadata, and is valid
 * only while a session has that digest. So the cookies of several firewalls can end separately although they share a
 * secret, and the link also works for a cookie without a secret.
 *
 * No mark can change at full memory. So the only cookie of a device also ends with its secret: see hasLostSecret().
 */
final class RememberCookie
{
    private const META_PREFIX = 'remember:';
    /** The metadata with a digest of the unlinked cookie from which a device's cookie descends. */
    private const UNLINKED_PREFIX = 'unlinked:';
    /** The metadata that is set once a device has ended the copies of its cookies. */
    private const COPIES_ENDED = 'relinked';

    /**
     * @param string $value the cookie's value as Symfony has made it
     * @param string $owner the session's user, or empty if the cookie is not linked
     * @param string $issuer see CookieScope
     */
    public function __construct(
        public readonly string $cookieName,
        #[\SensitiveParameter] public readonly string $value,
        public readonly string $owner = '',
        public readonly string $mark = '',
        #[\SensitiveParameter] public readonly string $secret = '',
        public readonly string $issuer = '',
    ) {
    }

    public function withValue(#[\SensitiveParameter] string $value): self
    {
        return new self($this->cookieName, $value, $this->owner, $this->mark, $this->secret, $this->issuer);
    }

    public function withSecret(#[\SensitiveParameter] string $secret): self
    {
        return new self($this->cookieName, $this->value, $this->owner, $this->mark, $secret, $this->issuer);
    }

    public function isLinked(): bool
    {
        return $this->owner !== '';
    }

    /** Returns when the cookie expires, in Unix seconds. */
    public function expires(): int
    {
        return RememberMeDetails::fromRawCookie($this->value)->getExpires();
    }

    /** Returns the user whom the cookie names, or null if it is malformed. That proves nothing. */
    public function user(): ?string
    {
        try {
            return RememberMeDetails::fromRawCookie($this->value)->getUserIdentifier();
        } catch (AuthenticationException | \TypeError) {
            return null;
        }
    }

    /** @return list<string> the names of the cookies whose marks a device has */
    public static function namesAt(Device $device): array
    {
        return array_values(preg_filter('/^' . self::META_PREFIX . '/', '', array_keys(array_filter($device->meta))));
    }

    /**
     * @param list<string> $names
     * @return list<string|int> the option META that removes the marks of these cookies
     */
    public static function emptyMarks(array $names): array
    {
        $keys = array_map(static fn (string $name): string => self::META_PREFIX . $name, $names);
        return Connection::pairs('META', array_fill_keys($keys, ''));
    }

    /** Whether a device has ever had the marks of several cookies. A login with one may end another's secret. */
    public static function hasSeveralAt(Device $device): bool
    {
        return count(preg_grep('/^' . self::META_PREFIX . '/', array_keys($device->meta))) > 1;
    }

    /**
     * Whether this is the only cookie of its device, and its secret has ended.
     *
     * @param list<string> $handles the result of handles()
     */
    public function hasLostSecret(Session $session, array $handles): bool
    {
        $site = $session->site;
        if ($this->secret === '' || CookieScope::namespaceOf($this->issuer, $site) !== $site->namespace) {
            return false;
        }
        $server = new Remembered($session);
        try {
            $device = $server->find($this->secret);
        } catch (StoreException $e) {
            // The login meets the same limit, and then leaves a visitor.
            $e->throwUnless('OOM', 'QUOTA');
            return false;
        }
        if ($device !== null || $server->isUnavailable) {
            return false;
        }
        $isShared = static fn (Device $each): bool => in_array($each->handle, $handles, true)
            && self::hasSeveralAt($each);
        return !array_filter($site->users()->devices($this->owner), $isShared);
    }

    /**
     * Returns the handles of the sessions that have the mark. Concurrent logins without a secret can create several.
     *
     * @return list<string>
     */
    public function handles(Site $site): array
    {
        $hasMark = fn (Device $each): bool => ($each->meta[$this->metaKey()] ?? '') === $this->digest($each->handle);
        $namespace = CookieScope::namespaceOf($this->issuer, $site);
        try {
            $devices = $site->users($namespace)->devices($this->owner);
        } catch (StoreException $e) {
            // The account may have no rights in another host's namespace.
            if ($namespace === $site->namespace || !$e->is('NOPERM')) {
                throw $e;
            }
            return [];
        }
        return array_column(array_filter($devices, $hasMark), 'handle');
    }

    /** Gives the session this cookie's mark, in place of an earlier one. A cookie without a mark only removes that. */
    public function markSession(Session $session): void
    {
        $digest = '';
        if ($this->mark !== '') {
            $handle = $session->findHandle();
            if ($handle === null) {
                throw Session::ended();
            }
            $digest = $this->digest($handle);
        }
        $session->version = $session->write('SET', ['META', 1, $this->metaKey(), $digest]);
    }

    /** Records that the session's linked cookie descends from this unlinked one. */
    public function recordAsUnlinked(Session $session): void
    {
        $meta = [self::UNLINKED_PREFIX . $this->cookieName, $this->seriesDigest()];
        $session->version = $session->write('SET', ['META', 1, ...$meta]);
    }

    /** Makes isLockedOut() true for the unlinked cookies from which the session's descend. */
    public static function lockOutUnlinked(Session $session): void
    {
        $session->version = $session->write('SET', ['META', 1, self::COPIES_ENDED, '1']);
    }

    /** Whether a device has linked this unlinked cookie, and has since ended its copies. */
    public function isLockedOut(Site $site): bool
    {
        $user = $this->user() ?? '';
        if ($user === '') {
            return false;
        }
        $locksOut = fn (Device $each): bool => isset($each->meta[self::COPIES_ENDED])
            && ($each->meta[self::UNLINKED_PREFIX . $this->cookieName] ?? '') === $this->seriesDigest();
        return (bool) array_filter($site->users()->devices($user), $locksOut);
    }

    /** Ends the sessions that have the mark, apart from the request's own. */
    public function endOthers(Session $session): void
    {
        $site = $session->site;
        $others = $this->handles($site);
        if ($session->user !== '') {
            $others = array_diff($others, [$session->findHandle()]);
        }
        if ($others) {
            $site->users()->revoke($this->owner, ['HANDLE', count($others), ...$others], reason: '');
        }
    }

    /** Hashes a persistent token's series, which outlasts renewals, or else the cookie's signature. */
    private function seriesDigest(): string
    {
        [$series] = explode(':', RememberMeDetails::fromRawCookie($this->value)->getValue());
        return substr(hash('sha256', $series), 0, 32);
    }

    private function metaKey(): string
    {
        return self::META_PREFIX . $this->cookieName;
    }

    /**
     * Hashes the mark with the session handle. A logout that keeps the session's metadata still changes the handle, and
     * so invalidates the digest.
     */
    private function digest(string $handle): string
    {
        return substr(hash('sha256', $this->mark . $handle), 0, 32);
    }
}
