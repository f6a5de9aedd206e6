<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Update;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;

/** @internal Tracks a request's session reads and writes. A write never affects a later session that reuses the id. */
final class RequestState
{
    /** The limit on remembered reads. A process that never starts a session would otherwise collect them forever. */
    private const MAX_READS = 10000;
    /** The shortest idle timeout in any of the server's security policy presets, in seconds. */
    private const SHORTEST_PRESET = 900;
    private const FIRST_VERSION = 1;

    /** @var array<string, Read> The sessions that this request has read, by id. */
    private array $reads = [];
    /** @var list<Read> sessions that somebody else had ended before this request destroyed them */
    private array $lost = [];
    /** The last logged-in session that PHP used. A new session for the same user is treated as a copy of it. */
    private ?Read $login = null;
    /** The session that copyLogin() created, until PHP writes it. */
    private ?Read $copy = null;
    /** Whether leaveEnded() has discarded the request's data, so that a user in it must have logged in since. */
    private bool $expectsLogin = false;

    /** @param RequestStart|null $start the request's start; if null, the time of each read is used */
    public function __construct(private readonly Records $records, private readonly ?RequestStart $start)
    {
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        [$read, $earlier] = [$this->records->load($id), $this->reads[$id] ?? null];
        if ($earlier?->handle === null || $earlier->handle === $read->handle || $earlier->isRevoked) {
            $this->remember($read, isNew: $earlier?->isNew && $earlier->handle === $read->handle);
        }
        return $read->handle === null ? '' : $read->text = Fields::text($read->fields);
    }

    public function hasDestroyedLogin(): bool
    {
        return $this->login !== null && !isset($this->reads[$this->login->id]);
    }

