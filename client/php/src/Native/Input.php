<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/**
 * @internal Distinguishes session ids that the application generated from ids that the client may have supplied.
 *
 * PHP does not call the handler for `session_id(session_create_id())`, so the only way to tell them apart is to search
 * the HTTP request for the id.
 */
final class Input
{
    private const SEARCHED_BODY_BYTES = 64 << 10;

    /** Whether the request may contain the id. Assumes so if the body is too long to search, or in a CLI worker. */
    public static function mayContain(string $id): bool
    {
        $isLong = (int) ($_SERVER['CONTENT_LENGTH'] ?? 0) > self::SEARCHED_BODY_BYTES;
        if (PHP_SAPI === 'cli' || $isLong || in_array($id, $_COOKIE, true)) {
            return true;
        }
        $body = file_get_contents('php://input', length: self::SEARCHED_BODY_BYTES + 1);
        if (strlen($body) > self::SEARCHED_BODY_BYTES) {
            return true;
        }
        // Also search an unescaped copy of the body, because JSON may escape any character of the session id.
        $text = $body . ' ' . stripcslashes(str_replace('\u00', '\x', $body));
        $input = [$_COOKIE, $_GET, $_POST, $_SERVER];
        array_walk_recursive($input, static function (mixed $value) use (&$text): void {
            $text .= is_string($value) ? " $value" : '';
        });
        preg_match_all('~[\w+/-]{22,}~', $text, $base64);
        foreach ($base64[0] as $encoded) {
            $text .= ' ' . base64_decode(strtr($encoded, '-_', '+/'));
        }
        return stripos($text . urldecode($text), $id) !== false;
    }
}
