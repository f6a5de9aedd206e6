<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Gives a request's session a new id. */
final class Renewal
{
    /** Whether this request renewed a logged-in session's id, so that its writes must be hidden from the old id. */
    public bool $hidesWrites = false;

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
        if ($session->state === State::Ended) {
            return;
        }
        if ($session->user === '') {
            $this->reauth($data, $id);
            return;
        }
        $this->hidesWrites = true;
        // An id that this request created needs no grace period, because no browser has it.
        $seconds = $session->id === $session->origin ? $session->site->grace : 0;
        $grace = $session->record->grace;
        $grace = $seconds ? ($grace ?? new Grace())->with($session->id, $seconds) : $grace;
        $record = $session->draft($id, $session->user, $data, $grace);
        if (!$this->rotate($id, $session->user, $record, ['GRACE', $seconds * 1000])) {
            $session->state = State::Superseded;
            $record = $session->draft($session->id, $session->user, $data, $grace);
            $session->update($record, $session->user) || throw Session::ended();
        }
    }

    /**
     * Reauthenticates the session's user, for example after a second factor, and invalidates all earlier ids.
     *
     * @param array<mixed> $data
     */
    public function reauth(array $data, #[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        if ($session->state === State::New) {
            $session->id = $id;
            return;
        }
        $record = $session->draft($id, $session->user, $data);
        $options = $session->user === '' ? ['GRACE', 0] : ['REAUTH'];
        $this->rotate($id, $session->user, $record, $options) || throw Session::ended();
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
        $unchanged = $session->user === '' && $session->id === $session->origin && $session->state !== State::Ended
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
     */
    public function rotate(
        #[\SensitiveParameter] string $id,
        string $user,
        Record $record,
        array $options,
        RequestStart|int|null $since = null,
    ): bool {
        [$session, $site] = [$this->session, $this->session->site];
        $retimed = $options[0] !== 'GRACE' || $record->lifetime !== $session->record->lifetime;
        $lifetimes = $retimed ? $site->lifetimes($record, $user) : [];
        array_push($options, 'TO', $id, ...$site->meta(), ...$lifetimes);
        $send = static fn (string $command, #[\SensitiveParameter] string $old, array $options): mixed => $site
            ->callAsLogin(["SESSION.$command", $old, ...$options, 'NS', $site->namespace], $user, $since);
        try {
            $reply = Connection::map($session->write('ROTATE', $options, $record, $send));
        } catch (StoreException $e) {
            if ($e->is('', 'UNCERTAIN') && $session->isCurrent()) {
                $session->state = State::Unknown;
            }
            return $e->is('NOSESSION', 'VERCONFLICT') ? false : throw $e;
        }
        $old = $session->id;
        $session->adopt($id, $user, $reply['version'], $record);
        $site->oldKeys?->delete($old);
        if ($retimed) {
            $session->prolong($reply['deadline']);
        }
        return true;
    }
}
