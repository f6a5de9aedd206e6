<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;

/**
 * @internal Tracks a request's session reads and writes. Start reading at write().
 *
 * PHP chooses the ids, and may use one again after a logout. So each write names the handle of the session that the
 * request has read, and the server drops it if the id has no session or another one by now.
 */
final class RequestState
{
    /** The limit on remembered reads. A process that never starts a session would otherwise collect them forever. */
    private const MAX_READS = 10000;
    /** The shortest idle timeout in any of the server's security policy presets, in seconds. */
    private const SHORTEST_PRESET = 900;

    /** The last logged-in session that PHP used. A new session for the same user is treated as a copy of it. */
    public ?Read $login = null;
    /** Set once the request has called session_regenerate_id(). */
    public ?Regeneration $regeneration = null;
    /** Set once a page has opened a session without a user, which may therefore get one. */
    public ?EarlyLogin $earlyLogin = null;
    /** Whether copies of the request's cookie must not outlive a renewal, as after a login under the old id. */
    public bool $endsOldId = false;
    /** The cookie's id, if it has no session, so that `session.use_strict_mode` has given the request another. */
    public ?string $rejectedId = null;

    /** @var array<string, Read> The sessions that this request has read, by id. */
    private array $reads = [];
    /** @var list<Read> sessions that somebody else had ended before this request destroyed them */
    private array $lost = [];
    /** The session that copyLogin() created in advance, until PHP writes it. */
    private ?Read $copy = null;
    /** Whether leaveEnded() has discarded the request's data, so that a user in it must have logged in since. */
    private bool $expectsLogin = false;
    /** The user's session that PHP has destroyed, until a login under another id shows that this was no logout. */
    private ?Read $destroyed = null;
    /** The latest id to which this request has given a grace period. The links of earlier ids lead through it. */
    private ?string $supersededId = null;

