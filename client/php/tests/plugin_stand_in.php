<?php

declare(strict_types=1);

// Stands in for lab404/laravel-impersonate 1.7, which Debian lacks. It makes the same calls of the session and guards.

use Illuminate\Auth\Events\{Login, Logout};
use Illuminate\Support\Facades\{Auth, Event};

config(['laravel-impersonate' => config('laravel-impersonate', []) + [
    'session_key' => 'impersonated_by',
    'session_guard' => 'impersonator_guard',
    'session_guard_using' => 'impersonator_guard_using',
]]);
$app->instance('impersonate', $plugin = new class {
    public function take(object $employee, object $customer, ?string $guard = null): bool
    {
        foreach (preg_grep('/^remember_web/', request()->cookies->keys()) as $name) {
            session(['remember_web' => [$name, request()->cookies->get($name)]]);
        }
        session(array_combine($this->keys(), [$employee->getAuthIdentifier(), $this->activeGuard(), $guard]));
        return $this->change($guard, $customer->getAuthIdentifier());
    }

    public function leave(): bool
    {
        [$key, $guardKey] = $this->keys();
        if (!$this->change(session($guardKey), session($key))) {
            return false;
        }
        session()->has('remember_web') && cookie()->queue(...session('remember_web'));
        $this->clear();
        return true;
    }

    public function clear(): void
    {
        session()->forget($this->keys());
    }

    /** Logs out and in without the guards' events, and swallows errors. */
    private function change(?string $guard, string $id): bool
    {
        $logOut = function (): void {
            $this->clearUserDataFromStorage();
            [$this->user, $this->loggedOut] = [null, true];
        };
        $logIn = function () use ($id): void {
            $this->updateSession($id);
            $this->setUser($this->provider->retrieveById($id));
        };
        try {
            $logOut->call(Auth::guard($this->activeGuard()));
            $logIn->call(Auth::guard($guard));
            return true;
        } catch (Exception) {
            return false;
        }
    }

    private function activeGuard(): ?string
    {
        return collect(config('auth.guards'))->keys()->first(static fn (string $name) => Auth::guard($name)->check());
    }

    /** @return list<string> */
    private function keys(): array
    {
        $key = static fn (string $name): string => config("laravel-impersonate.session_$name");
        return array_map($key, ['key', 'guard', 'guard_using']);
    }
});
Event::listen([Login::class, Logout::class], $plugin->clear(...));
