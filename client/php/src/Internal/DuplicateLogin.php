<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal Upholds the rule "a form can be sent twice": either response logs the browser in, as one device.
 *
 * Both requests derive the same new id from their cookie id. The first moves the session there, and the second joins
 * it. After any further renewal or login, the derived id is no longer the current one, and nobody can join.
 */
final class DuplicateLogin
{
    /** The derived id, to which this request moves the session if it is the first of the two. */
    public readonly string $id;

    /** @param non-empty-list<string> $ids the id for the site's secret, and then those for its previous secrets */
    private function __construct(private readonly Session $session, private readonly array $ids)
    {
        $this->id = $ids[0];
    }

    /** Returns null unless there is a secret, and the cookie id had a session that `$user` can continue. */
    public static function of(Session $session, string $user, bool $isReauth): ?self
    {
        $site = $session->site;
        if ($session->cookieId === null || $user === '' || !self::mayExist($session, $user)) {
            return null;
        }
        $secret = $site->secret === '' ? $site->users()->secretOf($session->cookieId) : $site->secret;
        if ($secret === null) {
            return null;
        }
        // A password must not join a second factor, even if one path serves both forms.
        $parts = [$site->namespace, $session->cookieId, self::route($site), $isReauth ? 'reauth' : 'login'];
        $derive = static fn (#[\SensitiveParameter] string $secret): string => Ids::derive($secret, $user, $parts);
        $duplicate = new self($session, array_map($derive, [$secret, ...$site->previousSecrets]));
        return self::isLate($session) && $duplicate->findFirst($user) === null ? null : $duplicate;
    }

    /**
     * Joins the session of the first request. Returns false if this request is not the second one.
     *
     * @param array<mixed> $data
     */
    public function join(string $user, array $data): bool
    {
        $session = $this->session;
        $site = $session->site;
        assert($session->cookieId !== null);
        $replacedAgo = $site->justReplaced($session->cookieId, $session->handle);
        if ($replacedAgo === null) {
            return false;
        }
        $first = $this->findFirst($user);
        if ($first === null) {
            return false;
        }
        // This request may have checked the old password, after which Ana reset it and logged in with the new one.
        // Joining her session would then bypass the revocation. So if this request began before the first login, the
        // server must check for one.
        if ($session->user === '' && $session->start->age($user) > $replacedAgo) {
            $this->failIfRevoked($first);
        }
        $session->creation()->join($first, $data, $session->record);
        return true;
    }

    /** A revocation that has followed the first login, and has spared it, is the form's own, and refuses nothing. */
    private function failIfRevoked(Session $first): void
    {
        $site = $this->session->site;
        $details = Connection::map($site->call('GET', $first->id, ['NODATA', 'NOTOUCH']) ?? []);
        // Without FIELDS, the command keeps the data.
        $check = ['SESSION.PUT', $site->namespace, $first->id, $first->user, 'XX'];
        try {
            $site->callAsLogin($check, $first->user, $details['auth_at'] ?? null);
        } catch (StoreException $e) {
            $e->throwUnless('REVOKED');
            return;
        }
        $site->callAsLogin($check, $first->user, $this->session->start);
    }

    private static function mayExist(Session $session, string $user): bool
    {
        return self::isLate($session)
            || $session->isStored() && $session->id === $session->cookieId && $session->canContinueAs($user);
    }

    /** A late request has no session, or an anonymous one that a LoginMarker has let it start. */
    private static function isLate(Session $session): bool
    {
        return $session->cookieWasReplaced && $session->user === '';
    }

    /** Returns the session of the first request, if it has stored one. */
    private function findFirst(string $user): ?Session
    {
        foreach ($this->ids as $id) {
            $first = $this->session->site->current($id, $user);
            if ($first !== null) {
                return $first;
            }
        }
        return null;
    }

    /** Returns the request's method and path. */
    private static function route(Site $site): string
    {
        if ($site->route) {
            return ($site->route)();
        }
        return ($_SERVER['REQUEST_METHOD'] ?? '') . ' ' . explode('?', $_SERVER['REQUEST_URI'] ?? '')[0];
    }
}
