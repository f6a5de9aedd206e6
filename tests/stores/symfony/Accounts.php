<?php

declare(strict_types=1);

namespace Shop;

use Cloakroom\SessionHandler;
use Cloakroom\Symfony\SecurityListener;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\RedisSessionHandler;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\User\InMemoryUser;

/** The site of ../walks/README.md, with Symfony's `form_login`, `logout` and `remember_me`. */
final class Accounts extends \Symfony\Component\HttpKernel\Kernel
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

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $previousSecrets = explode(',', getenv('SECRET_KEYS') ?: 'only for tests');
        $secret = array_shift($previousSecrets);
        $services = $container->services()->defaults()->autowire()->autoconfigure();
        $services->set(\Redis::class, \Redis::class)->call('connect', ['127.0.0.1', (int) getenv('STORE_PORT')]);
        $services->set(Users::class);
        $services->set(AccountPages::class)->public()
            ->arg('$form', new Reference('security.authenticator.form_login.main'));
        $redis = new Reference(\Redis::class);
        if (getenv('STORE_MODE') === 'usual') {
            $services->set($handler = RedisSessionHandler::class)->args([$redis, ['ttl' => 1800]]);
        } else {
            $services->set($handler = SessionHandler::class)->args([$redis, getenv('STORE_NAMESPACE')]);
            $listener = $services->set(SecurityListener::class)->arg('$secret', '%kernel.secret%');
            if ($previousSecrets) {
                $listener->arg('$previousSecrets', $previousSecrets);
            }
        }
        $container->extension('framework', [
            'secret' => $secret,
            'csrf_protection' => true,
            'error_controller' => AccountPages::class . '::error',
            'session' => [
                'handler_id' => $handler, 'storage_factory_id' => 'session.storage.factory.native',
                'name' => 'sid', 'cookie_lifetime' => 0, 'gc_maxlifetime' => 1800,
            ],
        ]);
        $container->extension('security', [
            'password_hashers' => [InMemoryUser::class => ['algorithm' => 'bcrypt', 'cost' => 4]],
            'providers' => ['all' => ['id' => Users::class]],
            'firewalls' => ['main' => [
                'lazy' => true,
                'form_login' => [
                    'check_path' => '/login', 'username_parameter' => 'username', 'password_parameter' => 'password',
                ],
                'logout' => ['path' => '/logout'],
                'remember_me' => ['secret' => '%kernel.secret%', 'remember_me_parameter' => 'remember'],
            ]],
        ] + (self::MAJOR_VERSION < 6 ? ['enable_authenticator_manager' => true] : []));
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('page', '/{page}')->controller(AccountPages::class);
    }
}
