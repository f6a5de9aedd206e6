<?php

declare(strict_types=1);

namespace Cloakroom\Compat;

/**
 * @internal Remembers for a minute that a server lacks the option WITHTTL, as those before 0.7.0 do.
 *
 * Each read of the drop-in handler has that option, and PHP keeps nothing in memory between requests. So an empty file
 * in the temporary directory tells later requests not to try. Without that directory, each of them tries.
 */
final class MissingTtl
{
    private const SECONDS = 60;

    public static function isKnown(object $redis): bool
    {
        $file = self::file($redis);
        return self::quietly(static fn (): bool => \is_file($file) && abs(time() - filemtime($file)) < self::SECONDS);
    }

    public static function note(object $redis): void
    {
        self::quietly(static function () use ($redis): bool {
            // The directory is shared. Unlike touch(), rename() follows no link that somebody has put there.
            $draft = tempnam(sys_get_temp_dir(), 'cloakroom');
            return $draft !== false && (rename($draft, self::file($redis)) || unlink($draft));
        });
    }

    private static function file(object $redis): string
    {
        $server = $redis instanceof \Redis ? $redis->getHost() . ':' . $redis->getPort() : $redis->getConnection();
        $name = \is_string($server) || $server instanceof \Stringable ? "$server" : '';
        return \sys_get_temp_dir() . '/cloakroom-no-ttl-' . \crc32($name);
    }

    /** Hides warnings, as of `open_basedir`, even from an error handler that ignores the operator `@`. */
    private static function quietly(\Closure $call): bool
    {
        \set_error_handler(static fn (): bool => true);
        try {
            return $call();
        } finally {
            \restore_error_handler();
        }
    }
}
