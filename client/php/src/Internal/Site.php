<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal The settings and commands shared by all sessions of one application. */
final class Site
{
    public const MAX_SECONDS = 315360000;
    /** How long after an id's replacement a request that left with it may still arrive. */
    public const LATE_REQUEST_MS = 10000;
    /**
     * A *reuse* is a command with a replaced id whose grace period is over. It may be a thief's, so the server counts
     * it, and under the policy `on-reuse revoke` ends the session. With NOREUSE, it only answers `REPLACED <ms ago>`.
     */
    public const NO_REUSE = 'NOREUSE';
    private const MAX_READS = 256;

    /** The application's secret, from which duplicate logins derive their id. The default is the server's. */
    public string $secret = '';
    /** @var list<string> Its previous secrets, which other workers may still use. */
    public array $previousSecrets = [];
    /** @var (\Closure(): string)|null Returns the request's method and path, if `$_SERVER` may not have them. */
    public ?\Closure $route = null;
    /** @var (\Closure(): ?array<string, ?string>)|null Likewise returns its headers, by lowercase name. */
    public ?\Closure $headers = null;
    /** The session key that holds the employee during an impersonation. */
    public ?ImpersonatorKey $impersonatorKey = null;
    /** Whether that key is only a default, under which the application may keep something other than a user. */
    public bool $hasDefaultKey = false;
    /** @var (\Closure(array<mixed>): ?string)|null Finds the customer in data whose user is still the employee. */
    public ?\Closure $customer = null;
    /** @var (\Closure(array<mixed>, string): mixed)|null Gets the data and the user of a login, and gives its label. */
    public ?\Closure $label = null;

    /** @var array<string, array{array<string>, int}> The fields and versions that read() returned, by id digest. */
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
        public readonly \Closure $log,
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
     * Sends `SESSION.<command> id ... NS namespace`, which Connection::call() repeats if that is safe.
     *
     * @param list<string|int> $options
     * @param (\Closure(mixed): ?bool)|null $expected see Connection::call()
     */
    public function call(string $command, string $id, array $options = [], ?\Closure $expected = null): mixed
    {
        return $this->connection->call(["SESSION.$command", $id, ...$options, 'NS', $this->namespace], $expected);
    }

