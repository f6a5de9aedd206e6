<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Codec;
use Cloakroom\Native\Format;
use Cloakroom\Symfony\Bags;

/**
 * @internal Converts between a serialized session and the managed handler's format, which has one field per key. Each
 * field holds the output of serialize().
 *
 * Some sessions cannot be rebuilt from separate keys: two keys may share an object, or the string may not be in a
 * session format. The whole string is then stored too, and is used until another request changes a key.
 */
final class Fields
{
    private const PREFIX = '_cloakroom_';
    /**
     * The name of the field that holds the whole serialized session, after a `#` and a digest of the other fields. The
     * managed handler ignores this field.
     */
    private const WHOLE = '_cloakroom_text';
    /** The name of the field which shows that Symfony's attributes are stored as separate fields. */
    private const SPLIT_BAGS = '_cloakroom_format';
    private const KEPT = [self::WHOLE => true, self::SPLIT_BAGS => true];
    /** Matches a reference in PHP's serialize() output. A false match inside a string only causes slower parsing. */
    private const REFERENCE = '/[rR]:\d+;/';

    /**
     * Extracts the session's fields from a reply.
     *
     * @param array<mixed> $reply the reply to SESSION.LOAD
     * @param int $at the position of its first field
     * @return array<string> the fields, except those in unknown formats or private to the managed handler
     */
    public static function ofReply(array $reply, int $at): array
    {
        $fields = [];
        for ($count = \count($reply); $at < $count; $at += 2) {
            $value = $reply[$at + 1];
            if (($value[1] ?? '') === ':' || $value === 'N;' || $reply[$at] === self::WHOLE) {
                $fields[$reply[$at]] = $value;
            } elseif ($value === (string) (int) $value) {
                $fields[$reply[$at]] = "i:$value;";
            }
        }
        $own = self::reservedIn($fields);
        return $own ? array_diff_key($fields, array_diff_key($own, self::KEPT)) : $fields;
    }

    /**
     * Whether the session is an opaque string that cannot be split into keys, such as encrypted data.
     *
     * @param array<string> $fields
     */
    public static function isOpaque(array $fields): bool
    {
        $whole = $fields[self::WHOLE] ?? '';
        $digestOfNoKeys = self::digest([]);
        return str_starts_with($whole, $digestOfNoKeys) && $whole !== $digestOfNoKeys;
    }

    /** Converts a serialized integer to plain digits, as the managed handler stores it. */
    public static function stored(string $value): string
    {
        if ($value[0] !== 'i') {
            return $value;
        }
        $number = (int) substr($value, 2);
        return $value === serialize($number) ? "$number" : $value;
    }

    /**
     * Splits a serialized session into fields.
     *
     * @param array<string> $earlier the fields that were read, most of which are usually unchanged
     * @return array<string>
     */
    public static function ofText(string $text, array $earlier = []): array
    {
        $format = ini_get('session.serialize_handler');
        if (Format::isText($format) && !preg_match(self::REFERENCE, $text)) {
            $fields = Format::split($text, $format, known: $earlier) ?? [];
        } else {
            $fields = array_map(serialize(...), Format::unserialize($text, $format, self::classesIn($text)) ?? []);
        }
        $reserved = self::reservedIn($fields);
        if ($reserved) {
            $fields = array_diff_key($fields, $reserved);
        }
        return self::text($fields) === $text ? $fields : $fields + [self::WHOLE => self::digest($fields) . $text];
    }

    /** @param array<string> $fields */
    public static function text(array $fields): string
    {
        $values = self::ofKeys($fields);
        if (isset($fields[self::WHOLE])) {
            $digest = self::digest($values);
            if (str_starts_with($fields[self::WHOLE], $digest)) {
                return substr($fields[self::WHOLE], strlen($digest));
            }
        }
        $format = ini_get('session.serialize_handler');
        $isText = Format::isText($format);
        if ($isText && !isset($fields[self::SPLIT_BAGS])) {
            $text = Format::join($values, $format);
            if (!preg_match(self::REFERENCE, $text)) {
                return $text;
            }
        }
        $options = ['allowed_classes' => $isText ? self::classesIn(implode($values)) : true];
        $data = array_map(static fn (string $value): mixed => @unserialize($value, $options), $values);
        return Format::serialize(self::joined($data, $fields), $format);
    }

    /**
     * Decodes fields into session data.
     *
     * @param array<string> $fields
     * @param list<string>|true $classes the objects of other classes stay incomplete
     * @return array<mixed> the session data, structured like `$_SESSION`
     */
    public static function data(array $fields, array|bool $classes = true): array
    {
        $decode = static fn (string $value): mixed => @unserialize($value, ['allowed_classes' => $classes]);
        $values = self::ofKeys($fields);
        return self::joined($classes === true ? (new Codec())->decode($values) : array_map($decode, $values), $fields);
    }

    /**
     * Selects the fields that contain application data.
     *
     * @param array<string> $fields
     * @return array<string> the fields that hold the session's keys
     */
    private static function ofKeys(array $fields): array
    {
        $hasOwn = isset($fields[self::WHOLE]) || isset($fields[self::SPLIT_BAGS]);
        return $hasOwn ? array_diff_key($fields, self::KEPT) : $fields;
    }

    /**
     * Selects the fields that the session handlers use internally.
     *
     * @param array<string> $fields
     * @return array<string> the fields whose names the handlers have reserved
     */
    private static function reservedIn(array $fields): array
    {
        $isReserved = static fn (string|int $name): bool => str_starts_with("$name", self::PREFIX);
        $hasAny = str_contains(implode(array_keys($fields)), self::PREFIX);
        return $hasAny ? array_filter($fields, $isReserved, ARRAY_FILTER_USE_KEY) : [];
    }

    /**
     * @param array<mixed> $data
     * @param array<string> $fields
     * @return array<mixed>
     */
    private static function joined(array $data, array $fields): array
    {
        return isset($fields[self::SPLIT_BAGS]) ? Bags::join($data) : $data;
    }

    /**
     * Finds the classes that must be loaded to decode a session. All other objects pass through unserialize() and
     * serialize() as incomplete classes, so none of their code runs.
     *
     * @return list<string> the classes that implement only `Serializable`
     */
    private static function classesIn(string $text): array
    {
        preg_match_all('/\bC:\d+:"([^"]+)"/', $text, $found);
        return $found[1];
    }

    /** @param array<string> $fields */
    private static function digest(array $fields): string
    {
        return '#' . hash('xxh128', serialize($fields));
    }
}
