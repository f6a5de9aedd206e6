<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/** @internal The formats in which PHP gives a session to its save handler, by their `session.serialize_handler`. */
final class Format
{
    private const TOKEN = '/\G(?:([sEOC]):(\d+):"|a:\d+:\{|\}|N;|[bid]:[^;]+;|([rR]):(\d+);)/';

    /**
     * Decodes another handler's session. The format is detected only from the start, as users may control the rest.
     *
     * @return array<mixed>|null the session data, or null if the input is corrupt
     */
    public static function decode(string $text): ?array
    {
        $format = ini_get('session.serialize_handler');
        if (preg_match('/^a:\d+:\{/', $text)) {
            $format = 'php_serialize';
        } elseif ($format === 'php_serialize' || preg_match('/^[\w.-]+\|/', $text)) {
            $format = 'php';
        }
        return self::unserialize($text, $format);
    }

    /**
     * @param bool|list<string> $classes the `allowed_classes` option of unserialize(); ignored by igbinary and msgpack
     * @return array<mixed>|null
     */
    public static function unserialize(string $text, string $format, bool|array $classes = true): ?array
    {
        if ($format === 'php' || $format === 'php_binary') {
            // Shift references by one: they count values, and the enclosing array adds a value.
            $values = self::split($text, $format, 1);
            $format = 'php_serialize';
            $text = $values === null ? '' : self::join($values, $format);
        }
        $data = $format === 'php_serialize'
            ? @unserialize($text, ['allowed_classes' => $classes])
            : @("{$format}_unserialize")($text);
        return \is_array($data) ? $data : null;
    }

    /** @param array<mixed> $data */
    public static function serialize(array $data, string $format): string
    {
        if (!self::isText($format)) {
            return ("{$format}_serialize")($data);
        }
        // References count values. The other formats lack the enclosing array, which is the first value.
        $shift = $format === 'php_serialize' ? 0 : -1;
        return self::join(self::split(serialize($data), 'php_serialize', $shift), $format);
    }

    /** Whether split() and join() know the format. */
    public static function isText(string $format): bool
    {
        return $format === 'php' || $format === 'php_serialize' || $format === 'php_binary';
    }

    /**
     * Cuts a session into its serialized values, without creating any object.
     *
     * @param int $shift the offset to add to each reference index
     * @param array<string> $known previously parsed values by name, used to skip parsing those that are unchanged
     * @return array<string>|null the serialized values by name, or null if the input has another format
     */
    public static function split(string $text, string $format, int $shift = 0, array $known = []): ?array
    {
        $at = 0;
        $end = \strlen($text);
        if ($format === 'php_serialize') {
            if (!preg_match('/^a:\d+:\{/', $text, $head)) {
                return null;
            }
            $at = \strlen($head[0]);
            $end--;
        }
        $values = [];
        while ($at < $end) {
            if ($format === 'php') {
                $bar = \strpos($text, '|', $at);
                $name = $bar === false ? null : \substr($text, $at, $bar - $at);
                $at = $bar + 1;
            } else {
                $name = self::takeName($text, $at, $format);
            }
            if ($name === null) {
                return null;
            }
            // A prefix match suffices, because no serialized value is a prefix of another.
            $value = $known[$name] ?? null;
            if ($value !== null && \substr($text, $at, \strlen($value)) === $value) {
                $at += \strlen($value);
            } else {
                $value = self::take($text, $at, $shift);
            }
            if ($value === null) {
                return null;
            }
            $values[$name] = $value;
        }
        return $at === $end ? $values : null;
    }

    /** @param array<string> $values the serialized values by name */
    public static function join(array $values, string $format): string
    {
        $text = '';
        if ($format === 'php') {
            foreach ($values as $name => $value) {
                $text .= "$name|$value";
            }
            return $text;
        }
        foreach ($values as $name => $value) {
            $text .= ($format === 'php_binary' ? chr(\strlen("$name") & 0xff) . $name : serialize($name)) . $value;
        }
        return $format === 'php_serialize' ? 'a:' . \count($values) . ":{{$text}}" : $text;
    }

    /** Returns the name at offset `$at` in the format `php_binary` or `php_serialize`, and advances to its value. */
    private static function takeName(string $text, int &$at, string $format): string|int|null
    {
        if ($format === 'php_binary') {
            $length = ord($text[$at]);
            $name = substr($text, $at + 1, $length);
            $at += $length + 1;
            return $name;
        }
        $name = @unserialize(self::take($text, $at, shift: 0) ?? '', ['allowed_classes' => false]);
        return \is_string($name) || \is_int($name) ? $name : null;
    }

    /** Returns the serialized value that starts at offset `$at`, and advances `$at` past it. */
    private static function take(string $text, int &$at, int $shift): ?string
    {
        $size = \strlen($text);
        $value = '';
        $depth = 0;
        do {
            if ($at > $size || !preg_match(self::TOKEN, $text, $token, PREG_UNMATCHED_AS_NULL, $at)) {
                return null;
            }
            [$head, $type, $length, $reference, $target] = $token;
            $end = $at + \strlen($head);
            if ($type !== null) {
                $end = self::skipQuoted($text, $end, $type, (int) $length);
            }
            $value .= $reference ? "$reference:" . ((int) $target + $shift) . ';' : substr($text, $at, $end - $at);
            if ($type === 'O' || $head[0] === 'a') {
                $depth++;
            } elseif ($head === '}') {
                $depth--;
            }
            $at = $end;
        } while ($depth > 0);
        return $depth === 0 ? $value : null;
    }

    /**
     * Returns the offset after a string or class name of `$length` bytes at `$at`. For an object (`O`), also skips to
     * its first property. For a `Serializable` (`C`), skips its whole content.
     */
    private static function skipQuoted(string $text, int $at, string $type, int $length): int
    {
        $size = \strlen($text);
        $end = $at + min($length, $size) + 2;
        $isObject = $type === 'O' || $type === 'C';
        if (!$isObject || !preg_match('/\G(\d+):\{/', $text, $body, 0, min($end, $size))) {
            return $end;
        }
        $end += \strlen($body[0]);
        return $type === 'C' ? $end + min((int) $body[1], $size) + 1 : $end;
    }
}
