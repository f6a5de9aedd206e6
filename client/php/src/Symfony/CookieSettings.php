<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Psr\Container\ContainerInterface;
use Symfony\Bundle\SecurityBundle\RememberMe\DecoratedRememberMeHandler;
use Symfony\Bundle\SecurityBundle\RememberMe\FirewallAwareRememberMeHandler;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\Security\Http\RememberMe\AbstractRememberMeHandler;
use Symfony\Component\Security\Http\RememberMe\RememberMeHandlerInterface;

/** @internal The `remember_me` options of all firewalls. A browser does not tell a cookie's attributes. */
final class CookieSettings
{
    /** @var array<string, array<string, mixed>> By firewall. Lacks those whose handler is not based on Symfony's. */
    private array $options = [];

    /** @param ContainerInterface|null $services see SecurityListener::getSubscribedServices() */
    public function __construct(?ContainerInterface $services)
    {
        if (!$services?->has(RememberMeHandlerInterface::class)) {
            return;
        }
        $all = $services->get(RememberMeHandlerInterface::class);
        if (!$all instanceof FirewallAwareRememberMeHandler) {
            return;
        }
        $handlers = self::property(FirewallAwareRememberMeHandler::class, 'locator', $all);
        foreach (array_keys($handlers->getProvidedServices()) as $firewall) {
            $handler = $handlers->get($firewall);
            if ($handler instanceof DecoratedRememberMeHandler) {
                $handler = self::property(DecoratedRememberMeHandler::class, 'handler', $handler);
            }
            if ($handler instanceof AbstractRememberMeHandler) {
                $this->options[$firewall] = self::property(AbstractRememberMeHandler::class, 'options', $handler);
            }
        }
    }

    /** Reads a setting for which Symfony has no getter. */
    public static function property(string $class, string $name, object $object): mixed
    {
        return (new \ReflectionProperty($class, $name))->getValue($object);
    }

    /** @return array<string, string> the names of the cookies, by firewall */
    public function names(): array
    {
        return array_map(static fn (array $options): string => $options['name'], $this->options);
    }

    public function domain(string $name): ?string
    {
        return array_column($this->options, 'domain', 'name')[$name] ?? null;
    }

    /** Returns the cookie as Symfony would set it. Its name must be one of names(). */
    public function cookie(RememberCookie $cookie, Request $request): Cookie
    {
        $options = array_column($this->options, null, 'name')[$cookie->cookieName];
        return new Cookie(
            $cookie->cookieName,
            $cookie->value,
            $cookie->expires(),
            $options['path'],
            $options['domain'],
            $options['secure'] ?? $request->isSecure(),
            $options['httponly'],
            sameSite: $options['samesite'],
        );
    }
}
