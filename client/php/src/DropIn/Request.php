<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\StoreException;

/** @internal The reads and writes of one request. A write goes only to the session that the request has read. */
final class Request
{
    /** A process that never starts a session is one long request. It forgets its oldest reads. */
    private const MAX_READS = 10000;

    /** @var array<string, Read> by id */
    private array $reads = [];
    /** @var list<Read> sessions that somebody else had ended before this request destroyed them */
    private array $lost = [];
    /** @var array<string, true> the users whom this request has logged out everywhere */
    private array $revoked = [];

    /** @param int|null $began in unix milliseconds, if it is known */
    public function __construct(private readonly Records $records, private readonly ?int $began)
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

    public function touch(#[\SensitiveParameter] string $id): void
    {
        $read = $this->reads[$id] ?? $this->records->load($id);
        if ($read->needsTouch(Records::lifetime())) {
            $this->records->save($id, $read->handle === null ? ['XX'] : ['IFHANDLE', $read->handle]);
        }
    }

    /** @param array<mixed>|null $data what the text holds, if that is at hand */
    public function write(#[\SensitiveParameter] string $id, string $text, ?array $data): void
    {
        [$records, $read] = [$this->records, $this->reads[$id] ?? null];
        if ($read?->handle !== null && $read->text === $text) {
            $this->touch($id);
            return;
        }
        $user = $records->userOf($fields = Fields::ofText($text, $read->fields ?? []), $data);
        if ($read?->isRevoked && $user !== $read->user) {
            $read = new Read($id);
        }
        $mayLogIn = $read?->handle === null || $read->isNew || $user !== $read->user;
        if ($mayLogIn && $this->continuesEndedLogin($id, $user, $fields)) {
            return;
        }
        $relabels = $records->user !== null
            && ($read === null || ($user !== $read->user && $user !== $records->userOf($read->fields)));
        $replaces = $read === null || ($relabels && $read->user !== '');
        $label = [];
        if ($relabels) {
            $began = isset($this->revoked[$user]) ? null : $this->began ?? $read?->time;
            // No browser has had the id of a new session, so strict-login need not refuse this login.
            $label = [...$records->label($user, $began), ...($read?->isNew ? ['RESTART'] : [])];
        }
        if ($replaces) {
            $records->oldKeys?->delete($id);
        }
        try {
            $handle = $records->save($id, [...$label, ...($read ?? new Read($id))->changesTo($fields, $replaces)]);
            // The data of two users never merge, and another one may have logged in meanwhile.
            if ($handle === null && $relabels && !$replaces) {
                $handle = $records->save($id, [...$label, ...$read->changesTo($fields, true)]);
            }
        } catch (StoreException $e) {
            $handle = $e->is('REVOKED') ? null : throw $e;
        }
        if ($handle !== null && $read !== null) {
            $saved = new Read($id, $handle, $relabels ? $user : $read->user, $fields);
            $saved->text = $text;
            $this->remember($saved, isNew: $read->isNew || $read->handle === null);
        }
    }

    public function destroy(#[\SensitiveParameter] string $id): void
    {
        if (($read = $this->reads[$id] ?? null)?->fields && $this->isLost($read)) {
            $this->lost[] = $read;
        }
        $this->records->destroy($id);
        unset($this->reads[$id]);
    }

    /** @param list<string|int> $which the options of SESSION.REVOKE */
    public function revoke(string $user, array $which): int
    {
        $own = array_filter($this->reads, fn (Read $read) => $read->user === $user && !$this->isLost($read));
        $count = $this->records->users()->revoke($user, $which);
        $this->revoked += $which[0] === 'ALL' ? [$user => true] : [];
        foreach ($own as $read) {
            $read->isRevoked = $this->records->hasEnded($read);
        }
        return $count;
    }

    private function remember(Read $read, bool $isNew): void
    {
        [$read->isNew, $read->isSession] = [$isNew, $read->id === session_id()];
        $this->reads[$read->id] = $read;
        if (count($this->reads) > self::MAX_READS) {
            $this->reads = array_slice($this->reads, self::MAX_READS / 2, preserve_keys: true);
        }
    }

    /** Whether somebody else has ended the session. */
    private function isLost(Read $read): bool
    {
        return !$read->isRevoked && $this->records->hasEnded($read);
    }

    /**
     * Whether `$id` would get the login of a lost session, as after session_regenerate_id(). The request's own
     * login may also lead to another user, whom it impersonates. Without the option `user`, any key may be a login.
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
