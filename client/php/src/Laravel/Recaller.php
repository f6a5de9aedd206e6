<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Illuminate\Auth\Recaller as GuardRecaller;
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
 */
final class Recaller
{
    private const NAME = '/^remember_(.+)_[0-9a-f]{40}$/D';
    private const SECRET = '|cloakroom:';

    public readonly string $guard;
    public readonly string $user;
    public readonly string $token;
    public readonly string $hash;

    /**
     * @param string $value the value without a secret
     * @param Cookie|null $queued the cookie that has the attributes, if the response sets it
     */
    private function __construct(
        public readonly string $name,
        #[\SensitiveParameter] public readonly string $value,
        #[\SensitiveParameter] public readonly ?string $secret,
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

    /** @return array<string, ?self> the response's cookies by name, with null for one that it deletes */
    public static function queued(): array
    {
        $cookies = [];
        foreach (cookie()->getQueuedCookies() as $cookie) {
            $parsed = self::parse($cookie->getName(), $cookie->getValue(), $cookie);
            $isDeletion = !$cookie->getValue() && preg_match(self::NAME, $cookie->getName());
            if ($parsed || $isDeletion) {
                $cookies[$cookie->getName()] = $parsed;
            }
        }
        return $cookies;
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

    public function withToken(#[\SensitiveParameter] string $token): self
    {
        return new self($this->name, "$this->user|$token|$this->hash", $this->secret, $this->queued);
    }

    /** Returns for how many seconds the browser will keep the cookie, or 0 if it does so until it is closed. */
    public function seconds(): int
    {
        return $this->cookie()->getMaxAge();
    }

    public function queue(#[\SensitiveParameter] ?string $secret): void
    {
        cookie()->queue($this->cookie()->withValue($this->text($secret)));
    }

    /** Returns the cookie's value with this secret. */
    public function text(#[\SensitiveParameter] ?string $secret): string
    {
        if ($secret === null) {
            return $this->value;
        }
        if ((new GuardRecaller('user|token|hash|secret'))->valid()) {
            return $this->value . self::SECRET . $secret;
        }
        $escaped = strtr(rawurlencode($this->value), '%', '\\');
        return 'S:' . strlen($this->value) . ":\"$escaped\";||$this->hash" . self::SECRET . $secret;
    }

    private function cookie(): Cookie
    {
        $minutes = config("auth.guards.$this->guard.remember");
        return $this->queued ?? ($minutes ? cookie($this->name, '', $minutes) : cookie()->forever($this->name, ''));
    }

    private static function parse(string $name, #[\SensitiveParameter] mixed $text, ?Cookie $queued): ?self
    {
        if (!is_string($text) || !preg_match(self::NAME, $name)) {
            return null;
        }
        [$value, $secret] = explode(self::SECRET, $text, 2) + [1 => null];
        if (preg_match('/^S:\d+:"([^"]*)";/', $value, $escaped)) {
            $value = rawurldecode(strtr($escaped[1], '\\', '%'));
        }
        return substr_count($value, '|') >= 2 ? new self($name, $value, $secret, $queued) : null;
    }
}
