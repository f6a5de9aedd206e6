<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal Stores a request's logins, unless that would undo a concurrent logout. Start reading at store().
 *
 * The request chooses the new id before it sends anything, so a login's command can be repeated after a lost reply.
 * Renewal::rotate() and Creation::create() tell what happens then.
 */
final class Login
{
    /** Whether this login replaces another of the user's sessions, and is therefore exempt from the session limit. */
    public bool $replacesDevice = false;
    /** Whether the login that is being stored has checked no credential. */
    public bool $isAutomatic = false;
    /** When the password was checked, in Unix milliseconds, if that was in an earlier request. */
    public ?int $authAt = null;
    /** @var list<string> The secrets in the browser's remember cookies, if the login has checked a password. */
    public array $secrets = [];
    /** @var list<string> The handles of the remembered sessions that a login has ended through these secrets. */
    public array $forgotten = [];
    /** Whether a login has continued in the session of its duplicate. */
    public bool $hasJoined = false;
    /** Whether this request has stored a login, which has ended all earlier ids. */
    public bool $isStored = false;

    private LoginGuard $guard = LoginGuard::AskServer;
    /** What the last isLive() has found. */
    private ?ConcurrentChanges $concurrent = null;
    private ?DuplicateLogin $duplicate = null;

    public function __construct(private readonly Session $session)
    {
    }

    /**
     * Returns the id under which a form that is sent twice logs in as one device, or null if this request can have no
     * duplicate. Only a request that has checked a credential may ask.
     */
    public function derivedId(string $user, bool $isReauth = false): ?string
    {
        $this->duplicate = DuplicateLogin::of($this->session, $user, $isReauth);
        return $this->duplicate?->id;
    }

    /**
     * Logs in under `$id`, by the rule "a login ends all earlier ids". The current id may be reused only if this
     * request generated it for an anonymous session. In place of a derivedId(), the session may get a random id.
     *
     * @param array<mixed> $data
     */
    public function logIn(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        $authAt = $this->authAt;
        $this->authAt ??= $this->session->impersonation?->timeOfReturn($user);
        $isReturn = $this->authAt !== $authAt;
        try {
            $this->store($user, $data, $id, $this->since());
        } catch (StoreException $e) {
            if ($isReturn && $e->is('REVOKED', 'BLOCKED')) {
                $this->session->logout()->endSession();
            }
            throw $e;
        } finally {
            $this->authAt = $authAt;
        }
        $this->isStored = true;
        $this->markAnonymousLogin();
    }