    /**
     * Reads the session of a cookie's id. An error is returned, for Session::take() to interpret or throw.
     *
     * @param list<string> $options
     */
    public function find(#[\SensitiveParameter] string $id, array $options): Record|StoreException|null
    {
        try {
            return Record::fetch($this, $id, [...$options, self::NO_REUSE]);
        } catch (StoreException $e) {
            return $e;
        }
    }

    /**
     * Sends a write, which leaves out the fields that an update has changed since the version `$seen`. With SEEN, a
     * write under an id that was replaced meanwhile also counts as no reuse.
     *
     * @param list<string|int> $options
     * @param int $version the session's last known version, by whose successor the reply is recognized
     * @param \Closure|null $send a function that sends the command instead of call()
     */
    public function change(
        string $command,
        #[\SensitiveParameter] string $id,
        array $options,
        int $version,
        int $seen,
        ?\Closure $send = null,
    ): mixed {
        \array_push($options, 'SEEN', $seen);
        $expected = static fn (mixed $reply): bool => $reply === $version + 1;
        return $send ? $send($command, $id, $options) : $this->call($command, $id, $options, $expected);
    }

    /**
     * Sends PUT or ROTATE, which fails with REVOKED if `$user` was logged out everywhere after `$since`. Unlike
     * call(), this also retries after a long timeout, because only the reply confirms the browser's new id.
     *
     * @param list<string|int> $args
     * @param RequestStart|int|null $since the request's start, or the login time in Unix milliseconds
     * @param list<string> $firstOptions see Connection::callWithRetry()
     * @param (\Closure(mixed): ?bool)|null $expected see Connection::call()
     */
    public function callAsLogin(
        array $args,
        string $user,
        RequestStart|int|null $since,
        array $firstOptions = [],
        ?\Closure $expected = null,
    ): mixed {
        if ($since instanceof RequestStart) {
            return $since->send($this->connection, $args, $user, $expected, $firstOptions);
        }
        $authAt = $since === null ? [] : ['AUTHAT', $since];
        return $this->connection->callWithRetry([...$args, ...$authAt], $expected, firstOptions: $firstOptions);
    }

    /**
     * Returns how many milliseconds ago a login or renewal replaced the id, or null if it has not just done so.
     *
     * @param string|null $handle that of the id's session, if it is known
     */
    public function justReplaced(#[\SensitiveParameter] string $id, ?string $handle = null): ?int
    {
        $expected = static fn (mixed $reply): bool => $handle && Connection::hasEntry($reply, 'handle', $handle);
        try {
            $this->call('GET', $id, ['NODATA', 'NOTOUCH', self::NO_REUSE], $expected);
            return null;
        } catch (StoreException $e) {
            return self::justReplacedIn($e);
        }
    }

    /** Like justReplaced(), for the error of a command with NOREUSE. Throws any error other than REPLACED. */
    public static function justReplacedIn(StoreException $error): ?int
    {
        $error->throwUnless('REPLACED');
        $ago = (int) substr($error->getMessage(), \strlen('REPLACED '));
        return $ago < self::LATE_REQUEST_MS ? $ago : null;
    }

    /** Reads the session of `$user` whose current id is `$id`, if there is one. */
    public function current(#[\SensitiveParameter] string $id, string $user): ?Session
    {
        $session = new Session($this);
        $exists = $session->open($id, ['NOTOUCH']);
        return $exists && $session->isCurrent() && $session->user === $user ? $session : null;
    }

    public function users(?string $namespace = null): Users
    {
        return new Users($this->connection, $namespace ?? $this->namespace);
    }

    /**
     * Reads any session's data, even before it has migrated, without extending the session.
     *
     * @return array<mixed>|null
     */
    public function read(#[\SensitiveParameter] string $id): ?array
    {
        $session = new Session($this, $id);
        $exists = $session->open($id, ['NOTOUCH']);
        if (!$exists) {
            return $this->oldKeys?->read($id) ?: null;
        }
        $data = $session->data();
        if ($session->user !== '') {
            $read = [Ids::digest($id) => [$session->fields(), $session->version]];
            $this->reads = array_slice($read + $this->reads, 0, self::MAX_READS);
        }
        return $data;
    }

    /**
     * Saves `$data` to the existing session with the given id. Throws if that would create a session or log a user in,
     * because both need a new cookie. For a logged-in session, changes that concurrent requests made since read() are
     * preserved, unless the caller changed the same keys and no update did.
     *
     * @param array<mixed> $data
     */
    public function write(#[\SensitiveParameter] string $id, array $data): void
    {
        $session = new Session($this, $id);
        $exists = $session->open($id);
        if (!$exists) {
            Migration::run($session, $id);
        }
        if (!$session->isStored()) {
            throw new StoreException('NOSESSION no session has this id');
        }
        $user = $session->userOf($data);
        [$read, $seen] = $this->reads[Ids::digest($id)] ?? [[], 0];
        $merges = $user !== '' && $read;
        if ($merges) {
            $own = $this->codec->encode($data);
            $data = Changes::apply($data, Changes::missed($read, $own, $session->fields()), $this->codec);
            $session->seen = $seen;
        }
        match ($user) {
            $session->user => $session->commit($data),
            '' => $session->logout()->removeUser($data),
            default => throw new StoreException('NOCOOKIE a login needs a new id'),
        };
        if ($session->state === State::Ended) {
            throw new StoreException('NOSESSION the session has ended');
        }
        if ($merges) {
            $this->reads[Ids::digest($id)] = [$own, $seen];
        }
    }

    /**
     * Ends the session of an id, and returns whether there was one.
     *
     * @param bool $isOwn whether the request has read that session. The id then counts as no reuse if it was replaced.
     * @param bool $isInStep whether it has just done so, and the application has sent nothing since
     */
    public function destroy(#[\SensitiveParameter] string $id, bool $isOwn = false, bool $isInStep = false): bool
    {
        $this->oldKeys?->delete($id);
        $args = ['SESSION.DESTROY', $id, ...($isOwn ? ['FOLLOW'] : []), 'NS', $this->namespace];
        return $this->connection->callWithRetry($args, static fn (mixed $reply): bool => $isInStep && $reply === 1) > 0;
    }

    /**
     * Returns the user id in the session data. Throws an UnexpectedValueException if the user has no id.
     *
     * @param array<mixed> $data
     */
    public function userOf(array $data): string
    {
        return self::idOf($data ? ($this->user)($data) : null, 'user');
    }

    /**
     * Whether the data has an impersonator's key or a customer.
     *
     * @param array<mixed> $data
     */
    public function namesImpersonation(array $data): bool
    {
        return $this->impersonatorKey?->isIn($data) || ($this->customer && ($this->customer)($data) !== null);
    }

    /** Returns the id of the user whom an option has found, or an empty string if there is none. */
    public static function idOf(mixed $user, string $option): string
    {
        $id = match (true) {
            !$user && $user !== 0 && $user !== '0' => '',
            \is_array($user), $user instanceof \__PHP_Incomplete_Class => self::idIn((array) $user),
            is_object($user) => $user->id ?? self::idIn((array) $user),
            default => $user,
        };
        // Accept Stringable objects too, because a user id may be an object such as a UUID.
        if (!\is_string($id) && !\is_int($id) && !$id instanceof \Stringable) {
            throw new \UnexpectedValueException("The $option of the session has no id: set the option \"$option\"");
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
            if ($user === '') {
                throw $e;
            }
            return $data;
        }
        if ($named === '' || $named === $user) {
            return $data;
        }
        $harmless = fn (string|int $key): bool => $this->userOf(array_diff_key($data, [$key => 0])) === $named;
        $rest = array_filter($data, $harmless, ARRAY_FILTER_USE_KEY);
        return $this->userOf($rest) === '' ? $rest : [];
    }

    /** @return array<string, string> the metadata that describes the request's device */
    public function meta(): array
    {
        $cut = static fn (mixed $value): string => substr((string) $value, 0, 512);
        return array_map($cut, ($this->meta)());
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
        [$age, $left, $untilAbsolute] = $this->times($id);
        if ($untilAbsolute < $seconds) {
            $setAbsolute($age + $seconds);
            [, $left] = $this->times($id);
        }
        if ($left < $seconds - 1) {
            $line = "Cloakroom: the preset of \"$this->namespace\" cuts sessions of $seconds s to $left s";
            $this->warnings()->log('preset', $line);
        }
    }

    public function warnings(): Warnings
    {
        return new Warnings($this->connection, $this->namespace, $this->log);
    }

    /**
     * Fetches the session's age and remaining lifetime from the server.
     *
     * @return list<int> the seconds from the login to the last use, and from there to the deadline and to the
     *     absolute timeout
     */
    private function times(string $id): array
    {
        // Without NOTOUCH, this would count as a new session's first read.
        $reply = $this->call('GET', $id, ['NODATA', 'NOTOUCH']);
        if (!$reply) {
            throw new StoreException('NOSESSION the session has ended');
        }
        $times = Connection::map($reply);
        $seen = $times['seen'];
        $spans = [$seen - max($times['auth_at'], $times['created']), $times['deadline'] - $seen, $times['abs'] - $seen];
        return array_map(static fn (int $milliseconds): int => (int) ceil($milliseconds / 1000), $spans);
    }

    /** @param array<mixed> $row a user as an array, in which private property names follow a NUL byte */
    private static function idIn(array $row): mixed
    {
        $keys = preg_grep('/(^|\0)(id|uid|user_?id)$/iD', array_keys($row));
        return $row['id'] ?? ($keys ? $row[reset($keys)] : null);
    }
}
