<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal The server's side of a linked cookie: a secret that resumes the device's session, and ends with it.
 *
 *     issue(), replace()       get the secret for a cookie
 *     forget(), forgetOwn()    end the device of a secret
 *     release()                ends a secret, but no running session
 *     resumeDevice()           an automatic login with a linked cookie
 *     logInWithout()           an automatic login with a cookie that can resume nothing
 *     logIn()                  a password login that continues the device of the browser's cookie
 */
final class Remembered
{
    /** The login time of a cookie that does not tell when it was issued. Every recorded revocation is later. */
    public const EARLIEST = 1;
    public const UNLINKED_WARNING =
        'Cloakroom: a "remember me" cookie is not tied to its device, and can undo a logout';
    private const TAB_PERIOD_SECONDS = 5;
    private const TAB_IDS_PER_PERIOD = 3;

    /** Whether the account's permissions have ruled out a command of this object. */
    public bool $isUnavailable = false;

    private readonly Site $site;

    public function __construct(private readonly Session $session)
    {
        $this->site = $session->site;
    }

    /** @return array{user: string, handle: string}|null the secret's session, or null if there is none */
    public function find(#[\SensitiveParameter] string $secret, string $issuer = ''): ?array
    {
        $namespace = CookieScope::namespaceOf($issuer, $this->site);
        if ($namespace === $this->site->namespace) {
            return $this->call(['SESSION.RESUME', $namespace, $secret, 'PEEK']) ?: null;
        }
        // The account may have no rights in another host's namespace, which must not make this object unavailable.
        return (new self($this->session))->call(['SESSION.RESUME', $namespace, $secret, 'PEEK']) ?: null;
    }

    /**
     * Returns the secret for a cookie that lasts `$seconds`. With 0 seconds, only ends the session's secret. Throws
     * NOSESSION unless the request has the session's current id.
     *
     * @param string|null $kept the secret to extend, if it is the session's
     * @return string|null null if the session is anonymous, or cannot have a secret
     */
    public function issue(int $seconds, #[\SensitiveParameter] ?string $kept = null): ?string
    {
        $session = $this->session;
        if ($session->id === $session->cookieId) {
            // The server would count an id that was just replaced as reuse.
            $replacedAgo = $this->site->justReplaced($session->id);
            if ($replacedAgo !== null) {
                throw Session::ended();
            }
        }
        $seconds = max(0, min($seconds, Site::MAX_SECONDS));
        $args = ['SESSION.REMEMBER', $session->id, $seconds, 'NS', $this->site->namespace];
        if ($kept !== null) {
            array_push($args, 'SECRET', $kept);
        }
        return $this->call($args)['secret'] ?? null;
    }

    /**
     * Like issue(), but never returns one of the `$old` secrets. The server would repeat a secret for 10 seconds.
     *
     * @param array<?string> $old
     */
    public function replace(int $seconds, #[\SensitiveParameter] array $old): ?string
    {
        foreach (array_unique(array_filter($old)) as $each) {
            $this->replacementMarker($each)->write();
        }
        $secret = $this->issue($seconds);
        if ($secret === null || !in_array($secret, $old, true)) {
            return $secret;
        }
        $this->issue(0);
        return $this->issue($seconds);
    }

    /** Ends the session's secret, unless another request has renewed or ended the session. This needs no room. */
    public function endSecret(): void
    {
        if ($this->session->unresumedSecret !== null) {
            $this->call(['SESSION.FORGET', $this->site->namespace, $this->session->unresumedSecret, 'KEEP']);
            return;
        }
        try {
            $this->issue(0);
        } catch (StoreException $e) {
            $e->throwUnless('NOSESSION');
        }
    }

    /** Whether replace() has only just ended a secret. A request with it may be a late tab, and must set no cookie. */
    public function wasJustReplaced(#[\SensitiveParameter] string $secret): bool
    {
        return $secret !== '' && $this->replacementMarker($secret)->exists();
    }

    /** Whether the server issues secrets to this account. */
    public function canIssue(): bool
    {
        try {
            $this->call(['SESSION.REMEMBER', Ids::make(), 1, 'NS', $this->site->namespace]);
        } catch (StoreException $e) {
            // The id is made up, so this error shows that the command itself works.
            $e->throwUnless('NOSESSION');
        }
        return !$this->isUnavailable;
    }

    /** Ends the secret's session. */
    public function forget(#[\SensitiveParameter] string $secret): void
    {
        $this->call(['SESSION.FORGET', $this->site->namespace, $secret]);
    }

    /** Ends the secret of a cookie that is gone without a logout. Its device ends too, if it has timed out. */
    public function release(#[\SensitiveParameter] string $secret, string $issuer): void
    {
        $args = ['SESSION.FORGET', CookieScope::namespaceOf($issuer, $this->site), $secret, 'KEEP'];
        try {
            $this->site->connection->call($args);
        } catch (StoreException) {
            // No error may fail the page. The device then stays listed.
        }
    }

    /**
     * Ends the sessions of those secrets that belong to `$user`.
     *
     * @param list<string> $secrets
     * @return list<string> their handles
     */
    public function forgetOwn(string $user, #[\SensitiveParameter] array $secrets): array
    {
        $own = $this->sessionsOf($user, $secrets);
        foreach ($own as $secret) {
            $this->forget($secret);
        }
        return array_map(strval(...), array_keys($own));
    }

    /**
     * Logs in automatically, by resuming the secret's session, which must belong to the user in `$data`. Returns false
     * if the secret has ended. The request's previous session ends.
     *
     * @param array<mixed> $data
     */
    public function resumeDevice(#[\SensitiveParameter] string $secret, string $user, array $data): bool
    {
        try {
            $device = $this->resumed($secret, $user);
        } catch (StoreException $e) {
            $e->throwUnless(StoreException::DISK_FULL);
            return $this->switchWithoutResuming($secret, $user, $e);
        }
        if ($device === null) {
            return false;
        }
        // Switch only once the data is stored. A cookie for a session without its user's key would log the device out.
        $record = $this->session->login()->draft($device->id, $user, $data);
        $record->meta += $this->site->meta();
        try {
            $version = $device->write('SET', [], $record);
        } catch (StoreException $e) {
            if (!$e->isOverLimit()) {
                throw $e;
            }
            $this->switchWithoutSaving($device, $e);
            return true;
        }
        $device->adopt($device->id, $user, $version, $record);
        $device->prolong();
        if (!Ids::isOwn($device->id)) {
            // In a cluster, the server issues its own token if the session is outside its user's shard.
            $device->renewal()->renew($data, $device->makeId($user));
        }
        if ($this->session->isStored()) {
            $this->site->destroy($this->session->id, isOwn: true);
        }
        $this->switchTo($device);
        $this->session->resumedId = $device->id;
        return true;
    }

    /**
     * Logs in under `$id` after a password check, by continuing the session of one of the browser's secrets. Returns
     * false if none of them has a session of this user.
     *
     * @param list<string> $secrets
     * @param array<mixed> $data
     */
    public function logIn(
        #[\SensitiveParameter] array $secrets,
        string $user,
        array $data,
        #[\SensitiveParameter] string $id,
    ): bool {
        $own = $this->sessionsOf($user, $secrets);
        if (!$own) {
            return false;
        }
        $device = $this->resumed(reset($own), $user);
        if ($device === null) {
            return false;
        }
        try {
            // End the secret first, or another tab could resume the session again and so end the new id.
            (new self($device))->issue(0);
        } catch (StoreException $e) {
            $e->throwUnless('NOSESSION');
            return false;
        }
        $record = $this->session->login()->draft($id, $user, $data);
        $isRotated = $device->renewal()->rotate($id, $user, $record, ['REAUTH'], $this->session->start);
        if (!$isRotated) {
            return false;
        }
        $this->switchTo($device);
        return true;
    }

    /**
     * Logs in automatically with a cookie that can resume no session. Tabs that send it together get one session.
     *
     * @param list<?string> $browser all that tabs have in common and two computers may not: the cookies as they were
     *     sent, the agent and the address. The remember cookies of two computers can have the same content.
     * @param array<mixed> $data
     * @param int $issued when the cookie was issued, in Unix milliseconds. A later revocation throws REVOKED.
     * @param \Closure(): bool $overrules tells whether such a revocation does not apply to this cookie
     */
    public function logInWithout(
        #[\SensitiveParameter] array $browser,
        string $user,
        array $data,
        int $issued,
        \Closure $overrules,
    ): void {
        $fingerprint = serialize($browser);
        $login = $this->session->login();
        $login->authAt = $issued;
        $login->isAutomatic = true;
        try {
            $this->logInAsTab($fingerprint, $user, $data);
        } catch (StoreException $e) {
            $e->throwUnless('REVOKED');
            $isOverruled = $overrules();
            if (!$isOverruled) {
                throw $e;
            }
            $login->authAt = null;
            $this->logInAsTab($fingerprint, $user, $data);
        } finally {
            $login->authAt = null;
            $login->isAutomatic = false;
        }
        $this->session->resumedId = $this->session->id;
    }

    /**
     * A restarted browser opens several tabs at once, all with the same cookie. Each derives the new id from its
     * fingerprint and the current period, so the first tab stores the session and the others join it. A period may end
     * between two tabs, so each first looks under the ids of the previous period.
     *
     * A tab may log out or renew its id before the others arrive. These then share the period's next id.
     *
     * @param array<mixed> $data
     */
    private function logInAsTab(#[\SensitiveParameter] string $fingerprint, string $user, array $data): void
    {
        $period = intdiv(time(), self::TAB_PERIOD_SECONDS);
        foreach ($this->tabIds($fingerprint, $user, $period - 1) as $id) {
            if ($this->joinTab($id, $user, $data)) {
                return;
            }
        }
        foreach ($this->tabIds($fingerprint, $user, $period) ?: [Ids::make($user)] as $id) {
            try {
                $this->session->login()->logIn($user, $data, $id);
                return;
            } catch (StoreException $e) {
                $e->throwUnless('EXISTS', 'NOSESSION');
            }
            if ($this->joinTab($id, $user, $data)) {
                return;
            }
        }
        $this->session->login()->logIn($user, $data, Ids::make($user));
    }

    /**
     * Joins the session that another tab has stored under `$id`. Returns false unless that is still its current id.
     *
     * @param array<mixed> $data
     */
    private function joinTab(#[\SensitiveParameter] string $id, string $user, array $data): bool
    {
        $other = $this->site->current($id, $user);
        if ($other !== null) {
            $this->session->creation()->join($other, $data, new Record());
        }
        return $other !== null;
    }

    private function replacementMarker(#[\SensitiveParameter] string $secret): LoginMarker
    {
        return new LoginMarker($this->site, hash('sha256', "secret $secret"));
    }

    /** @return list<string> the ids that tabs try in turn. Without a secret, they share none. */
    private function tabIds(#[\SensitiveParameter] string $fingerprint, string $user, int $period): array
    {
        $secret = $this->site->secret;
        if ($secret === '') {
            return [];
        }
        $ids = [Ids::derive($secret, $user, [$this->site->namespace, $fingerprint, $period])];
        while (count($ids) < self::TAB_IDS_PER_PERIOD) {
            $ids[] = Ids::derive($secret, $user, [end($ids)]);
        }
        return $ids;
    }

    /**
     * @param list<string> $secrets
     * @return array<string> the secrets that have a session of `$user`, by its handle
     */
    private function sessionsOf(string $user, #[\SensitiveParameter] array $secrets): array
    {
        $own = [];
        foreach (array_unique($secrets) as $secret) {
            $found = $this->find($secret);
            if ($found !== null && $found['user'] === $user) {
                $own[$found['handle']] = $secret;
            }
        }
        return $own;
    }

    /** Gives the secret's session a new id and no data, and returns it. Returns null if the secret has ended. */
    private function resumed(#[\SensitiveParameter] string $secret, string $user): ?Session
    {
        $options = ['TO', Ids::make($user), 'IDLE', $this->site->seconds(null), ...$this->site->from()];
        $reply = $this->call(['SESSION.RESUME', $this->site->namespace, $secret, ...$options]);
        if (!$reply) {
            return null;
        }
        $device = new Session($this->site);
        $device->begin($reply['token'], $user, $reply['version'], new Record());
        $device->handle = $reply['handle'];
        return $device;
    }

    /** Logs in for this request alone, which saves nothing and sets no id. A logout that needs a user then works. */
    private function switchWithoutSaving(Session $device, StoreException $error): void
    {
        ($this->site->log)("Cloakroom: an automatic login was not saved: {$error->getMessage()}");
        $this->switchTo($device);
        $this->session->resumedId = $device->id;
        $this->session->state = State::Ended;
        $this->session->wasLoginOverLimit = true;
    }

    /** Like switchWithoutSaving(), for a device that has got no id. Returns false if the secret has ended. */
    private function switchWithoutResuming(
        #[\SensitiveParameter] string $secret,
        string $user,
        StoreException $error,
    ): bool {
        $found = $this->find($secret);
        if ($found === null) {
            return false;
        }
        $device = new Session($this->site);
        $device->user = $user;
        $device->handle = $found['handle'];
        $this->switchWithoutSaving($device, $error);
        $this->session->unresumedSecret = $secret;
        return true;
    }

    private function switchTo(Session $device): void
    {
        $this->session->begin($device->id, $device->user, $device->version, $device->record);
        $this->session->handle = $device->handle;
        $this->session->seen = $device->seen;
        $this->session->times = null;
    }

    /**
     * @param list<string|int> $args
     * @return array<mixed> the reply as a map, which is empty for any other reply and for an unavailable command
     */
    private function call(#[\SensitiveParameter] array $args): array
    {
        try {
            $reply = $this->site->connection->callWithRetry($args);
        } catch (StoreException $e) {
            $e->throwUnless('NOPERM');
            $this->isUnavailable = true;
            return [];
        }
        return is_array($reply) ? Connection::map($reply) : [];
    }
}
