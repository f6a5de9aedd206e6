<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal The settings and commands shared by all sessions of one application. */
final class Site
{
    public const MAX_SECONDS = 315360000;
    private const MAX_READS = 256;

    /** @var array<string, array<string>> The fields of logged-in sessions that read() returned, by id digest. */
    private array $reads = [];

    /**
     * @param \Closure(array<mixed>): mixed $user finds the user in the data of a session
     * @param \Closure(): int $lifetime returns the cookie lifetime in seconds
     * @param \Closure(): array<string, ?string> $meta returns the request's device metadata
     * @param \Closure(string): mixed $log
     * @param int $grace how many seconds a logged-in session's old id stays valid after a renewal
     * @param list<string> $housekeeping keys that the framework changes by itself, and that grant no rights
     * @param (\Closure(): mixed)|null $address the client's address, if sessions record it
     */
    public function __construct(
        public readonly Connection $connection,
        public readonly string $namespace,
        private readonly \Closure $user,
        private readonly \Closure $lifetime,
        private readonly \Closure $meta,
        private readonly \Closure $log,
        public readonly int $grace,
        public readonly ?OldKeys $oldKeys = null,
        public readonly Codec $codec = new Codec(),
        public readonly array $housekeeping = [],
        private readonly ?\Closure $address = null,
    ) {
        if ($namespace === '' || \strlen($namespace) > 255) {
            throw new \InvalidArgumentException('The namespace must be 1 to 255 bytes long');
        }
        if ($grace < 0 || $grace > 86400) {
            throw new \InvalidArgumentException("The grace period must be 0 to 86400 seconds, not $grace");
        }
    }

    /**
     * Sends `SESSION.<command> id ... NS namespace`.
     *
     * @param list<string|int> $options
     * @param (\Closure(mixed): ?bool)|null $expected see Connection::call()
     */
    public function call(string $command, string $id, array $options = [], ?\Closure $expected = null): mixed
    {
        $words = ["SESSION.$command", $id, ...$options, 'NS', $this->namespace];
        return $command === 'DESTROY'
            ? $this->connection->callWithRetry($words)
            : $this->connection->call($words, $expected);
    }

    /**
     * Sends PUT or ROTATE, which fails with REVOKED if `$user` was logged out everywhere after `$since`.
     *
     * @param list<string|int> $words
     * @param RequestStart|int|null $since the request's start, or the login time in Unix milliseconds
     */
    public function callAsLogin(array $words, string $user, RequestStart|int|null $since): mixed
    {
        return $since instanceof RequestStart
            ? $since->send($this->connection, $words, $user)
            : $this->connection->callWithRetry($since === null ? $words : [...$words, 'AUTHAT', $since]);
    }

