<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Internal\Codec;
use Cloakroom\Native\Format;
use Cloakroom\Symfony\Bags;

/**
 * @internal Turns the text of a session into the fields of the managed handler, one for each key, and back.
 *
 * Some texts cannot be restored from their keys: two keys may share an object, or the text may be no session at all.
 * Such a text is also stored whole. That copy counts until another request changes a key.
 */
final class Fields
{
    private const PREFIX = '_cloakroom_';
    /** `#`, the digest of the other fields, and the text. The managed handler skips such a value. */
    private const WHOLE = '_cloakroom_text';
    /** The managed handler has split Symfony's bags. */
    private const SPLIT_BAGS = '_cloakroom_format';
    /** It may also match within a string, which only costs time. */
    private const REFERENCE = '/[;{][rR]:\d+;/';

    /**
     * @param array<mixed> $reply of SESSION.LOAD
     * @return array<string> without the fields that only the managed handler uses
     */
    public static function ofReply(array $reply): array
    {
        for ($fields = [], $at = 5, $count = count($reply); $at < $count; $at += 2) {
            $name = $reply[$at];
            if (!str_starts_with($name, self::PREFIX) || $name === self::WHOLE || $name === self::SPLIT_BAGS) {
                $fields[$name] = $reply[$at + 1];
            }
        }
        return $fields;
    }

    /** @return array<string> */
    public static function ofText(string $text): array
    {
        $format = ini_get('session.serialize_handler');
        if (Format::isText($format) && !preg_match(self::REFERENCE, $text)) {
            $values = Format::split($text, $format);
        } else {
            $values = array_map(serialize(...), Format::unserialize($text, $format, self::classesIn($text)) ?? []);
        }
        $fields = [];
        foreach ($values ?? [] as $name => $value) {
            if (!str_starts_with("$name", self::PREFIX)) {
                $fields[$name] = $value[0] === 'i' ? substr($value, 2, -1) : $value;
            }
        }
        return self::text($fields) === $text ? $fields : $fields + [self::WHOLE => self::digest($fields) . $text];
    }

    /** @param array<string> $fields */
    public static function text(array $fields): string
    {
        $values = self::ofKeys($fields);
        if (isset($fields[self::WHOLE]) && str_starts_with($fields[self::WHOLE], $digest = self::digest($values))) {
            return substr($fields[self::WHOLE], strlen($digest));
        }
        $format = ini_get('session.serialize_handler');
        if (Format::isText($format) && !isset($fields[self::SPLIT_BAGS])) {
            foreach ($values as $name => $value) {
                if (is_numeric($value)) {
                    $values[$name] = "i:$value;";
                }
            }
            if (!preg_match(self::REFERENCE, $text = Format::join($values, $format))) {
                return $text;
            }
        }
        $classes = Format::isText($format) ? self::classesIn(implode($values)) : true;
        $decode = static fn (string $value): mixed
            => is_numeric($value) ? (int) $value : @unserialize($value, ['allowed_classes' => $classes]);
        return Format::serialize(self::joined(array_map($decode, $values), $fields), $format);
    }

    /**
     * @param array<string> $fields
     * @return array<mixed> in the form of `$_SESSION`
     */
    public static function data(array $fields): array
    {
        return self::joined((new Codec())->decode(self::ofKeys($fields)), $fields);
    }

    /**
     * @param array<string> $fields
     * @return array<string> those that stand for keys of the session
     */
    public static function ofKeys(array $fields): array
    {
        return array_diff_key($fields, [self::WHOLE => 0, self::SPLIT_BAGS => 0]);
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
     * Other objects pass through unserialize() and serialize() without their class, so none of their code runs.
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
