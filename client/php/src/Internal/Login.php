<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Stores the logins of a request's session, unless they would undo somebody else's logout. */
final class Login
{
    /** The caller ends another session of the user after the login, so the cap does not apply. */
    public bool $replacesDevice = false;
    /** When the password was checked, in unix milliseconds, if that was in an earlier request. */
    public ?int $authAt = null;
    /** The result of hasEnded(), once the server can no longer tell. */
    public ?bool $ended = null;

    /** @var array{string, array<string>, array<string>}|null at isLive(): the user, our fields and the server's */
    private ?array $checked = null;

    public function __construct(private readonly Session $session)
    {
    }

    /**
     * Logs in under `$id`, and ends all earlier ids. Only an anonymous id that this request has made may be kept.
     *
     * @param array<mixed> $data
     */
    public function store(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        ($session->state === State::Ended || $this->hasEnded()) && throw Session::ended();
        // Only ROTATE can lift the cap, so such a login starts anonymously.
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
                // The browser must not keep a user whom the request has only had for a moment.
                $session->destroy();
            }
        }
    }

    /**
     * Assigns an anonymous session to a user who logged in at `$authAt` without the store noticing. The id stays,
     * except under the policy strict-login.
     *
     * @param array<mixed> $data
     */
    public function claim(string $user, array $data, int $authAt): void
    {
        $session = $this->session;
        // The server refuses this write if the session has been logged out.
        $session->site->call('SET', $session->id, $session->site->meta());
        try {
            $session->put($session->id, $user, $data, 'XX', $authAt);
        } catch (StoreException $e) {
            $e->is('USERMISMATCH') || throw $e;
            $id = $session->makeId($user);
            $session->renewal()->rotate($id, $user, $session->draft($id, $user, $data), ['USER', $user], $authAt);
        }
    }

    /** Whether somebody else has ended the request's login. It then stores no other: that may be a copy of it. */
    public function hasEnded(): bool
    {
        $session = $this->session;
        if ($this->ended === null && $session->user !== '') {
            $this->ended = $this->isLive() ? null : true;
        }
        return $this->ended || $session->first?->login()->hasEnded();
    }

    /** Before the request does something that may end its own login. */
    public function beforeOwnEnd(): void
    {
        try {
            $this->ended = $this->hasEnded();
        } catch (StoreException) {
            // The logout must still be tried.
            $this->ended = true;
        }
    }

    /** After this request has ended sessions of `$user`: returns whether its own is left. */
    public function survivesRevocation(string $user): bool
    {
        $session = $this->session;
        $left = $user === $session->user ? $session->site->call('GET', $session->id, ['NODATA']) : null;
        if ($user !== $session->user || ($left && Connection::map($left)['user'] === $user)) {
            $this->ended = $this->ended ?: null;
            return true;
        }
        // Another request's logout may have left an anonymous session, which stays.
        $this->beforeOwnEnd();
        $left ? $session->reset() : $session->destroy();
        return false;
    }

    /** The framework has authenticated the user, so the next login does not depend on an earlier one. */
    public function allow(): void
    {
        [$this->ended, $this->session->first] = [false, null];
    }

    /** Lets a session that was logged out take a login under its id. Returns false with a server before 0.4.0. */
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
     * Logs in with a new session. If the request had one of this user, the data may be a copy, so the new session also
     * gets what others have changed in that one.
     *
     * @param array<mixed> $data
     */
    private function create(#[\SensitiveParameter] string $id, string $user, array $data): void
    {
        $session = $this->session;
        $source = new self(clone $session);
        $source->checked = $this->checked;
        $source = $session->user === '' && $this->checked === null ? $session->first?->login() : $source;
        // The new session may evict the old one, or else an update may come just before it exists.
        $isLive = $source?->session->user === $user && $source->isLive();
        $session->create($id, $user, $data, $this->authAt ?? $session->start);
        $isLive && $source->isLive();
        [[$owner, $read, $latest], $this->checked] = [$source->checked ?? ['', [], []], null];
        if ($owner === $user && $missed = Changes::missed($read, $session->fields(), $latest)) {
            $session->version = $session->write('SET', Changes::options($missed, $session->site->codec));
        }
    }

    /** Returns whether the id still has this request's user. */
    private function isLive(): bool
    {
        $session = $this->session;
        $now = new Session($session->site);
        $isLive = $now->open($session->id, ['NOTOUCH']) && $now->user === $session->user;
        $this->checked = $isLive ? [$session->user, $session->fields(), $now->fields()] : $this->checked;
        return $isLive;
    }
}
