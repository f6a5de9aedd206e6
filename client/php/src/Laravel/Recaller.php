<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Illuminate\Auth\Recaller as GuardRecaller;
use Illuminate\Auth\SessionGuard;
use Symfony\Component\HttpFoundation\Cookie;

/**
 * @internal A guard's "remember me" cookie. Laravel encrypts and signs its whole value, including the device's secret.
 *
 *     <user>|<remember token>|<password hash>                       without a secret
 *     <user>|<remember token>|<password hash>|cloakroom:<secret>
 *     S:<length>:"<the first form, escaped>";||<password hash>|cloakroom:<secret>
 *
 * The last form is for Laravel 8, whose guard accepts only three segments. It unserializes the value if it can, and
 * ignores what follows. AuthenticateSession does not, and finds the password hash after the second `|`.
 *
 * A linked cookie with a domain may have `|issuer:<issuer>` before `|cloakroom:`. See CookieScope. A cookie that hosts
 * share has no secret, and ends in `|issued:<Unix milliseconds>` instead.
 */
final class Recaller
{
    private const NAME = '/^remember_(.+)_[0-9a-f]{40}$/D';
    private const SECRET = '|cloakroom:';
    private const ISSUER = '|issuer:';
    private const ISSUED = '|issued:';

    public readonly string $guard;
    public readonly string $user;
    public readonly string $token;
    public readonly string $hash;

    /**
     * @param string $value the value without a secret
     * @param int|null $issued when the cookie was issued, in Unix milliseconds, if it tells that
     * @param Cookie|null $queued the cookie that has the attributes, if the response sets it
     */
    private function __construct(
        public readonly string $name,
        #[\SensitiveParameter] public readonly string $value,
        #[\SensitiveParameter] public readonly ?string $secret,
        public readonly string $issuer,
        public readonly ?int $issued,
        private readonly ?Cookie $queued,
    ) {
        $this->guard = preg_replace(self::NAME, '$1', $name);
        [$this->user, $this->token, $this->hash] = explode('|', $value, 3);
    }

    /** @return array<string, self> the request's cookies, by name */
    public static function received(): array
    {
        $cookies = [];
        foreach (request()->cookies->all() as $name => $value) {
            $cookies[$name] = self::parse("$name", $value, queued: null);
        }
        return array_filter($cookies);
    }

    /** Returns the request's cookie with this name. */
    public static function receivedAs(string $name): ?self
    {
        return self::parse($name, request()->cookies->all()[$name] ?? null, queued: null);
    }

    /** @return array<string, ?self> the response's cookies by name, with null for one that it deletes */
    public static function queued(): array
    {
        $cookies = [];
        foreach (cookie()->getQueuedCookies() as $cookie) {
            $parsed = self::parse($cookie->getName(), $cookie->getValue(), $cookie);
            $isDeletion = !$cookie->getValue() && self::isName($cookie->getName());
            if ($parsed || $isDeletion) {
                $cookies[$cookie->getName()] = $parsed;
            }
        }
        return $cookies;
    }

    public static function isName(string $name): bool
    {
        return (bool) preg_match(self::NAME, $name);
    }

    public static function delete(string $name): void
    {
        request()->cookies->remove($name);
        cookie()->queue(cookie()->forget($name));
    }

    /** Returns the session key of the cookie's guard. */
    public function key(): string
    {
        return 'login_' . substr($this->name, strlen('remember_'));
    }

    /**
     * Whether the cookie's guard has its user in the session.
     *
     * @param array<mixed> $attributes
     */
    public function isLoggedIn(array $attributes): bool
    {
        return (string) ($attributes[$this->key()] ?? '') === $this->user;
    }

    /** Returns the present time in the unit of `$issued`. */
    public static function nowMs(): int
    {
        return (int) ceil(microtime(true) * 1000);
    }

    public function withToken(#[\SensitiveParameter] string $token): self
    {
        $value = "$this->user|$token|$this->hash";
        return new self($this->name, $value, $this->secret, $this->issuer, $this->issued, $this->queued);
    }

    /** Whether the cookie's end is known. A browser does not tell it, so a received one has the guard's duration. */
    public function hasEnd(): bool
    {
        return $this->queued !== null;
    }

    /** @param int $end in Unix seconds */
    public function withEnd(int $end): self
    {
        $queued = $this->cookie()->withExpires($end);
        return new self($this->name, $this->value, $this->secret, $this->issuer, $this->issued, $queued);
    }

    public function domain(): ?string
    {
        return ($this->queued ?? cookie($this->name, ''))->getDomain();
    }

    public static function guardNamed(string $name): ?SessionGuard
    {
        $guard = config("auth.guards.$name") ? auth()->guard($name) : null;
        return $guard instanceof SessionGuard ? $guard : null;
    }

    /** Returns for how many seconds the browser will keep the cookie, or 0 if it does so until it is closed. */
    public function seconds(): int
    {
        return $this->cookie()->getMaxAge();
    }

    public function queue(#[\SensitiveParameter] ?string $secret, string $issuer = ''): void
    {
        cookie()->queue($this->cookie()->withValue($this->text($secret, $issuer)));
    }

    /** Queues the cookie with its time of issue, in Unix milliseconds, and no secret. */
    public function queueDated(int $issued): void
    {
        cookie()->queue($this->cookie()->withValue($this->withSuffix(self::ISSUED . $issued)));
    }

    /** Returns the cookie's value with this secret. */
    public function text(#[\SensitiveParameter] ?string $secret, string $issuer): string
    {
        if ($secret === null) {
            return $this->value;
        }
        return $this->withSuffix(($issuer === '' ? '' : self::ISSUER . $issuer) . self::SECRET . $secret);
    }

    private function withSuffix(#[\SensitiveParameter] string $suffix): string
    {
        if ((new GuardRecaller('user|token|hash|secret'))->valid()) {
            return $this->value . $suffix;
        }
        $escaped = strtr(rawurlencode($this->value), '%', '\\');
        return 'S:' . strlen($this->value) . ":\"$escaped\";||$this->hash$suffix";
    }

    private function cookie(): Cookie
    {
        if ($this->queued !== null) {
            return $this->queued;
        }
        // Only the guard knows a duration from setRememberDuration(), and its getter is protected.
        $guard = self::guardNamed($this->guard);
        $hasDuration = $guard !== null && method_exists($guard, 'getRememberDuration');
        if (!$hasDuration) {
            return cookie()->forever($this->name, '');
        }
        return cookie($this->name, '', (fn (): mixed => $this->getRememberDuration())->call($guard));
    }

    private static function parse(string $name, #[\SensitiveParameter] mixed $text, ?Cookie $queued): ?self
    {
        if (!is_string($text) || !self::isName($name)) {
            return null;
        }
        [$value, $secret] = explode(self::SECRET, $text, 2) + [1 => null];
        [$value, $issuer] = explode(self::ISSUER, $value, 2) + [1 => ''];
        [$value, $issued] = explode(self::ISSUED, $value, 2) + [1 => null];
        $issued = $issued === null ? null : (int) $issued;
        if (preg_match('/^S:\d+:"([^"]*)";/', $value, $escaped)) {
            $value = rawurldecode(strtr($escaped[1], '\\', '%'));
        }
        return substr_count($value, '|') >= 2 ? new self($name, $value, $secret, $issuer, $issued, $queued) : null;
    }
}
