<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal The session of one request, without a framework.
 *
 * Each call has had its effect on the server when it returns. The caller owns the data, and passes them in; only the
 * difference is sent. After an exception, `$id` and `$user` still describe the session.
 */
final class Session
{
    /** The id under which the session is stored, or will be. With an origin, it is empty until open(). */
    public string $id;
    public bool $stored = false;
    /** Who is logged in, according to the server. */
    public string $user = '';
    /** The session ended while this request had it, so writes are dropped. */
    public bool $lost = false;
    /** The user whose login had ended when this request read the session again. */
    public ?string $endedUser = null;
    /** Another request has renewed the id. */
    public bool $superseded = false;
    /** Another request has written meanwhile, and may have renewed the id. */
    public bool $overtaken = false;
    /** data() has left out a field that this process cannot decode. */
    public bool $partial = false;
    /** The caller ends another session of the user after the login, so the cap does not apply. */
    public bool $replacesDevice = false;

    private Record $record;
    private int $version = 0;
    /** @var array<string, int>|null the server's times at the last read, until the lifetime is sent */
    private ?array $times = null;
    /** A lifetime that the next write stores. */
    private ?int $newLifetime = null;
    /** This request has renewed the id. */
    private bool $renewed = false;
    /** A login is refused if the user was logged out everywhere after this time. */
    private ?int $began;
    /** Who was logged in at the first read. */
    private ?string $userRead = null;
    /** The result of loginHasEnded(), once the server can no longer tell. */
    private ?bool $loginEnded = null;
    /** @var array{string, array<string>, array<string>}|null at checkLogin(): the user, our fields and the server's */
    private ?array $checked = null;

    /**
     * @param string|null $origin the id that came with the request
     * @param self|null $first the session in which the request was logged in before it turned to this one
     */
    public function __construct(
        public readonly Site $site,
        public readonly ?string $origin = null,
        public ?self $first = null,
    ) {
        $this->began = (int) (microtime(true) * 1000) + 1;
        $this->record = new Record();
        $this->id = $origin === null ? Ids::make() : '';
    }

