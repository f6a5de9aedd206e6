<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Saves a request's logins, unless that would undo a concurrent logout. */
final class Login
{
    /** Whether this login replaces another of the user's sessions, and is therefore exempt from the session limit. */
    public bool $replacesDevice = false;
    /** When the password was checked, in Unix milliseconds, if that was in an earlier request. */
    public ?int $authAt = null;
    /** The cached result of hasEnded(), for when the session is gone from the server. */
    public ?bool $ended = null;

    /**
     * @var array{string, array<string>, array<string>}|null The user, the request's fields and the server's fields at
     *     the last isLive().
     */
    private ?array $checked = null;

    public function __construct(private readonly Session $session)
    {
    }

    /**
     * Logs in under `$id`, and invalidates all earlier ids. The current id may be reused only if this request generated
     * it for an anonymous session.
     *
     * @param array<mixed> $data
     */
    public function store(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        ($session->state === State::Ended || $this->hasEnded()) && throw Session::ended();
        // Create an anonymous session first, because only SESSION.ROTATE can log in past the session limit.
        if ($this->replacesDevice && $session->state === State::New) {
            $session->create(Ids::make($id), '', []);
        }
        $old = $session->state !== State::New ? $session->id : null;
        $since = $this->authAt ?? $session->start;
        if ($id === $old) {
            $session->put($id, $user, $data, 'XX', $since) || throw Session::ended();
            return;
        }
        $record = $session->draft($id, $user, $data);
        $options = $session->user === '' ? ['USER', $user] : ['REAUTH'];
        array_push($options, ...($this->replacesDevice ? ['MAX', 0, 'EVICT'] : []));
        $continues = $old !== null && in_array($session->user, ['', $user], true);
        if ($continues && $session->renewal()->rotate($id, $user, $record, $options, $since)) {
            return;
        }
        try {
            $this->create($id, $user, $data);
        } finally {
            if ($old !== null && $session->id === $id) {
                $session->site->destroy($old);
            } elseif (!in_array($session->user, ['', $user, $session->userRead], true)) {
                // End the session, or the browser would stay logged in as a user that the page only set temporarily.
                $session->destroy();
            }
        }
    }

    /**
     * Assigns a session to `$user`, who logged in at `$authAt` although the server still has the session as anonymous.
     * The session keeps its id, except under the strict-login policy.
     *
     * @param array<mixed> $data
     */
    public function claim(string $user, array $data, int $authAt): void
    {
        $session = $this->session;
        // Write the metadata first, because SESSION.SET fails if the session has been logged out.
        $session->site->call('SET', $session->id, $session->site->meta());
        try {
            $session->put($session->id, $user, $data, 'XX', $authAt);
        } catch (StoreException $e) {
            $e->is('USERMISMATCH') || throw $e;
            $id = $session->makeId($user);
            $session->renewal()->rotate($id, $user, $session->draft($id, $user, $data), ['USER', $user], $authAt);
        }
    }

    /** Whether the session was logged out elsewhere. If so, no login is saved, since it may come from stale data. */
    public function hasEnded(): bool
    {
        $session = $this->session;
        if ($this->ended === null && $session->user !== '') {
            $this->ended = $this->isLive() ? null : true;
        }
        return $this->ended || $session->first?->login()->hasEnded();
    }

    /** Checks for a concurrent logout before this request ends the session, after which the check is impossible. */
    public function beforeOwnEnd(): void
    {
        try {
            $this->ended = $this->hasEnded();
        } catch (StoreException) {
            // Attempt the logout even though the check failed.
            $this->ended = true;
        }
    }

    /** Returns whether the request's own session survived its revocation of `$user`'s sessions. */
    public function survivesRevocation(string $user): bool
    {
        $session = $this->session;
        $left = $user === $session->user ? $session->site->call('GET', $session->id, ['NODATA']) : null;
        if ($user !== $session->user || ($left && Connection::map($left)['user'] === $user)) {
            $this->ended = $this->ended ?: null;
            return true;
        }
        // If another request's logout left an anonymous session, keep that session on the server.
        $this->beforeOwnEnd();
        $left ? $session->reset() : $session->destroy();
        return false;
    }

    /** Allows a new login after an ended one, because the framework has authenticated the user again. */
    public function allow(): void
    {
        [$this->ended, $this->session->first] = [false, null];
    }

    /** Allows a logged-out session to log in again under the same id. Returns false on servers before 0.4.0. */
    public function forgetLogout(): bool
    {
        $session = $this->session;
        $words = ['SESSION.SAVE', $session->site->namespace, $session->id, 'XX', 'RESTART'];
        try {
            return (bool) $session->site->connection->call($words);
        } catch (StoreException $e) {
            return $e->is('ERR') ? false : throw $e;
        }
    }

    /**
     * Logs in with a new session. If the same user was already logged in, the data may have been copied from the old
     * session, so concurrent changes to that session are carried over.
     *
     * @param array<mixed> $data
     */
    private function create(#[\SensitiveParameter] string $id, string $user, array $data): void
    {
        $session = $this->session;
        $source = new self(clone $session);
        $source->checked = $this->checked;
        $source = $session->user === '' && $this->checked === null ? $session->first?->login() : $source;
        // Read the old session before the new one can evict it, and again afterwards to catch a concurrent update.
        $isLive = $source?->session->user === $user && $source->isLive();
        $session->create($id, $user, $data, $this->authAt ?? $session->start);
        $isLive && $source->isLive();
        [[$owner, $read, $latest], $this->checked] = [$source->checked ?? ['', [], []], null];
        if ($owner === $user && $missed = Changes::missed($read, $session->fields(), $latest)) {
            $session->version = $session->write('SET', Changes::options($missed, $session->site->codec));
        }
    }

    /** Returns whether the stored session still belongs to this request's user. */
    private function isLive(): bool
    {
        $session = $this->session;
        $now = new Session($session->site);
        $isLive = $now->open($session->id, ['NOTOUCH']) && $now->user === $session->user;
        $this->checked = $isLive ? [$session->user, $session->fields(), $now->fields()] : $this->checked;
        return $isLive;
    }
}
