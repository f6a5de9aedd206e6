<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal The server's side of a "remember me" cookie: a secret that resumes the session, and ends with it. */
final class Remembered
{
    /** The login time of a cookie that does not tell when it was issued. Every recorded revocation is later. */
    public const EARLIEST = 1;
    public const UNLINKED_WARNING = 'Cloakroom: a "remember me" cookie is not tied to its device, and can undo a logout';
    private const TAB_PERIOD_SECONDS = 5;

    /** Whether an older server, or the account's permissions, have ruled out a command of this object. */
    public bool $isUnavailable = false;

    private readonly Site $site;

    public function __construct(private readonly Session $session)
    {
        $this->site = $session->site;
    }

    /** @return array{user: string, handle: string}|null the secret's session, or null if there is none */
    public function find(#[\SensitiveParameter] string $secret): ?array
    {
        return $this->call(['SESSION.RESUME', $this->site->namespace, $secret, 'PEEK']) ?: null;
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
        // The server would count an id that was just replaced as reuse.
        if ($this->session->id === $this->session->cookieId && $this->site->justReplaced($this->session->id) !== null) {
            throw Session::ended();
        }
        $args = ['SESSION.REMEMBER', $this->session->id, max(0, min($seconds, Site::MAX_SECONDS))];
        array_push($args, 'NS', $this->site->namespace, ...($kept === null ? [] : ['SECRET', $kept]));
        return $this->call($args)['secret'] ?? null;
    }

    /**
     * Like issue(), but never returns one of the `$old` secrets. The server would repeat a secret for 10 seconds.
     *
     * @param array<?string> $old
     */
    public function replace(int $seconds, #[\SensitiveParameter] array $old): ?string
    {
        $secret = $this->issue($seconds);
        if ($secret === null || !in_array($secret, $old, true)) {
            return $secret;
        }
        $this->issue(0);
        return $this->issue($seconds);
    }

    /** Whether the server issues secrets to this account. */
    public function canIssue(): bool
    {
        try {
            $this->call(['SESSION.REMEMBER', Ids::make(), 1, 'NS', $this->site->namespace]);
        } catch (StoreException $e) {
            $e->is('NOSESSION') || throw $e;
        }
        return !$this->isUnavailable;
    }

    /** Ends the secret's session. */
    public function forget(#[\SensitiveParameter] string $secret): void
    {
        $this->call(['SESSION.FORGET', $this->site->namespace, $secret]);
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
        array_map($this->forget(...), $own);
        return array_map(strval(...), array_keys($own));
    }

    /**
     * Logs in automatically, by resuming the secret's session, which must belong to the user in `$data`. Returns false
     * if the secret has ended. The request's earlier session ends.
     *
     * @param array<mixed> $data
     */
    public function resumeDevice(#[\SensitiveParameter] string $secret, string $user, array $data): bool
    {
        $device = $this->resumed($secret, $user);
        if ($device === null) {
            return false;
        }
        // Switch only once the data is stored. A cookie for a session without its user's key would log the device out.
        $record = $this->session->draft($device->id, $user, $data);
        $device->adopt($device->id, $user, $device->write('SET', $this->site->meta(), $record), $record);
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
        $secret = current($this->sessionsOf($user, $secrets));
        $device = $secret === false ? null : $this->resumed($secret, $user);
        if ($device === null) {
            return false;
        }
        try {
            // End the secret first, or another tab could resume the session again and so end the new id.
            (new self($device))->issue(0);
        } catch (StoreException $e) {
            return $e->is('NOSESSION') ? false : throw $e;
        }
        $record = $this->session->draft($id, $user, $data);
        if (!$device->renewal()->rotate($id, $user, $record, ['REAUTH'], $this->session->start)) {
            return false;
        }
        $this->switchTo($device);
        return true;
    }

    /**
     * Logs in automatically with a cookie that can resume no session. Tabs that send it together get one session.
     *
     * @param array<mixed> $data
     * @param int $issued when the cookie was issued, in Unix milliseconds. A later revocation throws REVOKED.
     * @param \Closure(): bool $overrules tells whether such a revocation does not apply to this cookie
     */
    public function logInWithout(
        #[\SensitiveParameter] string $cookie,
        string $user,
        array $data,
        int $issued,
        \Closure $overrules,
    ): void {
        $login = $this->session->login();
        $login->authAt = $issued;
        try {
            $this->logInAsTab($cookie, $user, $data);
        } catch (StoreException $e) {
            ($e->is('REVOKED') && $overrules()) || throw $e;
            $login->authAt = null;
            $this->logInAsTab($cookie, $user, $data);
        } finally {
            $login->authAt = null;
        }
    }

    /**
     * Tabs derive their id from the cookie and the time, and also look for the id of the previous period.
     *
     * @param array<mixed> $data
     */
    private function logInAsTab(#[\SensitiveParameter] string $cookie, string $user, array $data): void
    {
        [$session, $site, $period] = [$this->session, $this->site, intdiv(time(), self::TAB_PERIOD_SECONDS)];
        $idOf = static fn (int $period): string => $site->secret === ''
            ? Ids::make($user)
            : Ids::derive($site->secret, $user, [$site->namespace, $cookie, $period]);
        $other = $site->current($idOf($period - 1), $user);
        try {
            if ($other === null) {
                $session->login()->logIn($user, $data, $idOf($period));
            }
        } catch (StoreException $e) {
            $e->is('EXISTS', 'NOSESSION') || throw $e;
            $other = $site->current($idOf($period), $user);
            if ($other === null) {
                $session->login()->logIn($user, $data, Ids::make($user));
            }
        }
        if ($other !== null) {
            $session->join($other, $data, new Record());
        }
        $session->resumedId = $session->id;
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

    private function switchTo(Session $device): void
    {
        $this->session->begin($device->id, $device->user, $device->version, $device->record);
        [$this->session->handle, $this->session->seen, $this->session->times] = [$device->handle, $device->seen, null];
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
            $isLacking = $e->is('NOPERM') || preg_match('/^ERR unknown command| on all nodes/', $e->getMessage());
            $this->isUnavailable = $isLacking ? true : throw $e;
            return [];
        }
        return is_array($reply) ? Connection::map($reply) : [];
    }
}