    /**
     * Reads the session, and returns whether it exists. An unknown id is never adopted.
     *
     * @param list<string> $options of SESSION.GET
     */
    public function open(#[\SensitiveParameter] string $id, array $options = []): bool
    {
        $expected = function (mixed $reply) use ($id, &$row, &$record): ?bool {
            $row = is_array($reply) && ($reply[0] ?? null) === 'ns' ? Connection::map($reply) : [];
            $record = Record::parse($row['fields'] ?? null, $this->site->codec);
            return $record || $reply === null ? $record?->belongsTo($id) : false;
        };
        if ($this->site->call('GET', $id, $options, $expected) === null) {
            $this->reset();
            return false;
        }
        $record ?? throw new StoreException('The reply is incomplete');
        $record->fields = $record->grace?->view($id, $record->fields) ?? $record->fields;
        $this->adopt($id, $row['user'], $row['version'], $record);
        $this->times = $row;
        $this->userRead ??= $this->user;
        return true;
    }

    /** Reads the session again. If it or its login has ended meanwhile, nothing that was read can be written back. */
    public function reopen(): void
    {
        if (!$this->stored) {
            return;
        }
        [$id, $user, $lost] = [$this->id, $this->user, $this->lost];
        $endedUser = $user === '' ? $this->endedUser : $user;
        if (!$this->open($id) || $lost || !in_array($user, ['', $this->user], true)) {
            [$this->id, $this->stored, $this->lost, $this->endedUser] = [$id, true, true, $endedUser];
            $this->loginEnded ??= $endedUser === null ? null : true;
        }
    }

    /** After open() has found nothing: moves the session from its plain key, if there is one. */
    public function takeOver(#[\SensitiveParameter] string $id): void
    {
        $old = $this->site->oldKeys;
        if ($old === null) {
            return;
        }
        if ($data = $old->read($id)) {
            try {
                $this->put($id, $this->site->userOf($data), $data, 'NX', $old->takeover->since);
                $old->moved($id, $this->lifetime());
            } catch (StoreException $e) {
                $e->is('NOSESSION', 'REVOKED', 'SESSLIMIT', 'BLOCKED') || throw $e;
            }
        }
        // Also without an old key, which another request may just have moved.
        if (!$this->open($id)) {
            $old->delete($id);
        }
    }

    /**
     * Assigns an anonymous session to a user who logged in at `$authAt` without the store noticing. The id stays,
     * except under the policy strict-login.
     *
     * @param array<mixed> $data
     */
    public function claim(string $user, array $data, int $authAt): void
    {
        // The server refuses this write if the session has been logged out.
        $this->site->call('SET', $this->id, $this->site->meta());
        try {
            $this->put($this->id, $user, $data, 'XX', $authAt);
        } catch (StoreException $e) {
            $e->is('USERMISMATCH') || throw $e;
            $id = $this->makeId($user);
            $this->rotate($id, $user, $this->draft($id, $user, $data), ['USER', $user, ...self::authAt($authAt)]);
        }
    }

    /** @return array<mixed> */
    public function data(): array
    {
        $data = $this->site->codec->decode($this->record->fields);
        if (count($data) < count($this->record->fields)) {
            [$this->record->fields, $this->partial] = [array_intersect_key($this->record->fields, $data), true];
        }
        return $this->site->onlyOf($this->user, $data);
    }

    /** @return array<string> the application's fields, as this request has last read or written them */
    public function fields(): array
    {
        return $this->record->fields;
    }

    /** @param array<?string> $changes those that this request has made with SESSION.UPDATE */
    public function afterUpdate(array $changes): void
    {
        $this->record->fields = Changes::apply($this->record->fields, $changes);
        $this->version++;
    }

    /** A new id in the slot of `$user`, or if anonymous in the slot that the session has. */
    public function makeId(string $user): string
    {
        return Ids::make($user !== '' || !$this->stored ? $user : $this->id);
    }

    /**
     * Stores the changes, or a new anonymous session.
     *
     * @param array<mixed> $data
     */
    public function commit(array $data): void
    {
        if (!$this->stored) {
            $this->create($this->id, '', $data);
        } elseif (!$this->lost && $this->differsFrom($fields = $this->site->codec->encode($data))) {
            $this->update($this->recordOf($this->id, $this->user, $fields, $this->record->grace), $this->user);
        }
        $this->followLifetime();
    }

    /** Tells the server of a lifetime that has changed since the last request. Returns whether the deadline is later. */
    public function followLifetime(): bool
    {
        [$times, $this->times] = [$this->times, null];
        if ($times === null || $this->lost) {
            return false;
        }
        ['seen' => $seen, 'deadline' => $deadline, 'abs' => $end] = $times;
        $seconds = $this->lifetime();
        if (abs(min($seen + $seconds * 1000, $end) - $deadline) < 1000) {
            return false;
        }
        try {
            // A preset may grant less than is asked for.
            $isLater = $this->site->call('TOUCH', $this->id, ['IDLE', $seconds]) >= $deadline - $seen + 1000;
            if ($isLater && $seconds * 1000 > $end - max($times['created'], $times['auth_at'])) {
                $this->prolong();
            }
            return $isLater;
        } catch (StoreException $e) {
            $this->lost = $e->is('NOSESSION', 'VERCONFLICT') || throw $e;
            return false;
        }
    }

    /** Whether somebody else has ended the request's login. It then stores no other: that may be a copy of it. */
    public function loginHasEnded(): bool
    {
        if ($this->loginEnded === null && $this->user !== '') {
            $this->loginEnded = $this->checkLogin() ? null : true;
        }
        return $this->loginEnded || $this->first?->loginHasEnded();
    }

    /** Before the request does something that may end its own login. */
    public function beforeOwnEnd(): void
    {
        try {
            $this->loginEnded = $this->loginHasEnded();
        } catch (StoreException) {
            // The logout must still be tried.
            $this->loginEnded = true;
        }
    }

    /** The framework has authenticated the user, so the next login does not depend on an earlier one. */
    public function allowLogin(): void
    {
        [$this->loginEnded, $this->first] = [false, null];
    }

    /**
     * Logs in under `$id`, and ends all earlier ids. Only an anonymous id that this request has made may be kept.
     *
     * @param array<mixed> $data
     */
    public function login(string $user, array $data, #[\SensitiveParameter] string $id): void
    {
        ($this->lost || $this->loginHasEnded()) && throw self::ended();
        // Only ROTATE can lift the cap, so such a login starts anonymously.
        if ($this->replacesDevice && !$this->stored) {
            $this->create(Ids::make($id), '', []);
        }
        $old = $this->stored ? $this->id : null;
        if ($id === $old) {
            $this->put($id, $user, $data, 'XX', $this->began) || throw self::ended();
            return;
        }
        $record = $this->draft($id, $user, $data);
        $options = [...($this->user === '' ? ['USER', $user] : ['REAUTH']), ...self::authAt($this->began)];
        array_push($options, ...($this->replacesDevice ? ['MAX', 0, 'EVICT'] : []));
        $continues = $old !== null && in_array($this->user, ['', $user], true);
        if ($continues && $this->rotate($id, $user, $record, $options)) {
            return;
        }
        try {
            $this->createLogin($id, $user, $data);
        } finally {
            if ($old !== null && $this->id === $id) {
                $this->site->destroy($old);
            } elseif (!in_array($this->user, ['', $user, $this->userRead], true)) {
                // The browser must not keep a user whom the request has only had for a moment.
                $this->destroy();
            }
        }
    }

    /** Lets a session that was logged out take a login under its id. Returns false with a server before 0.4.0. */
    public function forgetLogout(): bool
    {
        $words = ['SESSION.SAVE', $this->site->namespace, $this->id, 'XX', 'RESTART'];
        try {
            return (bool) $this->site->connection->call($words);
        } catch (StoreException $e) {
            return $e->is('ERR') ? false : throw $e;
        }
    }

    /**
     * A further login within the session, such as a second factor. It ends all earlier ids.
     *
     * @param array<mixed> $data
     */
    public function reauth(array $data, #[\SensitiveParameter] string $id): void
    {
        if (!$this->stored) {
            $this->id = $id;
            return;
        }
        $record = $this->draft($id, $this->user, $data);
        $this->rotate($id, $this->user, $record, $this->user === '' ? ['GRACE', 0] : ['REAUTH']) || throw self::ended();
    }

    /**
     * Replaces the id, unless another request has just done so. An anonymous old id gets no grace: it may be planted.
     *
     * @param array<mixed> $data
     */
    public function renew(array $data, #[\SensitiveParameter] string $id): void
    {
        if ($this->lost) {
            return;
        }
        if ($this->user === '') {
            $this->reauth($data, $id);
            return;
        }
        $this->renewed = true;
        // No browser has an id that this request has made.
        $seconds = $this->id === $this->origin ? $this->site->grace : 0;
        $grace = $seconds ? ($this->record->grace ?? new Grace())->with($this->id, $seconds) : $this->record->grace;
        $record = $this->draft($id, $this->user, $data, $grace);
        if (!$this->rotate($id, $this->user, $record, ['GRACE', $seconds * 1000])) {
            $this->superseded = true;
            $this->update($this->draft($this->id, $this->user, $data, $grace), $this->user) || throw self::ended();
        }
    }

    /** Replaces the id, and stores nothing else. */
    public function move(#[\SensitiveParameter] string $id): void
    {
        [$lifetime, $this->newLifetime] = [$this->newLifetime, null];
        try {
            $this->renew($this->data(), $id);
        } finally {
            $this->newLifetime = $lifetime;
        }
    }

    /**
     * Continues with a copy of an anonymous session under `$id`. Returns false, and does nothing, if this request or
     * another has changed the session: that may be a logout, which the other copy would miss.
     *
     * @param array<mixed> $data
     */
    public function fork(array $data, #[\SensitiveParameter] string $id): bool
    {
        $unchanged = $this->user === '' && $this->id === $this->origin && !$this->lost
            && !$this->differsFrom($this->site->codec->encode($data))
            && ($latest = new self($this->site))->open($this->id) && !$latest->record->differsFrom($this->record);
        if ($unchanged) {
            $this->create($id, '', $data);
        }
        return $unchanged;
    }

    /**
     * Ends the login. The data stay, in an anonymous session.
     *
     * @param array<mixed> $data
     */
    public function logout(array $data): void
    {
        $this->site->oldKeys?->delete($this->id);
        $this->newLifetime = null;
        if (!$this->update($this->draft($this->id, '', $data), '')) {
            $this->loginEnded ??= true;
        }
        $this->user = '';
    }

    /** Ends the session. The request goes on with a new anonymous session. */
    public function destroy(): void
    {
        if ($this->stored) {
            $this->beforeOwnEnd();
            $this->site->destroy($this->id);
        }
        $this->reset();
    }

    /** After this request has ended sessions of `$user`: returns whether its own is left. */
    public function survivesRevocation(string $user): bool
    {
        // A password reset ends all sessions and then logs in.
        $this->began = null;
        if ($user !== $this->user || $this->site->call('GET', $this->id, ['NODATA'])) {
            $this->loginEnded = $this->loginEnded ?: null;
            return true;
        }
        $this->destroy();
        return false;
    }

    /** Adds to an integer on the server. Returns null if the server does not have `$value` under this key. */
    public function increment(string $key, mixed $value, int $amount): ?int
    {
        $same = (is_int($value) ? "$value" : $value) === ($this->record->fields[$key] ?? null) && !is_string($value);
        if (!$this->stored || $this->site->codec->encrypt || !$same || !is_int($expected = $value + $amount)) {
            return null;
        }
        try {
            $sum = $this->site->call('INCR', $this->id, [$key, $amount], static fn ($sum) => $sum === $expected);
        } catch (StoreException $e) {
            return $e->is('NOSESSION') ? null : throw $e;
        }
        // If the connection closes within a number, phpredis returns its first digits.
        if (strlen("$sum") < strlen("$expected")) {
            $sum = (int) ($this->site->call('GET', $this->id, ['FIELDS', 1, $key, 'BRIEF'])[3] ?? $sum);
        }
        $this->record->fields[$key] = "$sum";
        $this->version++;
        return $sum;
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

    /** Whether `$id` is the one that the browser should have. */
    public function isCurrent(): bool
    {
        return $this->stored && !$this->lost && !$this->superseded;
    }

    /** Continues as a new anonymous session, and leaves the stored one alone. */
    public function reset(): void
    {
        $this->adopt(Ids::make(), '', 0, new Record());
        [$this->stored, $this->renewed, $this->times, $this->endedUser] = [false, false, null, null];
    }

    /** @param array<string> $fields */
    private function differsFrom(array $fields): bool
    {
        // The order of the keys does not count. No two different fields are equal as numbers.
        return $fields != $this->record->fields || $this->chosenLifetime() !== $this->record->lifetime;
    }

    private function adopt(#[\SensitiveParameter] string $id, string $user, int $version, Record $record): void
    {
        $this->id = $id;
        $this->user = $user;
        $this->version = $version;
        $this->record = $record;
        $this->stored = true;
        $this->lost = false;
        $this->loginEnded = $this->loginEnded ?: null;
        $this->newLifetime = null;
        $this->superseded = $record->grace?->has($id) ?? false;
    }

    /** @param array<mixed> $data */
    private function draft(#[\SensitiveParameter] string $id, string $user, array $data, ?Grace $grace = null): Record
    {
        return $this->recordOf($id, $user, $this->site->codec->encode($data), $grace);
    }

    /**
     * The record that a write is to leave. A user's lifetime does not pass to the next user.
     *
     * @param array<string> $fields
     */
    private function recordOf(#[\SensitiveParameter] string $id, string $user, array $fields, ?Grace $grace): Record
    {
        if ($grace !== null) {
            $own = fn (array $fields): array => array_diff_key($fields, array_flip($this->site->housekeeping));
            $grace = $grace->afterWrite($id, $own($this->record->fields), $own($fields), $this->renewed);
        }
        $lifetime = in_array($this->user, ['', $user], true) ? $this->chosenLifetime() : $this->newLifetime;
        return new Record($fields, $lifetime, $grace?->has($id) ? $this->record->digest : Ids::digest($id), $grace);
    }

    /** @param array<mixed> $data */
    private function create(#[\SensitiveParameter] string $id, string $user, array $data): void
    {
        if ($this->put($id, $user, $data, 'NX', $this->began)) {
            return;
        }
        // The command was sent twice, or two requests have chosen the same id.
        $twin = new self($this->site);
        if (!$twin->open($id) || $twin->user !== $user) {
            throw new StoreException('EXISTS another session has this id');
        }
        $this->adopt($id, $user, $twin->version, $twin->record);
        $this->commit($data);
        $this->prolong();
    }

    /**
     * Logs in with a new session. If the request had one of this user, the data may be a copy, so the new session also
     * gets what others have changed in that one.
     *
     * @param array<mixed> $data
     */
    private function createLogin(#[\SensitiveParameter] string $id, string $user, array $data): void
    {
        $source = $this->user === '' && $this->checked === null ? $this->first : clone $this;
        // The new session may evict the old one, or else an update may come just before it exists.
        $isLive = $source?->user === $user && $source->checkLogin();
        $this->create($id, $user, $data);
        $isLive && $source->checkLogin();
        [[$owner, $read, $latest], $this->checked] = [$source->checked ?? ['', [], []], null];
        if ($owner === $user && $missed = Changes::missed($read, $this->fields(), $latest)) {
            $this->version = $this->write('SET', Changes::options($missed, $this->site->codec));
        }
    }

    /** Returns whether the id still has this request's user. */
    private function checkLogin(): bool
    {
        $isLive = ($now = new self($this->site))->open($this->id, ['NOTOUCH']) && $now->user === $this->user;
        $this->checked = $isLive ? [$this->user, $this->fields(), $now->fields()] : $this->checked;
        return $isLive;
    }

    /**
     * Returns whether `$condition` held.
     *
     * @param array<mixed> $data
     */
    private function put(
        #[\SensitiveParameter] string $id,
        string $user,
        array $data,
        string $condition,
        ?int $authAt,
    ): bool {
        $record = $this->draft($id, $user, $data);
        $reply = $this->site->connection->callWithRetry([
            'SESSION.PUT', $this->site->namespace, $id, $user, $condition, ...$this->site->lifetimes($record, $user),
            ...self::authAt($user === '' ? null : $authAt), ...$this->site->meta(),
            ...$record->changesFrom(new Record(), $this->site->codec),
        ]);
        if ($reply) {
            ['version' => $version, 'deadline' => $deadline] = Connection::map($reply);
            $this->adopt($id, $user, $version, $record);
            $this->prolong($deadline);
        }
        return (bool) $reply;
    }

    /**
     * Returns false if the session has ended or has a newer id.
     *
     * @param list<string|int> $options
     */
    private function rotate(#[\SensitiveParameter] string $id, string $user, Record $record, array $options): bool
    {
        $retimed = $options[0] !== 'GRACE' || $record->lifetime !== $this->record->lifetime;
        $lifetimes = $retimed ? $this->site->lifetimes($record, $user) : [];
        array_push($options, 'TO', $id, ...$this->site->meta(), ...$lifetimes);
        try {
            $reply = Connection::map($this->write('ROTATE', $options, $record));
        } catch (StoreException $e) {
            return $e->is('NOSESSION', 'VERCONFLICT') ? false : throw $e;
        }
        $old = $this->id;
        $this->adopt($id, $user, $reply['version'], $record);
        $this->site->oldKeys?->delete($old);
        if ($retimed) {
            $this->prolong($reply['deadline']);
        }
        return true;
    }

    /** Returns false if the session has ended. */
    private function update(Record $record, string $user): bool
    {
        $logout = $user !== $this->user;
        $retimed = !$logout && $record->lifetime !== $this->record->lifetime;
        $lifetimes = $logout || $retimed || $this->superseded ? $this->site->lifetimes($record, $user) : [];
        try {
            $version = $this->write('SET', [...($logout ? ['LOGOUT'] : []), ...$lifetimes], $record);
            $this->overtaken = $this->overtaken || $version > $this->version + 1;
            $this->adopt($this->id, $user, max($version, $this->version), $record);
            $this->times = $lifetimes ? null : $this->times;
            if ($retimed) {
                $this->prolong();
            }
        } catch (StoreException $e) {
            $this->lost = $e->is('NOSESSION', 'VERCONFLICT') || throw $e;
            if ($logout && $e->is('NOSESSION')) {
                // Another request may have renewed the id. Only DESTROY reaches the session from the old one.
                $this->site->destroy($this->id);
            }
        }
        return !$this->lost;
    }

    /**
     * After a logout the server takes writes only from requests that have seen it.
     *
     * @param list<string|int> $options
     */
    private function write(string $command, array $options, ?Record $record = null): mixed
    {
        array_push($options, ...$record?->changesFrom($this->record, $this->site->codec) ?? []);
        $expected = fn (mixed $reply): bool => $reply === $this->version + 1;
        try {
            return $this->site->call($command, $this->id, $options, $expected);
        } catch (StoreException $e) {
            ($e->is('VERCONFLICT') && $this->user === '') || throw $e;
            return $this->site->call($command, $this->id, ['IFVER', $this->version, ...$options], $expected);
        }
    }

    /** Lets the session last as long as its cookie. Our clock only decides whether to look. */
    private function prolong(int $deadline = 0): void
    {
        $this->times = null;
        if ($deadline < (time() + $this->lifetime() - 1) * 1000) {
            $setAbsolute = fn (int $seconds) => $this->write('SET', ['ABS', $this->site->seconds($seconds)]);
            $this->site->prolong($this->id, $this->lifetime(), $setAbsolute);
        }
    }

    /** @return list<string|int> */
    private static function authAt(?int $time): array
    {
        return $time === null ? [] : ['AUTHAT', $time];
    }

    private static function ended(): StoreException
    {
        return new StoreException('NOSESSION the session has ended, or has a newer id');
    }
}
