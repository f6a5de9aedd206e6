<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;

/** @internal The contents of a session on the server: the application's fields, and the store's own. */
final class Record
{
    public const LIFETIME = '_cloakroom_lifetime';
    /** The field that stores a digest of the session id, used to verify that a reply is for the requested session. */
    public const DIGEST = '_cloakroom_id';
    /** The prefix of the fields that hold grace-period data. */
    public const GRACE = '_cloakroom_old';
    /** The field that tells the drop-in handler to join Symfony's bags. Its stored value may be undecodable. */
    private const FORMAT = '_cloakroom_format';

    /** Whether a field was left out because this process cannot decode it. */
    public bool $isPartial = false;
    /** @var array<string> All fields as the server has sent them, if they are encrypted. */
    public array $raw = [];
    /** @var array<string, mixed> The user, version, handle, times and meta, if this record comes from a read. */
    public array $details = [];
    /** @var array<string, string> The metadata to send with this record. */
    public array $meta = [];

    /**
     * @param array<string> $fields
     * @param int|null $lifetime the session's custom lifetime in seconds, if any
     * @param string $actingAs the meta `acting_as`: whom the session's user impersonates, or an empty string
     */
    public function __construct(
        public array $fields = [],
        public readonly ?int $lifetime = null,
        public readonly string $digest = '',
        public readonly ?Grace $grace = null,
        public string $actingAs = '',
    ) {
    }

    /**
     * Sends SESSION.GET. Returns null if the id has no session.
     *
     * @param list<string> $options
     */
    public static function fetch(Site $site, #[\SensitiveParameter] string $id, array $options): ?self
    {
        // Connection::call() passes the reply to this function, which leaves it parsed in `$record`.
        $expected = static function (mixed $reply) use ($site, $id, &$record): ?bool {
            if ($reply === null) {
                return null;
            }
            $record = \is_array($reply) && ($reply[0] ?? null) === 'ns' ? self::parse($reply, $site->codec) : null;
            return $record === null ? false : $record->belongsTo($id);
        };
        $reply = $site->call('GET', $id, $options, $expected);
        return $reply === null ? null : $record ?? throw new StoreException(Connection::INCOMPLETE);
    }

    /**
     * Whether a session that was read had an idle timeout of `$seconds`, as far as its absolute timeout allows.
     *
     * @param array<string, mixed> $details
     */
    public static function hasIdle(array $details, int $seconds): bool
    {
        return \abs(\min($details['seen'] + $seconds * 1000, $details['abs']) - $details['deadline']) < 1000;
    }

    /** Whether the record belongs to the id, or null if it is stored without a digest. */
    public function belongsTo(string $id): ?bool
    {
        if ($this->digest === '') {
            return null;
        }
        return $this->digest === Ids::digest($id) || $this->grace?->has($id);
    }

    public function differsFrom(self $old): bool
    {
        return $this->lifetime !== $old->lifetime
            || array_diff_assoc($this->fields, $old->fields) || array_diff_key($old->fields, $this->fields);
    }

    /**
     * Builds the command options that save the changed fields.
     *
     * @param array<true> $omitted the fields to leave out, as keys
     * @return list<string|int> the options DEL, META and FIELDS that turn `$old` into this record
     */
    public function changesFrom(self $old, Codec $codec, array $omitted = []): array
    {
        // Usually only the application's values have changed, and the store's own fields need no comparison.
        $hasSameOwn = $this->digest === $old->digest && $this->lifetime === $old->lifetime
            && $this->grace === $old->grace && \count($this->fields) === \count($old->fields)
            && !\array_diff_key($old->fields, $this->fields);
        $before = $hasSameOwn ? $old->fields : $old->all();
        $after = $hasSameOwn ? $this->fields : $this->all();
        $gone = $hasSameOwn ? [] : array_diff_key($before, $after);
        $changed = \array_diff_assoc($after, $before);
        if ($omitted) {
            $gone = array_diff_key($gone, $omitted);
            $changed = array_diff_key($changed, $omitted);
        }
        $changed = Connection::pairs('FIELDS', $codec->encrypted($changed));
        $meta = $this->actingAs === $old->actingAs ? $this->meta : ['acting_as' => $this->actingAs] + $this->meta;
        if ($meta) {
            $changed = [...Connection::pairs('META', $meta), ...$changed];
        }
        return $gone ? ['DEL', \count($gone), ...array_keys($gone), ...$changed] : $changed;
    }

    /**
     * Returns null unless the reply has a complete list of fields.
     *
     * @param list<mixed> $reply
     */
    private static function parse(array $reply, Codec $codec): ?self
    {
        $details = Connection::map($reply);
        $list = $details['fields'] ?? null;
        if (!Connection::isComplete($list)) {
            return null;
        }
        $fields = Connection::map($list);
        $raw = [];
        if ($codec->encrypt) {
            $raw = $fields;
            $fields = $codec->decrypted($raw);
        }
        $lifetime = (int) ($fields[self::LIFETIME] ?? 0) ?: null;
        $digest = $fields[self::DIGEST] ?? '';
        unset($fields[self::LIFETIME], $fields[self::DIGEST], $fields[self::FORMAT], $details['fields']);
        $grace = \str_contains(\implode(' ', \array_keys($fields)), self::GRACE) ? new Grace($fields) : null;
        $details['meta'] = Connection::map($details['meta']);
        $fields = $grace ? array_diff_key($fields, $grace->fields) : $fields;
        $record = new self($fields, $lifetime, $digest, $grace, $details['meta']['acting_as'] ?? '');
        $record->raw = $raw;
        $record->details = $details;
        return $record;
    }

    /** @return array<string> */
    private function all(): array
    {
        $format = Bags::areSplit($this->fields) ? [self::FORMAT => 'b:1;'] : [];
        return array_filter([self::DIGEST => $this->digest, self::LIFETIME => (string) $this->lifetime])
            + ($this->grace->fields ?? []) + $this->fields + $format;
    }
}
