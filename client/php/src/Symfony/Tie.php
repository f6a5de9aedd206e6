<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Device;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Session;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;

/**
 * @internal Links a `remember_me` cookie to the session of one device.
 *
 * The cookie holds the session's user and a random identifier, whose digest is in the session's metadata. The cookie is
 * valid only while that session exists, and logging in with it replaces the session.
 */
final class Tie
{
    /** The owner of the session that is about to be saved. */
    public ?string $newOwner = null;
    /** @var list<string> The handles of the sessions to end after the save. */
    private array $replaced = [];

    /** @param string $owner the session's user, or empty if the cookie is not linked to a session yet */
    public function __construct(public readonly string $cookieName, public string $owner, public readonly string $mark)
    {
    }

    public static function make(string $cookieName): self
    {
        return new self($cookieName, '', bin2hex(random_bytes(16)));
    }

    /**
     * Returns the handles of the sessions linked to the `remember_me` cookie. Concurrent logins can create several.
     *
     * @return list<string>
     */
    public function handles(SessionHandler $store): array
    {
        $isTied = fn (Device $each): bool => ($each->meta[$this->metaKey()] ?? '') === $this->digest($each->handle);
        return array_column(array_filter($store->storedDevices($this->owner), $isTied), 'handle');
    }

    /**
     * Before a `remember_me` login is saved, finds the earlier sessions that it replaces. Throws if the device was
     * logged out during the request.
     */
    public function prepare(SessionHandler $store, Session $session, string $newOwner): void
    {
        $this->replaced = $this->handles($store);
        $this->owner === '' || $this->replaced || throw new StoreException('NOSESSION the device has been logged out');
        [$this->newOwner, $session->login()->replacesDevice] = [$newOwner, $newOwner === $this->owner];
    }

    /** Once the login is saved, links the `remember_me` cookie to the session and ends the sessions it replaces. */
    public function store(Session $session): void
    {
        $site = $session->site;
        if ($session->user !== $this->newOwner || !($reply = $site->call('GET', $session->id, ['NODATA']))) {
            return;
        }
        $handle = Connection::map($reply)['handle'];
        $site->call('SET', $session->id, ['META', 1, $this->metaKey(), $this->digest($handle)]);
        if ($old = array_diff($this->replaced, [$handle])) {
            $words = ['SESSION.REVOKE', $site->namespace, $this->owner, 'HANDLE', count($old), ...$old];
            try {
                // Pass NOSYNC, because an ordinary login should not wait for fsync.
                $site->connection->call([...$words, 'NOSYNC']);
            } catch (StoreException $e) {
                // Servers before 0.4.0 lack NOSYNC.
                str_contains($e->getMessage(), "'NOSYNC'") ? $site->connection->call($words) : throw $e;
            }
        }
        [$this->owner, $this->newOwner] = [$this->newOwner, null];
    }

    private function metaKey(): string
    {
        return "remember:$this->cookieName";
    }

    /**
     * Hashes the cookie's identifier with the session handle. A logout that keeps the session's metadata still changes
     * the handle, and so invalidates the digest.
     */
    private function digest(string $handle): string
    {
        return substr(hash('sha256', $this->mark . $handle), 0, 32);
    }
}
