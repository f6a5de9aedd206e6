<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Codec;
use Cloakroom\Internal\Site;

/**
 * @internal Maps Symfony's bags in `$_SESSION` to one field for each attribute and each type of flash message.
 *
 * `$_SESSION['_sf2_attributes']['cart']` becomes `_sf2_attributes/cart`. Other keys pass unchanged.
 */
final class Bags
{
    public const ATTRIBUTES = '_sf2_attributes';
    public const METADATA = '_sf2_meta';
    /**
     * The key that marks a session as extended to the lifetime of a `remember_me` cookie. The session cookie itself is
     * not extended.
     */
    public const REMEMBERED = '_cloakroom_remembered';
    /** The key of the note of Relink. */
    public const RELINK = '_cloakroom_relink';
    private const SPLIT = [self::ATTRIBUTES, '_symfony_flashes'];
    private const ENTRY = '~^(_sf2_attributes|_symfony_flashes)/~';
    /**
     * The minimum interval between saves of the session's last-used time. Symfony updates that time every second, which
     * would otherwise cause a write on nearly every request.
     */
    private const LAST_USED_SECONDS = 60;

    /**
     * @param array<mixed> $data the session data, structured like `$_SESSION`
     * @param array<mixed> $stored the fields that the server has
     * @return array<mixed>
     */
    public static function split(array $data, array $stored = []): array
    {
        foreach (self::SPLIT as $bag) {
            $entries = $data[$bag] ?? null;
            if (\is_array($entries)) {
                unset($data[$bag]);
                foreach ($entries as $name => $value) {
                    $data["$bag/$name"] = $value;
                }
            }
        }
        if (!isset($data[self::METADATA])) {
            return $data;
        }
        $old = $stored[self::METADATA] ?? null;
        $new = $data[self::METADATA];
        // In Symfony's metadata, `u` is the time of the last use, and `c` that of the creation.
        $isRecent = isset($old['u'], $new['u']) && $new['u'] - $old['u'] < self::LAST_USED_SECONDS;
        // Unset the metadata first: it is a reference into Symfony's bag, so assigning to it would change the bag.
        unset($data[self::METADATA]);
        if (!$data || !$new) {
            return $data;
        }
        $data[self::METADATA] = $isRecent && $old['c'] === $new['c'] ? $old : $new;
        return $data;
    }

    /** @param array<mixed> $fields */
    public static function areSplit(array $fields): bool
    {
        return (bool) self::entriesIn($fields);
    }

    /**
     * @param array<mixed> $fields the stored fields, which may hold whole bags too
     * @return array<mixed> the session data, structured like `$_SESSION`
     */
    public static function join(array $fields): array
    {
        $entries = self::entriesIn($fields);
        foreach ($entries ? self::SPLIT : [] as $bag) {
            $keys = preg_grep("~^$bag/~", $entries);
            if ($keys) {
                $values = array_intersect_key($fields, array_flip($keys));
                $names = substr_replace($keys, '', 0, \strlen("$bag/"));
                $fields = array_diff_key($fields, $values);
                $fields[$bag] = ($fields[$bag] ?? []) + array_combine($names, $values);
            }
        }
        return $fields;
    }

    /**
     * Whether the session's idle timeout has passed, so that it only exists to keep a `remember_me` cookie valid.
     *
     * @param array<mixed> $fields
     */
    public static function isDormant(array $fields, Site $site): bool
    {
        return (self::secondsUntilDormant($fields, $site) ?? 0) < 0;
    }

    /** @param array<mixed> $fields */
    public static function secondsUntilDormant(array $fields, Site $site): ?int
    {
        $idle = time() - ($fields[self::METADATA]['u'] ?? time()) - self::LAST_USED_SECONDS;
        return isset($fields[self::REMEMBERED]) ? $site->seconds(null) - $idle : null;
    }

    /**
     * Applies changes to `$_SESSION`, and thus to the Symfony bags that reference it.
     *
     * @param array<?string> $changes the new encoded values by field name
     */
    public static function update(array $changes): void
    {
        $changes = self::join($changes);
        $attributes = $changes[self::ATTRIBUTES] ?? null;
        if ($attributes) {
            $_SESSION[self::ATTRIBUTES] = Changes::apply($_SESSION[self::ATTRIBUTES] ?? [], $attributes, new Codec());
        }
        $_SESSION = Changes::apply($_SESSION ?? [], array_diff_key($changes, [self::ATTRIBUTES => 0]), new Codec());
    }

    /** Empties `$_SESSION`, and keeps the references that Symfony's bags hold into it. */
    public static function clear(): void
    {
        $_SESSION = array_intersect_key($_SESSION ?? [], array_flip([...self::SPLIT, self::METADATA]));
        foreach (array_intersect(self::SPLIT, array_keys($_SESSION)) as $bag) {
            $_SESSION[$bag] = [];
        }
    }

    /**
     * @param array<mixed> $fields
     * @return array<string> the names of the fields that belong to a bag
     */
    private static function entriesIn(array $fields): array
    {
        $names = \array_keys($fields);
        return \str_contains(\implode($names), '/') ? preg_grep(self::ENTRY, $names) : [];
    }
}
