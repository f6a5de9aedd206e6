<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

/** @internal The settings `redis.session.*` of phpredis. */
final class Settings
{
    /** The phpredis settings that this handler ignores, with their defaults. Any other value logs a warning. */
    private const IGNORED = ['compression' => 'none', 'compression_level' => '3', 'lock_release_cmd' => 'eval'];

    /** Reads a `redis.session.*` setting from php.ini, even if phpredis is missing or does not know it. */
    public static function get(string $name): string|false
    {
        $name = "redis.session.$name";
        $value = \ini_get($name);
        return $value === false ? \get_cfg_var($name) : $value;
    }

    /** @param SavePath|null $path null if the application makes the connection */
    public static function logIgnored(?SavePath $path): void
    {
        $ignored = $path?->ignored() ?? [];
        $text = session_save_path();
        if ($path === null && str_contains($text, '?')) {
            preg_match_all('/[?&](\w+)[[=]/', $text, $names);
            $ignored[] = 'session.save_path (' . implode(', ', array_unique($names[1])) . ')';
        }
        foreach (self::IGNORED as $name => $default) {
            $value = self::get($name);
            if ($value && strtolower($value) !== $default) {
                $ignored[] = "redis.session.$name";
            }
        }
        if ($ignored) {
            error_log('Cloakroom: the session handler ignores these settings: ' . implode(', ', $ignored));
        }
    }
}
