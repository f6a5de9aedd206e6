<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Symfony\Component\HttpKernel\Event\RequestEvent;
use Symfony\Component\Security\Core\Authentication\Token\SwitchUserToken;

/** @internal Reads the security tokens that Symfony's firewalls keep in the session. */
final class Tokens
{
    /** The name of the request attribute in which a stateful firewall names the session key of its token. */
    public const KEY = '_security_firewall_run';
    private const PREFIX = Bags::ATTRIBUTES . '/_security_';
    /** How many stack frames to search for the firewall's listener, which is usually about 20 frames up. */
    private const SEARCHED_FRAMES = 64;

    /** @var array{string, array{string, ?string}}|null The last token that parse() has read, and its result. */
    private static ?array $parsed = null;

    /**
     * Returns the user of `$firewall`. The default is `main`, or else the alphabetically first firewall with a user.
     *
     * @param array<mixed> $fields
     */
    public static function user(array $fields, ?string $firewall): ?string
    {
        $token = self::ofOwner($fields, $firewall);
        return $token === null ? null : explode(' ', self::login($token), 2)[1];
    }

    /**
     * Returns whom the user of `$firewall` impersonates, if anybody.
     *
     * @param array<mixed> $fields
     */
    public static function customer(array $fields, ?string $firewall): ?string
    {
        $token = self::ofOwner($fields, $firewall);
        return $token === null ? null : self::parse($token)[1];
    }

    /**
     * Returns a getter's result or a public property of the user of `$firewall`.
     *
     * @param array<mixed> $fields
     */
    public static function attribute(array $fields, ?string $firewall, string $name): mixed
    {
        $token = self::ofOwner($fields, $firewall);
        if ($token === null) {
            return null;
        }
        $user = unserialize($token)->getUser();
        return match (true) {
            method_exists($user, "get$name") => $user->{"get$name"}(),
            property_exists($user, $name) => $user->$name,
            default => throw new \UnexpectedValueException(get_debug_type($user) . " has no attribute \"$name\""),
        };
    }

    /**
     * Returns each firewall's login. Includes the token's class, which changes after a password check or second factor.
     *
     * @param array<mixed> $fields
     * @return array<string, string> "<class> <user>" for each field with a token, or '' if it is unreadable
     */
    public static function logins(array $fields): array
    {
        $logins = [];
        foreach ($fields as $key => $value) {
            if (is_string($value) && str_starts_with("$key", self::PREFIX)) {
                $logins[$key] = self::login($value);
            }
        }
        return $logins;
    }

    /**
     * Returns the logins that the session did not have before.
     *
     * @param array<mixed> $fields
     * @param array<mixed> $before
     * @return array<string, string> see logins()
     */
    public static function newLogins(array $fields, array $before): array
    {
        $logins = self::logins($fields);
        return $logins ? array_filter(array_diff_assoc($logins, self::logins($before))) : [];
    }

    /**
     * Whether a firewall's user has another password than in the token that the request has read.
     *
     * @param string $key the session key of the firewall's token
     * @param array<mixed> $before the session's fields
     */
    public static function hasNewPassword(string $key, mixed $token, array $before): bool
    {
        $oldToken = $before[Bags::ATTRIBUTES . "/$key"] ?? null;
        if ($oldToken === $token || !is_string($oldToken) || !is_string($token)) {
            return false;
        }
        $old = self::password($oldToken);
        $new = self::password($token);
        return $old !== null && $new !== null && $old !== $new && self::login($oldToken) === self::login($token);
    }

    /** Stops the firewall from deleting its token during the error response, after the session failed to load. */
    public static function keepAfterFailedRead(): void
    {
        foreach (debug_backtrace(0, self::SEARCHED_FRAMES) as $frame) {
            $event = $frame['args'][0] ?? null;
            if ($event instanceof RequestEvent) {
                $event->getRequest()->attributes->remove(self::KEY);
            }
        }
    }

    /** Returns null for an impersonation, and for a user who has no password or does not serialize it. */
    private static function password(string $serialized): ?string
    {
        try {
            $token = @unserialize($serialized);
            return $token instanceof SwitchUserToken ? null : $token->getUser()->getPassword();
        } catch (\Throwable) {
            return null;
        }
    }

    /**
     * Returns the serialized token of the firewall whose user owns the session.
     *
     * @param array<mixed> $fields
     */
    private static function ofOwner(array $fields, ?string $firewall): ?string
    {
        $token = $fields[self::PREFIX . ($firewall ?? 'main')] ?? null;
        if (is_string($token) && self::login($token) !== '') {
            return $token;
        }
        $logins = $firewall === null ? array_filter(self::logins($fields)) : [];
        ksort($logins);
        return $logins ? $fields[key($logins)] : null;
    }

    private static function login(string $serialized): string
    {
        return self::parse($serialized)[0];
    }

    /** @return array{string, ?string} the login as in logins(), and the impersonated user */
    private static function parse(string $serialized): array
    {
        if ((self::$parsed[0] ?? null) === $serialized) {
            return self::$parsed[1];
        }
        try {
            $token = @unserialize($serialized);
            $customer = $token instanceof SwitchUserToken ? $token->getUserIdentifier() : null;
            // An impersonated session belongs to the impersonator.
            while ($token instanceof SwitchUserToken) {
                $token = $token->getOriginalToken();
            }
            self::$parsed = [$serialized, [$token::class . ' ' . $token->getUserIdentifier(), $customer]];
            return self::$parsed[1];
        } catch (\Throwable) {
            return ['', null];
        }
    }
}
