<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;

/**
 * @internal The reads and writes of a request that is no OrdinaryRequest. Start reading at write().
 *
 * PHP chooses the ids, and may use one again after a logout. So each write names the handle of the session that the
 * request has read, and the server drops it if the id has no session or another one by now.
 */
final class RequestState
{
    /** The limit on remembered reads. A process that never starts a session would otherwise collect them forever. */
    private const MAX_READS = 10000;

    /** The last logged-in session that PHP used. A new session for the same user is treated as a copy of it. */
    public ?Read $login = null;
    /** Set once the request has called session_regenerate_id(). */
    public ?Regeneration $regeneration = null;
    /** Set once a page has given its session a user that the server does not have yet. */
    public ?EarlyLogin $earlyLogin = null;
    /** Whether copies of the request's cookie must not outlive a renewal, as after a login under the old id. */
    public bool $endsOldId = false;
    /** The cookie's id, if it has no session, so that `session.use_strict_mode` has given the request another. */
    public ?string $rejectedId = null;
    /** The session that NewId::copyLogin() created in advance, until PHP writes it. */
    public ?Read $copy = null;
    /** Whether leaveEnded() has discarded the request's data, so that a user in it must have logged in since. */
    public bool $expectsLogin = false;
    /** Whether PHP has closed a session as an ordinary request's. A later mark cannot make that passive. */
    public bool $hasExtended = false;
    /** The user's session that PHP has destroyed, until a login under another id shows that this was no logout. */
    public ?Read $destroyed = null;

    /** @var array<string, Read> The sessions that this request has read, by id. */
    private array $reads = [];
    /** @var list<Read> sessions that somebody else had ended before this request destroyed them */
    private array $lost = [];

    /** @param RequestStart|null $start the request's start; if null, the time of each read is used */
    public function __construct(private readonly Records $records, public readonly ?RequestStart $start)
    {
    }

    /** Continues a request that has turned out not to be ordinary, as if it had been here from the start. */
    public function takeOver(OrdinaryRequest $ordinary): void
    {
        $read = $ordinary->read;
        if ($read !== null) {
            $this->reads[$read->id] = $read;
            $this->login = $read->user === '' ? null : $read;
            $this->hasExtended = $ordinary->isClosed;
        }
    }

