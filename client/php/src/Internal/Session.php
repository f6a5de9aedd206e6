<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal The session of one request. It remembers what the server has, and sends the difference. */
final class Session
{
    /** The field for a lifetime that was chosen for this session. The application does not see it. */
    private const LIFETIME = '_cloakroom_lifetime';
    private const MAX_SECONDS = 315360000;

    /** The id under which the server has the session. */
    public ?string $id = null;
    /** The id that the next save is to give it. */
    public ?string $nextId = null;
    /** That renewal follows a password check. */
    public bool $reauth = false;
    /** Who is logged in, according to the server. */
    public string $user = '';
    /** The session ended while this request had it. Nothing of it may be saved any more. */
    public bool $lost = false;
    /** Another request has written meanwhile, and may have renewed the id. */
    public bool $overtaken = false;
    /** A login of this request is refused if the user was logged out everywhere after this time. */
    public ?int $began;

    private int $version = 0;
    /** @var array<string> */
    private array $fields = [];
    private ?int $chosenLifetime = null;

    /** @param string|null $origin the id that came with the request */
    public function __construct(public readonly Site $site, public ?string $origin = null)
    {
        $this->began = (int) ceil(microtime(true) * 1000);
    }

    /** Reads the session from the server, and says whether there is one. */
    public function load(string $id): bool
    {
        $reply = $this->site->call('GET', $id, 'BRIEF');
        $this->forget();
        if ($reply) {
            [$this->id, $this->user, $this->version] = [$id, $reply[0], $reply[1]];
            $fields = Connection::map(array_slice($reply, 2));
            $decrypt = $this->site->decrypt;
            $this->fields = $decrypt ? array_filter(array_map($decrypt, $fields), is_string(...)) : $fields;
            $this->chosenLifetime = (int) ($this->fields[self::LIFETIME] ?? 0) ?: null;
        }
        return $this->id !== null;
    }

    /** After load() has found nothing: moves the session from its plain key, if there is one. */
    public function takeOver(string $id): void
    {
        $old = $this->site->oldKeys;
        if ($old === null) {
            return;
        }
        if ($data = $old->read($id)) {
            try {
                $this->put($id, $this->site->userOf($data), $this->encode($data), 'NX', $old->takeover->since);
                $old->moved($id, $this->lifetime());
            } catch (StoreException $e) {
                if (!$e->is('NOSESSION', 'REVOKED', 'SESSLIMIT')) {
                    throw $e;
                }
            }
        }
        // Also without an old key, which another request may just have moved.
        if (!$this->load($id)) {
            $old->delete($id);
        }
    }

    /** @return array<mixed> */
    public function data(): array
    {
        $data = [];
        foreach (array_diff_key($this->fields, [self::LIFETIME => 0]) as $key => $text) {
            $value = $text === (string) (int) $text ? (int) $text : @unserialize($text);
            if ($value !== false || $text === 'b:0;') {
                $data[$key] = $value;
            } else {
                unset($this->fields[$key]);
            }
        }
        return $this->site->onlyOf($this->user, $data);
    }

    /** @param array<mixed> $data */
    public function differsFrom(array $data): bool
    {
        $fields = $this->encode($data);
        return array_diff_assoc($fields, $this->fields) || array_diff_key($this->fields, $fields);
    }

    public function lifetime(): int
    {
        return max(1, min($this->chosenLifetime ?? ($this->site->lifetime)(), self::MAX_SECONDS));
    }

    public function hasChosenLifetime(): bool
    {
        return $this->chosenLifetime !== null;
    }

    public function chooseLifetime(int $seconds): void
    {
        if ($seconds < 1) {
            throw new \InvalidArgumentException('A session lasts at least a second');
        }
        $this->chosenLifetime = $seconds;
    }

    /**
     * An id for the session, in the slot of the user that `$data` names.
     *
     * @param array<mixed> $data
     */
    public function makeId(array $data): string
    {
        $user = $this->site->userOf($data);
        return Ids::make($user !== '' ? $user : $this->id ?? '');
    }

    /**
     * @param array<mixed> $data
     * @param bool $mayChooseId whether the browser can still be told another id than `$id` or `$nextId`
     */
    public function save(array $data, bool $mayChooseId): void
    {
        if ($this->lost || ($this->id === null && !$data)) {
            return;
        }
        $user = $this->site->userOf($data);
        $login = $user !== '' && $user !== $this->user;
        $next = $this->nextId;
        $unfit = $next === null ? $login || $this->id === null : $user !== '' && Ids::slot($next) !== Ids::slot($user);
        if ($unfit && $mayChooseId) {
            $next = $this->makeId($data);
        }
        if ($this->id === null) {
            $this->create($next, $user, $this->encode($data));
        } elseif ($login) {
            $this->login($next, $user, $this->encode($data));
        } else {
            $this->update($next, $user, $data);
        }
    }

