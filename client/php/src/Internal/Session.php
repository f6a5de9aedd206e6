<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal The framework-independent session of one request.
 *
 * Methods finish their server writes before they return. The caller owns the session data and passes it in; only
 * changed fields are sent. After an exception, `$id` and `$user` still describe the session.
 *
 * A request reads with open() and saves with commit(). update() tells what happens if the session has ended meanwhile.
 *
 * Creation, Login, Logout, Renewal, Impersonation, Remembered, Counter and Migration build on this class. Requests that
 * only read and save do not load them.
 */
final class Session
{
    /** The session's current or future id. If the request brought an id, this is empty until open(). */
    public string $id;
    public State $state;
    /** The logged-in user, as recorded on the server. */
    public string $user = '';
    /** The user who was logged in when the session was first read. */
    public ?string $userRead = null;
    /** The previous user, if rereading the session showed that it had been logged out. */
    public ?string $endedUser = null;
    public Record $record;
    /** The name by which device lists show the session, if a reply has told it. It outlasts ids, and opens nothing. */
    public ?string $handle = null;
    public int $version = 0;
    /** The version after which updates are protected from this request's writes by the server. */
    public int $seen = 0;
    /** @var array<true> The fields of earlier updates that this request has not read, as keys. It never writes them. */
    public array $updated = [];
    /**
     * Whether another request has just replaced the cookie id, or may have. A newer cookie is then probably on its way
     * to the browser, and a new anonymous session would overwrite it: the rule "a replaced id starts no session".
     *
     * If that cookie or the server's reply was lost, the browser keeps the old id. After Site::LATE_REQUEST_MS, its
     * requests count as a reuse like a thief's, so `on-reuse revoke` ends the session that it has missed.
     */
    public bool $cookieWasReplaced = false;
    /** The id under which this request has resumed a remembered session. Other tabs may get it too. */
    public ?string $resumedId = null;
    /** Whether a limit has refused an automatic login. The visitor's page must then not fail at a limit either. */
    public bool $wasLoginOverLimit = false;
    /** The secret of the device that has logged in for this request alone, if a full disk has left it without an id. */
    public ?string $unresumedSecret = null;
    /** Whether the request has ended the user's other devices. It must then not fail at a limit. */
    public bool $hasEndedOthers = false;
    /** The number of concurrent writes detected so far. Any of them may have renewed the session id. */
    public int $concurrentWrites = 0;
    /** The new session lifetime in seconds, which is saved with the next write. */
    public ?int $newLifetime = null;
    /** The request's start. A login is rejected if the user was logged out everywhere after it. */
    public readonly RequestStart $start;
    /** @var array<string, int>|null The session's timestamps at the last read, until the lifetime is updated. */
    public ?array $times = null;
    /** Whether reads extend nothing, and the response leaves the cookie alone. A write or a logout ends this. */
    public bool $isPassive = false;
    /** Whether the first read has extended the session. A later mark cannot make the request passive. */
    public bool $wasReadAsActivity = false;
    /** The label of `$userRead`. */
    public string $labelRead = '';
    /** Why the framework, not the user, is logging the session out. The history shows it. */
    public ?string $logoutDetail = null;
    /** Whether an impersonation goes on without its key. That is so where the framework announces each login. */
    public bool $outlastsKey = false;
    /** This is null unless the request has needed it. */
    public ?Impersonation $impersonation = null;

    /** Whether a login marker lets this request start a session although it is late. */
    private bool $isAdmitted = false;
    private ?Login $login = null;
    private ?Renewal $renewal = null;

    /**
     * @param string|null $cookieId the id that came with the request
     * @param self|null $firstLogin the logged-in session that the request used before it switched sessions
     * @param string|null $newId without `$cookieId`, the id to use instead of a random one
     */
    public function __construct(
        public readonly Site $site,
        public readonly ?string $cookieId = null,
        public ?self $firstLogin = null,
        ?RequestStart $start = null,
        #[\SensitiveParameter] ?string $newId = null,
    ) {
        $this->state = State::New;
        $this->start = $start ?? new RequestStart(hrtime(true));
        $this->record = new Record();
        $this->id = $cookieId === null ? $newId ?? Ids::make() : '';
    }

    public function login(): Login
    {
        return $this->login ??= new Login($this);
    }

    public function creation(): Creation
    {
        return new Creation($this);
    }

    public function logout(): Logout
    {
        return new Logout($this);
    }

