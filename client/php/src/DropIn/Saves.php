<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;

/** @internal The saves that may begin or end a login. Start reading at save(). A plain merge never gets here. */
final class Saves
{
    public function __construct(private readonly RequestState $request, private readonly Records $records)
    {
    }

    /**
     * Saves a session that may begin or end a login.
     *
     * @param array<string> $fields
     * @param array<mixed>|null $data the decoded session, if available
     */
    public function save(#[\SensitiveParameter] string $id, string $text, array $fields, ?array $data): void
    {
        $data ??= $this->records->user === null ? [] : Fields::data($fields);
        $owner = new Owner($this->records, $this->sessionBefore($id));
        [$user, $customer] = $owner->of($data);
        $fields = $owner->fields($fields, $user, $customer);
        $read = $this->readForSave($id, $user);
        $undoesLogout = $this->undoesLogout($id, $read, $user, $fields);
        if ($undoesLogout) {
            RequestState::logDroppedLogin('the request\'s session has ended. ' . RequestStart::ADVICE);
            return;
        }
        $kind = $this->classifySave($read, $user);
        $target = $read ?? new Read($id);
        $owner->prepare($target, $kind === SaveKind::Merge ? $read->user : $user, $customer, $data);
        // A copy under a new id gets all keys, so it must include what other requests have stored under the old one.
        $previous = $this->previousSession($id, $read, $user);
        $sent = $previous?->merged($fields) ?? $fields;
        $handle = $this->send($kind, $target, $sent, $user);
        if ($id === $this->request->copy?->id) {
            $this->request->copy = null;
        }
        if ($handle === null) {
            return;
        }
        if ($user !== '') {
            $this->explainDestroyed($user);
        }
        if ($previous !== null && !$this->request->hasDestroyedLogin()) {
            $this->applyConcurrentChanges($previous, new Read($id, $handle, $user, $sent), $fields);
        }
        if ($read !== null) {
            $storedUser = $kind === SaveKind::Merge ? $read->user : $user;
            $this->request->rememberSave($read, new Read($id, $handle, $storedUser, $fields), $text, $previous);
        }
    }

    /** Returns the user whom `$_SESSION` would log in to the anonymous session `$id`, or an empty string. */
    public function unsavedUser(#[\SensitiveParameter] string $id): string
    {
        $read = $this->request->readOf($id);
        if ($read?->user !== '' || $read->isNew || !\is_array($_SESSION ?? null) || Fields::isOpaque($read->fields)) {
            return '';
        }
        [$user, $customer] = (new Owner($this->records, $this->sessionBefore($id)))->of($_SESSION);
        $isKnown = $user === '' || $customer !== '' || $user === $this->request->login?->user;
        return $isKnown || $user === $this->records->userOf($read->fields) ? '' : $user;
    }

    /**
     * Stores a login ahead of PHP's write, which is a login all the same.
     *
     * @param array<string> $fields those that are known already
     */
    public function saveUser(#[\SensitiveParameter] string $id, string $user, array $fields): void
    {
        $read = clone $this->request->readOf($id);
        if (!$this->continuesEndedLogin($id, $user, [])) {
            (new Owner($this->records, $this->sessionBefore($id)))->prepare($read, $user, '', $_SESSION);
            $this->saveAs($user, $read, $read->changesTo($fields + $read->fields));
        }
    }

    /** Whether the error refuses a login. A revoked save that only renews the request's own login is dropped. */
    public function refusesLogin(StoreException $error, string $user): bool
    {
        return $error->is('BLOCKED', 'SESSLIMIT') || ($error->is('REVOKED') && $user !== $this->request->login?->user);
    }

    /** Returns the stored session that a save under `$id` changes or copies. */
    private function sessionBefore(#[\SensitiveParameter] string $id): ?Read
    {
        $read = $this->request->readOf($id);
        if ($read?->handle === null && $id === session_id()) {
            return $this->request->login;
        }
        return $read ?? ($this->records->impersonator === null ? null : $this->records->load($id));
    }

    /** Tells the history that a session was destroyed for the login of `$user`, which has just been stored. */
    public function explainDestroyed(string $user): void
    {
        if ($this->request->destroyed !== null) {
            $detail = $user === $this->request->destroyed->user ? Users::ID_REPLACED : Users::REPLACED_BY_LOGIN;
            $this->records->users()->explain($this->request->destroyed->id, $detail);
            $this->request->destroyed = null;
        }
    }

    /** Returns the read on which a save builds. A request that has revoked its own session may begin another. */
    private function readForSave(#[\SensitiveParameter] string $id, string $user): ?Read
    {
        $read = $this->request->readOf($id);
        $beginsAnother = $read?->isRevoked && ($id === $this->request->copy?->id || $user !== $read->user);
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
                SaveKind::Create, SaveKind::Merge => $this->request->merge($read, $fields, $user),
                SaveKind::Login => $this->logIn($read, $fields, $user),
                SaveKind::EndLogin => $this->endLogin($read, $fields, $user),
                SaveKind::Replace => $this->replace($read, $fields, $user),
            };
        } catch (StoreException $e) {
            if ($this->refusesLogin($e, $user)) {
                throw $e;
            }
            RequestState::dropIfRevoked($e);
            return null;
        }
    }

    /**
     * Gives an anonymous or new session its user. Records::call() tells what happens if the reply is lost.
     *
     * @param array<string> $fields
     */
    private function logIn(Read $read, array $fields, string $user): ?string
    {
        assert($read->user === '' && $user !== '');
        $this->request->endsOldId = $this->request->endsOldId || ($read->handle !== null && !$read->isNew);
        $isBegun = $read->id === $this->request->earlyLogin?->createdId && $read->handle === null;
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
            $this->request->endsOldId = true;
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
        return $this->records->saveAs($user, $this->request->start, $unread, $options);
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
        return $this->records->saveAs($user, $this->request->startOf($read), $read, $options);
    }

    /** Returns the session of which a save is a copy, as after session_regenerate_id(). */
    private function previousSession(#[\SensitiveParameter] string $id, ?Read $read, string $user): ?Read
    {
        $isCopy = $read?->handle === null && $user === $this->request->login?->user && $id === session_id();
        return $isCopy ? $this->request->login : null;
    }

    /**
     * Upholds the rule "an update of all sessions stays". An update may have run after this request read the previous
     * session, and before it stored the copy. That update has then reached only the previous session.
     *
     * @param Read $stored the copy as it was sent
     * @param array<string> $fields the request's own fields
     */
    public function applyConcurrentChanges(Read $previous, Read $stored, array $fields): void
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
    public function continuesEndedLogin(string $id, string $user, array $fields): bool
    {
        foreach ($this->request->readsBesides($id) as $old) {
            if (!$this->mayStemFrom($old, $id, $user, $fields)) {
                continue;
            }
            $isLost = ($old->link !== null && $this->request->hasLost($old)) || $this->request->isLost($old);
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