    /**
     * Adds to an integer on the server. Returns null where only this request can know the value.
     *
     * @param array<mixed> $data
     */
    public function increment(array $data, string $key, int $amount): ?int
    {
        $value = $data[$key] ?? null;
        $stored = $value === null ? !isset($this->fields[$key])
            : is_int($value) && "$value" === ($this->fields[$key] ?? null);
        if ($this->id === null || $this->site->encrypt || !$stored) {
            return null;
        }
        try {
            $value = $this->site->call('INCR', $this->id, $key, $amount);
        } catch (StoreException $e) {
            return $e->is('NOSESSION') ? null : throw $e;
        }
        $this->fields[$key] = (string) $value;
        $this->version++;
        return $value;
    }

    public function destroy(): void
    {
        if ($this->id !== null) {
            $this->end($this->id);
        }
        $this->forget();
    }

    /** Goes on as a visitor who has stored nothing. */
    public function forget(): void
    {
        $this->id = $this->nextId = $this->chosenLifetime = null;
        [$this->user, $this->fields, $this->lost, $this->reauth] = ['', [], false, false];
    }

    /** @param array<string> $fields */
    private function create(string $id, string $user, array $fields): void
    {
        if (!$this->put($id, $user, $fields, 'NX', $this->began)) {
            throw new StoreException('EXISTS another session has this id');
        }
    }

    /** @param array<string> $fields */
    private function login(?string $next, string $user, array $fields): void
    {
        $old = $this->id;
        if ($next === null) {
            $this->lost = !$this->put($old, $user, $fields, 'XX', $this->began);
        } elseif ($this->user !== '') {
            $this->create($next, $user, $fields);
            $this->end($old);
        } else {
            try {
                $login = ['USER', $user, 'IDLE', $this->lifetime(), ...($this->began ? ['AUTHAT', $this->began] : [])];
                $this->prolong($this->rotate($next, $user, $fields, ...$login));
            } catch (StoreException $e) {
                // The login is good even if the visitor's session has ended meanwhile.
                $e->is('NOSESSION') && $this->id === $old ? $this->create($next, $user, $fields) : throw $e;
            }
        }
    }

    /** @param array<mixed> $data */
    private function update(?string $next, string $user, array $data): void
    {
        $logout = $user !== $this->user;
        if ($logout) {
            $this->chosenLifetime = null;
            $this->site->oldKeys?->delete($this->id);
        }
        $fields = $this->encode($data);
        $retimed = $logout || ($fields[self::LIFETIME] ?? null) !== ($this->fields[self::LIFETIME] ?? null);
        $idle = $retimed ? ['IDLE', $this->lifetime()] : [];
        try {
            if ($logout || $next === null) {
                if ($words = [...($logout ? ['LOGOUT'] : []), ...$idle, ...$this->changes($fields)]) {
                    $this->set(...$words);
                }
                [$this->user, $this->fields] = [$user, $fields];
            }
            if ($next !== null) {
                $this->renew($next, $fields, $idle);
            }
            if ($retimed) {
                $this->prolong();
            }
        } catch (StoreException $e) {
            if (!$e->is('NOSESSION', 'VERCONFLICT')) {
                throw $e;
            }
            if ($logout && $e->is('NOSESSION')) {
                // Another request may have renewed the id. Only DESTROY reaches the session from the old one.
                $this->end($this->id);
            }
            $this->lost = true;
        }
    }

    /**
     * A visitor's id gets no grace: somebody may have planted it, and the renewal may be a login that we cannot see.
     *
     * @param array<string> $fields
     * @param list<string|int> $idle
     */
    private function renew(string $next, array $fields, array $idle): void
    {
        $grace = $this->user === '' ? 0 : $this->site->grace * 1000;
        try {
            if ($this->reauth && $this->user !== '') {
                $this->prolong($this->rotate($next, $this->user, $fields, 'REAUTH', ...$idle));
            } else {
                $this->rotate($next, $this->user, $fields, 'GRACE', $grace, ...$idle);
            }
        } catch (StoreException $e) {
            // If another renewal was first, the old id still takes the changes.
            if ($grace && $e->is('NOSESSION') && ($changes = $this->changes($fields))) {
                $this->set(...$changes);
            }
            throw $e;
        }
    }

