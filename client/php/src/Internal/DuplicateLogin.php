<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/**
 * @internal Lets a form that checks a credential be sent twice, so that either reply logs the browser in as one device.
 *
 * Both requests, the twins, derive the same new id from the old one. The first moves the session there, and the second
 * joins it. After any further renewal or login, the derived id is no longer the current one, and nobody can join.
 */
final class DuplicateLogin
{
    /** The id to which this request moves the session if it is the first twin. */
    public readonly string $id;

    /** @param non-empty-list<string> $ids the id for the site's secret, and then those for its previous secrets */
    private function __construct(private readonly Session $session, private readonly array $ids)
    {
        $this->id = $ids[0];
    }

    /** Returns null unless the site has a secret, and the request's id had a session that `$user` can continue. */
    public static function of(Session $session, string $user, bool $isReauth): ?self
    {
        [$site, $cookieId] = [$session->site, $session->cookieId];
        if ($site->secret === '' || $cookieId === null || $user === '') {
            return null;
        }
        $route = $site->route
            ? ($site->route)()
            : ($_SERVER['REQUEST_METHOD'] ?? '') . ' ' . explode('?', $_SERVER['REQUEST_URI'] ?? '')[0];
        // A password must not join a second factor, even if one path serves both forms.
        $parts = [$site->namespace, $cookieId, $route, $isReauth ? 'reauth' : 'login'];
        $derive = static fn (#[\SensitiveParameter] string $secret): string => Ids::derive($secret, $user, $parts);
        $twin = new self($session, array_map($derive, [$site->secret, ...$site->previousSecrets]));
        $isPossible = $session->isStored()
            ? $session->id === $cookieId && in_array($session->user, ['', $user], true)
            : $session->cookieWasReplaced && $twin->first($user) !== null;
        return $isPossible ? $twin : null;
    }

    /**
     * Joins the session of the first twin. Returns false if this request is not the second one.
     *
     * @param array<mixed> $data
     */
    public function join(string $user, array $data): bool
    {
        [$session, $site] = [$this->session, $this->session->site];
        $replacedAgo = $site->justReplaced($session->cookieId);
        $first = $replacedAgo === null ? null : $this->first($user);
        if ($first === null) {
            return false;
        }
        // A visitor's request that began before the first login may have checked a password that was reset in between.
        // Without FIELDS, this command keeps the data, and makes the server check for such a revocation.
        if ($session->user === '' && $session->start->age($user) > $replacedAgo) {
            $site->callAsLogin(['SESSION.PUT', $site->namespace, $first->id, $user, 'XX'], $user, $session->start);
        }
        $session->join($first, $data, $session->record);
        return true;
    }

    /** Returns the session of the first twin, if it has one. */
    private function first(string $user): ?Session
    {
        foreach ($this->ids as $id) {
            $first = $this->session->site->current($id, $user);
            if ($first !== null) {
                return $first;
            }
        }
        return null;
    }
}
