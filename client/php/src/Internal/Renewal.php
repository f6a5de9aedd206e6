<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Gives a request's session a new id. */
final class Renewal
{
    /** Whether this request renewed a logged-in session's id, so that its writes must be hidden from the old id. */
    private bool $hidesWrites = false;
    private bool $hasTriedCopies = false;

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
        $isReplaced = $this->replaceId($data, $id);
        if ($isReplaced) {
            return;
        }
        if ($session->user === '') {
            throw Session::ended();
        }
        // Another request has renewed the id or ended the session. In the first case, the old id still takes this
        // request's changes, by the rule "a superseded request can finish".
        $grace = $this->graceOfOldId();
        $session->state = State::Superseded;
        $isSaved = $session->update($session->draft($session->id, $session->user, $data, $grace));
        if (!$isSaved) {
            throw Session::ended();
        }
    }

    /**
     * Saves a privilege under a new id, without recording a password check. If another request has replaced the id
     * first, this request saves nothing any more, because that request may be a thief's.
     *
     * @param array<mixed> $data
     */
    public function grant(array $data, #[\SensitiveParameter] string $id): void
    {
        if ($this->session->state === State::Ended) {
            return;
        }
        $isReplaced = $this->replaceId($data, $id);
        if (!$isReplaced) {
            $this->session->state = State::Ended;
        }
    }

    /**
     * Replaces the id without a grace period. Returns false if the session has ended or already has a newer id.
     *
     * @param array<mixed> $data
     * @param bool $isDerived see rotate()
     */
    public function replaceAtOnce(array $data, #[\SensitiveParameter] string $id, bool $isDerived): bool
    {
        $session = $this->session;
        // The id of an earlier renewal may still be in its grace period.
        $this->hidesWrites = true;
        $record = $session->draft($id, $session->user, $data, $session->record->grace);
        return $this->rotate($id, $session->user, $record, ['GRACE', 0], isDerived: $isDerived);
    }

    /** Whether the request has ended the user's other devices, and no login has replaced its id instead. */
    public function mustEndCopies(): bool
    {
        $session = $this->session;
        return $session->hasEndedOthers && !$this->hasTriedCopies && $session->state === State::LoggedIn
            && !$session->login()->isStored;
    }

    /**
     * Ends all earlier ids and closes their sockets, by the rule "other devices include copies". This saves no other
     * changes. Returns false if another request has replaced the id first, or if the server refuses a new one.
     */
    public function endCopies(#[\SensitiveParameter] string $id): bool
    {
        $session = $this->session;
        $this->hasTriedCopies = true;
        $stored = $session->record;
        $record = new Record($stored->fields, $stored->lifetime, Ids::digest($id), actingAs: $stored->actingAs);
        $record->meta = ['_reconnect' => bin2hex(random_bytes(4))];
        $lifetime = $session->newLifetime;
        try {
            return $this->rotate($id, $session->user, $record, ['GRACE', 0]);
        } catch (StoreException $e) {
            return $e->isOverLimit() || $e->is('TOOBIG', 'NOPERM') ? false : throw $e;
        } finally {
            $session->newLifetime = $lifetime;
        }
    }

    /**
     * Returns the grace-period data to store with a write under `$id`, by the rule "a renewal hides new data".
     *
     * @param array<string> $fields
     */
    public function hide(Grace $grace, #[\SensitiveParameter] string $id, array $fields): Grace
    {
        $next = $this->graceAfterWrite($grace, $id, $fields);
        $preservesMore = (bool) array_diff_key($next->fields, $grace->fields);
        if (!$preservesMore) {
            return $next;
        }
        // Suppose that this request has read the role "admin", and an update of all sessions has since removed it.
        // Preserving the value that was read would give the role back to the old id.
        $this->session->loadUpdates();
        return $this->graceAfterWrite($grace, $id, $fields);
    }

    /** Replaces the session id without saving any other changes. */
    public function move(#[\SensitiveParameter] string $id): void
    {
        $session = $this->session;
        $lifetime = $session->newLifetime;
        $session->newLifetime = null;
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
        $isCookieSession = $session->id === $session->cookieId && $session->state !== State::Ended;
        if (!$isCookieSession || $session->user !== '' || $session->differsFrom($session->site->codec->encode($data))) {
            return false;
        }
        $latest = new Session($session->site);
        $exists = $latest->open($session->id);
        if (!$exists || $latest->record->differsFrom($session->record)) {
            return false;
        }
        $session->creation()->create($id, '', $data);
        return true;
    }

    /**
     * Moves the session to a new id, for a login or a renewal. Returns false if it has ended or already has a newer id.
     *
     * The rule is "a lost reply logs nobody out". The first attempt has NOREUSE, and so fails if the old id is already
     * replaced. If its reply is lost, Connection::callWithRetry() repeats it without NOREUSE. The server then
     * recognizes the new id and answers as before, so the change takes effect once.
     *
     * If the second reply is lost too, this throws in the state Unknown, and the browser keeps its old cookie. If the
     * server has stored nothing, the next request finds the session as it was. Otherwise it finds the session only
     * during a renewal's grace period. After that, or after a login, the browser is a visitor.
     *
     * @param list<string|int> $options begins with GRACE for a renewal, and with USER or REAUTH for a login
     * @param RequestStart|int|null $since the request's start, or the login time in Unix milliseconds
     * @param bool $isDerived whether a duplicate login may move the session to the same id. If it has, this returns
     *     false too.
     */
    public function rotate(
        #[\SensitiveParameter] string $id,
        string $user,
        Record $record,
        array $options,
        RequestStart|int|null $since = null,
        bool $isDerived = false,
    ): bool {
        $session = $this->session;
        $site = $session->site;
        assert(in_array($options[0], ['GRACE', 'USER', 'REAUTH'], true));
        $isLogin = $options[0] !== 'GRACE';
        $setsLifetime = $isLogin || $record->lifetime !== $session->record->lifetime;
        $lifetimes = $setsLifetime ? $site->lifetimes($record, $user) : [];
        $record->meta += $site->meta();
        array_push($options, 'TO', $id, ...$lifetimes);
        try {
            $reply = $this->sendRotate($id, $user, $record, $options, $since, [Site::NO_REUSE]);
        } catch (StoreException $e) {
            $hasMoved = $this->hasMovedDespite($e, $id, $user, $isDerived);
            if (!$hasMoved) {
                return false;
            }
            // The Redis client has repeated the command by itself, with NOREUSE: see the retries that Connection lists.
            // Without NOREUSE, the server repeats the reply that this request has missed.
            $reply = $this->sendRotate($id, $user, $record, $options, $since, firstOptions: []);
        }
        $oldId = $session->id;
        if ($user === $session->user) {
            $session->adopt($id, $user, $reply['version'], $record);
        } else {
            $session->begin($id, $user, $reply['version'], $record);
        }
        $session->handle = $reply['handle'];
        $site->oldKeys?->delete($oldId);
        if ($setsLifetime) {
            $session->prolong($reply['deadline']);
        }
        return true;
    }

    /**
     * Sends SESSION.ROTATE with the request's changes. The calls run in this order:
     *
     * 1. Session::write() adds the changed fields and SEEN, as for any write, and calls `$sendAsLogin`.
     * 2. That passes the command to Site::callAsLogin(), which adds the login's age and retries after a lost reply.
     *
     * @param list<string|int> $options
     * @param list<string> $firstOptions see Connection::callWithRetry()
     * @return array<mixed> the reply as a map
     */
    private function sendRotate(
        #[\SensitiveParameter] string $id,
        string $user,
        Record $record,
        #[\SensitiveParameter] array $options,
        RequestStart|int|null $since,
        array $firstOptions,
    ): array {
        $site = $this->session->site;
        $sendAsLogin = static fn ($command, #[\SensitiveParameter] $oldId, $options) =>
            $site->callAsLogin(
                ["SESSION.$command", $oldId, ...$options, 'NS', $site->namespace],
                $user,
                $since,
                $firstOptions,
                static fn (mixed $reply): bool => Connection::hasEntry($reply, 'token', $id),
            );
        return Connection::map($this->session->write('ROTATE', $options, $record, $sendAsLogin));
    }

    /**
     * Interprets an error of SESSION.ROTATE. Returns true if this request has moved the session to `$id` all the same,
     * and false if another request has ended or moved it. Throws any other error.
     */
    private function hasMovedDespite(
        StoreException $error,
        #[\SensitiveParameter] string $id,
        string $user,
        bool $isDerived,
    ): bool {
        $session = $this->session;
        if ($error->isLostReply()) {
            if ($session->isCurrent()) {
                $session->state = State::Unknown;
            }
            throw $error;
        }
        if ($isDerived) {
            // A session under a derived id may be that of the duplicate login, which the caller joins.
            $error->throwUnless('NOSESSION', 'VERCONFLICT', 'REPLACED', 'EXISTS');
            return false;
        }
        if ($error->is('REPLACED')) {
            // The Redis client may have lost a reply and sent the command again by itself. The first attempt has then
            // replaced the id, and the session is under `$id`, which no other request knows.
            return $session->site->current($id, $user) !== null;
        }
        $error->throwUnless('NOSESSION', 'VERCONFLICT');
        return false;
    }

    /** @param array<string> $fields */
    private function graceAfterWrite(Grace $grace, #[\SensitiveParameter] string $id, array $fields): Grace
    {
        $session = $this->session;
        $ignored = array_flip($session->site->housekeeping) + $session->updated;
        $before = array_diff_key($session->fields(), $ignored);
        $after = array_diff_key($fields, $ignored);
        return $grace->afterWrite($id, $before, $after, $this->hidesWrites);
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
        if ($session->user !== '') {
            $this->hidesWrites = true;
        }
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
        $grace = $this->session->record->grace;
        $seconds = $this->graceSeconds();
        if ($seconds === 0) {
            return $grace;
        }
        return ($grace ?? new Grace())->with($this->session->id, $seconds);
    }
}
