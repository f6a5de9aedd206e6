<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\UnknownLogin;
use Cloakroom\Internal\Update;
use Cloakroom\Symfony\Bags;

/** @internal Changes or ends a user's sessions, and keeps the request's own reads in step with that. */
final class DeviceCalls
{
    public function __construct(private readonly RequestState $request, private readonly Records $records)
    {
    }

    /** Updates all of a user's sessions and returns their count. Also updates `$_SESSION` if its login is unsaved. */
    public function update(string $user, Update $update): int
    {
        $read = $this->request->readOf($this->request->resolve(session_id()));
        // Throw for an opaque (such as encrypted) session: its user is unknown, so the update would miss it.
        if (Fields::isOpaque($read->fields ?? [])) {
            throw Update::storedWhole("this request's has no readable keys");
        }
        $userOf = fn (array $data): string => $this->records->userOf([], Bags::join($data));
        [$owner, $customer] = $this->owner();
        $isOwnUser = $read && $user !== '' && $owner === $user;
        if ($isOwnUser) {
            // This throws if the update would change the user of the request's unsaved data.
            $update->changesFor($_SESSION, $userOf);
        }
        [$count, $changes] = $update->run($this->records->users(), $user, $userOf);
        if (!$isOwnUser) {
            return $count;
        }
        $changes = $customer === '' ? $changes : Update::removals($changes);
        Bags::update($changes);
        $login = $this->request->login;
        if ($login?->user === $user) {
            $set = array_map(serialize(...), array_intersect_key($_SESSION, $changes));
            $login->fields = Changes::apply($login->fields, $set + $changes);
            $login->latest = null;
            $login->text = null;
            // The request may change the fields of its own update again, but not those of another.
            $this->records->refresh($login);
            $login->updated = array_diff_key($login->updated, $changes);
        }
        return $count;
    }

    /** @param list<string|int> $which the options of SESSION.REVOKE */
    public function revoke(string $user, array $which, string $reason): int
    {
        return $this->endSessions($user, fn (): int => $this->records->users()->revoke($user, $which, $reason));
    }

    public function revokeOthers(string $user, #[\SensitiveParameter] string $id, string $reason): int
    {
        if ($this->owner()[1] !== '') {
            // An impersonated session is none of the customer's devices.
            return $this->revoke($user, ['ALL'], $reason);
        }
        // No copy of the request's cookie may outlive a renewal, whether that is past or yet to come.
        $this->request->endsOldId = true;
        $this->records->renewals()->endPredecessor($id);
        return $this->endSessions($user, function () use ($user, $id, $reason): int {
            $read = $this->request->readOf($id);
            $current = $read->successor ?? $read;
            $storedId = $this->records->storedId($current->id ?? $id);
            return $this->records->users()->revokeOthers($user, $current?->handle, $storedId, $reason);
        });
    }

    /**
     * Throws if the request's stored session has data but no user. A revocation has then missed any login in it, and in
     * the sessions of the other devices.
     *
     * @param string $user whom `$_SESSION` names by now
     */
    public function checkLoginIsKnown(string $user): void
    {
        $read = $this->request->readOf($this->request->resolve(session_id()));
        if ($read?->handle === null || $read->user !== '' || !UnknownLogin::mayBeIn($read->fields)) {
            return;
        }
        $isLoggingIn = $user !== '' && $user !== $this->records->userOf($read->fields);
        if (!$isLoggingIn && $this->records->refresh($read)) {
            throw UnknownLogin::error();
        }
    }

    /** Runs a revocation, and records which of the request's own sessions it has ended. */
    private function endSessions(string $user, \Closure $revoke): int
    {
        $usersReads = $this->request->readsOfUser($user);
        $own = array_filter($usersReads, fn (Read $read): bool => !$this->request->isLost($read));
        $count = $revoke();
        foreach ($own as $read) {
            if (!$this->records->refresh($read)) {
                $this->request->markRevoked($read);
            }
        }
        return $count;
    }

    /** @return array{string, string} see Owner::of() */
    private function owner(): array
    {
        return (new Owner($this->records, $this->request->login))->of(Bags::join($_SESSION ?? []));
    }
}
