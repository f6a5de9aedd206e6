<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\Site;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;
use Cloakroom\Takeover;

/** @internal Builds the Site from the arguments of SessionHandler, whose constructor describes them. */
final class Options
{
    /**
     * @param string|array<mixed>|null $impersonator
     * @param \Closure|null $findDevice a reference to SessionHandler::$findDevice, which is set later
     * @param bool $hasSymfony whether Symfony is installed, so that a token may name a customer
     */
    public static function site(
        \Redis|\Predis\Client|\Closure $redis,
        string $namespace,
        string|\Closure $user,
        ?Takeover $takeOver,
        ?\Closure $meta,
        int $grace,
        ?string $firewall,
        bool $recordAddresses,
        #[\SensitiveParameter] ?string $secret,
        string|array|null $impersonator,
        string|\Closure|null $label,
        ?\Closure &$findDevice,
        bool $hasSymfony,
    ): Site {
        $connection = Connection::to($redis);
        $device = static function () use ($meta, &$findDevice): array {
            return ($meta ? $meta() : []) + ($findDevice ? $findDevice() : [])
                + ['agent' => $_SERVER['HTTP_USER_AGENT'] ?? '', 'ip' => $_SERVER['REMOTE_ADDR'] ?? ''];
        };
        $site = new Site(
            $connection,
            $namespace,
            static fn (array $fields): mixed => \is_string($user)
                ? $fields[$user] ?? Tokens::user($fields, $firewall)
                : $user(Bags::join($fields)),
            static fn (): int => (int) (\ini_get('session.cookie_lifetime') ?: \ini_get('session.gc_maxlifetime')),
            $device,
            \error_log(...),
            $grace,
            $takeOver === null ? null : self::oldKeys($takeOver, $connection, $namespace),
            housekeeping: [Bags::METADATA],
            address: $recordAddresses ? static fn (): mixed => $device()['ip'] : null,
        );
        $site->secret = $secret ?? '';
        if ($hasSymfony) {
            $site->customer = static fn (array $fields): ?string => Tokens::customer($fields, $firewall);
        }
        if ($impersonator !== null) {
            $site->impersonatorKey = SessionKeys::impersonator($impersonator, $user);
        }
        if ($label !== null) {
            $site->label = static fn (array $fields): mixed => \is_string($label)
                ? $fields[$label] ?? Tokens::attribute($fields, $firewall, $label)
                : $label(Bags::join($fields));
        }
        return $site;
    }

    private static function oldKeys(Takeover $takeOver, Connection $connection, string $namespace): OldKeys
    {
        $decode = static function (string $text): ?array {
            $data = Format::decode($text);
            return $data ? Bags::split($data) : $data;
        };
        $old = $takeOver->redis ? Connection::to($takeOver->redis) : $connection;
        return new OldKeys($takeOver, $old, $decode, $connection, $namespace, error_log(...));
    }
}