    /**
     * Saves the session under its new id right after session_regenerate_id() deletes the old one. PHP would only save
     * it on close, so an update of all the user's sessions could miss it.
     */
    public function copyLogin(#[\SensitiveParameter] string $id): void
    {
        [$records, $old, $user] = [$this->records, $this->login, $this->login->user];
        if ($records->userOf([], $_SESSION ?? []) !== $user || $this->continuesEndedLogin($id, $user, $old->fields)) {
            return;
        }
        $fields = (new Read($id))->changesTo($old->merged($old->fields));
        try {
            $handle = $records->saveAs($user, $this->startOf($old), $id, $fields);
        } catch (StoreException $e) {
            // Ignore a rejected login here, because the later write reports it.
            $handle = $e->is('', 'UNCERTAIN') ? throw $e : null;
        }
        if ($handle !== null) {
            $this->copy = new Read($id, $handle, $user, $old->fields);
            [$this->copy->text, $this->copy->seen, $this->copy->updated] = [null, self::FIRST_VERSION, $old->updated];
            $this->remember($this->copy, isNew: true);
        }
    }

    /** Deletes the session that copyLogin() saved in advance if PHP never wrote it, as after session_abort(). */
    public function discardCopy(): void
    {
        if ($this->copy !== null) {
            $this->destroy($this->copy->id);
        }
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
        $this->records->save($id, ['IFHANDLE', $read->handle], $idle);
        // The server tracks expiry with a granularity of at most 5% of the idle timeout.
        [$read->idle, $read->quietMs] = [$idle, min(5000, $idle * 50)];
    }

    public function touch(#[\SensitiveParameter] string $id): void
    {
        $read = $this->reads[$id] ?? $this->records->load($id);
        if ($read->needsTouch(Records::lifetime())) {
            $this->records->save($id, $read->handle === null ? ['XX'] : ['IFHANDLE', $read->handle]);
        }
    }

    /** @param array<mixed>|null $data the decoded session, if available */
    public function write(#[\SensitiveParameter] string $id, string $text, ?array $data): void
    {
        [$records, $read] = [$this->records, $this->reads[$id] ?? null];
        if ($read?->handle !== null && $read->text === $text) {
            $this->touch($id);
            return;
        }
        $user = $records->userOf($fields = Fields::ofText($text, $read->fields ?? []), $data);
        $isCopy = $id === $this->copy?->id;
        if ($read?->isRevoked && ($isCopy || $user !== $read->user)) {
            $read = new Read($id);
        }
        $mayLogIn = $read?->handle === null || $read->isNew || $user !== $read->user;
        if ($mayLogIn && $this->continuesEndedLogin($id, $user, $fields)) {
            self::logDroppedLogin('the request\'s session has ended. ' . RequestStart::ADVICE);
            return;
        }
        $relabels = $records->user !== null
            && ($read === null || ($user !== $read->user && $user !== $records->userOf($read->fields)));
        $replaces = $read === null || ($relabels && $read->user !== '');
        $options = $isCopy && !$relabels ? Users::meta($records->meta) : [];
        if ($relabels) {
            // A session created by this request may keep its id under the strict-login policy, because no browser has
            // seen that id.
            $options = $read?->isNew ? ['RESTART'] : [];
        }
        if ($replaces) {
            $records->oldKeys?->delete($id);
        }
        // Copying a session to a new id or logging out rewrites all keys, so merge in concurrent changes first.
        $source = $read?->handle === null && $user === $this->login?->user && $id === session_id()
            ? $this->login
            : null;
        $sent = $source?->merged($fields) ?? $fields;
        if ($read && $replaces && $user === '' && array_intersect_assoc($fields, $read->fields)) {
            $sent = $records->hasEnded($read) ? $fields : array_intersect_key($read->merged($fields), $fields);
        }
        try {
            $args = [...$options, ...($read ?? new Read($id))->changesTo($sent, $replaces)];
            $start = $relabels ? $this->startOf($read) : null;
            $handle = $relabels
                ? $records->saveAs($user, $start, $id, $args)
                : $records->save($id, $args, seen: $read?->user === '' ? null : $read?->seen);
            // Replace the data instead of merging, because another user may have logged in meanwhile.
            if ($handle === null && $relabels && !$replaces) {
                $handle = $records->saveAs($user, $start, $id, [...$options, ...$read->changesTo($sent, true)]);
            }
        } catch (StoreException $e) {
            $handle = $e->is('REVOKED') ? null : throw $e;
            self::logDroppedLogin($e->getMessage());
        }
        if ($handle === null && $this->expectsLogin && !$relabels && $user !== '') {
            self::logDroppedLogin('its id has ended. Call session_regenerate_id() after beginLogin()');
        }
        $this->copy = $isCopy ? null : $this->copy;
        // updateAllDevices() may have run just before the new session was created.
        if ($handle !== null && $source && !$this->hasDestroyedLogin() && !$records->hasEnded($source)) {
            $merged = $source->merged($fields);
            if ($merged !== $sent) {
                $records->save($id, (new Read($id, $handle, $user, $sent))->changesTo($merged));
            }
        }
        if ($handle !== null && $read !== null) {
            $saved = new Read($id, $handle, $relabels ? $user : $read->user, $fields);
            $saved->text = $text;
            $saved->seen = $read->handle === $handle ? $read->seen : self::FIRST_VERSION;
            $saved->updated = $read->handle === $handle ? $read->updated : $source->updated ?? [];
            $this->remember($saved, isNew: $read->isNew || $read->handle === null);
        }
    }

    public function destroy(#[\SensitiveParameter] string $id): void
    {
        $read = $this->reads[$id] ?? null;
        if ($read?->fields && $this->isLost($read)) {
            $this->lost[] = $read;
        }
        $this->records->destroy($id);
        unset($this->reads[$id]);
        $this->copy = $id === $this->copy?->id ? null : $this->copy;
    }

    /** Updates all of a user's sessions and returns their count. Also updates `$_SESSION` if its login is unsaved. */
    public function update(string $user, Update $update): int
    {
        $read = $this->reads[session_id()] ?? null;
        // Throw for an opaque (such as encrypted) session: its user is unknown, so the update would miss it.
        Fields::isOpaque($read->fields ?? []) && throw Update::storedWhole("this request's has no readable keys");
        $userOf = fn (array $data): string => $this->records->userOf([], Bags::join($data));
        $own = $read && $user !== '' && $userOf($_SESSION ?? []) === $user;
        if ($own) {
            $update->changesFor($_SESSION, $userOf);
        }
        [$count, $changes] = $update->run($this->records->users(), $user, $userOf);
        if ($own) {
            Bags::update($changes);
        }
        $login = $this->login;
        if ($own && $login?->user === $user) {
            $set = array_map(serialize(...), array_intersect_key($_SESSION, $changes));
            $login->fields = Changes::apply($login->fields, $set + $changes);
            $login->latest = $login->text = null;
            // The request may change the fields of its own update again, but not those of another.
            $this->records->hasEnded($login);
            $login->updated = array_diff_key($login->updated, $changes);
        }
        return $count;
    }

    /** @param list<string|int> $which the options of SESSION.REVOKE */
    public function revoke(string $user, array $which): int
    {
        return $this->endSessions($user, fn (): int => $this->records->users()->revoke($user, $which));
    }

    public function revokeOthers(string $user, #[\SensitiveParameter] string $id): int
    {
        [$handle, $storedId] = [$this->reads[$id]->handle ?? null, $this->records->storedId($id)];
        $revoke = fn (): int => $this->records->users()->revokeOthers($user, $handle, $storedId);
        return $this->endSessions($user, $revoke);
    }

    /** Allows a login although the request's session may have ended by now. If it has, its data is discarded. */
    public function leaveEnded(): void
    {
        $ended = array_filter($this->reads, fn (Read $read) => $read->isSession && $this->isLost($read));
        foreach ($ended as $read) {
            [$read->isRevoked, $read->text] = [true, null];
        }
        if ($this->lost || $ended) {
            Bags::clear();
            [$this->lost, $this->login, $this->expectsLogin] = [[], null, true];
        }
    }

    /** Runs a revocation, and notes which of the request's own sessions it has ended. */
    private function endSessions(string $user, \Closure $revoke): int
    {
        $own = array_filter($this->reads, fn (Read $read) => $read->user === $user && !$this->isLost($read));
        $count = $revoke();
        foreach ($own as $read) {
            $read->isRevoked = $this->records->hasEnded($read);
        }
        return $count;
    }

    private static function logDroppedLogin(string $reason): void
    {
        error_log("Cloakroom: a login was not saved: $reason");
    }

    private function startOf(?Read $read): ?RequestStart
    {
        return $this->start ?? ($read ? new RequestStart($read->time) : null);
    }

    private function remember(Read $read, bool $isNew): void
    {
        [$read->isNew, $read->isSession] = [$isNew, $read->id === session_id()];
        $this->reads[$read->id] = $read;
        if ($read->isSession && $read->handle !== null) {
            $this->login = $read->user === '' ? null : $read;
        }
        if (count($this->reads) > self::MAX_READS) {
            $this->reads = array_slice($this->reads, self::MAX_READS / 2, preserve_keys: true);
        }
    }

    /** Whether the session was ended by someone other than the current request. */
    private function isLost(Read $read): bool
    {
        return !$read->isRevoked && $this->records->hasEnded($read);
    }

    /**
     * Whether a write would undo a concurrent logout by copying the login to `$id`, as after session_regenerate_id() or
     * when impersonating another user. Without the option `user`, any copied key counts as a login.
     *
     * @param array<string> $fields
     */
    private function continuesEndedLogin(string $id, string $user, array $fields): bool
    {
        foreach ([...$this->lost, ...array_values(array_diff_key($this->reads, [$id => 0]))] as $old) {
            $isOwn = $old->isSession && $id === session_id();
            $oldUser = $user === '' || $old->user !== '' ? $old->user : $this->records->userOf($old->fields);
            $continues = $this->records->user === null
                ? $isOwn && array_intersect_key($old->fields, $fields)
                : $user !== '' && $oldUser !== '' && ($isOwn || $user === $oldUser);
            if ($continues && $this->isLost($old)) {
                return true;
            }
        }
        return false;
    }
}
