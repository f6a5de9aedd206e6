<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Symfony\Component\Config\Loader\DelegatingLoader;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\Routing\RouteCollection;

/**
 * Decorates `routing.loader`, and turns a route's option `_passive` into its default. The router's cache keeps no
 * options, so a request could not see the mark otherwise. This runs only when Symfony builds that cache.
 */
final class PassiveRoutes extends DelegatingLoader
{
    public function __construct(private readonly LoaderInterface $loader)
    {
        parent::__construct($loader->getResolver());
    }

    public function load(mixed $resource, ?string $type = null): RouteCollection
    {
        $routes = $this->loader->load($resource, $type);
        $key = SecurityListener::PASSIVE;
        foreach ($routes as $name => $route) {
            if (!$route->hasOption($key)) {
                continue;
            }
            $isMarked = SecurityListener::isMarked($route->getOptions());
            if ($route->hasDefault($key) && SecurityListener::isMarked($route->getDefaults()) !== $isMarked) {
                // Either may come from the class or the import, so neither is known to be the more specific one.
                throw new \LogicException("The route \"$name\" has different values for $key. Set it only in defaults");
            }
            $route->setDefault($key, $route->getOption($key));
        }
        return $routes;
    }
}
