<?php

declare(strict_types=1);

// What a project has in config/ and bootstrap/.

use Illuminate\Auth\GenericUser;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Bootstrap;
use Illuminate\Foundation\Http\Kernel;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Auth;

require 'Illuminate/autoload.php';
require 'Predis/autoload.php';
require getenv('AUTOLOAD');

$mode = getenv('STORE_MODE');
$timeout = (getenv('STORE_TIMEOUT_MS') ?: 4000) / 1000;
$takeOver = ['since' => getenv('SWITCHED_AT'), 'keep' => $mode === 'keep'];

$app = new Illuminate\Foundation\Application(getcwd());
$app['env'] = 'production';
@mkdir('bootstrap/cache', recursive: true);
$app->instance('config', new Illuminate\Config\Repository([
    'app' => ['key' => str_repeat('k', 32), 'cipher' => 'AES-256-CBC'],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => array_fill_keys(['web', 'admin'], ['driver' => 'session', 'provider' => 'users']),
        'providers' => ['users' => ['driver' => 'anybody']],
    ],
    'cache' => ['default' => 'redis', 'prefix' => 'shop_cache', 'stores' => ['redis' => ['driver' => 'redis']]],
    'database' => ['redis' => [
        'client' => explode('+', getenv('STORE_CLIENT'))[0],
        'options' => ['prefix' => 'shop_database_'],
        'default' => ['host' => '127.0.0.1', 'port' => (int) getenv('STORE_PORT'), 'timeout' => 4]
            + ['read_timeout' => $timeout, 'read_write_timeout' => $timeout]
            + (getenv('STORE_CLIENT') === 'predis+resp3' ? ['protocol' => 3] : []),    // Only Predis 3 knows it.
    ]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
    'session' => [
        'driver' => in_array($mode, ['plain', 'usual'], true) ? 'redis' : 'cloakroom',
        'cloakroom' => ['namespace' => getenv('STORE_NAMESPACE'), 'guard' => getenv('STORE_GUARD') ?: null]
            + (getenv('STORE_LABEL') ? ['label' => 'email'] : [])
            + (in_array($mode, ['keep', 'move'], true) ? ['take_over' => $takeOver] : []),
        'lifetime' => 14 * 1440,
        'expire_on_close' => false,
        'cookie' => 'shop_session',
        'path' => '/',
        'domain' => null,
        'secure' => false,
        'lottery' => [2, 100],
    ],
]));
$providers = [
    Illuminate\Auth\AuthServiceProvider::class,
    Illuminate\Cache\CacheServiceProvider::class,
    Illuminate\Cookie\CookieServiceProvider::class,
    Illuminate\Encryption\EncryptionServiceProvider::class,
    Illuminate\Redis\RedisServiceProvider::class,
    Illuminate\Session\SessionServiceProvider::class,
    Cloakroom\Laravel\ServiceProvider::class,
];
array_map($app->register(...), $providers);

$app->instance(ExceptionHandler::class, new class ($app) extends Illuminate\Foundation\Exceptions\Handler {
    public function render($request, Throwable $e): Symfony\Component\HttpFoundation\Response
    {
        if ($e instanceof Cloakroom\StoreException && $this->isHttpException($e)) {
            return new Illuminate\Http\JsonResponse(['message' => $e->getMessage()], $e->getStatusCode());
        }
        return new Illuminate\Http\Response($e->getMessage(), 500);
    }
});
$kernel = new class ($app, $app['router']) extends Kernel {
    protected $bootstrappers = [
        Bootstrap\HandleExceptions::class,
        Bootstrap\RegisterFacades::class,
        Bootstrap\BootProviders::class,
    ];
    protected $middlewareGroups = ['web' => [
        Illuminate\Cookie\Middleware\EncryptCookies::class,
        Illuminate\Cookie\Middleware\AddQueuedCookiesToResponse::class,
        Illuminate\Session\Middleware\StartSession::class,
    ]];
};
$app->instance('request', $request = Request::capture());
$kernel->bootstrap();

Auth::provider('anybody', static fn () => new class extends Illuminate\Auth\DatabaseUserProvider {
    public function __construct()
    {
    }

    public function retrieveById($identifier): GenericUser
    {
        $attributes = ['id' => $identifier, 'email' => "$identifier@Example.org"];
        return new GenericUser($attributes + ['password' => '', 'remember_token' => null]);
    }
});
