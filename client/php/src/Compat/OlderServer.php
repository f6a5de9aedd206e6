<?php

declare(strict_types=1);

namespace Cloakroom\Compat;

use Cloakroom\Internal\Connection;
use Cloakroom\StoreException;

/** @internal Recognizes what an older server lacks, and works around it. */
final class OlderServer
{
    /** The commands that older servers lack, and that follow others which would have revealed a plain Redis. */
    private const NEWER_COMMANDS = [
        'SESSION.READ', 'SESSION.UPDATE', 'SESSION.REMEMBER', 'SESSION.RESUME', 'SESSION.FORGET',
    ];

    /** Whether an "unknown command" error comes from an older Cloakroom, rather than from Redis or Valkey. */
    public static function lacksCommand(string $error, string $command): bool
    {
        return str_contains($error, 'with: (redacted)') || in_array($command, self::NEWER_COMMANDS, true);
    }

    /**
     * Servers before 0.6.0 lack the options SEEN, NOREUSE and WITHVERSION, without which a command still works.
     *
     * @param array<string, list<int>> $optional
     * @return array<string, list<int>>|null the options for another attempt, or null if the error has another cause
     */
    public static function withoutUnknownOption(StoreException $error, array $optional): ?array
    {
        $name = $error->unknownOption();
        return isset($optional[$name]) ? array_diff_key($optional, [$name => 0]) : null;
    }

    /** Servers before 0.6.0 lack the commands for remember cookies. So does a cluster while one node is that old. */
    public static function lacksRememberCommands(StoreException $error): bool
    {
        return (bool) preg_match('/^ERR unknown command| on all nodes/', $error->getMessage());
    }

    /**
     * Servers before 0.6.0 send no version in the reply to SESSION.LOAD, which leaves an odd number of elements.
     *
     * @param list<string> $reply
     * @return list<?string> the reply with null as its version
     */
    public static function withMissingVersion(array $reply): array
    {
        array_splice($reply, 5, 0, [null]);
        return $reply;
    }

    /** Servers before 0.7.0 lack WITHTTL. The milliseconds until a deadline then depend on the local clock. */
    public static function ttl(int $deadline): int
    {
        return $deadline - (int) (microtime(true) * 1000);
    }

    /** Servers before 0.5.0 lack AUTHAGE. They get authAt() instead. */
    public static function lacksAuthAge(StoreException $error): bool
    {
        return $error->is('ERR') && preg_match('/AUTHAGE|unknown option/', $error->getMessage());
    }

    /**
     * Returns the option AUTHAT for a login that began `$age` ms ago, rounded up. Uses the server's clock if the
     * account may run TIME.
     *
     * @return list<string|int>
     */
    public static function authAt(int $age, Connection $connection): array
    {
        $now = microtime(true);
        try {
            [$seconds, $microseconds] = $connection->callWithRetry(['TIME']);
            $now = $seconds + $microseconds / 1e6;
        } catch (StoreException $e) {
            $e->throwUnless('NOPERM', 'ERR');
        }
        return ['AUTHAT', (int) ($now * 1000) + 1 - $age];
    }

    /** Servers before 0.4.0 lack SESSION.SAVE. */
    public static function lacksSave(StoreException $error): bool
    {
        return $error->is('ERR');
    }

    /** Servers before 0.4.0 lack the option EXCEPTHANDLE of SESSION.REVOKE. They get EXCEPT with the id instead. */
    public static function lacksExceptHandle(StoreException $error): bool
    {
        return $error->unknownOption() === 'EXCEPTHANDLE';
    }
}
