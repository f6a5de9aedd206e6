<?php

declare(strict_types=1);

// A Laravel site with only the providers and middleware that sessions and logins need.

use Illuminate\Auth\GenericUser;
use Illuminate\Foundation\Bootstrap;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;

require __DIR__ . '/php_autoload.php';
autoload('Illuminate');

$isOurs = getenv('STORE_MODE') === 'cloakroom';
$app = new Illuminate\Foundation\Application(getcwd());
$app['env'] = 'production';
$app->instance('config', new Illuminate\Config\Repository([
    'app' => ['key' => str_repeat('k', 32), 'cipher' => 'AES-256-CBC'],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
        'providers' => ['users' => ['driver' => 'anybody']],
    ],
    'cache' => ['default' => 'redis', 'prefix' => 'shop', 'stores' => ['redis' => ['driver' => 'redis']]],
    'database' => ['redis' => [
        'client' => 'phpredis',
        'default' => ['host' => '127.0.0.1', 'port' => (int) getenv('STORE_PORT'), 'persistent' => true]
            + ['timeout' => 5, 'read_timeout' => 5],
    ]],
    'session' => [
        'driver' => $isOurs ? 'cloakroom' : 'redis',
        'cloakroom' => ['namespace' => getenv('STORE_NAMESPACE')],
        'lifetime' => 14 * 1440,
        'expire_on_close' => false,
        'cookie' => 'shop_session',
        'path' => '/',
        'domain' => null,
        'secure' => false,
        'lottery' => [2, 100],
    ],
]));
array_map($app->register(...), [
    Illuminate\Auth\AuthServiceProvider::class,
    Illuminate\Cache\CacheServiceProvider::class,
    Illuminate\Cookie\CookieServiceProvider::class,
    Illuminate\Encryption\EncryptionServiceProvider::class,
    Illuminate\Redis\RedisServiceProvider::class,
    Illuminate\Session\SessionServiceProvider::class,
    ...($isOurs ? [Cloakroom\Laravel\ServiceProvider::class] : []),
]);
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);

$kernel = new class ($app, $app['router']) extends Illuminate\Foundation\Http\Kernel {
    protected $bootstrappers = [Bootstrap\BootProviders::class];
    protected $middlewareGroups = ['web' => [
        Illuminate\Cookie\Middleware\EncryptCookies::class,
        Illuminate\Cookie\Middleware\AddQueuedCookiesToResponse::class,
        Illuminate\Session\Middleware\StartSession::class,
    ]];
};
$app->instance('request', $request = Request::capture());
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$kernel->bootstrap();

Auth::provider('anybody', static fn () => new class extends Illuminate\Auth\DatabaseUserProvider {
    public function __construct()
    {
    }

    public function retrieveById($identifier): GenericUser
    {
        return new GenericUser(['id' => $identifier, 'password' => '', 'remember_token' => null]);
    }
});

Route::middleware('web')->get('/{page}', static function (Request $request, string $page): string {
    switch ($page) {
        case 'write':
            session(['a' => (string) microtime(true)]);
            break;
        case 'form':
            csrf_token();
            break;
        case 'login':
            Auth::loginUsingId($request->query('user'));
            break;
        case 'logout':
            Auth::logout();
            session()->invalidate();
            break;
        case 'fill':
            require __DIR__ . '/php_data.php';
            session(data_of($request->query('shape')));
    }
    return Auth::id() ?? 'nobody';
});

$kernel->terminate($request, $kernel->handle($request)->send());
