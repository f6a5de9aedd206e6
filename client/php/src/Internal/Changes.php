<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Changes of a session: the encoded values by field, where null deletes the field. */
final class Changes
{
    /**
     * Returns the concurrent changes made since a request read its session. The request's own changes win, except
     * against an update.
     *
     * @param array<string> $read
     * @param array<string> $own
     * @param array<string> $latest
     * @param array<true> $updated the fields that SESSION.UPDATE has set or removed since the read, as keys
     * @return array<?string>
     */
    public static function missed(array $read, array $own, array $latest, array $updated = []): array
    {
        return array_intersect_key(self::between($own, $latest), $updated)
            + array_diff_key(self::between($read, $latest), self::between($read, $own));
    }

    /**
     * Applies changes to a session's fields or data.
     *
     * @param array<mixed> $values the encoded fields, or the decoded session data if `$codec` is given
     * @param array<?string> $changes
     * @return array<mixed>
     */
    public static function apply(array $values, array $changes, ?Codec $codec = null): array
    {
        $set = array_filter($changes, is_string(...));
        return array_replace(array_diff_key($values, array_diff_key($changes, $set)), $codec?->decode($set) ?? $set);
    }

    /**
     * Converts field changes to command options.
     *
     * @param array<?string> $changes
     * @return list<string|int> the options DEL and FIELDS
     */
    public static function options(array $changes, Codec $codec): array
    {
        $gone = array_keys($changes, null, true);
        $set = Connection::pairs('FIELDS', $codec->encrypted(array_filter($changes, is_string(...))));
        return $gone ? ['DEL', count($gone), ...$gone, ...$set] : $set;
    }

    /**
     * @param array<string> $before
     * @param array<string> $after
     * @return array<?string>
     */
    public static function between(array $before, array $after): array
    {
        return array_diff_assoc($after, $before) + array_fill_keys(array_keys(array_diff_key($before, $after)), null);
    }
}
