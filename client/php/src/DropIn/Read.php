<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Device;
use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Connection;

/** @internal A session as the current request last read or wrote it. */
final class Read
{
    public const FIRST_VERSION = 1;
    /** The shortest idle timeout in any of the server's security policy presets, in seconds. */
    private const SHORTEST_PRESET = 900;

    /** When the session was read, as returned by hrtime(). */
    public readonly int|float $time;
    /** The serialized session that PHP received, or null if the stored fields differ from it. */
    public ?string $text = '';
    /** @var array<string>|null the fields on the server, when the request last checked that the session is live */
    public ?array $latest = null;
    /** The version after which updates are protected from this request's writes by the server. */
    public ?int $seen = null;
    /** @var array<true> The fields of earlier updates that this request has not read, as keys. It never writes them. */
    public array $updated = [];
    /** Whether the id belongs to PHP's current session, rather than to another one accessed by id. */
    public bool $isSession = false;
    /** Whether this request has created the session, so that no browser has had its id before. */
    public bool $isNew = false;
    /** Whether this request has revoked the session. */
    public bool $isRevoked = false;
    /** The milliseconds that the session had left when it was read, or null if none was found. */
    public ?int $ttlMs = null;
    /** Whom the session's user impersonates, once Owner has needed to know. */
    public ?string $actingAs = null;
    /** The session's entry in the device list, once Owner has needed it. */
    public ?Device $device = null;
    /** @var array<string, string> The metadata that the next save sends, besides that of the request's device. */
    public array $meta = [];
    /** The time of the login that the next save stores, in Unix milliseconds, unless that is the request's start. */
    public ?int $authAt = null;
    /** Set if the id was superseded when the request last checked: see Renewals. */
    public ?Link $link = null;
    /** The user's current session, for a superseded id whose renewal is complete. */
    public ?Read $successor = null;
    /** @var array<?string> The updates of all sessions that a superseded id has missed. Null removes a field. */
    public array $updates = [];

    /**
     * @param string|null $handle the session handle, or null if no session was found
     * @param string $user the user id recorded on the server
     * @param array<string> $fields
     * @param int $idle the idle timeout in seconds
     * @param int $quietMs the number of milliseconds during which a touch would have no effect
     */
    public function __construct(
        public readonly string $id,
        public readonly ?string $handle = null,
        public readonly string $user = '',
        public array $fields = [],
        public int $idle = 0,
        public int $quietMs = 0,
    ) {
        $this->time = \hrtime(true);
    }

    /**
     * Merges concurrent changes into the request's fields.
     *
     * @param array<string> $fields the request's version of this session
     * @return array<string> the request's fields, merged with all known concurrent changes
     */
    public function merged(array $fields): array
    {
        $latest = $this->latest ?? $this->fields;
        return Changes::apply($fields, Changes::missed($this->fields, $fields, $latest, $this->updated));
    }

    /**
     * Makes this the result of saving `$text` to the session that `$before` has read.
     *
     * @param Read|null $previous the session of which this is a copy
     */
    public function follow(self $before, string $text, ?self $previous = null): void
    {
        $this->text = $text;
        $this->isSession = $before->isSession;
        $this->isNew = $before->isNew || $before->handle === null;
        if ($this->handle === $before->handle) {
            $this->seen = $before->seen;
            $this->updated = $before->updated;
            $this->link = $before->link;
            $this->successor = $before->successor;
        } else {
            $this->seen = self::FIRST_VERSION;
            $this->updated = $previous->updated ?? [];
        }
    }

    /** Whether the session will expire noticeably sooner than its full lifetime. */
    public function mayExpireEarly(): bool
    {
        return $this->handle !== null
            && ($this->quietMs === 0 || ($this->idle < self::SHORTEST_PRESET && $this->idle < Records::lifetime()));
    }

    public function needsTouch(int $idle): bool
    {
        return $idle !== $this->idle || (\hrtime(true) - $this->time) / 1e6 + 1 >= $this->quietMs;
    }

    /**
     * Builds the command options that save the request's changes.
     *
     * @param array<string> $fields
     * @param string|null $handle another session that gets the changes
     * @return list<string|int> the options of SESSION.SAVE that write the fields to this session only
     */
    public function changesTo(array $fields, ?string $handle = null): array
    {
        $names = array_keys($fields);
        $hasSameKeys = $names === array_keys($this->fields);
        $gone = $hasSameKeys ? [] : array_keys(array_diff_key($this->fields, $fields, $this->updated));
        $writable = $this->updated ? array_diff_key($fields, $this->updated) : $fields;
        $changed = array_diff_assoc($writable, $this->fields);
        $keepsOrder = $hasSameKeys || $this->handle === null
            || $names === array_keys(array_intersect_key($this->fields, $fields));
        return [
            ...($handle === null ? $this->condition() : ['IFHANDLE', $handle]),
            ...($gone ? ['DEL', count($gone), ...$gone] : []),
            ...Connection::pairs('FIELDS', array_map(Fields::stored(...), $changed)),
            ...($keepsOrder ? [] : ['ORDER', count($names), ...$names]),
        ];
    }

    /**
     * Like changesTo(), but replaces all stored fields.
     *
     * @param array<string> $fields
     * @return list<string|int>
     */
    public function replacementBy(array $fields): array
    {
        $values = Connection::pairs('FIELDS', array_map(Fields::stored(...), $fields));
        return [...$this->condition(), 'REPLACE', ...$values];
    }

    /** @return list<string> the option that makes the server drop a write unless the id still has this session */
    private function condition(): array
    {
        return $this->handle === null ? [] : ['IFHANDLE', $this->handle];
    }
}