    /**
     * Reads any session's data, even before it has migrated, without extending the session.
     *
     * @return array<mixed>|null
     */
    public function read(#[\SensitiveParameter] string $id): ?array
    {
        $session = new Session($this, $id);
        if (!$session->open($id, ['NOTOUCH'])) {
            return $this->oldKeys?->read($id) ?: null;
        }
        $data = $session->data();
        if ($session->user !== '') {
            $this->reads = array_slice([Ids::digest($id) => $session->fields()] + $this->reads, 0, self::MAX_READS);
        }
        return $data;
    }

    /**
     * Saves `$data` to the existing session with the given id. Throws if that would create a session or log a user in,
     * because both need a new cookie. For a logged-in session, changes that concurrent requests made since read() are
     * preserved, unless the caller changed the same keys.
     *
     * @param array<mixed> $data
     */
    public function write(#[\SensitiveParameter] string $id, array $data): void
    {
        $session = new Session($this, $id);
        $session->open($id) || Migration::run($session, $id);
        $session->isStored() || throw new StoreException('NOSESSION no session has this id');
        $user = $this->userOf($data);
        if ($read = $user === '' ? null : $this->reads[Ids::digest($id)] ?? null) {
            $own = $this->codec->encode($data);
            $data = Changes::apply($data, Changes::missed($read, $own, $session->fields()), $this->codec);
        }
        match ($user) {
            $session->user => $session->commit($data),
            '' => $session->logout($data),
            default => throw new StoreException('NOCOOKIE a login needs a new id'),
        };
        $session->state === State::Ended && throw new StoreException('NOSESSION the session has ended');
        if ($read) {
            $this->reads[Ids::digest($id)] = $own;
        }
    }

    public function destroy(#[\SensitiveParameter] string $id): void
    {
        $this->oldKeys?->delete($id);
        $this->call('DESTROY', $id);
    }

    /**
     * Returns the user id in the session data. Throws an UnexpectedValueException if the user has no id.
     *
     * @param array<mixed> $data
     */
    public function userOf(array $data): string
    {
        $user = $data ? ($this->user)($data) : null;
        $id = match (true) {
            !$user && $user !== 0 && $user !== '0' => '',
            \is_array($user), $user instanceof \__PHP_Incomplete_Class => self::idIn((array) $user),
            is_object($user) => $user->id ?? self::idIn((array) $user),
            default => $user,
        };
        // Accept Stringable objects too, because a user id may be an object such as a UUID.
        if (!\is_string($id) && !\is_int($id) && !$id instanceof \Stringable) {
            throw new \UnexpectedValueException('The user of the session has no id: set the option "user"');
        }
        return (string) $id;
    }

    /**
     * Returns the data without the keys that identify someone other than `$user`.
     *
     * @param array<mixed> $data
     * @return array<mixed>
     */
    public function onlyOf(string $user, array $data): array
    {
        try {
            $named = $this->userOf($data);
        } catch (\UnexpectedValueException $e) {
            // Reading a logged-in user's id may need a class that this page has not loaded.
            return $user === '' ? throw $e : $data;
        }
        if ($named === '' || $named === $user) {
            return $data;
        }
        $harmless = fn (string|int $key): bool => $this->userOf(array_diff_key($data, [$key => 0])) === $named;
        $rest = array_filter($data, $harmless, ARRAY_FILTER_USE_KEY);
        return $this->userOf($rest) === '' ? $rest : [];
    }

    /** @return list<string|int> */
    public function meta(): array
    {
        $cut = static fn (mixed $value): string => substr((string) $value, 0, 512);
        return Connection::pairs('META', array_map($cut, ($this->meta)()));
    }

    /** @return list<string> the FROM option, which records the client's address when the session is read */
    public function from(): array
    {
        $address = (string) $this->address?->__invoke();
        return $address === '' ? [] : ['FROM', substr($address, 0, 512)];
    }

    /** Returns the custom or default lifetime, clamped to the server's range. */
    public function seconds(?int $chosen): int
    {
        return max(1, min($chosen ?? ($this->lifetime)(), self::MAX_SECONDS));
    }

    /**
     * Builds the IDLE and ABS options. An anonymous session gets the maximum absolute timeout.
     *
     * @return list<string|int>
     */
    public function lifetimes(Record $record, string $user): array
    {
        return ['IDLE', $this->seconds($record->lifetime), ...($user === '' ? ['ABS', self::MAX_SECONDS] : [])];
    }

    /** Extends the session's absolute timeout if it is less than `$seconds` away. */
    public function prolong(#[\SensitiveParameter] string $id, int $seconds, \Closure $setAbsolute): void
    {
        [$age, $left] = $this->times($id);
        if ($left < $seconds) {
            $setAbsolute($age + $seconds);
            [, $left] = $this->times($id);
        }
        if ($left < $seconds - 1) {
            $this->logCut($seconds, $left);
        }
    }

    /**
     * Fetches the session's age and remaining lifetime from the server.
     *
     * @return array{int, int} the seconds from the login to the last use, and from there to the deadline
     */
    private function times(string $id): array
    {
        $reply = $this->call('GET', $id, ['NODATA']) ?: throw new StoreException('NOSESSION the session has ended');
        ['created' => $created, 'auth_at' => $login, 'seen' => $seen, 'deadline' => $end] = Connection::map($reply);
        return [(int) ceil(($seen - max($login, $created)) / 1000), (int) ceil(($end - $seen) / 1000)];
    }

    /** @param array<mixed> $row a user as an array, in which private property names follow a NUL byte */
    private static function idIn(array $row): mixed
    {
        $keys = preg_grep('/(^|\0)(id|uid|user_?id)$/iD', array_keys($row));
        return $row['id'] ?? ($keys ? $row[reset($keys)] : null);
    }

    /**
     * Logs that a preset shortened the session lifetime, at most once a day. A key on the server enforces this rate
     * limit, because PHP keeps no state between requests.
     */
    private function logCut(int $wanted, int $granted): void
    {
        try {
            $first = $this->connection->call(['SET', "cloakroom:preset:$this->namespace", 1, 'NX', 'EX', 86400]);
        } catch (StoreException) {
            $first = true;
        }
        if ($first) {
            ($this->log)("Cloakroom: the preset of \"$this->namespace\" cuts sessions of $wanted s to $granted s");
        }
    }
}