    private function set(string|int ...$words): void
    {
        $version = $this->write('SET', ...$words);
        $this->overtaken = $this->overtaken || $version > $this->version + 1;
        $this->version = $version;
    }

    /**
     * Returns whether the server has stored the session.
     *
     * @param array<string> $fields
     */
    private function put(string $id, string $user, array $fields, string $condition, ?int $authAt): bool
    {
        $words = [$this->site->namespace, $id, $user, $condition, 'IDLE', $this->lifetime(), ...$this->site->meta()];
        array_push($words, ...$this->site->fields($fields), ...($user !== '' && $authAt ? ['AUTHAT', $authAt] : []));
        $reply = $this->site->connection->call('SESSION.PUT', ...$words);
        if ($reply) {
            $this->prolong($this->stored($id, $user, $fields, $reply));
        }
        return (bool) $reply;
    }

    /**
     * Returns the deadline.
     *
     * @param array<string> $fields
     */
    private function rotate(string $next, string $user, array $fields, string|int ...$options): int
    {
        $old = $this->id;
        $words = ['TO', $next, ...$options, ...$this->site->meta(), ...$this->changes($fields)];
        try {
            $reply = $this->write('ROTATE', ...$words);
        } catch (StoreException $e) {
            // If only the reply is lost, the browser's id is dead. Repeating the same pair finds out.
            $reply = $e->is('', 'UNCERTAIN') ? $this->write('ROTATE', ...$words) : throw $e;
        }
        $deadline = $this->stored($next, $user, $fields, $reply);
        $this->site->oldKeys?->delete($old);
        return $deadline;
    }

    /**
     * Notes what PUT or ROTATE have stored, and returns the deadline.
     *
     * @param array<string> $fields
     * @param list<mixed> $reply
     */
    private function stored(string $id, string $user, array $fields, array $reply): int
    {
        ['version' => $this->version, 'deadline' => $deadline] = Connection::map($reply);
        [$this->id, $this->nextId, $this->user, $this->fields] = [$id, null, $user, $fields];
        $this->reauth = false;
        return $deadline;
    }

    /** After a logout the server takes writes only from requests that have seen it. */
    private function write(string $command, string|int ...$words): mixed
    {
        try {
            return $this->site->call($command, $this->id, ...$words);
        } catch (StoreException $e) {
            if (!$e->is('VERCONFLICT') || $this->user !== '') {
                throw $e;
            }
            return $this->site->call($command, $this->id, 'IFVER', $this->version, ...$words);
        }
    }

    /** Moves the absolute end if it comes before that of the cookie. Our clock only decides whether to look. */
    private function prolong(int $deadline = 0): void
    {
        $wanted = $this->lifetime();
        if ($deadline >= (time() + $wanted - 1) * 1000) {
            return;
        }
        [$age, $left] = $this->times();
        if ($left < $wanted) {
            $this->set('ABS', min($age + $wanted, self::MAX_SECONDS));
            [, $left] = $this->times();
        }
        if ($left < $wanted - 1) {
            $this->site->logCut($wanted, $left);
        }
    }

    /** @return array{int, int} the seconds from the login to the last use, and from there to the deadline */
    private function times(): array
    {
        $reply = $this->site->call('GET', $this->id, 'NODATA') ?: throw new StoreException('NOSESSION it has ended');
        ['created' => $created, 'auth_at' => $login, 'seen' => $seen, 'deadline' => $end] = Connection::map($reply);
        return [(int) ceil(($seen - max($login, $created)) / 1000), (int) ceil(($end - $seen) / 1000)];
    }

    private function end(string $id): void
    {
        $this->site->oldKeys?->delete($id);
        $this->site->call('DESTROY', $id);
    }

    /**
     * @param array<string> $fields
     * @return list<string|int>
     */
    private function changes(array $fields): array
    {
        $gone = array_keys(array_diff_key($this->fields, $fields));
        $changed = $this->site->fields(array_diff_assoc($fields, $this->fields));
        return $gone ? ['DEL', count($gone), ...$gone, ...$changed] : $changed;
    }

    /**
     * Integers are stored as digits, so that SESSION.INCR can add to them.
     *
     * @param array<mixed> $data
     * @return array<string>
     */
    private function encode(array $data): array
    {
        $own = $this->chosenLifetime === null ? [] : [self::LIFETIME => $this->chosenLifetime];
        return array_map(static fn (mixed $v): string => is_int($v) ? (string) $v : serialize($v), $own + $data);
    }
}
