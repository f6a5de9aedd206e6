<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Contracts\Auth\UserProvider;
use Illuminate\Support\Str;

/** @internal Keeps the cookie of `Auth::login($user, remember: true)` from logging an ended device in again. */
final class RememberMe
{
    public function __construct(private readonly string $guard)
    {
    }

    /** Returns the user if any device may have such a cookie. */
    public function find(string $id): ?Authenticatable
    {
        $guard = config("auth.guards.$this->guard.driver") === 'session' ? auth()->guard($this->guard) : null;
        $user = $this->users()?->retrieveById($id);
        if (!$user?->getRememberToken()) {
            return null;
        }
        // The guard's own object must get a new token too, in case the request logs it in again.
        return (string) $guard?->getUser()?->getAuthIdentifier() === $id ? $guard->getUser() : $user;
    }

    /** Invalidates the cookies of all devices, which share one token. Returns the old token. */
    public function replaceToken(Authenticatable $user): string
    {
        $old = (string) $user->getRememberToken();
        $user->setRememberToken($token = Str::random(60));
        $this->users()->updateRememberToken($user, $token);
        return $old;
    }

    /** Gives this device the new token, if it had the old one. */
    public function keepThisDevice(Authenticatable $user, string $old): void
    {
        foreach ($this->names() as $name) {
            $queued = cookie()->queued($name);
            $value = $queued ? $queued->getValue() : request()->cookies->all()[$name];
            $start = $user->getAuthIdentifier() . "|$old|";
            if ($old !== '' && is_string($value) && str_starts_with($value, $start)) {
                $value = $user->getAuthIdentifier() . "|{$user->getRememberToken()}|" . substr($value, strlen($start));
                $minutes = config("auth.guards.$this->guard.remember");
                cookie()->queue($queued?->withValue($value)
                    ?? ($minutes ? cookie($name, $value, $minutes) : cookie()->forever($name, $value)));
            }
        }
    }

    /** Deletes this device's cookies of all guards. */
    public function forgetThisDevice(): void
    {
        foreach ($this->names() as $name) {
            request()->cookies->remove($name);
            cookie()->queue(cookie()->forget($name));
        }
    }

    /** @return array<string> the names of such cookies in the request and the response */
    public function names(): array
    {
        $queued = array_map(static fn ($cookie): string => $cookie->getName(), cookie()->getQueuedCookies());
        return preg_grep('/^remember_.+_[0-9a-f]{40}$/D', array_unique([...request()->cookies->keys(), ...$queued]));
    }

    private function users(): ?UserProvider
    {
        return auth()->createUserProvider(config("auth.guards.$this->guard.provider"));
    }
}
