<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Users;
use Illuminate\Auth\EloquentUserProvider;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Contracts\Auth\UserProvider;
use Illuminate\Database\Connection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Routing\MiddlewareNameResolver;
use Illuminate\Routing\Route;
use Illuminate\Session\Middleware\AuthenticateSession;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;

/**
 * @internal Ends a user's devices when Laravel announces that her logins are over.
 *
 * That happens after the database's commit. A failure is only logged, because the application's change has succeeded.
 */
final class EndedLogins
{
    /** @param string $guard the guard whose user owns the session */
    public function __construct(private readonly string $guard)
    {
    }

    /** Follows `Auth::logoutOtherDevices()`, which has no effect in an application without AuthenticateSession. */
    public function afterOtherDeviceLogout(string $guard, Authenticatable $user): void
    {
        if ($guard !== $this->guard) {
            return;
        }
        $routes = app('router')->getRoutes()->getRoutes();
        if ($this->checksPasswordHashes(array_map(static fn (Route $route) => $route->middleware(), $routes))) {
            $this->afterCommit($user, fn () => $this->endOthers($user, Users::OTHERS_ENDED));
            return;
        }
        app('log')->warning('Cloakroom: logoutOtherDevices() has ended no session, because no route checks this guard'
            . ' with AuthenticateSession. Add that middleware, or call session()->endOtherDevices().');
    }

    /** Laravel rejects the logins from before a reset only where AuthenticateSession runs. */
    public function afterPasswordReset(Authenticatable $user): void
    {
        if (!$this->checksPasswordHashes([])) {
            return;
        }
        $this->afterCommit($user, function () use ($user): void {
            // Another guard's user may have the same id, but not the same hash.
            $hash = $this->provider()?->retrieveById($user->getAuthIdentifier())?->getAuthPassword();
            if ($hash && $hash === $user->getAuthPassword()) {
                $this->endOthers($user, Users::PASSWORD_CHANGED);
            }
        });
    }

    /** The guard's provider decides whether the user is gone, because it may admit one who is only soft-deleted. */
    public function afterDelete(Model&Authenticatable $user): void
    {
        $this->afterCommit($user, function () use ($user): void {
            $id = $user->getAuthIdentifier();
            $isOwners = $id !== null && $this->usesGuardsIds() && $user->getTable() === $this->table();
            if (!$isOwners || $this->provider()->retrieveById($id) !== null) {
                return;
            }
            try {
                $this->store()->endAllDevices("$id", Users::USER_DELETED);
            } finally {
                self::replaceRememberToken($user);
            }
        });
    }

    /** Ends the user's devices, except for the request's own. */
    private function endOthers(Authenticatable $user, string $reason): void
    {
        $id = "{$user->getAuthIdentifier()}";
        $store = $this->store();
        if ($store->requestState() !== null && (string) Guards::userOf($this->guard, $store->all()) === $id) {
            $store->endOtherDevices($reason);
        } elseif ($this->usesGuardsIds()) {
            $store->endAllDevices($id, $reason);
        }
    }

    /** Keeps restore() from reviving a soft-deleted user's cookies that have no secret. This fires no event. */
    private static function replaceRememberToken(Model&Authenticatable $user): void
    {
        $column = $user->getRememberTokenName();
        if ($user->exists && !empty($user->getAttributes()[$column])) {
            $user->setRememberToken(Str::random(60));
            $user->syncOriginalAttribute($column);
            $row = $user->newModelQuery()->whereKey($user->getKey())->toBase();
            $row->update([$column => $user->getAttributes()[$column]]);
        }
    }

    private function afterCommit(Authenticatable $user, \Closure $end): void
    {
        $attempt = static function () use ($end): void {
            try {
                $end();
            } catch (\Throwable $e) {
                app('log')->warning("Cloakroom: a user's sessions were not ended: {$e->getMessage()}");
            }
        };
        self::awaitCommit($user instanceof Model ? $user->getConnection() : null, $attempt);
    }

    /** Laravel gives a callback to the latest transaction, which may be another connection's. So this looks again. */
    private static function awaitCommit(?Connection $database, \Closure $then): void
    {
        if (!$database?->transactionLevel()) {
            $then();
            return;
        }
        // Laravel runs the callback at once in the transaction that wraps a test.
        $hasWaited = false;
        $database->afterCommit(static function () use ($database, $then, &$hasWaited): void {
            self::awaitCommit($hasWaited ? $database : null, $then);
        });
        $hasWaited = true;
    }

    /**
     * Whether the group `web`, the current route or `$more` has AuthenticateSession, which checks the default guard.
     *
     * @param array<mixed> $more lists of middleware
     */
    private function checksPasswordHashes(array $more): bool
    {
        $router = app('router');
        [$aliases, $groups] = [$router->getMiddleware(), $router->getMiddlewareGroups()];
        $resolve = static fn (mixed $name): mixed => MiddlewareNameResolver::resolve($name, $aliases, $groups);
        $names = Arr::flatten(['web', $router->current()?->gatherMiddleware() ?? [], $more]);
        $middleware = Arr::flatten(array_map($resolve, $names));
        $isCheck = static fn (mixed $name): bool => is_a($name, AuthenticateSession::class, allow_string: true);
        return config('auth.defaults.guard') === $this->guard && array_filter($middleware, $isCheck);
    }

    /** With the option `user`, the server may know a user under another id than the guard does. */
    private function usesGuardsIds(): bool
    {
        return config('session.cloakroom.user') === null;
    }

    /** Returns the table of the guard's users, if its provider tells that. */
    private function table(): ?string
    {
        $provider = $this->provider();
        if ($provider === null || $provider instanceof EloquentUserProvider) {
            return $provider?->createModel()->getTable();
        }
        $config = config('auth.providers.' . config("auth.guards.$this->guard.provider"));
        $model = $config['model'] ?? null;
        return is_subclass_of($model, Model::class) ? (new $model())->getTable() : $config['table'] ?? null;
    }

    private function provider(): ?UserProvider
    {
        // The application may have given the guard another provider, or changed that one's query.
        return Recaller::guardNamed($this->guard)?->getProvider();
    }

    private function store(): Store
    {
        return app('session')->driver('cloakroom');
    }
}