    public function renewal(): Renewal
    {
        return $this->renewal ??= new Renewal($this);
    }

    public function impersonation(): Impersonation
    {
        return $this->impersonation ??= new Impersonation($this);
    }

    /**
     * Whether the session is impersonated, or the data may begin an impersonation.
     *
     * @param array<mixed> $data
     */
    public function mayImpersonate(array $data): bool
    {
        return $this->record->actingAs !== '' || $this->site->namesImpersonation($data);
    }

    /**
     * Returns whose session the data belongs in. During an impersonation, that is the employee.
     *
     * @param array<mixed> $data
     */
    public function userOf(array $data): string
    {
        return $this->mayImpersonate($data) ? $this->impersonation()->ownerOf($data) : $this->site->userOf($data);
    }

    /**
     * Returns the user who is impersonated in the data, or an empty string.
     *
     * @param array<mixed> $data
     */
    public function customerIn(array $data): string
    {
        return $this->mayImpersonate($data) ? $this->impersonation()->customerOf($this->userOf($data), $data) : '';
    }

    /**
     * Reads the session, and returns whether it exists. An unknown id is never adopted.
     *
     * @param list<string> $options extra options for SESSION.GET
     */
    public function open(#[\SensitiveParameter] string $id, array $options = []): bool
    {
        if ($this->isPassive && !\in_array('NOTOUCH', $options, true)) {
            $options[] = 'NOTOUCH';
        }
        return $this->take($id, $this->site->find($id, $options), $options);
    }

    /**
     * The second half of open(), for the result of Site::find().
     *
     * @param list<string> $options
     */
    public function take(#[\SensitiveParameter] string $id, Record|StoreException|null $record, array $options): bool
    {
        if ($record instanceof StoreException) {
            if (Site::justReplacedIn($record) !== null) {
                $this->reset(cookieWasReplaced: true);
                return false;
            }
            // The id was replaced too long ago for a late request. Repeat the read without NOREUSE, so that the server
            // counts a possible theft: see Site::NO_REUSE.
            $record = Record::fetch($this->site, $id, $options);
        }
        if ($record === null) {
            $this->reset();
            return false;
        }
        if ($record->grace !== null) {
            $record->fields = $record->grace->view($id, $record->fields);
        }
        $details = $record->details;
        $this->begin($id, $details['user'], $details['version'], $record);
        $this->handle = $details['handle'];
        $this->times = $details;
        if ($this->userRead === null) {
            $this->userRead = $this->user;
            $this->wasReadAsActivity = !\in_array('NOTOUCH', $options, true);
            $this->labelRead = $details['meta']['user_label'] ?? '';
        }
        if ($this->state === State::Superseded) {
            // The old id may see the data from before an impersonation has begun or ended.
            $data = $this->site->codec->decode($this->impersonation()->reveal());
            $record->actingAs = $this->customerIn($data);
        }
        return true;
    }

    /**
     * Reloads the session. If it has ended or was logged out meanwhile, the stale data can no longer be saved.
     *
     * @param list<string> $options as for open()
     */
    public function reopen(array $options = []): void
    {
        if ($this->state === State::New) {
            return;
        }
        $id = $this->id;
        $user = $this->user;
        $hadEnded = $this->state === State::Ended;
        $endedUser = $user === '' ? $this->endedUser : $user;
        $exists = $this->open($id, $options);
        $wasLoggedOut = $user !== '' && $user !== $this->user;
        if ($exists && !$hadEnded && !$wasLoggedOut) {
            return;
        }
        $this->id = $id;
        $this->state = State::Ended;
        $this->endedUser = $endedUser;
        if ($endedUser !== null) {
            $this->login()->markEnded();
        }
    }

    /** @return array<mixed> */
    public function data(): array
    {
        $fields = $this->record->actingAs === '' ? $this->record->fields : $this->impersonation()->reveal();
        $data = $this->site->codec->decode($fields);
        if (\count($data) < \count($this->record->fields)) {
            $this->record->fields = array_intersect_key($this->record->fields, $data);
            $this->record->isPartial = true;
        }
        return $this->withoutOtherUsers($data);
    }

    /**
     * Returns the data without the keys that identify someone other than the session's user or his customer.
     *
     * @param array<mixed> $data
     * @return array<mixed>
     */
    public function withoutOtherUsers(array $data): array
    {
        $isOwn = $this->mayImpersonate($data) && $this->impersonation()->isOwn($data);
        return $isOwn ? $data : $this->site->onlyOf($this->user, $data);
    }

    /** @return array<string> the application's fields, as this request has last read or written them */
    public function fields(): array
    {
        return $this->record->fields;
    }

    /** Adds the updates since the version `$seen` to `$updated`. */
    public function loadUpdates(): void
    {
        $updates = $this->site->users()->updatedSince($this->id, $this->seen);
        if ($updates === null) {
            return;
        }
        [$this->seen, $fields] = $updates;
        $this->updated += $fields;
    }

    /** @param array<?string> $changes this request's own update, whose fields it may change again */
    public function afterUpdate(array $changes): void
    {
        $this->record->fields = Changes::apply($this->record->fields, $changes);
        $this->version++;
        $this->loadUpdates();
        $this->updated = array_diff_key($this->updated, $changes);
    }

    /** Returns the session's handle, or null if it is unknown and the id is no longer the current one. */
    public function findHandle(): ?string
    {
        return $this->handle ??= $this->site->current($this->id, $this->user)?->handle;
    }

    /** Generates an id in the cluster slot of `$user`. A stored anonymous session stays in its current slot. */
    public function makeId(string $user): string
    {
        return Ids::make($user !== '' || $this->state === State::New ? $user : $this->id);
    }

    /** Whether a login of `$user` can keep this session, because it is anonymous or already that user's. */
    public function canContinueAs(string $user): bool
    {
        return $this->user === '' || $this->user === $user;
    }

    /**
     * Saves the changes. If no session is stored yet, creates an anonymous one, unless the request is late. If the
     * session has ended, the changes are dropped. In the state Unknown, they are sent under the old id: see adopt().
     *
     * @param array<mixed> $data
     */
    public function commit(array $data): void
    {
        try {
            $this->createOrUpdate($data);
        } catch (StoreException $e) {
            $isRefusedVisitor = $this->wasLoginOverLimit && $this->user === '';
            if (!$e->isOverLimit() || (!$isRefusedVisitor && !$this->hasEndedOthers)) {
                throw $e;
            }
            $whose = $this->user === '' ? "a visitor's" : "a user's";
            ($this->site->log)("Cloakroom: $whose session was not saved: {$e->getMessage()}");
        }
        $this->fitLifetime();
        if ($this->id === $this->resumedId && $this->isCurrent()) {
            // Two tabs have resumed the same device, and the other has since logged in or renewed the id. Sending this
            // request's id would break the rule "a late response keeps the newer cookie".
            $latest = $this->site->current($this->id, $this->user);
            if ($latest === null) {
                $this->state = State::Superseded;
            }
        }
    }

    /**
     * Lets commit() start a session for a late request, if LoginMarker allows it. Call it only if there is something to
     * store. A request that has read its session before the id was replaced is never admitted.
     */
    public function admitLatePage(): void
    {
        $arrivedLate = $this->cookieWasReplaced && $this->userRead === null && $this->cookieId !== null;
        if ($arrivedLate && $this->state === State::New) {
            $this->isAdmitted = (new LoginMarker($this->site, $this->cookieId))->admitsRequest();
        }
    }

    /** Updates the session's timeouts if the configured lifetime has changed. Returns whether it now expires later. */
    public function fitLifetime(): bool
    {
        $times = $this->times;
        $this->times = null;
        if ($times === null || $this->state === State::Ended) {
            return false;
        }
        $seconds = $this->lifetime();
        if (Record::hasIdle($times, $seconds)) {
            return false;
        }
        ['seen' => $seen, 'deadline' => $deadline, 'abs' => $end] = $times;
        try {
            // The namespace's security policy may grant a shorter idle timeout than requested.
            $grantedMs = $this->site->call('TOUCH', $this->id, ['IDLE', $seconds]);
            $isLater = $grantedMs >= $deadline - $seen + 1000;
            $absoluteMs = $end - max($times['created'], $times['auth_at']);
            if ($isLater && $seconds * 1000 > $absoluteMs) {
                $this->prolong();
            }
            return $isLater;
        } catch (StoreException $e) {
            if (!$e->is(StoreException::DISK_FULL)) {
                $this->markEndedBy($e);
            }
            return false;
        }
    }

    public function chooseLifetime(int $seconds): void
    {
        if ($seconds < 1) {
            throw new \InvalidArgumentException("The lifetime must be at least 1 second, not $seconds");
        }
        $this->newLifetime = $this->site->seconds($seconds);
    }

    public function chosenLifetime(): ?int
    {
        return $this->newLifetime ?? $this->record->lifetime;
    }

    public function lifetime(): int
    {
        return $this->site->seconds($this->chosenLifetime());
    }

    /** Whether `$id` is the session's current id, and so belongs in the cookie. */
    public function isCurrent(): bool
    {
        return match ($this->state) {
            State::LoggedIn, State::Anonymous => true,
            // `$id` is still the id from before the lost reply. If the browser has it, the cookie stays as it is.
            // Otherwise an earlier step of this request has ended the browser's id, and `$id` is its only chance.
            State::Unknown => $this->id !== $this->cookieId,
            State::New, State::Superseded, State::Ended => false,
        };
    }

    /** Whether the request has resumed a device, but found no room for its data, or even for its id. */
    public function isUnsavedLogin(): bool
    {
        return $this->wasLoginOverLimit && $this->state === State::Ended;
    }

    /** Whether the response must neither set nor delete the session's cookie. */
    public function leavesCookie(): bool
    {
        return $this->isPassive || ($this->isStored() ? !$this->isCurrent() : $this->cookieWasReplaced);
    }

    /** Whether the server has, or has had, a session under `$id`. */
    public function isStored(): bool
    {
        return $this->state !== State::New;
    }

    /** Switches to a new anonymous session, without changing the session on the server. */
    public function reset(bool $cookieWasReplaced = false): void
    {
        $this->cookieWasReplaced = $cookieWasReplaced;
        $this->isAdmitted = false;
        $this->unresumedSecret = null;
        $this->begin(Ids::make(), '', 0, new Record());
        $this->state = State::New;
        $this->renewal = null;
        $this->times = null;
        $this->endedUser = null;
    }

    /** @param array<string> $fields */
    public function differsFrom(array $fields): bool
    {
        // Compare with != to ignore key order. This is safe, because distinct encoded values never compare equal.
        return $fields != $this->record->fields || $this->chosenLifetime() !== $this->record->lifetime;
    }

    /** Switches this object to a login or anonymous session of which the request has no stale data. */
    public function begin(#[\SensitiveParameter] string $id, string $user, int $version, Record $record): void
    {
        $this->adopt($id, $user, $version, $record);
        $this->handle = null;
        $this->seen = $version;
        $this->updated = [];
    }

    /**
     * Records what the server has stored. This also ends the state Unknown, on purpose: the server has just accepted
     * the old id, and no response carries the unconfirmed one, so the old id is the best that the browser can have.
     */
    public function adopt(#[\SensitiveParameter] string $id, string $user, int $version, Record $record): void
    {
        $this->id = $id;
        $this->user = $user;
        $this->version = $version;
        $record->isPartial = $this->record->isPartial;
        $this->record = $record;
        $this->newLifetime = null;
        if ($record->grace?->has($id)) {
            $this->state = State::Superseded;
        } else {
            $this->state = $user === '' ? State::Anonymous : State::LoggedIn;
        }
        $this->login?->afterStore();
    }

    /** @param array<mixed> $data */
    public function draft(#[\SensitiveParameter] string $id, string $user, array $data, ?Grace $grace = null): Record
    {
        [$fields, $customer] = $this->encode($user, $data);
        return $this->recordOf($id, $user, $fields, $grace, $customer);
    }

    /**
     * Sends the changed fields, by the rule "saves merge". Returns false if the session has ended.
     *
     * Another request may have logged out since this one read the session. SESSION.SET never creates a session, so the
     * server then stores nothing, and markEndedBy() takes its error. That is the rule "what has ended stays ended".
     */
    public function update(Record $record): bool
    {
        $user = $this->user;
        $hasNewLifetime = $record->lifetime !== $this->record->lifetime;
        $setsLifetime = $hasNewLifetime || $this->state === State::Superseded;
        $options = $setsLifetime ? $this->site->lifetimes($record, $user) : [];
        try {
            $this->adoptWrite($this->write('SET', $options, $record), $user, $record);
            if ($setsLifetime) {
                $this->times = null;
            }
            if ($hasNewLifetime) {
                $this->prolong();
            }
        } catch (StoreException $e) {
            $this->markEndedBy($e);
        }
        return $this->state !== State::Ended;
    }

    /**
     * Sends a write, which leaves out the fields that an update has changed since the request read the session. After a
     * logout, the server accepts writes only from requests that have seen the logout.
     *
     * @param list<string|int> $options
     * @param \Closure|null $send a function that sends the command instead of Site::call()
     */
    public function write(string $command, array $options, ?Record $record = null, ?\Closure $send = null): mixed
    {
        $this->isPassive = false;
        if ($record !== null) {
            array_push($options, ...$record->changesFrom($this->record, $this->site->codec, $this->updated));
        }
        try {
            return $this->site->change($command, $this->id, $options, $this->version, $this->seen, $send);
        } catch (StoreException $e) {
            if (!$e->is('VERCONFLICT') || $this->user !== '') {
                throw $e;
            }
        }
        // The session has had a logout. This request has no user, so it may have read the session after that logout.
        // With IFVER, the server accepts the write if that is so.
        $options = ['IFVER', $this->version, ...$options];
        return $this->site->change($command, $this->id, $options, $this->version, $this->seen, $send);
    }

    /** Extends the session to last as long as its cookie. Skips the server call if `$deadline` is late enough. */
    public function prolong(int $deadline = 0): void
    {
        $this->times = null;
        if ($deadline < (time() + $this->lifetime() - 1) * 1000) {
            $setAbsolute = fn (int $seconds) => $this->write('SET', ['ABS', $this->site->seconds($seconds)]);
            $this->site->prolong($this->id, $this->lifetime(), $setAbsolute);
        }
    }

    public static function ended(): StoreException
    {
        return new StoreException('NOSESSION the session has ended, or has a newer id. ' . RequestStart::ADVICE);
    }

    /**
     * Builds the record for a write. A custom lifetime does not carry over to another user.
     *
     * @param array<string> $fields
     */
    public function recordOf(
        #[\SensitiveParameter] string $id,
        string $user,
        array $fields,
        ?Grace $grace,
        ?string $actingAs = null,
    ): Record {
        if ($grace !== null) {
            $grace = $this->renewal()->hide($grace, $id, $fields);
        }
        $lifetime = $this->canContinueAs($user) ? $this->chosenLifetime() : $this->newLifetime;
        // A superseded id must not replace the digest of the current one.
        $digest = $grace?->has($id) ? $this->record->digest : Ids::digest($id);
        return new Record($fields, $lifetime, $digest, $grace, $actingAs ?? $this->record->actingAs);
    }

    /**
     * @param array<mixed> $data
     * @return array{array<string>, string} the fields to store in a session of `$user`, and whom he acts as
     */
    private function encode(string $user, array $data): array
    {
        $fields = $this->site->codec->encode($data);
        if (!$this->mayImpersonate($data)) {
            return [$fields, ''];
        }
        $customer = $this->impersonation()->customerOf($user, $data);
        return [$this->impersonation->hide($fields, $data, $user, $customer), $customer];
    }

    /** @param array<mixed> $data */
    private function createOrUpdate(array $data): void
    {
        if ($this->state === State::New) {
            if (!$this->cookieWasReplaced || $this->isAdmitted) {
                $this->creation()->create($this->id, '', $data);
            }
        } elseif ($this->state !== State::Ended) {
            [$fields, $customer] = $this->encode($this->user, $data);
            $isSwitch = $customer !== $this->record->actingAs;
            if ($isSwitch && $this->state === State::Superseded) {
                // Only the current id may enter or leave an impersonation.
                $this->state = State::Ended;
            } elseif ($isSwitch || $this->differsFrom($fields)) {
                $record = $this->recordOf($this->id, $this->user, $fields, $this->record->grace, $customer);
                $this->update($record);
            }
        }
    }

    /** Records a write that has given the session `$version`. Each skipped version is another request's write. */
    public function adoptWrite(int $version, string $user, Record $record): void
    {
        $this->concurrentWrites += max(0, $version - $this->version - 1);
        $this->adopt($this->id, $user, max($version, $this->version), $record);
    }

    /**
     * Takes the error with which the server refuses a write after a logout, and throws any other. It is NOSESSION if
     * the session is gone, and VERCONFLICT if only its user was removed. From now on, commit() sends nothing, and the
     * response leaves the cookie alone.
     */
    public function markEndedBy(StoreException $error): void
    {
        $error->throwUnless('NOSESSION', 'VERCONFLICT');
        $this->state = State::Ended;
    }
}
