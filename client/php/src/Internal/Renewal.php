<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Gives a request's session a new id. */
final class Renewal
{
    /** Whether this request renewed a logged-in session's id, so that its writes must be hidden from the old id. */
    private bool $hidesWrites = false;

    public function __construct(private readonly Session $session)
    {
    }

    /**
     * Replaces the session id, unless another request just did. To prevent session fixation, an anonymous id gets no
     * grace period.
     *
     * @param array<mixed> $data
     */
    public function renew(array $data, #[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        if ($session->state === State::Ended || $this->replaceId($data, $id)) {
            return;
        }
        $session->user === '' && throw Session::ended();
        $grace = $this->graceOfOldId();
        $session->state = State::Superseded;
        $record = $session->draft($session->id, $session->user, $data, $grace);
        $session->update($record, $session->user) || throw Session::ended();
    }

    /**
     * Saves a privilege under a new id, without recording a password check. If another request has replaced the id
     * first, this request saves nothing any more, because that request may be a thief's.
     *
     * @param array<mixed> $data
     */
    public function grant(array $data, #[\SensitiveParameter] string $id): void
    {
        if ($this->session->state !== State::Ended && !$this->replaceId($data, $id)) {
            $this->session->state = State::Ended;
        }
    }

    /**
     * Returns the grace-period data to store with a write under `$id`.
     *
     * @param array<string> $fields
     */
    public function hide(Grace $grace, #[\SensitiveParameter] string $id, array $fields): Grace
    {
        $session = $this->session;
        $afterWrite = function () use ($session, $grace, $id, $fields): Grace {
            $ignored = array_flip($session->site->housekeeping) + $session->updated;
            [$before, $after] = [array_diff_key($session->fields(), $ignored), array_diff_key($fields, $ignored)];
            return $grace->afterWrite($id, $before, $after, $this->hidesWrites);
        };
        $next = $afterWrite();
        if (!array_diff_key($next->fields, $grace->fields)) {
            return $next;
        }
        // A value that is preserved for old ids must not be one that an update has replaced meanwhile.
        $session->loadUpdates();
        return $afterWrite();
    }

    /** Replaces the session id without saving any other changes. */
    public function move(#[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        [$lifetime, $session->newLifetime] = [$session->newLifetime, null];
        try {
            $this->renew($session->data(), $id);
        } finally {
            $session->newLifetime = $lifetime;
        }
    }

    /**
     * Copies an anonymous session to `$id`, and switches to the copy. Returns false without copying if any request has
     * changed the session, because that change may be a logout, which would then apply to only one of the two sessions.
     *
     * @param array<mixed> $data
     */
    public function fork(array $data, #[\SensitiveParameter] string $id): bool
    {
        $session = $this->session;
        $unchanged = $session->user === '' && $session->id === $session->cookieId && $session->state !== State::Ended
            && !$session->differsFrom($session->site->codec->encode($data))
            && ($latest = new Session($session->site))->open($session->id)
            && !$latest->record->differsFrom($session->record);
        if ($unchanged) {
            $session->create($id, '', $data);
        }
        return $unchanged;
    }

    /**
     * Moves the session to a new id. Returns false if it has ended or already has a newer id.
     *
     * @param list<string|int> $options
     * @param RequestStart|int|null $since the request's start, or the login time in Unix milliseconds
     * @param bool $hasTwins whether a twin may move the session to the same id, in which case this returns false too
     */
    public function rotate(
        #[\SensitiveParameter] string $id,
        string $user,
        Record $record,
        array $options,
        RequestStart|int|null $since = null,
        bool $hasTwins = false,
    ): bool {
        [$session, $site] = [$this->session, $this->session->site];
        $retimed = $options[0] !== 'GRACE' || $record->lifetime !== $session->record->lifetime;
        $lifetimes = $retimed ? $site->lifetimes($record, $user) : [];
        array_push($options, 'TO', $id, ...$site->meta(), ...$lifetimes);
        $attempt = static fn (array $noReuse): array => Connection::map($session->write(
            'ROTATE',
            $options,
            $record,
            static fn ($command, #[\SensitiveParameter] $old, $options, $expected, $seen) => $site->callAsLogin(
                ["SESSION.$command", $old, ...$options, 'NS', $site->namespace],
                $user,
                $since,
                $seen + $noReuse,
            ),
        ));
        try {
            $reply = $attempt(Site::NO_REUSE);
        } catch (StoreException $e) {
            if ($e->is('', 'UNCERTAIN') && $session->isCurrent()) {
                $session->state = State::Unknown;
            }
            $e->is('NOSESSION', 'VERCONFLICT', 'REPLACED') || ($hasTwins && $e->is('EXISTS')) || throw $e;
            // The Redis client may have sent the command twice, in which case this request has replaced the id itself.
            if ($hasTwins || !$e->is('REPLACED') || !$site->current($id, $user)) {
                return false;
            }
            $reply = $attempt([]);
        }
        $old = $session->id;
        if ($user === $session->user) {
            $session->adopt($id, $user, $reply['version'], $record);
        } else {
            $session->begin($id, $user, $reply['version'], $record);
        }
        $session->handle = $reply['handle'];
        $site->oldKeys?->delete($old);
        if ($retimed) {
            $session->prolong($reply['deadline']);
        }
        return true;
    }

    /**
     * Renews the id. Returns false if the session has ended or already has a newer id.
     *
     * @param array<mixed> $data
     */
    private function replaceId(array $data, #[\SensitiveParameter] string $id): bool
    {
        $session = $this->session;
        if ($session->state === State::New) {
            $session->id = $id;
            return true;
        }
        $this->hidesWrites = $this->hidesWrites || $session->user !== '';
        $record = $session->draft($id, $session->user, $data, $this->graceOfOldId());
        return $this->rotate($id, $session->user, $record, ['GRACE', $this->graceSeconds() * 1000]);
    }

    /** An id that this request has created needs no grace period, because no browser has it. */
    private function graceSeconds(): int
    {
        $session = $this->session;
        $isKnown = in_array($session->id, [$session->cookieId, $session->resumedId], true);
        return $isKnown && $session->user !== '' ? $session->site->grace : 0;
    }

    /** Returns the grace-period data, extended by the id that the request is about to replace. */
    private function graceOfOldId(): ?Grace
    {
        [$grace, $seconds] = [$this->session->record->grace, $this->graceSeconds()];
        return $seconds ? ($grace ?? new Grace())->with($this->session->id, $seconds) : $grace;
    }
}
