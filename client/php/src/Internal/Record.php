<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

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
    private const SPLIT_BAGS = ['_cloakroom_format' => 'b:1;'];

    /** Whether a field was left out because this process cannot decode it. */
    public bool $isPartial = false;
    /** @var array<string> All fields as the server has sent them, if this record comes from a read. */
    public array $raw = [];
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

    /** Returns null unless `$fields` is a complete list of names and values. */
    public static function parse(mixed $fields, Codec $codec): ?self
    {
        if (!\is_array($fields) || \count($fields) % 2) {
            return null;
        }
        foreach ($fields as $element) {
            if (!\is_string($element)) {
                return null;
            }
        }
        $raw = Connection::map($fields);
        $all = $codec->decrypted($raw);
        $grace = str_contains(implode(' ', array_keys($all)), self::GRACE) ? new Grace($all) : null;
        $record = new self(
            array_diff_key($all, [self::LIFETIME => 0, self::DIGEST => 0] + self::SPLIT_BAGS, $grace->fields ?? []),
            (int) ($all[self::LIFETIME] ?? 0) ?: null,
            $all[self::DIGEST] ?? '',
            $grace,
        );
        $record->raw = $raw;
        return $record;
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
        $before = $old->all();
        $after = $this->all();
        if ($omitted) {
            $before = array_diff_key($before, $omitted);
            $after = array_diff_key($after, $omitted);
        }
        $gone = array_keys(array_diff_key($before, $after));
        $changed = Connection::pairs('FIELDS', $codec->encrypted(array_diff_assoc($after, $before)));
        $meta = $this->actingAs === $old->actingAs ? $this->meta : ['acting_as' => $this->actingAs] + $this->meta;
        if ($meta) {
            $changed = [...Connection::pairs('META', $meta), ...$changed];
        }
        return $gone ? ['DEL', \count($gone), ...$gone, ...$changed] : $changed;
    }

    /** @return array<string> */
    private function all(): array
    {
        return array_filter([self::DIGEST => $this->digest, self::LIFETIME => (string) $this->lifetime])
            + ($this->grace->fields ?? []) + $this->fields + (Bags::areSplit($this->fields) ? self::SPLIT_BAGS : []);
    }
}
