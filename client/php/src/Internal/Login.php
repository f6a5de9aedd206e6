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
    /** @var list<string> The secrets in the browser's "remember me" cookies, if the login has checked a password. */
    public array $secrets = [];
    /** @var list<string> The handles of the remembered sessions that a login has ended through these secrets. */
    public array $forgotten = [];

    /**
     * @var array{string, array<string>, array<string>, array<true>}|null The user, the request's fields, the server's
     *     fields and the updated fields at the last isLive().
     */
    private ?array $checked = null;
    private ?DuplicateLogin $twin = null;

    public function __construct(private readonly Session $session)
    {
    }

    /**
     * Returns the id under which a form that is sent twice logs in as one device, or null if it can have no twins.
     * Only a request that has checked a credential may ask.
     */
    public function derivedId(string $user, bool $isReauth = false): ?string
    {
        $this->twin = DuplicateLogin::of($this->session, $user, $isReauth);
        return $this->twin?->id;
    }

    /**
     * Logs in under `$id`, and invalidates all earlier ids. The current id may be reused only if this request generated
     * it for an anonymous session. In place of a derivedId(), the session may get a random id.
     *
     * @param array<mixed> $data
     */
    public function logIn(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        $this->store($user, $data, $id, $this->authAt ?? $this->session->start);
    }

    /**
     * Logs the session's user in again, for example after a second factor. That the session is still there shows that
     * no revocation was meant for it.
     *
     * @param array<mixed> $data
     */
    public function reauth(array $data, #[\SensitiveParameter] string $id): void
    {
        if ($this->session->user === '') {
            $this->session->renewal()->renew($data, $id);
        } else {
            $this->store($this->session->user, $data, $id, null);
        }
    }

    /**
     * Prepares a login that leaves the session anonymous, as at a guard that does not own it. If another request has
     * just replaced the id, the form may have been sent twice, so this one begins a session of its own.
     */
    public function prepareAnonymousLogin(): void
    {
        $session = $this->session;
        if ($session->state === State::Anonymous && $session->site->justReplaced($session->id) !== null) {
            $session->reset();
        }
        $session->cookieWasReplaced = false;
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
        return $this->ended || $session->firstLogin?->login()->hasEnded();
    }

    /** Notes the session's concurrent changes before a logout, in case the request logs in again with stale data. */
    public function beforeLogout(): void
    {
        try {
            $this->isLive();
        } catch (StoreException) {
            // Attempt the logout even though the check failed.
        }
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

    /**
     * Allows a login although the request's session may have ended by now. Returns true if it has, in which case the
     * caller must discard its data.
     */
    public function leaveEnded(): bool
    {
        $session = $this->session;
        if ($session->state !== State::Ended && !$this->hasEnded()) {
            return false;
        }
        $this->allow();
        if ($session->site->justReplaced($session->id) !== null) {
            return false;
        }
        $session->reset();
        return true;
    }

    /** Allows a new login after an ended one, because the framework has authenticated the user again. */
    public function allow(): void
    {
        [$this->ended, $this->session->firstLogin] = [false, null];
    }

    /** Allows a logged-out session to log in again under the same id. Returns false on servers before 0.4.0. */
    public function forgetLogout(): bool
    {
        $session = $this->session;
        $args = ['SESSION.SAVE', $session->site->namespace, $session->id, 'XX', 'RESTART'];
        try {
            return (bool) $session->site->connection->call($args);
        } catch (StoreException $e) {
            return $e->is('ERR') ? false : throw $e;
        }
    }

    /**
     * @param array<mixed> $data
     * @param RequestStart|int|null $since from when a revocation refuses the login, if it continues the session
     */
    private function store(
        string $user,
        array $data,
        #[\SensitiveParameter] string $id,
        RequestStart|int|null $since,
    ): void {
        $session = $this->session;
        $twin = $this->twin?->id === $id ? $this->twin : null;
        if ($twin?->join($user, $data)) {
            return;
        }
        if (($session->state === State::Ended && $this->ended !== false) || $this->hasEnded()) {
            throw Session::ended();
        }
        // Create an anonymous session first, because only SESSION.ROTATE can log in past the session limit.
        if ($this->replacesDevice && $session->state === State::New) {
            $session->create(Ids::make($id), '', []);
        }
        if ($session->isStored() && $id === $session->id) {
            $session->put($id, $user, $data, 'XX', $since) || throw Session::ended();
        } elseif ($this->continueSession($user, $data, $id, $since, hasTwins: $twin !== null)) {
            $this->carryOver($this->checked);
        } elseif (!$twin?->join($user, $data)) {
            $this->replaceSession($user, $data, $twin ? $session->makeId($user) : $id);
        }
    }

    /**
     * Logs in by giving the request's session a new id. Returns false if there is none that `$user` can continue.
     *
     * @param array<mixed> $data
     */
    private function continueSession(
        string $user,
        array $data,
        #[\SensitiveParameter] string $id,
        RequestStart|int|null $since,
        bool $hasTwins,
    ): bool {
        $session = $this->session;
        if (!$session->isStored() || !in_array($session->user, ['', $user], true)) {
            return false;
        }
        if ($session->user === '') {
            // The browser's remembered session must not count toward the session limit.
            $this->forgotten = (new Remembered($session))->forgetOwn($user, $this->secrets);
        }
        $options = $session->user === '' ? ['USER', $user] : ['REAUTH'];
        array_push($options, ...($this->replacesDevice ? ['MAX', 0, 'EVICT'] : []));
        $isLoggedIn = $session->user !== '';
        $record = $session->draft($id, $user, $data);
        if (!$session->renewal()->rotate($id, $user, $record, $options, $since, $hasTwins)) {
            return false;
        }
        // The server has merged the changes of a user's session by itself.
        $this->checked = $isLoggedIn ? null : $this->checked;
        return true;
    }

    /**
     * Logs in with another session than the request's, and ends that one.
     *
     * @param array<mixed> $data
     */
    private function replaceSession(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        $old = $session->isStored() ? $session->id : null;
        try {
            $this->create($id, $user, $data);
        } finally {
            if ($old !== null && $session->id === $id) {
                $session->site->destroy($old, isOwn: true);
            } elseif (!in_array($session->user, ['', $user, $session->userRead], true)) {
                // End the session, or the browser would stay logged in as a user that the page only set temporarily.
                $session->logOut();
            }
        }
    }

    /**
     * Logs in with the browser's remembered session, or else with a new one.
     *
     * @param array<mixed> $data
     */
    private function create(#[\SensitiveParameter] string $id, string $user, array $data): void
    {
        $session = $this->session;
        $source = new self(clone $session);
        $source->checked = $this->checked;
        $source = $session->user === '' && $this->checked === null ? $session->firstLogin?->login() : $source;
        // Read the old session before the new one can evict it, and again afterwards to catch a concurrent update.
        $isLive = $source?->session->user === $user && $source->isLive();
        if ($isLive || !$this->secrets || !(new Remembered($session))->logIn($this->secrets, $user, $data, $id)) {
            $session->create($id, $user, $data, $this->authAt ?? $session->start);
        }
        if ($isLive) {
            $source->isLive();
        }
        $this->carryOver($source?->checked);
    }

    /**
     * If the same user was logged in before, the data may have been copied from that session. So its concurrent changes
     * and updates are applied to the new login.
     *
     * @param array{string, array<string>, array<string>, array<true>}|null $checked
     */
    private function carryOver(?array $checked): void
    {
        [$session, $this->checked] = [$this->session, null];
        [$user, $read, $latest, $updated] = $checked;
        if ($user !== $session->user) {
            return;
        }
        $session->updated = $updated;
        $missed = Changes::missed($read, $session->fields(), $latest, $updated);
        if ($missed) {
            $session->version = $session->write('SET', Changes::options($missed, $session->site->codec));
        }
    }

    /** Returns whether the stored session still belongs to this request's user. */
    public function isLive(): bool
    {
        $session = $this->session;
        $now = new Session($session->site);
        if (!$now->open($session->id, ['NOTOUCH']) || $now->user !== $session->user) {
            return false;
        }
        if ($now->version > $session->seen) {
            $session->loadUpdates();
        }
        $this->checked = [$session->user, $session->fields(), $now->fields(), $session->updated];
        return true;
    }
}