    /** @param RequestStart|null $start the request's start; if null, the time of each read is used */
    public function __construct(private readonly Records $records, private readonly ?RequestStart $start)
    {
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        $read = $this->records->load($id);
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

    /** Returns the user whom `$_SESSION` would log in to the anonymous session `$id`, or an empty string. */
    public function unsavedUser(#[\SensitiveParameter] string $id): string
    {
        $read = $this->reads[$id] ?? null;
        if ($read?->user !== '' || $read->isNew || !\is_array($_SESSION ?? null) || Fields::isOpaque($read->fields)) {
            return '';
        }
        [$user, $customer] = (new Owner($this->records, $this->sessionBefore($id)))->of($_SESSION);
        $isKnown = $user === '' || $customer !== '' || $user === $this->login?->user;
        return $isKnown || $user === $this->records->userOf($read->fields) ? '' : $user;
    }

    /**
     * Stores a login ahead of PHP's write, which is a login all the same.
     *
     * @param array<string> $fields those that are known already
     */
    public function saveUser(#[\SensitiveParameter] string $id, string $user, array $fields): void
    {
        $read = clone $this->reads[$id];
        if (!$this->continuesEndedLogin($id, $user, [])) {
            (new Owner($this->records, $this->sessionBefore($id)))->prepare($read, $user, '', $_SESSION);
            $this->saveAs($user, $read, $read->changesTo($fields + $read->fields));
        }
    }

    public function hasLost(Read $read): bool
    {
        return \in_array($read, $this->lost, true);
    }

    /** Continues the user's session under a new id, unless another request has renewed or ended it first. */
    public function supersede(#[\SensitiveParameter] string $id): void
    {
        $old = $this->login;
        assert($old !== null);
        $renewals = $this->records->renewals();
        (new Owner($this->records, $old))->beforeDestroy();
        $record = $this->isLost($old) || $old->link !== null ? null : $renewals->begin($old);
        if ($record === null) {
            if ($this->isLost($old)) {
                $this->lost[] = $old;
            }
            return;
        }
        unset($this->reads[$old->id]);
        $this->destroyed = $old;
        $sent = $old->merged($old->fields);
        $copy = $this->copyLogin($id);
        if ($copy === null) {
            $this->records->destroy($old->id);
        } elseif ($renewals->finish($record, $copy)) {
            $this->supersededId = $old->id;
            $this->applyConcurrentChanges($old, new Read($id, $copy->handle, $copy->user, $sent), $old->fields);
            $copy->updated = $old->updated;
        } else {
            $this->destroy($id);
            $this->lost[] = $this->login = $old;
        }
    }

    /** Lets no copy of the request's cookie outlive a renewal, whether that is past or yet to come. */
    public function endCopies(): void
    {
        $this->endsOldId = true;
        if ($this->supersededId !== null) {
            $this->records->destroy($this->supersededId);
            $this->supersededId = null;
        }
    }

    /**
     * Saves the session under its new id right after session_regenerate_id() has left the old one. PHP would only
     * save it on close, so an update of all the user's sessions could miss it. Returns the copy, if it was stored.
     */
    public function copyLogin(#[\SensitiveParameter] string $id): ?Read
    {
        $previous = $this->login;
        assert($previous !== null);
        $user = $previous->user;
        $owner = new Owner($this->records, $previous);
        [$sessionUser, $customer] = $owner->of($_SESSION ?? []);
        if ($sessionUser !== $user) {
            return null;
        }
        $undoesLogout = $this->continuesEndedLogin($id, $user, $previous->fields);
        if ($undoesLogout) {
            return null;
        }
        $target = new Read($id);
        $owner->prepare($target, $user, $customer, $_SESSION);
        $options = $target->changesTo($previous->merged($previous->fields));
        try {
            $handle = $this->records->saveAs($user, $this->startOf($previous), $target, $options);
        } catch (StoreException $e) {
            if ($e->isLostReply()) {
                throw $e;
            }
            // Ignore a rejected login here, because the later write reports it.
            return null;
        }
        if ($handle === null) {
            return null;
        }
        $this->copy = new Read($id, $handle, $user, $previous->fields);
        $this->copy->actingAs = $customer;
        $this->copy->text = null;
        $this->copy->seen = Read::FIRST_VERSION;
        $this->copy->updated = $previous->updated;
        $this->remember($this->copy, isNew: true);
        $this->explainDestroyed($user);
        return $this->copy;
    }

    /**
     * Moves a session to the id that session_regenerate_id() has chosen, so that it keeps its device and timeouts. If
     * the server refuses, this destroys the session as PHP has asked, and returns false.
     */
    public function move(Read $old, #[\SensitiveParameter] string $id): bool
    {
        $isMoved = $this->records->rotate($old->id, $id);
        if (!$isMoved) {
            $this->destroy($old->id, nextUser: $old->user);
            return false;
        }
        unset($this->reads[$old->id]);
        $moved = new Read($id, $old->handle, $old->user, $old->fields);
        [$moved->text, $moved->seen, $moved->updated] = [null, $old->seen, $old->updated];
        $this->remember($moved, isNew: false);
        return true;
    }

    /** Deletes the session that copyLogin() saved in advance if PHP never wrote it, as after session_abort(). */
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

    /** Whether the session must be written even if PHP considers its data unchanged. */
    public function needsWrite(string $id): bool
    {
        return isset($this->reads[$id]) && $this->reads[$id]->text === null;
    }

    /** Whether the session that was just read will expire noticeably sooner than its full lifetime. */
    public function mayExpireEarly(string $id): bool
    {
        $read = $this->reads[$id];
        return $read->handle !== null
            && ($read->quietMs === 0 || ($read->idle < self::SHORTEST_PRESET && $read->idle < Records::lifetime()));
    }

    /** Extends the session that was just read. A quick page then needs no touch when it closes the session. */
    public function extend(#[\SensitiveParameter] string $id): void
    {
        $read = $this->reads[$id];
        $idle = max($read->idle, Records::lifetime());
        $this->records->extend($id, ['IFHANDLE', $read->handle], $idle);
        $read->idle = $idle;
        // The server tracks expiry with a granularity of at most 5% of the idle timeout.
        $read->quietMs = min(5000, $idle * 50);
    }

    public function touch(#[\SensitiveParameter] string $id): void
    {
        $read = $this->reads[$id] ?? $this->records->load($id);
        if ($read->needsTouch(Records::lifetime())) {
            $this->records->extend($id, $read->handle === null ? ['XX'] : ['IFHANDLE', $read->handle]);
        }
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
        // Nearly every save is a plain merge. It can begin no login, so it needs neither checks nor further classes.
        $key = $this->records->impersonator;
        $isPlainMerge = $isStored && !$read->isNew && $user === $read->user && $id !== $this->copy?->id
            && ($key === null || !isset($read->fields[$key]));
        if (!$isPlainMerge) {
            try {
                $this->save($id, $text, $fields, $data);
            } catch (StoreException $e) {
                // PHP stores an empty session for each new visitor, whose page must work on a full disk too.
                if ($text !== '' || $read === null || $isStored || !$e->is(StoreException::DISK_FULL)) {
                    throw $e;
                }
            }
            return;
        }
        $handle = $this->merge($read, $fields, $user);
        if ($handle !== null) {
            $this->rememberSave($read, new Read($id, $handle, $user, $fields), $text);
        }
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
            $hasEnded = $this->records->destroy($id);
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
     * Saves a session that may begin or end a login.
     *
     * @param array<string> $fields
     * @param array<mixed>|null $data the decoded session, if available
     */
    private function save(#[\SensitiveParameter] string $id, string $text, array $fields, ?array $data): void
    {
        $data ??= $this->records->user === null ? [] : Fields::data($fields);
        $owner = new Owner($this->records, $this->sessionBefore($id));
        [$user, $customer] = $owner->of($data);
        $fields = $owner->fields($fields, $user, $customer);
        $read = $this->readForSave($id, $user);
        $undoesLogout = $this->undoesLogout($id, $read, $user, $fields);
        if ($undoesLogout) {
            self::logDroppedLogin('the request\'s session has ended. ' . RequestStart::ADVICE);
            return;
        }
        $kind = $this->classifySave($read, $user);
        $target = $read ?? new Read($id);
        $owner->prepare($target, $kind === SaveKind::Merge ? $read->user : $user, $customer, $data);
        // A copy under a new id gets all keys, so it must include what other requests have stored under the old one.
        $previous = $this->previousSession($id, $read, $user);
        $sent = $previous?->merged($fields) ?? $fields;
        $handle = $this->send($kind, $target, $sent, $user);
        if ($id === $this->copy?->id) {
            $this->copy = null;
        }
        if ($handle === null) {
            return;
        }
        if ($user !== '') {
            $this->explainDestroyed($user);
        }
        if ($previous !== null && !$this->hasDestroyedLogin()) {
            $this->applyConcurrentChanges($previous, new Read($id, $handle, $user, $sent), $fields);
        }
        if ($read !== null) {
            $storedUser = $kind === SaveKind::Merge ? $read->user : $user;
            $this->rememberSave($read, new Read($id, $handle, $storedUser, $fields), $text, $previous);
        }
    }

    /** Whether the error refuses a login. A revoked save that only renews the request's own login is dropped. */
    public function refusesLogin(StoreException $error, string $user): bool
    {
        return $error->is('BLOCKED', 'SESSLIMIT') || ($error->is('REVOKED') && $user !== $this->login?->user);
    }

    /** Returns the stored session that a save under `$id` changes or copies. */
    private function sessionBefore(#[\SensitiveParameter] string $id): ?Read
    {
        $read = $this->reads[$id] ?? null;
        if ($read?->handle === null && $id === session_id()) {
            return $this->login;
        }
        return $read ?? ($this->records->impersonator === null ? null : $this->records->load($id));
    }

    /** Tells the history that a session was destroyed for the login of `$user`, which has just been stored. */
    private function explainDestroyed(string $user): void
    {
        if ($this->destroyed !== null) {
            $detail = $user === $this->destroyed->user ? Users::ID_REPLACED : Users::REPLACED_BY_LOGIN;
            $this->records->users()->explain($this->destroyed->id, $detail);
            $this->destroyed = null;
        }
    }

    /** Returns the read on which a save builds. A request that has revoked its own session may begin another. */
    private function readForSave(#[\SensitiveParameter] string $id, string $user): ?Read
    {
        $read = $this->reads[$id] ?? null;
        $beginsAnother = $read?->isRevoked && ($id === $this->copy?->id || $user !== $read->user);
        return $beginsAnother ? new Read($id) : $read;
    }

    /** @param string $user the user in the data that is being saved */
    private function classifySave(?Read $read, string $user): SaveKind
    {
        if ($read === null) {
            return SaveKind::Replace;
        }
        $isImpersonated = (new Owner($this->records, $read))->actingAs() !== '';
        // The server's user can differ from the one in the data that was read, as when the option `user` is new.
        $changesUser = $this->records->user !== null
            && $user !== $read->user
            && ($isImpersonated || $user !== $this->records->userOf($read->fields));
        if ($changesUser) {
            return $read->user === '' ? SaveKind::Login : SaveKind::EndLogin;
        }
        return $read->handle === null ? SaveKind::Create : SaveKind::Merge;
    }

    /**
     * @param array<string> $fields
     * @return string|null the session's handle, or null if the server has dropped the save
     */
    private function send(SaveKind $kind, Read $read, array $fields, string $user): ?string
    {
        try {
            return match ($kind) {
                SaveKind::Create, SaveKind::Merge => $this->merge($read, $fields, $user),
                SaveKind::Login => $this->logIn($read, $fields, $user),
                SaveKind::EndLogin => $this->endLogin($read, $fields, $user),
                SaveKind::Replace => $this->replace($read, $fields, $user),
            };
        } catch (StoreException $e) {
            if ($this->refusesLogin($e, $user)) {
                throw $e;
            }
            self::dropIfRevoked($e);
            return null;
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
    private function merge(Read $read, array $fields, string $user): ?string
    {
        $device = $read->id === $this->copy?->id ? Users::meta($this->records->meta) : [];
        $meta = Connection::pairs('META', $read->meta + $device);
        $seen = $read->user === '' ? null : $read->seen;
        $handle = null;
        try {
            $handle = $this->records->save($read->id, [...$meta, ...$read->changesTo($fields)], seen: $seen);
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

    /**
     * Gives an anonymous or new session its user. Records::call() tells what happens if the reply is lost.
     *
     * @param array<string> $fields
     */
    private function logIn(Read $read, array $fields, string $user): ?string
    {
        assert($read->user === '' && $user !== '');
        $this->endsOldId = $this->endsOldId || ($read->handle !== null && !$read->isNew);
        $isBegun = $read->id === $this->earlyLogin?->createdId && $read->handle === null;
        $handle = $this->saveAs($user, $read, $isBegun ? $read->replacementBy($fields) : $read->changesTo($fields));
        if ($handle !== null) {
            return $handle;
        }
        // The nil has one of two causes. If another user has logged in under this id since the read, the server refuses
        // to merge into her keys, and REPLACE overcomes that. If the session has ended, IFHANDLE fails once more.
        return $this->saveAs($user, $read, $read->replacementBy($fields));
    }

    /**
     * Stores a logout, or the login of another user.
     *
     * @param array<string> $fields
     */
    private function endLogin(Read $read, array $fields, string $user): ?string
    {
        assert($read->handle !== null && $read->user !== $user);
        $this->records->oldKeys?->delete($read->id);
        // A logout rewrites the keys that it keeps. Another request may have changed them since the read.
        if ($user === '' && array_intersect_assoc($fields, $read->fields)) {
            $isLive = $this->records->refresh($read);
            if ($isLive) {
                $fields = array_intersect_key($read->merged($fields), $fields);
            }
        }
        $handle = $this->saveAs($user, $read, $read->replacementBy($fields));
        if ($handle === null) {
            return $this->endRenewedLogin($read, $fields, $user);
        }
        if ($user !== '') {
            $this->endsOldId = true;
            $this->records->users()->explain($read->id, Users::REPLACED_BY_LOGIN);
        }
        return $handle;
    }

    /**
     * Ends a login that may have another id by now. A superseded id then goes on as a session of its own.
     *
     * @param array<string> $fields
     */
    private function endRenewedLogin(Read $read, array $fields, string $user): ?string
    {
        $isSuperseded = $this->records->refresh($read) && $read->link !== null;
        if ($isSuperseded || $user === '') {
            $this->records->renewals()->endSuccessor($read->id);
        }
        if (!$isSuperseded) {
            return null;
        }
        $this->records->destroy($read->id);
        return $this->saveAs($user, $read, (new Read($read->id))->replacementBy($fields));
    }

    /** @param array<string> $fields */
    private function replace(Read $unread, array $fields, string $user): ?string
    {
        $this->records->oldKeys?->delete($unread->id);
        $options = $unread->replacementBy($fields);
        if ($this->records->user === null) {
            return $this->records->save($unread->id, $options);
        }
        return $this->records->saveAs($user, $this->start, $unread, $options);
    }

    /**
     * Saves a change of user to the session that was read.
     *
     * @param list<string|int> $changes
     */
    private function saveAs(string $user, Read $read, array $changes): ?string
    {
        // A session that this request has created may keep its id under the strict-login policy, because no browser has
        // seen that id.
        $options = $read->isNew ? ['RESTART', ...$changes] : $changes;
        return $this->records->saveAs($user, $this->startOf($read), $read, $options);
    }

    /** Returns the session of which a save is a copy, as after session_regenerate_id(). */
    private function previousSession(#[\SensitiveParameter] string $id, ?Read $read, string $user): ?Read
    {
        $isCopy = $read?->handle === null && $user === $this->login?->user && $id === session_id();
        return $isCopy ? $this->login : null;
    }

    /**
     * Upholds the rule "an update of all sessions stays". An update may have run after this request read the previous
     * session, and before it stored the copy. That update has then reached only the previous session.
     *
     * @param Read $stored the copy as it was sent
     * @param array<string> $fields the request's own fields
     */
    private function applyConcurrentChanges(Read $previous, Read $stored, array $fields): void
    {
        $isLive = $this->records->refresh($previous);
        if (!$isLive) {
            return;
        }
        $merged = $previous->merged($fields);
        if ($merged !== $stored->fields) {
            $this->records->save($stored->id, $stored->changesTo($merged));
        }
    }

    /** Makes `$saved` the read on which the request's next save builds, in place of `$read`. */
    private function rememberSave(Read $read, Read $saved, string $text, ?Read $previous = null): void
    {
        $saved->text = $text;
        if ($saved->handle === $read->handle) {
            $saved->seen = $read->seen;
            $saved->updated = $read->updated;
            [$saved->link, $saved->successor] = [$read->link, $read->successor];
        } else {
            $saved->seen = Read::FIRST_VERSION;
            $saved->updated = $previous->updated ?? [];
        }
        $this->remember($saved, isNew: $read->isNew || $read->handle === null);
    }

    /** Logs a login that the rule "a revocation refuses earlier logins" has stopped. Throws any other error. */
    private static function dropIfRevoked(StoreException $error): void
    {
        $error->throwUnless('REVOKED');
        self::logDroppedLogin($error->getMessage());
    }

    private static function logDroppedLogin(string $reason): void
    {
        error_log("Cloakroom: a login was not saved: $reason");
    }

    private function startOf(Read $read): RequestStart
    {
        return $this->start ?? new RequestStart($read->time);
    }

    private function remember(Read $read, bool $isNew): void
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

    /**
     * Whether a save must be dropped because it would undo a logout. The handle already protects a session that was
     * there before this request and keeps its user.
     *
     * @param array<string> $fields
     */
    private function undoesLogout(#[\SensitiveParameter] string $id, ?Read $read, string $user, array $fields): bool
    {
        $mayLogIn = $read?->handle === null || $read->isNew || $user !== $read->user;
        if (!$mayLogIn) {
            return false;
        }
        return $this->continuesEndedLogin($id, $user, $fields);
    }

    /**
     * Whether a write would copy a login that has ended to `$id`. Suppose that this request reads Ana's session, that
     * another request logs her out, and that this one then calls session_regenerate_id(). The new id has no handle that
     * could fail, so she would be logged in again, against the rule "what has ended stays ended".
     *
     * @param array<string> $fields
     */
    private function continuesEndedLogin(string $id, string $user, array $fields): bool
    {
        $otherReads = array_values(array_diff_key($this->reads, [$id => 0]));
        foreach ([...$this->lost, ...$otherReads] as $old) {
            if (!$this->mayStemFrom($old, $id, $user, $fields)) {
                continue;
            }
            $isLost = ($old->link !== null && $this->hasLost($old)) || $this->isLost($old);
            if ($isLost) {
                return true;
            }
        }
        return false;
    }

    /**
     * Whether the login in a write may stem from `$old`: it has the same user, or PHP's own session has changed its id
     * or user, as for an impersonation. Without the option `user`, any copied key counts as a login.
     *
     * @param array<string> $fields
     */
    private function mayStemFrom(Read $old, string $id, string $user, array $fields): bool
    {
        $areBothOwn = $old->isSession && $id === session_id();
        if ($this->records->user === null) {
            return $areBothOwn && array_intersect_key($old->fields, $fields);
        }
        if ($user === '') {
            return false;
        }
        $oldUser = $old->user === '' ? $this->records->userOf($old->fields) : $old->user;
        return $oldUser !== '' && ($areBothOwn || $user === $oldUser);
    }
}
