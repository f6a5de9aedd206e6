<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The cookie of PHP's session, among the headers that have not been sent yet. */
final class Cookie
{
    /** @return array{?string, int} the id and the Max-Age with which it is about to be set */
    public static function pending(): array
    {
        $lines = preg_grep(self::pattern(), headers_list());
        if (!preg_match(self::pattern(), (string) end($lines), $id)) {
            return [null, 0];
        }
        return [urldecode($id[1]), preg_match('/; Max-Age=(\d+)/i', end($lines), $age) ? (int) $age[1] : 0];
    }

    public static function send(string $id, ?int $lifetime): void
    {
        self::withdraw();
        $options = session_get_cookie_params();
        $lifetime ??= $options['lifetime'];
        unset($options['lifetime']);
        setcookie(session_name(), $id, ['expires' => $lifetime > 0 ? time() + $lifetime : 0] + $options);
    }

    public static function withdraw(): void
    {
        $cookies = preg_grep('/^Set-Cookie:/i', headers_list());
        header_remove('Set-Cookie');
        foreach (preg_grep(self::pattern(), $cookies, PREG_GREP_INVERT) as $line) {
            header($line, false);
        }
    }

    /** It leaves out a header by which the application deletes the cookie. */
    private static function pattern(): string
    {
        return '/^(?i:Set-Cookie): ' . preg_quote(session_name(), '/') . '=(?!deleted;)([^;]+)/';
    }
}
