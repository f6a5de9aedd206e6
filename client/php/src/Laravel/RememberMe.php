<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Device;
use Illuminate\Auth\SessionGuard;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Contracts\Auth\UserProvider;
use Illuminate\Support\Str;

/** @internal Prevents a "remember me" cookie from logging a device back in after its session was revoked. */
final class RememberMe
{
    public function __construct(private readonly string $guard)
    {
    }

    /** Returns the user if any of their devices may have a "remember me" cookie. */
    public function find(string $id): ?Authenticatable
    {
        $guard = config("auth.guards.$this->guard.driver") === 'session' ? auth()->guard($this->guard) : null;
        $user = $this->users()?->retrieveById($id);
        if (!$user?->getRememberToken()) {
            return null;
        }
        // Update the guard's own user object with the remember token too, in case the request logs it in again.
        return (string) $guard?->getUser()?->getAuthIdentifier() === $id ? $guard->getUser() : $user;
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
     * Invalidates the "remember me" cookies of the user, and of other guards' users on the given devices.
     *
     * @param array<Device> $devices
     */
    public function forget(?Authenticatable $user, array $devices, bool $keepThisDevice): void
    {
        foreach (array_unique(array_column(array_column($devices, 'meta'), 'guards')) as $guards) {
            foreach ((array) json_decode($guards, true) as $guard => $id) {
                $other = new self("$guard");
                // Skip the same user under a guard with the same provider, because both share one remember token.
                if ($other->provider() !== $this->provider() || "$id" !== "{$user?->getAuthIdentifier()}") {
                    $other->forget($other->find("$id"), [], $keepThisDevice);
                }
            }
        }
        if ($old = $user?->getRememberToken()) {
            $user->setRememberToken($token = Str::random(60));
            $this->users()->updateRememberToken($user, $token);
            $keepThisDevice && $this->keepThisDevice($user, $old);
        }
    }

    /**
     * Cancels a blocked user's "remember me" login and invalidates their cookies, because an exception would break
     * every page that checks the user. Returns whether a login was cancelled.
     *
     * @param array<string, mixed> $logins the refused users, by the key of their guard
     */
    public function cancelLogin(array $logins): bool
    {
        foreach ($logins as $key => $id) {
            $name = preg_replace('/^login_(.+)_[0-9a-f]{40}$/D', '$1', $key);
            $guard = config("auth.guards.$name") ? auth()->guard($name) : null;
            $user = $guard instanceof SessionGuard && $guard->viaRemember() ? $guard->getUser() : null;
            if ($user && "{$user->getAuthIdentifier()}" === "$id") {
                // Reset the guard directly: forgetUser() is missing in Laravel 8, and would leave viaRemember() true.
                (fn () => [$this->user, $this->viaRemember] = [null, false])->call($guard);
                (new self($name))->forget($user, [], keepThisDevice: false);
                $this->forgetThisDevice();
                return true;
            }
        }
        return false;
    }

    /** Gives this device the new remember token, if it had the old one. */
    private function keepThisDevice(Authenticatable $user, string $old): void
    {
        foreach ($this->names() as $name) {
            $queued = cookie()->queued($name);
            $value = $queued ? $queued->getValue() : request()->cookies->all()[$name];
            $start = $user->getAuthIdentifier() . "|$old|";
            if (is_string($value) && str_starts_with($value, $start)) {
                $value = $user->getAuthIdentifier() . "|{$user->getRememberToken()}|" . substr($value, strlen($start));
                $minutes = config("auth.guards.$this->guard.remember");
                cookie()->queue($queued?->withValue($value)
                    ?? ($minutes ? cookie($name, $value, $minutes) : cookie()->forever($name, $value)));
            }
        }
    }

    /** Deletes this device's "remember me" cookies for all guards. */
    public function forgetThisDevice(): void
    {
        foreach ($this->names() as $name) {
            request()->cookies->remove($name);
            cookie()->queue(cookie()->forget($name));
        }
    }

    /** @return array<string> the names of the "remember me" cookies in the request and the response */
    public function names(): array
    {
        $queued = array_map(static fn ($cookie): string => $cookie->getName(), cookie()->getQueuedCookies());
        return preg_grep('/^remember_.+_[0-9a-f]{40}$/D', array_unique([...request()->cookies->keys(), ...$queued]));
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
