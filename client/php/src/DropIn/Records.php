<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Ids;
use Cloakroom\Internal\ImpersonatorKey;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Users;
use Cloakroom\Internal\Warnings;
use Cloakroom\StoreException;

/** @internal The sessions of one namespace, by id. Nothing about a request is kept here. */
final class Records
{
    private const MAX_SECONDS = 315360000;

    public function __construct(
        public readonly Connection $connection,
        public readonly string $namespace,
        public readonly string|\Closure|null $user,
        public readonly ?\Closure $meta,
        public readonly ?OldKeys $oldKeys,
        public readonly ?ImpersonatorKey $impersonator,
        public readonly string|\Closure|null $label,
    ) {
        if ($namespace === '' || \strlen($namespace) > 255) {
            throw new \InvalidArgumentException('The namespace must be 1 to 255 bytes long');
        }
    }

    /** Returns the session lifetime in seconds, by phpredis's rules and capped at the server's limit. */
    public static function lifetime(): int
    {
        $seconds = (int) ini_get('session.gc_maxlifetime');
        return $seconds > 0 ? min($seconds, self::MAX_SECONDS) : 1440;
    }

    /** Reads a session, first migrating it from its phpredis key or recording its user if necessary. */
    public function load(#[\SensitiveParameter] string $id): Read
    {
        $read = $this->find($id);
        if ($read->user === '' && $read->link === null && $this->mayNameUser($read->fields)) {
            return (new Adoption($this, $read))->run();
        }
        if ($read->handle !== null || $this->oldKeys === null) {
            return $read;
        }
        $fields = $this->oldKeys->read($id);
        if ($fields) {
            $this->move($this->oldKeys, $id, $fields);
        }
        // Read the session again even if no phpredis key was found: another request may just have migrated it.
        $read = $this->find($id);
        if ($fields && $read->handle === null) {
            $this->oldKeys->delete($id);
        }
        return $read;
    }

    /**
     * @param list<string|int> $options
     * @param int|null $seen the version after which the fields that an update has changed are left out
     * @return string|null the session's handle, or null if a precondition in `$options` fails
     */
    public function save(
        #[\SensitiveParameter] string $id,
        array $options,
        ?int $idle = null,
        ?int $seen = null,
    ): ?string {
        $args = ['IDLE', $idle ?? self::lifetime(), ...$options, ...($seen === null ? [] : ['SEEN', $seen])];
        return $this->call('SESSION.SAVE', $this->storedId($id), $args)[1] ?? null;
    }

    /**
     * Sends the keys that differ from those that were read, and returns as save() does.
     *
     * @param array<string> $fields
     * @param array<string, string> $meta
     */
    public function merge(Read $read, array $fields, array $meta = []): ?string
    {
        $options = [...Connection::pairs('META', $meta), ...$read->changesTo($fields)];
        return $this->save($read->id, $options, seen: $read->user === '' ? null : $read->seen);
    }

    /**
     * Like save(), for the session that was read. It keeps its idle timeout.
     *
     * @param list<string|int> $options
     */
    public function amend(Read $read, array $options): void
    {
        $this->call('SESSION.SAVE', $this->storedId($read->id), ['IFHANDLE', $read->handle, ...$options]);
    }

    /**
     * Restarts a session's idle timeout. On a full disk, it leaves the session as it is.
     *
     * @param list<string> $condition
     */
    public function extend(#[\SensitiveParameter] string $id, array $condition, ?int $idle = null): void
    {
        try {
            $this->save($id, $condition, $idle);
        } catch (StoreException $e) {
            $e->throwUnless(StoreException::DISK_FULL);
        }
    }

    /** Extends the session that was just read. A quick page then needs no touch() when it closes the session. */
    public function extendAtStart(Read $read): void
    {
        $idle = max($read->idle, self::lifetime());
        $this->extend($read->id, ['IFHANDLE', $read->handle], $idle);
        $read->idle = $idle;
        // The server tracks expiry with a granularity of at most 5% of the idle timeout.
        $read->quietMs = min(5000, $idle * 50);
    }

    /** Extends a session, unless that would have no effect. */
    public function touch(Read $read): void
    {
        if ($read->needsTouch(self::lifetime())) {
            $this->extend($read->id, $read->handle === null ? ['XX'] : ['IFHANDLE', $read->handle]);
        }
    }

    /**
     * Saves a session and assigns it to `$user`, with the target's metadata. Otherwise this is like save().
     *
     * @param list<string|int> $options
     */
    public function saveAs(string $user, ?RequestStart $start, Read $target, array $options): ?string
    {
        $args = ['IDLE', self::lifetime(), ...$this->assignment($user, $target->meta), ...$options];
        if ($target->authAt !== null) {
            array_push($args, 'AUTHAT', $target->authAt);
            $start = null;
        }
        return $this->call('SESSION.SAVE', $this->storedId($target->id), $args, start: $start, user: $user)[1] ?? null;
    }

    /**
     * Gives a session back the end that it had when it was read. The next ordinary request restores its idle timeout.
     *
     * The server takes whole seconds. Aiming at the same second of the clock keeps the rounding from adding up.
     */
    public function undoExtension(Read $read): void
    {
        $end = microtime(true) - (hrtime(true) - $read->time) / 1e9 + $read->ttlMs / 1000;
        $seconds = (int) $end - time();
        if ($seconds > 0) {
            $this->extend($read->id, ['IFHANDLE', $read->handle], $seconds);
            return;
        }
        $this->destroy($read->id);
        $this->users()->explain($this->storedId($read->id), 'idle timeout');
    }

    /** Returns the seconds until a session ends, or null if there is none. */
    public function secondsLeft(#[\SensitiveParameter] string $id): ?int
    {
        $read = $this->find($id);
        return $read->handle === null ? null : intdiv($read->ttlMs, 1000);
    }

    /**
     * Ends a session. Returns false if it is certain that the id had none.
     *
     * @param bool $isInStep whether the session was just read, and the application has sent nothing since
     */
    public function destroy(#[\SensitiveParameter] string $id, bool $isInStep = false): bool
    {
        $this->oldKeys?->delete($id);
        $args = ['SESSION.DESTROY', $this->storedId($id), 'NS', $this->namespace];
        try {
            return $this->connection->call($args, static fn (mixed $reply): bool => $isInStep && $reply === 1) !== 0;
        } catch (StoreException $e) {
            if (!$e->isLostReply()) {
                throw $e;
            }
        }
        $this->connection->call($args);
        return true;
    }

    /**
     * Gives a session a new id, without a grace period. Returns false if the server refuses that, as for a session
     * that has ended, or an id that is too short for a token.
     */
    public function rotate(#[\SensitiveParameter] string $id, #[\SensitiveParameter] string $newId): bool
    {
        $this->oldKeys?->delete($id);
        $args = ['SESSION.ROTATE', $this->storedId($id), 'TO', $newId, 'GRACE', 0, 'NS', $this->namespace];
        try {
            $this->connection->callWithRetry($args);
            return true;
        } catch (StoreException $e) {
            return $e->isLostReply() ? throw $e : false;
        }
    }

    /** Stores a session's latest fields and its updates in `$read`. Returns false if it has ended since that read. */
    public function refresh(Read $read): bool
    {
        if ($read->handle === null) {
            $read->latest = $read->fields;
            return true;
        }
        $now = $this->find($read->id);
        if ($now->handle !== $read->handle) {
            return false;
        }
        $read->latest = $now->fields;
        [$read->link, $read->successor] = [$now->link, $now->successor];
        $read->updated += array_fill_keys(array_keys($now->updates), true);
        if ($read->user !== '' && $read->seen !== null && $now->seen > $read->seen) {
            $updates = $this->users()->updatedSince($this->storedId($read->id), $read->seen);
            // The server cannot list the updates of an id that is not a token. Each changed field may be one.
            $changed = array_fill_keys(array_keys(Changes::missed($read->fields, $read->fields, $now->fields)), true);
            $read->updated += $updates[1] ?? $changed;
            $read->seen = $now->seen;
        }
        return true;
    }

    /**
     * Returns the user of a session.
     *
     * @param array<string> $fields
     * @param array<mixed>|null $data the decoded fields, if available
     * @return string the user id, or an empty string for an anonymous session
     */
    public function userOf(array $fields, ?array $data = null): string
    {
        if ($this->user === null) {
            return '';
        }
        $data ??= Fields::data($fields);
        if (!$data) {
            return '';
        }
        return self::idOf(\is_string($this->user) ? $data[$this->user] ?? null : ($this->user)($data), 'user');
    }

    /** Whether `$_SESSION` names a user whom the session does not have yet. */
    public function lacksUser(Read $read): bool
    {
        try {
            return !\in_array($this->userOf([], $_SESSION ?? []), ['', $read->user], true);
        } catch (\Throwable) {
            return false; // A save will report the error.
        }
    }

    /** Returns the id that an option has found, or an empty string if there is none. */
    public static function idOf(mixed $user, string $option): string
    {
        if ($user !== null && !\is_string($user) && !\is_int($user)) {
            $type = get_debug_type($user);
            throw new \UnexpectedValueException("The option \"$option\" must give a string, an int or null, not $type");
        }
        return (string) $user;
    }

    /**
     * Returns the id under which the session of a cookie is stored. The two differ only if the site also uses, or has
     * used, the package's other handler, SessionHandler. That may leave an interim id in a cookie: see Ids::interim().
     */
    public function storedId(string $id): string
    {
        $successor = \strlen($id) === 47 ? Ids::successor($id) : null;
        if ($successor === null) {
            return $id;
        }
        $interimSession = $this->call('SESSION.LOAD', $id, []);
        return $interimSession === null ? $successor : $id;
    }

    public function renewals(): Renewals
    {
        return new Renewals($this);
    }

    public function users(): Users
    {
        return new Users($this->connection, $this->namespace);
    }

    public function warnings(): Warnings
    {
        return new Warnings($this->connection, $this->namespace, error_log(...));
    }

    /** @param array<string> $fields */
    private function mayNameUser(array $fields): bool
    {
        return \is_string($this->user) ? isset($fields[$this->user]) : $this->user !== null && $fields;
    }

    /**
     * @param array<string, string> $meta
     * @return list<string|int> the options of SESSION.SAVE that assign a session to `$user`
     */
    private function assignment(string $user, array $meta): array
    {
        if ($user === '') {
            return ['LOGOUT', ...Connection::pairs('META', $meta)];
        }
        return ['USER', $user, ...Connection::pairs('META', $meta + Users::meta($this->meta))];
    }

    /** Reads the session that an id opens. */
    public function find(#[\SensitiveParameter] string $id): Read
    {
        $read = $this->fetch($id);
        return $read->link === null ? $read : $this->renewals()->open($read);
    }

    /**
     * Reads what is stored under an id, without following its link.
     *
     * @param string|null $key the id with which the link is encrypted, if that is another
     */
    public function fetch(#[\SensitiveParameter] string $id, #[\SensitiveParameter] ?string $key = null): Read
    {
        $reply = $this->call('SESSION.LOAD', $this->storedId($id), ['JOINED', 'WITHTTL', 'WITHVERSION']);
        if ($reply === null) {
            return new Read($id);
        }
        [, $idle, $quietMs, $handle, $user, $version, $ttlMs] = $reply;
        $read = new Read($id, $handle, $user, Fields::ofReply($reply, at: 7), (int) $idle, (int) $quietMs);
        $read->ttlMs = (int) $ttlMs;
        $read->seen = (int) $version;
        // This names Link::FIELD without loading its class for every visitor.
        $at = $user === '' ? array_search('_cloakroom_link', \array_slice($reply, 7), true) : false;
        if ($at !== false) {
            $read->link = Link::decode($reply[$at + 8] ?? '', $key ?? $id);
        }
        return $read;
    }

    /**
     * Migrates a session from its phpredis key and keeps the remaining TTL, unless its login has ended.
     *
     * @param array<string> $fields
     */
    private function move(OldKeys $old, #[\SensitiveParameter] string $id, array $fields): void
    {
        $left = $old->secondsLeft($id);
        $idle = $left < 0 ? self::lifetime() : max(1, min($left, self::MAX_SECONDS));
        try {
            $user = $this->userOf($fields);
            $target = new Read($id);
            if ($this->label !== null) {
                (new Owner($this, previous: null))->prepare($target, $user, '', Fields::data($fields));
            }
            $args = [...$this->assignment($user, $target->meta), 'AUTHAT', $old->takeover->since];
            array_push($args, ...$target->changesTo($fields));
            $this->createOnce($old, $id, $args, $idle);
        } catch (\Throwable $e) {
            $old->giveUp($e);
        }
        $old->moved($id, $idle);
    }

    /**
     * Stores a session that migrates, unless another request has stored or ended it meanwhile.
     *
     * @param list<string|int> $options
     */
    private function createOnce(OldKeys $old, #[\SensitiveParameter] string $id, array $options, int $idle): void
    {
        $handle = $this->save($id, ['NX', ...$options], $idle);
        if ($handle !== null) {
            return;
        }
        $other = $this->find($id);
        if ($other->handle !== null) {
            return;
        }
        // The server rejects an NX write to a recently ended id. If the phpredis key still exists, retry without NX:
        // the id must have ended in another namespace, because a logout in this one deletes that key first.
        $fields = $old->read($id);
        if ($fields) {
            $this->save($id, $options, $idle);
        }
    }

    /**
     * Sends SESSION.LOAD or SESSION.SAVE, with the request's age if it logs `$user` in.
     *
     * If the reply is lost, Connection sends the command again for some seconds. If no reply arrives, this
     * throws. The id and the cookie are PHP's and stay as they are, so the next request finds whatever was stored.
     *
     * Repeating a save is safe, because it sets values and adds to none. A save that ends a login, as RESTART does,
     * changes the handle that its own IFHANDLE names. The server derives the new handle from the old one, and so
     * recognizes the repetition and answers as before.
     *
     * @param list<string|int> $options
     * @return list<string>|null the reply's elements, starting with the session id
     */
    private function call(
        string $command,
        string $id,
        array $options,
        ?RequestStart $start = null,
        string $user = '',
    ): ?array {
        $expected = static function (mixed $reply) use ($id, &$elements): ?bool {
            // With JOINED, the reply is one string, whose first byte separates the elements.
            $elements = \is_string($reply) && $reply !== '' ? explode($reply[0], substr($reply, 1)) : $reply;
            return $reply === null ? null : self::isReplyFor($id, $elements);
        };
        $args = [$command, $this->namespace, $id, ...$options];
        if ($start && $user !== '') {
            $start->send($this->connection, $args, $user, $expected);
        } elseif ($command === 'SESSION.LOAD') {
            $this->connection->call($args, $expected);
        } else {
            $this->connection->callWithRetry($args, $expected);
        }
        return $elements;
    }

    private static function isReplyFor(#[\SensitiveParameter] string $id, mixed $elements): bool
    {
        if (!\is_array($elements) || ($elements[0] ?? null) !== $id) {
            return false;
        }
        // phpredis returns false for the elements that it has not received.
        if (!\is_string($elements[\count($elements) - 1])) {
            throw new StoreException(Connection::INCOMPLETE);
        }
        return true;
    }
}
