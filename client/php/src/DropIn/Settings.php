<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

/** @internal The settings `redis.session.*` of phpredis. */
final class Settings
{
    /** With their defaults, which need no warning. */
    private const IGNORED = ['compression' => 'none', 'compression_level' => '3', 'lock_release_cmd' => 'eval'];

    /** Also finds those of php.ini that the installed phpredis, if any, does not know. */
    public static function get(string $name): string|false
    {
        $value = \ini_get($name = "redis.session.$name");
        return $value === false ? \get_cfg_var($name) : $value;
    }

    /** @param SavePath|null $path null if the application makes the connection */
    public static function logIgnored(?SavePath $path): void
    {
        $ignored = $path?->ignored() ?? [];
        if ($path === null && str_contains($text = session_save_path(), '?')) {
            preg_match_all('/[?&](\w+)[[=]/', $text, $names);
            $ignored[] = 'session.save_path (' . implode(', ', array_unique($names[1])) . ')';
        }
        foreach (self::IGNORED as $name => $default) {
            $value = self::get($name);
            if ($value && strtolower($value) !== $default) {
                $ignored[] = "redis.session.$name";
            }
        }
        $ignored && error_log('Cloakroom: the session handler ignores these settings: ' . implode(', ', $ignored));
    }
}
