<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Changes;
use Cloakroom\StoreException;

/**
 * @internal Connects a user's old id with her new one for a grace period. Nothing about a request is kept here.
 *
 * PHP chooses the new id, so in a cluster it may lie in any shard, and SESSION.ROTATE could give no grace period.
 * Each id is therefore a session of its own, and only the newest is the user's device.
 *
 * - After session_regenerate_id(false), the old id is *superseded*: an anonymous session with the earlier data and a
 *   Link. It counts as logged in for as long as the new session is, and never sees what that has gained.
 *   A second Link, which is stored apart, leads back from the new id, so that endOtherDevices() can end the old one.
 * - After session_regenerate_id(true), the old id has no session. Its Link is stored apart, and serves only a logout.
 */
final class Renewals
{
    private const GRACE_SECONDS = 30;

    public function __construct(private readonly Records $records)
    {
    }

    /**
     * Supersedes a session before the new one is stored, so that the session limit never counts both. Returns the
     * record for finish(), or null if the session has ended or been renewed, or if the server has no room.
     */
    public function begin(Read $old, #[\SensitiveParameter] string $newId): ?Read
    {
        // The link back comes first, because a full server refuses it, but would still end the old login.
        $back = new Link($old->user, $old->handle, newId: $old->id);
        if ($this->save(self::idOfBackLink($newId), $back->option($newId)) === null) {
            return null;
        }
        $this->records->oldKeys?->delete($old->id);
        $link = new Link($old->user, $old->handle, $this->updatedIn($old));
        $handle = $this->save($old->id, ['IFHANDLE', $old->handle, 'LOGOUT', ...$link->option($old->id)]);
        $record = new Read($old->id, $handle);
        $record->link = $link;
        return $handle === null ? null : $record;
    }

    /** Links a superseded id to the new session. Returns false if a logout has ended that id since begin(). */
    public function finish(Read $record, Read $new): bool
    {
        $link = new Link($new->user, $record->link->oldHandle, $record->link->updated, $new->id, $new->handle);
        $linked = $this->save($record->id, ['IFHANDLE', $record->handle, ...$link->option($record->id)]);
        if ($linked !== null) {
            return true;
        }
        // If the server only lacks room for the link, the old id ends early.
        $isRefused = $this->records->fetch($record->id)->handle === $record->handle;
        if ($isRefused) {
            $this->records->destroy($record->id);
        }
        return $isRefused;
    }

    /** Lets a logout under a destroyed id reach the new session. */
    public function linkDestroyed(Read $old, Read $new): void
    {
        $link = new Link($old->user, $old->handle, newId: $new->id, newHandle: $new->handle);
        $this->save(self::idOfLink($old->id), $link->option($old->id));
    }

    /** Turns the record of a superseded id into the user's session that it was, or into none if that has ended. */
    public function open(Read $record): Read
    {
        $link = $record->link;
        assert($link !== null);
        $next = $link->newId === '' ? null : $this->records->find($link->newId);
        // A worker of 0.7.0 takes the record for an ordinary session, and extends it.
        if ($record->idle > self::GRACE_SECONDS || ($next !== null && $next->handle !== $link->newHandle)) {
            $this->records->destroy($record->id);
            return new Read($record->id);
        }
        $updates = $next->updates ?? [];
        foreach ($next === null ? [] : $next->link->updated ?? $this->updatedIn($next) as $name) {
            $updates[$name] = $next->fields[$name] ?? null;
        }
        $read = new Read($record->id, $link->oldHandle, $link->user, Changes::apply($record->fields, $updates));
        $read->link = $link;
        $read->updates = $updates;
        $read->successor = $next->successor ?? $next;
        $read->seen = $record->seen;
        // The renewal has extended the session, and the grace period is never extended.
        [$read->idle, $read->quietMs] = [Records::lifetime(), self::GRACE_SECONDS * 1000];
        $read->ttlMs = ($next ?? $record)->ttlMs;
        return $read;
    }

    /**
     * Saves the changes of a request whose id is superseded, under that id and in the user's current session.
     *
     * @param array<string> $fields
     * @return bool whether the login still lasts
     */
    public function merge(Read $read, array $fields): bool
    {
        $record = $this->records->fetch($read->id);
        if ($record->link?->oldHandle !== $read->handle) {
            return false;
        }
        $seconds = max(1, min(intdiv($record->ttlMs, 1000), self::GRACE_SECONDS));
        $this->records->save($read->id, $read->changesTo($fields, $record->handle), $seconds);
        // A renewal that has not stored its session yet finds these changes under the old id.
        $tried = null;
        while ($this->records->refresh($read)) {
            $current = $read->successor;
            if ($current === null || $current->handle === $tried) {
                return true;
            }
            $tried = $current->handle;
            $saved = $this->records->save($current->id, $read->changesTo($fields, $tried), seen: Read::FIRST_VERSION);
            if ($saved !== null) {
                return true;
            }
        }
        return false;
    }

    /** Ends the session that has replaced `$id` within the grace period, if there is one. */
    public function endSuccessor(#[\SensitiveParameter] string $id): void
    {
        $link = $this->linkOf($this->records->fetch($id));
        while ($link !== null && $link->newId !== '') {
            $next = $this->records->fetch($link->newId);
            $handle = $link->newHandle;
            if (($next->link->oldHandle ?? $next->handle) === $handle) {
                $this->records->destroy($next->id);
            }
            $link = $next->handle === $handle ? null : $this->linkOf($next);
            // A later login under the new id is none of this logout's business.
            $link = $link?->oldHandle === $handle ? $link : null;
        }
    }

    /** Ends the grace period of the id that `$id` has replaced. The links of still earlier ids lead through that. */
    public function endPredecessor(#[\SensitiveParameter] string $id): void
    {
        $back = $this->records->fetch(self::idOfBackLink($id), key: $id)->link;
        if ($back !== null && $this->records->fetch($back->newId)->link?->oldHandle === $back->oldHandle) {
            $this->records->destroy($back->newId);
        }
    }

    /** @return list<string|int> the fields that updates have set or removed since a session began */
    private function updatedIn(Read $session): array
    {
        $isChanged = $session->seen > Read::FIRST_VERSION;
        $updates = $isChanged ? $this->records->users()->updatedSince($session->id, Read::FIRST_VERSION) : null;
        return array_keys($updates[1] ?? []);
    }

    private function linkOf(Read $record): ?Link
    {
        return $record->link ?? $this->records->fetch(self::idOfLink($record->id), key: $record->id)->link;
    }

    /**
     * Saves a record for the grace period. Returns null if the server refuses that, as at full memory.
     *
     * @param list<string|int> $options
     */
    private function save(#[\SensitiveParameter] string $id, array $options): ?string
    {
        try {
            return $this->records->save($id, $options, self::GRACE_SECONDS);
        } catch (StoreException $e) {
            return $e->isOverLimit() || $e->is('TOOBIG') ? null : throw $e;
        }
    }

    /** PHP accepts no id with a space, so no cookie can name this record. */
    private static function idOfLink(#[\SensitiveParameter] string $id): string
    {
        return 'link ' . hash('sha256', "link $id");
    }

    private static function idOfBackLink(#[\SensitiveParameter] string $id): string
    {
        return 'back ' . hash('sha256', "back $id");
    }
}