    /**
     * Like Session::draft(), but with the label of a login.
     *
     * @param array<mixed> $data
     */
    public function draft(#[\SensitiveParameter] string $id, string $user, array $data): Record
    {
        $session = $this->session;
        $site = $session->site;
        $record = $session->draft($id, $user, $data);
        if ($site->label === null) {
            return $record;
        }
        // During an impersonation, the data describes the customer.
        $label = $record->actingAs === ''
            ? Text::label(static fn (): mixed => ($site->label)($data, $user), $site->log)
            : ($session->firstLogin ?? $session)->labelRead;
        $record->meta = $label === '' ? [] : ['user_label' => $label];
        return $record;
    }

    /** Leaves a LoginMarker, if the login that was just stored has checked a credential and replaced a visitor's id. */
    public function markAnonymousLogin(): void
    {
        $session = $this->session;
        if (!$this->isAutomatic && $session->userRead === '' && $session->cookieId !== null) {
            (new LoginMarker($session->site, $session->cookieId))->write();
        }
    }

    /**
     * Logs the session's user in again, for example after a second factor. That the session is still there shows that
     * no revocation was meant for it. On a customer's pages, this is no password check of the employee.
     *
     * @param array<mixed> $data
     */
    public function reauth(array $data, #[\SensitiveParameter] string $id): void
    {
        if ($this->session->user === '') {
            $this->session->renewal()->renew($data, $id);
            return;
        }
        if ($this->session->customerIn($data) !== '') {
            $this->session->impersonation()->store($data, $id);
            return;
        }
        $this->store($this->session->user, $data, $id, since: null);
        $this->isStored = true;
    }

    /**
     * Prepares a login that leaves the session anonymous, as at a guard that does not own it. If another request has
     * just replaced the id, the form may have been sent twice, so this one begins a session of its own.
     */
    public function prepareAnonymousLogin(): void
    {
        $session = $this->session;
        if ($session->state === State::Anonymous) {
            $replacedAgo = $session->site->justReplaced($session->id);
            if ($replacedAgo !== null) {
                $session->reset();
            }
        }
        $session->cookieWasReplaced = false;
    }

    /** Whether another request has ended this request's login. Asks the server, unless the answer is known. */
    public function hasEnded(): bool
    {
        if ($this->asksServer()) {
            $isLive = $this->isLive();
            if (!$isLive) {
                $this->markEnded();
            }
        }
        if ($this->guard === LoginGuard::Refuse) {
            return true;
        }
        return $this->session->firstLogin?->login()->hasEnded() ?? false;
    }

    /** Returns whether the stored session still belongs to this request's user, and reads its concurrent changes. */
    public function isLive(): bool
    {
        $session = $this->session;
        $latest = new Session($session->site);
        $exists = $latest->open($session->id, ['NOTOUCH']);
        if (!$exists || $latest->user !== $session->user) {
            return false;
        }
        if ($latest->version > $session->seen) {
            $session->loadUpdates();
        }
        $read = $session->fields();
        $this->concurrent = new ConcurrentChanges($session->user, $read, $latest->fields(), $session->updated);
        return true;
    }

    /** Records that another request has ended the login. A login that was already allowed stays allowed. */
    public function markEnded(): void
    {
        if ($this->guard === LoginGuard::AskServer) {
            $this->guard = LoginGuard::Refuse;
        }
    }

    /** Allows a new login after an ended one, because the framework has authenticated the user again. */
    public function allow(): void
    {
        $this->guard = LoginGuard::Allow;
        $this->session->firstLogin = null;
    }

    /** Ends the effect of allow() once the request has a stored session again, because that session can end too. */
    public function afterStore(): void
    {
        if ($this->guard === LoginGuard::Allow) {
            $this->guard = LoginGuard::AskServer;
        }
    }

    /** Reads the session's concurrent changes before a logout, in case the request logs in again with stale data. */
    public function beforeLogout(): void
    {
        try {
            $this->isLive();
        } catch (StoreException) {
            // Attempt the logout even though the check failed.
        }
    }

    /**
     * Checks for a concurrent logout before this request ends the session, after which the check is impossible. Returns
     * whether it has asked the server, and found the session.
     */
    public function beforeOwnEnd(): bool
    {
        $asks = $this->asksServer();
        try {
            $hasEnded = $this->hasEnded();
        } catch (StoreException) {
            // Attempt the logout even though the check failed.
            $hasEnded = true;
        }
        $this->guard = $hasEnded ? LoginGuard::Refuse : LoginGuard::Allow;
        return $asks && !$hasEnded;
    }

    /**
     * Allows a login although the request's session may have ended by now. Returns true if it has, in which case the
     * caller must discard its data.
     */
    public function leaveEnded(): bool
    {
        $session = $this->session;
        if ($session->state !== State::Ended) {
            $hasEnded = $this->hasEnded();
            if (!$hasEnded) {
                return false;
            }
        }
        $this->allow();
        // If a login has just replaced the id, it may be this request's duplicate, which needs the data to join it.
        $replacedAgo = $session->site->justReplaced($session->id);
        if ($replacedAgo !== null) {
            return false;
        }
        $session->reset();
        return true;
    }

    /** Allows a logged-out session to log in again under the same id. Returns false if it has ended. */
    public function forgetLogout(): bool
    {
        $site = $this->session->site;
        $args = ['SESSION.SAVE', $site->namespace, $this->session->id, 'XX', 'RESTART'];
        return (bool) $site->connection->call($args);
    }

    /**
     * Stores a login in the first way that applies:
     *
     * 1. joinDuplicate(), if the same form was sent twice and the other request was faster.
     * 2. keepId(), if no browser knows the session's id yet.
     * 3. rotateSession(), if the request's session is anonymous or already the user's. This is the ordinary login.
     * 4. startNewSession() otherwise.
     *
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
        $isJoined = !$this->rotatesFirst() && $this->joinDuplicate($user, $data, $id);
        if ($isJoined) {
            return;
        }
        $this->refuseIfEnded();
        if ($this->replacesDevice && $session->state === State::New) {
            // Only SESSION.ROTATE can log in past the session limit, so the login needs a placeholder to rotate.
            $session->creation()->create(Ids::make($id), '', []);
        }
        if ($session->isStored() && $id === $session->id) {
            $this->keepId($user, $data, $since);
            return;
        }
        $isRotated = $this->rotateSession($user, $data, $id, $since);
        if ($isRotated) {
            return;
        }
        // The rotation may have failed because the duplicate's came first.
        $isJoined = $this->joinDuplicate($user, $data, $id);
        if ($isJoined) {
            return;
        }
        // A derived id may only continue the cookie's session. A new session gets a random one.
        $newId = $this->isDerived($id) ? $session->makeId($user) : $id;
        $this->startNewSession($user, $data, $newId);
    }

    /**
     * Whether the login's first command rotates the cookie's anonymous session. That fails harmlessly if a duplicate
     * was faster, so the login need not look for one beforehand.
     */
    private function rotatesFirst(): bool
    {
        $session = $this->session;
        return $session->state === State::Anonymous && $session->id === $session->cookieId
            && $session->firstLogin === null && $this->guard !== LoginGuard::Refuse && !$this->secrets;
    }

    /**
     * Upholds the rule "what has ended stays ended". Suppose that this request has read Ana's session, and that another
     * request then logs her out. Her name is still in this request's data, and storing it would log her in again.
     */
    private function refuseIfEnded(): void
    {
        if ($this->session->state === State::Ended && $this->guard !== LoginGuard::Allow) {
            throw Session::ended();
        }
        $hasEnded = $this->hasEnded();
        if ($hasEnded) {
            throw Session::ended();
        }
    }

    /**
     * Continues in the session that a duplicate login has just stored. Returns false if there is none.
     *
     * @param array<mixed> $data
     */
    public function joinDuplicate(string $user, array $data, #[\SensitiveParameter] string $id): bool
    {
        if (!$this->isDerived($id)) {
            return false;
        }
        $this->hasJoined = $this->duplicate->join($user, $data);
        return $this->hasJoined;
    }

    /**
     * Logs in under the id that this request has generated and stored.
     *
     * @param array<mixed> $data
     */
    private function keepId(string $user, array $data, RequestStart|int|null $since): void
    {
        assert($this->session->isStored());
        $isStored = $this->session->creation()->put($this->session->id, $user, $data, 'XX', $since);
        if (!$isStored) {
            throw Session::ended();
        }
    }

    /**
     * Logs in by giving the request's session a new id. Returns false if there is none that `$user` can continue.
     *
     * @param array<mixed> $data
     */
    private function rotateSession(
        string $user,
        array $data,
        #[\SensitiveParameter] string $id,
        RequestStart|int|null $since,
    ): bool {
        $session = $this->session;
        if (!$session->isStored() || !$session->canContinueAs($user)) {
            return false;
        }
        $wasAnonymous = $session->user === '';
        if ($wasAnonymous) {
            // The browser's remembered session must not count toward the session limit.
            $this->forgotten = (new Remembered($session))->forgetOwn($user, $this->secrets);
        }
        $options = $wasAnonymous ? ['USER', $user] : ['REAUTH'];
        if ($this->replacesDevice) {
            array_push($options, 'MAX', 0, 'EVICT');
        }
        $record = $this->draft($id, $user, $data);
        $isRotated = $session->renewal()->rotate($id, $user, $record, $options, $since, $this->isDerived($id));
        if (!$isRotated) {
            return false;
        }
        if (!$wasAnonymous) {
            // The server has merged the changes of a user's session by itself.
            $this->concurrent = null;
        }
        $this->applyConcurrentChanges($this->concurrent);
        return true;
    }

    /**
     * Logs in with another session than the request's, and ends that one.
     *
     * @param array<mixed> $data
     */
    private function startNewSession(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        $previousId = $this->session->isStored() ? $this->session->id : null;
        $previousUser = $this->session->user;
        try {
            // Read the previous session before the new one can evict it, and again afterwards. An update of all
            // sessions that runs in between would otherwise reach only the previous one.
            $previous = $this->previousLogin();
            $isPreviousLive = false;
            if ($previous?->session->user === $user) {
                $isPreviousLive = $previous->isLive();
            }
            if ($isPreviousLive) {
                $this->session->creation()->create($id, $user, $data, $this->since());
                $previous->isLive();
            } else {
                $this->resumeOrCreate($user, $data, $id);
            }
            $this->applyConcurrentChanges($previous?->concurrent);
        } finally {
            $this->endPreviousSession($previousId, $previousUser, $user, $id);
        }
    }

    /** Returns the login from which the request may have copied its data, detached from the coming new session. */
    private function previousLogin(): ?self
    {
        if ($this->session->user === '' && $this->concurrent === null) {
            return $this->session->firstLogin?->login();
        }
        $previous = new self(clone $this->session);
        $previous->concurrent = $this->concurrent;
        return $previous;
    }

    /**
     * Logs in with the device of the browser's remember cookie, or else with a new one.
     *
     * @param array<mixed> $data
     */
    private function resumeOrCreate(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        if ($this->secrets) {
            $isResumed = (new Remembered($this->session))->logIn($this->secrets, $user, $data, $id);
            if ($isResumed) {
                return;
            }
        }
        $this->session->creation()->create($id, $user, $data, $this->since());
    }

    /** Ends the previous session if the new one is stored under `$id`. This also runs after an exception. */
    private function endPreviousSession(
        #[\SensitiveParameter] ?string $previousId,
        string $previousUser,
        string $user,
        #[\SensitiveParameter] string $id,
    ): void {
        $session = $this->session;
        if ($previousId !== null && $session->id === $id) {
            $hadSession = $session->site->destroy($previousId, isOwn: true);
            if ($hadSession && $previousUser !== '') {
                $session->site->users()->explain($previousId, Users::REPLACED_BY_LOGIN);
            }
            return;
        }
        // A page has acted as another user, has stored that, and now fails to switch back. The browser must not stay
        // logged in as that user.
        $hasTemporaryUser = !in_array($session->user, ['', $user, $session->userRead], true);
        if ($hasTemporaryUser) {
            $session->logout()->endSession();
        }
    }

    /**
     * If the same user was logged in before, the login's data may have been copied from that session. What other
     * requests have stored there meanwhile is then applied to the login, by the rule "an update of all sessions stays".
     */
    private function applyConcurrentChanges(?ConcurrentChanges $concurrent): void
    {
        $session = $this->session;
        $this->concurrent = null;
        if ($concurrent?->user !== $session->user) {
            return;
        }
        $session->updated = $concurrent->updated;
        $missed = Changes::missed($concurrent->read, $session->fields(), $concurrent->latest, $concurrent->updated);
        if ($missed) {
            $session->version = $session->write('SET', Changes::options($missed, $session->site->codec));
        }
    }

    public function isDerived(#[\SensitiveParameter] string $id): bool
    {
        return $this->duplicate?->id === $id;
    }

    private function asksServer(): bool
    {
        return $this->guard === LoginGuard::AskServer && $this->session->user !== '';
    }

    /** Returns the time for the rule "a revocation refuses earlier logins". */
    private function since(): RequestStart|int
    {
        return $this->authAt ?? $this->session->start;
    }
}
