<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Changes;
use Illuminate\Http\Request;
use Illuminate\Routing\MiddlewareNameResolver;
use Illuminate\Support\Arr;
use Symfony\Component\HttpKernel\Exception\HttpException;

/** The middleware that marks a route as passive. Its place in the route's list does not matter. */
final class Passive
{
    /** A route default, or a request attribute that global middleware sets to mark only some requests of a route. */
    public const ATTRIBUTE = '_passive';

    public function handle(Request $request, \Closure $next): mixed
    {
        $request->attributes->set(self::ATTRIBUTE, true);
        return $next($request);
    }

    /** @internal Whether the request is passive. The session is usually read before this middleware runs. */
    public static function marks(Request $request): bool
    {
        if ($request->attributes->has(self::ATTRIBUTE)) {
            return (bool) $request->attributes->get(self::ATTRIBUTE);
        }
        $router = app('router');
        try {
            // Global middleware starts the session before the route is known.
            $route = $request->route() ?? $router->getRoutes()->match($request);
        } catch (HttpException) {
            return false;
        }
        if ($route->defaults[self::ATTRIBUTE] ?? false) {
            return true;
        }
        // Gathering creates the controller, whose constructor may need the session that global middleware starts.
        $names = $request->route() === null ? $route->middleware() : $route->gatherMiddleware();
        [$aliases, $groups] = [$router->getMiddleware(), $router->getMiddlewareGroups()];
        if (!in_array(self::class, array_merge($names, $aliases, ...array_values($groups)), true)) {
            return false;
        }
        $resolve = static fn (mixed $name): mixed => MiddlewareNameResolver::resolve($name, $aliases, $groups);
        $isIn = static fn (array $list): bool => in_array(self::class, Arr::flatten(array_map($resolve, $list)), true);
        return $isIn($names) && !$isIn($route->excludedMiddleware());
    }

    /**
     * @internal Whether the application has changed the session. Laravel's own bookkeeping does not count.
     *
     * @param array<mixed> $attributes
     */
    public static function hasChanges(RequestState $state, array $attributes): bool
    {
        return $state->session->newLifetime !== null || self::changedKeys($state, $attributes);
    }

    /**
     * @internal Names the keys that make a passive request count as activity, unless it logs in or out.
     *
     * @param array<mixed> $attributes
     */
    public static function warn(RequestState $state, array $attributes): void
    {
        $session = $state->session;
        $keys = self::changedKeys($state, $attributes);
        if (!preg_grep(Guards::KEY, $keys) && $session->userOf($attributes) === $session->user) {
            $session->site->warnings()->passiveChange($keys);
        }
    }

    /**
     * @param array<mixed> $attributes
     * @return list<string|int>
     */
    private static function changedKeys(RequestState $state, array $attributes): array
    {
        $session = $state->session;
        $stored = $session->data();
        $always = array_fill_keys(array_diff(Store::HOUSEKEEPING, ['_token']), true);
        // Laravel adds a CSRF token, and AuthenticateSession a password hash, to a session that has none.
        $added = array_flip(preg_grep('/^_token$|^password_hash_/', array_keys(array_diff_key($attributes, $stored))));
        $own = static function (array $data) use ($session, $always, $added): array {
            if (is_array($data['url'] ?? null)) {
                // This is the page to which a login returns.
                $data['url'] = array_diff_key($data['url'], ['intended' => 0]) ?: null;
            }
            return $session->site->codec->encode(array_diff_key($data + ['url' => null], $always, $added));
        };
        return array_keys(Changes::between($own($stored), $own($attributes)));
    }
}
