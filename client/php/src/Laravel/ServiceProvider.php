<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\RequestStart;
use Illuminate\Auth\Events\Attempting;
use Illuminate\Auth\Events\Authenticated;
use Illuminate\Auth\Events\CurrentDeviceLogout;
use Illuminate\Auth\Events\Login;
use Illuminate\Auth\Events\Logout;
use Illuminate\Auth\Events\OtherDeviceLogout;
use Illuminate\Auth\Events\PasswordReset;
use Illuminate\Auth\Events\Validated;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Contracts\Container\Container;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Routing\Events\RouteMatched;
use Illuminate\Session\Middleware\StartSession as LaravelStartSession;

/** Adds the session driver `cloakroom`. The other drivers work as before. */
final class ServiceProvider extends \Illuminate\Support\ServiceProvider
{
    /** When the guard that owns the session last began an attempt, as returned by hrtime(). */
    private int|float $attemptBegan = 0;

    public function register(): void
    {
        // Read the default guard at registration, because a request can change it later.
        $config = $this->app['config'];
        $guard = $config['session.cloakroom.guard'] ?? $config['auth.defaults.guard'] ?? 'web';
        $this->app->extend('session', static fn ($old, Container $app) => new SessionManager($app, $guard));
        $this->app->extend(
            LaravelStartSession::class,
            // Replace only Laravel's default middleware, not one that the application has bound.
            static fn (object $old, Container $app) => $old::class === LaravelStartSession::class
                ? new StartSession($app['session'], static fn () => $app['cache'])
                : $old,
        );
        $store = static fn (): ?Store => app('session')->getDrivers()['cloakroom'] ?? null;
        $events = $this->app['events'];
        $events->listen(RouteMatched::class, static fn () => $store()?->requestState());
        $events->listen(
            RouteMatched::class,
            static fn (RouteMatched $event) => PreviousKeys::checkCookie($event->request),
        );
        $events->listen(
            RequestHandled::class,
            static fn (RequestHandled $event) => $store()?->afterResponse($event->request, $event->response),
        );
        $events->listen(
            Login::class,
            static function (Login $event) use ($store, $guard): ?bool {
                if (!$event->user) {
                    // A guard fires Login even if the store has cancelled it. False stops the remaining listeners.
                    return false;
                }
                $store()?->afterLogin($event, isOwner: $event->guard === $guard);
                return null;
            },
        );
        $events->listen(
            Authenticated::class,
            static function (Authenticated $event) use ($store): void {
                $store()?->requestState()?->watchPassword($event->guard, $event->user);
            },
        );
        $events->listen(
            Validated::class,
            static function (Validated $event) use ($store): void {
                $state = $store()?->requestState();
                if ($state !== null) {
                    $state->checkedPasswords[$event->guard] = "{$event->user->getAuthIdentifier()}";
                }
            },
        );
        $events->listen(
            [Logout::class, CurrentDeviceLogout::class],
            static function (Logout|CurrentDeviceLogout $event) use ($store): void {
                $store()?->requestState()?->afterLogout($event->guard);
            },
        );
        $events->listen(
            [Attempting::class, Validated::class, PasswordReset::class],
            fn (object $event) => $this->followPasswordCheck($event, $guard),
        );
        $this->followEndedLogins($guard);
    }

    private function followEndedLogins(string $guard): void
    {
        $ended = static fn () => config('session.driver') === 'cloakroom' ? new EndedLogins($guard) : null;
        $events = $this->app['events'];
        $events->listen(OtherDeviceLogout::class, static function (OtherDeviceLogout $event) use ($ended): void {
            $ended()?->afterOtherDeviceLogout($event->guard, $event->user);
        });
        $events->listen(PasswordReset::class, static function (PasswordReset $event) use ($ended): void {
            if ($event->user instanceof Authenticatable) {
                $ended()?->afterPasswordReset($event->user);
            }
        });
        $events->listen('eloquent.deleted: *', static function (string $event, array $payload) use ($ended): void {
            $model = $payload[0] ?? null;
            if ($model instanceof Model && $model instanceof Authenticatable) {
                $ended()?->afterDelete($model);
            }
        });
    }

    /**
     * Counts a login's age from when the password was reset, or from just before the guard read its hash. An attempt
     * counts only once it has succeeded, because an earlier check in the request may still lead to a login.
     */
    private function followPasswordCheck(object $event, string $guard): void
    {
        if ($event instanceof PasswordReset) {
            RequestStart::beginLogin(hrtime(true));
            return;
        }
        if ($event->guard !== $guard) {
            return;
        }
        if ($event instanceof Attempting) {
            $this->attemptBegan = hrtime(true);
        } else {
            RequestStart::beginLogin($this->attemptBegan);
        }
    }
}
