<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Illuminate\Auth\Events\Login;
use Illuminate\Contracts\Container\Container;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Routing\Events\RouteMatched;
use Illuminate\Session\Middleware\StartSession as LaravelStartSession;

/** Adds the session driver `cloakroom`. The other drivers work as before. */
final class ServiceProvider extends \Illuminate\Support\ServiceProvider
{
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
        $this->app['events']->listen(RouteMatched::class, static fn () => $store()?->visit());
        $this->app['events']->listen(
            RequestHandled::class,
            static fn (RequestHandled $event) => $store()?->afterResponse($event->request, $event->response),
        );
        $this->app['events']->listen(
            Login::class,
            // A guard fires Login even if RememberMe cancelled it. Returning false stops the remaining listeners.
            static fn (Login $event) => $event->user
                ? $store()?->afterLogin($event->user, $event->guard === $guard)
                : false,
        );
    }
}