    /** @param bool $isUnused whether the id is known to have no session */
    public function read(#[\SensitiveParameter] string $id, bool $isUnused): string
    {
        $read = $isUnused ? new Read($id) : $this->records->load($id);
        $earlier = $this->reads[$id] ?? null;
        $isSameSession = $earlier?->handle === $read->handle;
        // If another request has ended the session since an earlier read, that read stays on record. The page may still
        // have its data, which must not be saved to a later session with this id.
        if ($isSameSession || $earlier?->handle === null || $earlier->isRevoked) {
            $this->remember($read, isNew: $isSameSession && $earlier?->isNew);
        }
        if ($read->handle === null) {
            return '';
        }
        $read->text = Fields::text($read->fields);
        return $read->text;
    }

    public function hasDestroyedLogin(): bool
    {
        return $this->login !== null && !isset($this->reads[$this->login->id]);
    }

    public function saves(): Saves
    {
        return new Saves($this, $this->records);
    }

    /** Records that somebody else had ended or renewed a session before this request left it. */
    public function markLost(Read $read): void
    {
        $this->lost[] = $read;
    }

    public function hasLost(Read $read): bool
    {
        return \in_array($read, $this->lost, true);
    }

    /** Deletes the session that NewId saved in advance if PHP never wrote it, as after session_abort(). */
    public function discardCopy(): void
    {
        if ($this->copy !== null) {
            $this->destroy($this->copy->id);
            $this->destroyed = null;
        }
    }

    /** Returns the id under which the request uses the session that PHP knows as `$id`. */
    public function resolve(#[\SensitiveParameter] string $id): string
    {
        return $this->regeneration?->resolve($id) ?? $id;
    }

    public function readOf(#[\SensitiveParameter] string $id): ?Read
    {
        return $this->reads[$id] ?? null;
    }

    /** @return list<Read> the sessions from which a save under `$id` may have copied its data */
    public function readsBesides(#[\SensitiveParameter] string $id): array
    {
        return [...$this->lost, ...array_values(array_diff_key($this->reads, [$id => 0]))];
    }

    public function forget(#[\SensitiveParameter] string $id): void
    {
        unset($this->reads[$id]);
    }

    /** @return list<Read> including those that the request has left because another one had renewed them first */
    public function readsOfUser(string $user): array
    {
        $superseded = array_filter($this->lost, static fn (Read $read): bool => $read->link !== null);
        $reads = [...array_values($this->reads), ...$superseded];
        return array_values(array_filter($reads, static fn (Read $read): bool => $read->user === $user));
    }

    /** Records that the request itself has ended a session. Its renewal then yields to no other request's. */
    public function markRevoked(Read $read): void
    {
        $read->isRevoked = true;
        [$read->link, $read->successor] = [null, null];
        $this->lost = array_values(array_filter($this->lost, static fn (Read $each): bool => $each !== $read));
        $this->regeneration?->issueFor($read);
    }

    /** Whether `$_SESSION` names a user whom the session `$id` does not have yet. */
    public function lacksUser(#[\SensitiveParameter] string $id): bool
    {
        return isset($this->reads[$id]) && $this->records->lacksUser($this->reads[$id]);
    }

    /** Whether the session must be written even if PHP considers its data unchanged. */
    public function needsWrite(string $id): bool
    {
        return isset($this->reads[$id]) && $this->reads[$id]->text === null;
    }

    public function touch(#[\SensitiveParameter] string $id): void
    {
        $this->records->touch($this->reads[$id] ?? $this->records->load($id));
    }

    /** @param array<mixed>|null $data the decoded session, if available */
    public function write(#[\SensitiveParameter] string $id, string $text, ?array $data): void
    {
        $read = $this->reads[$id] ?? null;
        $isStored = $read?->handle !== null;
        if ($isStored && $read->text === $text) {
            $this->touch($id);
            return;
        }
        $fields = Fields::ofText($text, $read->fields ?? []);
        $user = $this->records->userOf($fields, $data);
        try {
            if ($read === null || !$this->isPlainMerge($read, $user)) {
                $this->saves()->save($id, $text, $fields, $data);
                return;
            }
            $handle = $this->merge($read, $fields, $user);
            if ($handle !== null) {
                $this->rememberSave($read, new Read($id, $handle, $user, $fields), $text);
            }
        } catch (StoreException $e) {
            // PHP stores an empty session for each new visitor, whose page must work on a full disk too.
            if ($text !== '' || $read === null || $isStored || !$e->is(StoreException::DISK_FULL)) {
                throw $e;
            }
        }
    }

    /** Nearly every save is a plain merge. It can begin no login, so it needs neither checks nor further classes. */
    private function isPlainMerge(Read $read, string $user): bool
    {
        if ($user !== $read->user || $read->id === $this->copy?->id) {
            return false;
        }
        if ($read->handle === null) {
            // A new visitor's session, unless its data may stem from another one.
            return $this->login === null && !$this->lost && \count($this->reads) === 1 && !$read->isRevoked;
        }
        return !$read->isNew && !$this->records->impersonator?->isInFields($read->fields);
    }

    /** @param string|null $nextUser the user in the data that session_regenerate_id() takes along, if it is running */
    public function destroy(#[\SensitiveParameter] string $id, ?string $nextUser = null): void
    {
        $read = $this->reads[$id] ?? new Read($id);
        $isLost = $read->fields && $this->isLost($read);
        $isLogin = $read->user !== '' && !$isLost;
        $isSuperseded = $isLogin && $read->link !== null;
        $isLogout = $nextUser === null || ($read->user !== '' && ($nextUser === '' || $this->endsOldId));
        if ($isSuperseded && !$isLogout && $nextUser === $read->user) {
            // Another request has renewed the id first, and has given it a grace period.
            $isLost = true;
        } else {
            if ($isLogin && $read->isSession) {
                (new Owner($this->records, $read))->beforeDestroy();
            }
            if ($isSuperseded) {
                $this->records->renewals()->endSuccessor($id);
            }
            // Of two requests that have both found the login alive, only one ends it.
            $hasJustRead = $read->fields && $read->handle !== null && !$read->isRevoked && !$isLost;
            $hasEnded = $this->records->destroy($id, isInStep: $hasJustRead);
            $isLost = $isLost || ($isLogin && !$hasEnded && !$read->isRevoked);
            if ($isLogout && ($isLost || !$isLogin) && $this->records->user !== null) {
                $isSubstitute = $read->isSession && $read->handle === null;
                $this->records->renewals()->endSuccessor($isSubstitute ? $this->rejectedId ?? $id : $id);
            }
        }
        if ($isLost) {
            $this->lost[] = $read;
        } elseif ($isLogin && $read->isSession && $read->fields) {
            $this->destroyed = $read;
        }
        unset($this->reads[$id]);
        if ($id === $this->copy?->id) {
            $this->copy = null;
        }
    }

    /** Allows a login although the request's session may have ended by now. If it has, its data is discarded. */
    public function leaveEnded(): void
    {
        $ownReads = array_filter($this->reads, static fn (Read $read): bool => $read->isSession);
        $ended = array_filter($ownReads, $this->isLost(...));
        foreach ($ended as $read) {
            $read->isRevoked = true;
            $read->text = null;
        }
        if ($this->lost || $ended) {
            Bags::clear();
            $this->lost = [];
            $this->login = null;
            $this->expectsLogin = true;
            $this->regeneration?->issue();
        }
    }

    /**
     * Sends the changed keys, by the rule "saves merge". For a new session, these are all keys.
     *
     * If another request has logged out since the read, the id no longer has the handle that this write names. The
     * server stores nothing and this returns null, without an error: the rule "what has ended stays ended".
     *
     * @param array<string> $fields
     */
    public function merge(Read $read, array $fields, string $user): ?string
    {
        $device = $read->id === $this->copy?->id ? Users::meta($this->records->meta) : [];
        $handle = null;
        try {
            $handle = $this->records->merge($read, $fields, $read->meta + $device);
        } catch (StoreException $e) {
            self::dropIfRevoked($e);
        }
        if ($handle === null && $read->user !== '' && $this->records->renewals()->merge($read, $fields)) {
            return $read->handle;
        }
        if ($handle === null && $this->expectsLogin && $user !== '') {
            self::logDroppedLogin('its id has ended. Call session_regenerate_id() after beginLogin()');
        }
        return $handle;
    }

    /** Makes `$saved` the read on which the request's next save builds, in place of `$read`. */
    public function rememberSave(Read $read, Read $saved, string $text, ?Read $previous = null): void
    {
        $saved->follow($read, $text, $previous);
        $this->remember($saved, $saved->isNew);
    }

    /** Logs a login that the rule "a revocation refuses earlier logins" has stopped. Throws any other error. */
    public static function dropIfRevoked(StoreException $error): void
    {
        $error->throwUnless('REVOKED');
        self::logDroppedLogin($error->getMessage());
    }

    public static function logDroppedLogin(string $reason): void
    {
        error_log("Cloakroom: a login was not saved: $reason");
    }

    public function startOf(Read $read): RequestStart
    {
        return $this->start ?? new RequestStart($read->time);
    }

    public function remember(Read $read, bool $isNew): void
    {
        $read->isNew = $isNew;
        $read->isSession = $read->id === $this->resolve(session_id());
        $this->reads[$read->id] = $read;
        if ($read->isSession && $read->handle !== null) {
            $this->login = $read->user === '' ? null : $read;
        }
        if (count($this->reads) > self::MAX_READS) {
            $this->reads = array_slice($this->reads, self::MAX_READS / 2, preserve_keys: true);
        }
    }

    /** Whether the session was ended by someone other than the current request. */
    public function isLost(Read $read): bool
    {
        if ($read->isRevoked) {
            return false;
        }
        return !$this->records->refresh($read);
    }
}
