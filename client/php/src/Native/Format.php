<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/** @internal Reads what PHP has given to another save handler. */
final class Format
{
    private const TOKEN = '/\G(?:([sEOC]):(\d+):"|a:\d+:\{|\}|N;|[bid]:[^;]+;|([rR]):(\d+);)/';

    /**
     * Only the beginning tells the format, because a visitor may have chosen the rest.
     *
     * @return array<mixed> nothing if the text is damaged
     */
    public static function decode(string $text): array
    {
        $handler = ini_get('session.serialize_handler');
        if (!preg_match('/^a:\d+:\{/', $text)) {
            if (!in_array($handler, ['php', 'php_serialize'], true) && !preg_match('/^[\w.-]+\|/', $text)) {
                return session_decode($text) ? $_SESSION : [];
            }
            $text = self::asArray($text);
        }
        return @unserialize($text) ?: [];
    }

    /** Turns the format `php`, a row of `name|value`, into that of serialize(). */
    private static function asArray(string $text): string
    {
        $body = '';
        for ($at = $count = 0; ($bar = strpos($text, '|', $at)) !== false; $count++) {
            $body .= serialize(substr($text, $at, $bar - $at));
            $at = $bar + 1;
            $depth = 0;
            do {
                if (!preg_match(self::TOKEN, $text, $token, PREG_UNMATCHED_AS_NULL, $at)) {
                    return '';
                }
                [$head, $type, $length, $reference, $target] = $token;
                $end = min($at + strlen($head) + ($type ? (int) $length + 2 : 0), strlen($text));
                if (($type === 'O' || $type === 'C') && preg_match('/\G(\d+):\{/', $text, $size, 0, $end)) {
                    $end = min($end + strlen($size[0]) + ($type === 'C' ? (int) $size[1] + 1 : 0), strlen($text));
                }
                // References count values, and the array around them all is one more.
                $body .= $reference ? "$reference:" . ((int) $target + 1) . ';' : substr($text, $at, $end - $at);
                $depth += (int) ($type === 'O' || $head[0] === 'a') - (int) ($head === '}');
                $at = $end;
            } while ($depth > 0);
        }
        return $at === strlen($text) ? "a:$count:{{$body}}" : '';
    }
}
