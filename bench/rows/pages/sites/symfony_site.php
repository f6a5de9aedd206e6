<?php

declare(strict_types=1);

// A Symfony site with one firewall. Its compiled container is kept in CACHE, as a deployment would.

namespace Shop;

use Cloakroom\SessionHandler;
use Cloakroom\Symfony\SecurityListener;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\SecurityBundle\SecurityBundle;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Routing\Loader\Configurator\RoutingConfigurator;
use Symfony\Component\Security\Core\Authentication\Token\Storage\TokenStorageInterface;
use Symfony\Component\Security\Core\User\InMemoryUser;
use Symfony\Component\Security\Core\User\UserInterface;
use Symfony\Component\Security\Core\User\UserProviderInterface;
use Symfony\Component\Security\Http\Authenticator\AbstractAuthenticator;
use Symfony\Component\Security\Http\Authenticator\Passport\Badge\UserBadge;
use Symfony\Component\Security\Http\Authenticator\Passport\SelfValidatingPassport;
use Symfony\Component\Security\Http\Event\LogoutEvent;

require __DIR__ . '/php_autoload.php';
autoload('Symfony/Bundle/FrameworkBundle', 'Symfony/Bundle/SecurityBundle');

/** Logs anybody in. */
final class Users extends AbstractAuthenticator implements UserProviderInterface
{
    public function supports(Request $request): bool
    {
        return $request->getPathInfo() === '/login';
    }

    public function authenticate(Request $request): SelfValidatingPassport
    {
        return new SelfValidatingPassport(new UserBadge($request->query->get('user')));
    }

    public function onAuthenticationSuccess(Request $request, mixed $token, string $firewallName): ?Response
    {
        return null;
    }

    public function onAuthenticationFailure(Request $request, \Throwable $exception): ?Response
    {
        throw $exception;
    }

    public function loadUserByIdentifier(string $identifier): UserInterface
    {
        return new InMemoryUser($identifier, null, ['ROLE_USER']);
    }

    /** Symfony 5.4 requires this. */
    public function loadUserByUsername(string $username): UserInterface
    {
        return $this->loadUserByIdentifier($username);
    }

    public function refreshUser(UserInterface $user): UserInterface
    {
        return $this->loadUserByIdentifier($user->getUserIdentifier());
    }

    public function supportsClass(string $class): bool
    {
        return true;
    }
}

final class Pages
{
    public function __construct(private readonly TokenStorageInterface $tokens)
    {
    }

    public function __invoke(Request $request, string $page): Response
    {
        if ($page === 'write') {
            $request->getSession()->set('a', (string) microtime(true));
        } elseif ($page === 'form') {
            $request->getSession()->set('_csrf/authenticate', bin2hex(random_bytes(16)));
        } elseif ($page === 'fill') {
            require __DIR__ . '/php_data.php';
            $session = $request->getSession();
            $session->replace(data_of($request->query->get('shape')) + $session->all());
        }
        return new Response($this->tokens->getToken()?->getUserIdentifier() ?? 'nobody');
    }

    public function onLogout(LogoutEvent $event): void
    {
        $event->setResponse(new Response('nobody'));
    }
}

final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
    use MicroKernelTrait;

    public function registerBundles(): iterable
    {
        return [new FrameworkBundle(), new SecurityBundle()];
    }

    public function getProjectDir(): string
    {
        return getenv('CACHE') . '/symfony-' . md5(getenv('CLIENT') . getenv('STORE_MODE'));
    }

    protected function configureContainer(ContainerConfigurator $container): void
    {
        $services = $container->services()->defaults()->autowire()->autoconfigure();
        $services->set(Users::class);
        $services->set(Pages::class)->public()
            ->tag('kernel.event_listener', ['event' => LogoutEvent::class, 'method' => 'onLogout', 'priority' => 128]);
        $handler = null; // phpredis's own, from php.ini
        if (getenv('STORE_MODE') === 'cloakroom') {
            $services->set(\Redis::class, \Redis::class)->share(false)->autowire(false)
                ->call('pconnect', ['127.0.0.1', '%env(int:STORE_PORT)%', 5, null, 0, 5]);
            $services->set($handler = SessionHandler::class)
                ->args([new ServiceClosureArgument(new Reference(\Redis::class)), getenv('STORE_NAMESPACE')]);
            $services->set(SecurityListener::class)->arg('$secret', '%kernel.secret%');
        }
        $container->extension('framework', [
            'secret' => 'only for benchmarks',
            'session' => ['handler_id' => $handler, 'storage_factory_id' => 'session.storage.factory.native'],
        ]);
        $container->extension('security', [
            'providers' => ['all' => ['id' => Users::class]],
            'firewalls' => ['main' => [
                'lazy' => true, 'custom_authenticators' => [Users::class], 'logout' => ['path' => '/logout'],
            ]],
        ] + (self::MAJOR_VERSION < 6 ? ['enable_authenticator_manager' => true] : []));
    }

    protected function configureRoutes(RoutingConfigurator $routes): void
    {
        $routes->add('page', '/{page}')->controller(Pages::class);
    }
}

class_exists(\Composer\InstalledVersions::class)
    || require __DIR__ . '/../../../../tests/stores/symfony/InstalledVersions.php';
if (getenv('STORE_MODE') === 'usual') {
    ini_set('session.serialize_handler', 'igbinary');
}
$kernel = new Kernel('prod', false);
$request = Request::createFromGlobals();
$kernel->terminate($request, $kernel->handle($request)->send());
