<?php

declare(strict_types=1);

namespace Shop;

use Cloakroom\SessionHandler;
use Cloakroom\Symfony\SecurityListener;
use Cloakroom\Takeover;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\RedisSessionHandler;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\User\InMemoryUser;

/** Two firewalls serve the same pages: `staff` below /staff, and `main`. */
final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new SecurityBundle()];
    }

    public function getProjectDir(): string
    {
        return getcwd();
    }

    /** A `user` argument whose result differs from Symfony's user identifier. */
    public static function userId(array $data): ?string
    {
        return isset($data['_sf2_attributes']['_security_main']) ? getenv('USER_ID') : null;
    }

    public static function label(array $data): string
    {
        return unserialize($data['_sf2_attributes']['_security_main'])->getUserIdentifier() . '@Example.org';
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $services = $container->services()->defaults()->autowire()->autoconfigure();
        $address = ['127.0.0.1', (int) getenv('STORE_PORT')];
        $services->set(\Redis::class, \Redis::class)
            ->call('connect', [...$address, 4, null, 0, getenv('STORE_TIMEOUT_MS') / 1000]);
        $services->set(Login::class);
        $services->set(Pages::class)->public();
        [$mode, $redis] = [getenv('STORE_MODE'), new Reference(\Redis::class)];
        if ($mode === 'plain' || $mode === 'usual') {
            $services->set($handler = RedisSessionHandler::class)->args([$redis, ['ttl' => 14 * 86400]]);
        } else {
            $takeover = new Definition(Takeover::class, [(int) getenv('SWITCHED_AT'), $mode === 'keep', 'sf_s']);
            $namespace = getenv('OTHER_NAMESPACE') ?: getenv('STORE_NAMESPACE');
            $services->set($handler = SessionHandler::class)->args([$redis, $namespace]);
            $mode === 'cloakroom' || $services->get($handler)->arg('$takeOver', $takeover);
            getenv('RECORD_ADDRESSES') && $services->get($handler)->arg('$recordAddresses', true);
            $user = (new Definition(\Closure::class, [[self::class, 'userId']]))->setFactory('Closure::fromCallable');
            getenv('USER_ID') && $services->get($handler)->arg('$user', $user);
            $label = (new Definition(\Closure::class, [[self::class, 'label']]))->setFactory('Closure::fromCallable');
            getenv('STORE_LABEL') && $services->get($handler)->arg('$label', getenv('LABEL_ATTRIBUTE') ?: $label);
            if (getenv('NO_LISTENER')) {
                $services->get($handler)->arg('$chooseIds', false);
            } else {
                $services->set(SecurityListener::class)->arg('$secret', '%kernel.secret%');
            }
            if (getenv('PREVIOUS_SECRET')) {
                $services->get(SecurityListener::class)->arg('$previousSecrets', [null, getenv('PREVIOUS_SECRET')]);
            }
        }
        $container->extension('framework', [
            'secret' => getenv('KERNEL_SECRET') ?: 'only for tests',
            'trusted_proxies' => '127.0.0.1',
            'error_controller' => Pages::class . '::error',
            'session' => [
                'handler_id' => $handler, 'storage_factory_id' => 'session.storage.factory.native',
                'name' => getenv('SESSION_NAME') ?: 'sid', 'cookie_lifetime' => 14 * 86400,
                'cookie_domain' => getenv('SESSION_DOMAIN') ?: '',
            ],
        ]);
        $rememberMe = ['secret' => 'only for tests', 'domain' => getenv('REMEMBER_DOMAIN') ?: null];
        if (getenv('TOKENS')) {
            $services->set($rememberMe['token_provider'] = RememberMeTokens::class);
        }
        $firewall = ['lazy' => true, 'custom_authenticators' => [Login::class]];
        $container->extension('security', [
            'password_hashers' => [InMemoryUser::class => 'plaintext'],
            'providers' => ['all' => ['id' => Login::class]],
            'firewalls' => [
                'staff' => $firewall + ['pattern' => '^/staff/', 'remember_me' => ['name' => 'STAFF'] + $rememberMe],
                'main' => $firewall + ['switch_user' => true, 'remember_me' => $rememberMe]
                    + ['logout' => ['path' => '/sign-out', 'invalidate_session' => !getenv('TOKENS')]],
            ],
        ] + (self::MAJOR_VERSION < 6 ? ['enable_authenticator_manager' => true] : []));
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('ends', '/{page<ends>}')->controller(Pages::class)->defaults(['_passive' => true]);
        $routes->add('main', '/{page}')->controller(Pages::class);
        $routes->add('staff', '/staff/{page}')->controller(Pages::class);
    }
}
