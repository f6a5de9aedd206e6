<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Device;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Contracts\Auth\UserProvider;
use Illuminate\Support\Str;

/**
 * @internal Invalidates "remember me" cookies that have no secret, by replacing the user's remember token.
 *
 * The new token keeps the first half of the old one. So the store can still accept the cookie of a device that has
 * not ended, but none from before the application or Laravel replaced the whole token.
 *
 * If the server refuses a revoked cookie, only the token's end changes, to a *cutoff*: that cookie's time of issue.
 * Cookies that tell a later time stay valid, because they may come from a login after the revocation.
 */
final class RememberMe
{
    private const TOKEN_CHARS = 60;
    private const KEPT_CHARS = 30;
    private const CUTOFF_CHARS = 13;

    public function __construct(public readonly string $guard)
    {
    }

    /** Whether `$token` equals `$old`, or forget() has made it from that. */
    public static function descends(#[\SensitiveParameter] string $token, #[\SensitiveParameter] string $old): bool
    {
        $kept = substr($old, 0, self::KEPT_CHARS);
        return $kept !== '' && hash_equals(substr($token, 0, strlen($kept)), $kept);
    }

    /** Returns the user if any of their devices may have a "remember me" cookie. */
    public function find(string $id): ?Authenticatable
    {
        $guard = config("auth.guards.$this->guard.driver") === 'session' ? auth()->guard($this->guard) : null;
        $user = $this->users()?->retrieveById($id);
        if (!$user?->getRememberToken()) {
            return null;
        }
        if ((string) $guard?->getUser()?->getAuthIdentifier() !== $id) {
            return $user;
        }
        // Return the guard's own user object, so that it has the new token in case the request logs it in again.
        $guard->getUser()->setRememberToken($user->getRememberToken());
        return $guard->getUser();
    }

    /** Returns the cookie with its user's present token, unless more than this class has changed that token. */
    public function updated(Recaller $cookie): ?Recaller
    {
        $token = (string) $this->users()?->retrieveById($cookie->user)?->getRememberToken();
        return self::descends($token, $cookie->token) ? $cookie->withToken($token) : null;
    }

    /** Returns a dated cookie with its user's present token, if that differs only by a cutoff before its date. */
    public function pastCutoff(Recaller $cookie): ?Recaller
    {
        if ($cookie->issued === null) {
            return null;
        }
        $token = (string) $this->users()?->retrieveById($cookie->user)?->getRememberToken();
        $cutoff = self::cutoffOf($token);
        $isSame = hash_equals(substr($token, 0, -self::CUTOFF_CHARS), substr($cookie->token, 0, -self::CUTOFF_CHARS));
        return $isSame && $cutoff !== null && $cookie->issued > $cutoff ? $cookie->withToken($token) : null;
    }

    /** Invalidates a revoked cookie that has no secret, and all such cookies that do not tell a later time of issue. */
    public function forgetUpTo(Authenticatable $user, Recaller $cookie): void
    {
        $old = (string) $user->getRememberToken();
        if (strlen($old) !== self::TOKEN_CHARS) {
            $this->forget($user, [], kept: null);
            return;
        }
        $cutoff = max((int) $cookie->issued, (int) self::cutoffOf($old) + 1);
        $token = substr($old, 0, -self::CUTOFF_CHARS) . str_pad("$cutoff", self::CUTOFF_CHARS, '0', STR_PAD_LEFT);
        $user->setRememberToken($token);
        $this->users()->updateRememberToken($user, $token);
    }

    public function hasOtherGuards(): bool
    {
        return count(array_keys(array_column(config('auth.guards', []), 'driver'), 'session')) > 1;
    }

    /**
     * Records other guards' users in the metadata, because device listings do not include session data.
     *
     * @param array<mixed> $attributes
     * @return array<string, string>
     */
    public function meta(array $attributes): array
    {
        $users = [];
        foreach ($attributes as $key => $id) {
            if (preg_match('/^login_(.+)_[0-9a-f]{40}$/D', "$key", $guard) && $guard[1] !== $this->guard) {
                $users[$guard[1]] = $id;
            }
        }
        return $users ? ['guards' => (string) json_encode($users)] : [];
    }

    /**
     * Replaces the remember tokens of the user, and of other guards' users on the given devices.
     *
     * @param array<Device> $devices
     * @param CookieLinks|null $kept the request's own cookies, if they must stay valid
     */
    public function forget(?Authenticatable $user, array $devices, ?CookieLinks $kept): void
    {
        $this->forgetOtherGuards($user, $devices, $kept);
        $old = $user?->getRememberToken();
        if (!$old) {
            return;
        }
        $token = substr(substr($old, 0, self::KEPT_CHARS) . Str::random(self::TOKEN_CHARS), 0, self::TOKEN_CHARS);
        $user->setRememberToken($token);
        $this->users()->updateRememberToken($user, $token);
        if ($kept === null) {
            return;
        }
        foreach (Recaller::queued() + Recaller::received() as $cookie) {
            if ($cookie?->user === "{$user->getAuthIdentifier()}" && self::descends($token, $cookie->token)) {
                $kept->devices->sendAgain($cookie->withToken($token));
            }
        }
    }

    /** Deletes this device's "remember me" cookies for all guards. */
    public function forgetThisDevice(): void
    {
        foreach (array_keys(Recaller::queued() + Recaller::received()) as $name) {
            Recaller::delete($name);
        }
    }

    /** Whether the request has a "remember me" cookie without a secret. */
    public function hasUnlinked(): bool
    {
        return in_array(null, array_column(Recaller::received(), 'secret'), true);
    }

    /**
     * Takes the cookies without a secret off the queue, so that none is sent unless CookieLinks has seen it.
     *
     * @return array<string, Recaller> by name
     */
    public function takeQueued(): array
    {
        $hasQueued = app()->resolved('cookie') && cookie()->getQueuedCookies();
        if (!$hasQueued) {
            return [];
        }
        $isUnlinked = static fn (?Recaller $cookie): bool => $cookie !== null && $cookie->secret === null;
        $cookies = array_filter(Recaller::queued(), $isUnlinked);
        foreach (array_keys($cookies) as $name) {
            cookie()->unqueue($name);
        }
        return $cookies;
    }

    /** @param array<Device> $devices */
    private function forgetOtherGuards(?Authenticatable $user, array $devices, ?CookieLinks $kept): void
    {
        foreach (array_unique(array_column(array_column($devices, 'meta'), 'guards')) as $guards) {
            foreach ((array) json_decode($guards, true) as $guard => $id) {
                $other = new self("$guard");
                // The same user under a guard with the same provider has the same remember token.
                $sharesToken = $other->provider() === $this->provider() && "$id" === "{$user?->getAuthIdentifier()}";
                if (!$sharesToken) {
                    $other->forget($other->find("$id"), [], $kept);
                }
            }
        }
    }

    private static function cutoffOf(#[\SensitiveParameter] string $token): ?int
    {
        $end = substr($token, -self::CUTOFF_CHARS);
        return strlen($token) === self::TOKEN_CHARS && preg_match('/^\d+$/D', $end) ? (int) $end : null;
    }

    private function users(): ?UserProvider
    {
        return auth()->createUserProvider($this->provider());
    }

    private function provider(): ?string
    {
        return config("auth.guards.$this->guard.provider");
    }
}
