<?php

declare(strict_types=1);

// The site of ../walks/README.md, with Laravel's guard, its "remember me" cookie and AuthenticateSession.

use Illuminate\Auth\AuthenticationException;
use Illuminate\Auth\Events\Validated;
use Illuminate\Auth\SessionGuard;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Http\Middleware\VerifyCsrfToken;
use Illuminate\Http\Request;
use Illuminate\Http\Response;
use Illuminate\Session\Middleware\AuthenticateSession;
use Illuminate\Session\TokenMismatchException;
use Illuminate\Support\Facades\{Auth, DB, Event, Hash, Route};
use Shop\User;

require __DIR__ . '/User.php';
require __DIR__ . '/keys.php';

touch($database = getenv('USERS') . '/site.db');
config([
    'auth.providers.users' => ['driver' => 'eloquent', 'model' => User::class],
    'database.default' => 'sqlite',
    'database.connections.sqlite' => ['driver' => 'sqlite', 'database' => $database],
    'hashing' => ['driver' => 'bcrypt', 'bcrypt' => ['rounds' => 4]],
    'session.encrypt' => !getenv('UNENCRYPTED'),
    'session.lifetime' => 30,
]);
Shop\useKeys(explode(',', getenv('SECRET_KEYS') ?: config('app.key')));
$app->register(Illuminate\Database\DatabaseServiceProvider::class);
$app->register(Illuminate\Hashing\HashServiceProvider::class);
$app->instance(ExceptionHandler::class, new class ($app) extends Illuminate\Foundation\Exceptions\Handler {
    public function render($request, Throwable $e): Response
    {
        return new Response('', match (true) {
            $e instanceof AuthenticationException => 401,
            $e instanceof TokenMismatchException => 419,
            default => 409,
        });
    }
});

// Laravel 13 signs password hashes with the current key alone, so a rotation would log everybody out with any driver.
if (property_exists(SessionGuard::class, 'hashKey')) {
    (fn () => $this->hashKey = 'the same for all keys')->call(Auth::guard());
}

// As behind a load balancer, all workers serve the same URLs.
$request->headers->set('Host', '127.0.0.1');

if ($request->has('csrf')) {
    $request->headers->set('X-CSRF-TOKEN', $request->input('csrf'));
    $app['router']->pushMiddlewareToGroup('web', VerifyCsrfToken::class);
}

$isOurs = $mode !== 'usual';
$now = (int) $request->header('X-Time');
$credentials = ['name' => $request->input('username'), 'password' => $request->input('password')];
$waitAtGate = static fn () => stream_get_contents(stream_socket_client("tcp://127.0.0.1:{$request->header('X-Gate')}"));
$show = static fn (): array => ['user' => Auth::id(), 'factor' => session('factor'), 'profile' => session('profile')];

$openPages = [
    'view' => static fn () => null,
    'form' => static fn () => null,
    'save' => static fn () => session(['profile' => ['seen' => $now] + session('profile', ['since' => $now])]),
    'logout' => static fn () => [Auth::logout(), session()->invalidate(), session()->regenerateToken()],
];
$userPages = [
    'private' => static fn () => null,
    'relogin' => static fn () => Auth::login(Auth::user()->fresh()),
    'renew' => static fn () => session()->regenerate(true),
    'password' => static fn () => [
        Auth::logoutOtherDevices($credentials['password']),
        $isOurs && session()->reauth(),
        $isOurs && session()->endOtherDevices(),
    ],
    'factor' => static fn () => [
        $isOurs ? session()->reauth() : session()->regenerate(true),
        session(['factor' => true]),
    ],
    'end-others' => static fn () => $isOurs && session()->endOtherDevices(),
    'end-all' => static fn () => $isOurs && session()->endAllDevices(),
];
foreach ($openPages + $userPages as $path => $page) {
    $needsLogin = isset($userPages[$path]);
    Route::any($path, static function () use ($page, $needsLogin, $waitAtGate, $show): mixed {
        if (!Auth::check() && $needsLogin) {
            return redirect()->guest('view');
        }
        $waitAtGate();
        $page();
        return $show() + (request()->is('form') ? ['csrf' => csrf_token()] : []);
    })->middleware(['web', AuthenticateSession::class]);
}

Route::middleware('web')->group(static function () use ($credentials, $now, $waitAtGate, $show): void {
    Route::post('login', static function (Request $request) use ($credentials, $waitAtGate, $show): array {
        Event::listen(Validated::class, static fn () => [$waitAtGate()]);
        Auth::attempt($credentials, $request->has('remember'));
        session()->regenerate();
        return $show();
    });
    Route::post('reset', static function () use ($credentials, $waitAtGate, $show): array {
        $waitAtGate();
        Auth::attempt($credentials);    // The store begins the login by itself.
        return $show();
    });
    Route::post('update', static function () use ($credentials, $now): array {
        $user = User::firstWhere('name', $credentials['name']);
        return ['updated' => session()->updateAllDevices(['profile' => ['since' => $now]], [], $user->id)];
    });
});
Route::post('signup', static function () use ($credentials): array {
    DB::statement('create table if not exists users (id integer primary key, name, password, remember_token)');
    return ['user' => User::create(['password' => Hash::make($credentials['password'])] + $credentials)->id];
});
Route::post('rehash', static function () use ($credentials): array {
    User::where('name', $credentials['name'])->update(['password' => Hash::make($credentials['password'])]);
    return [];
});

$kernel->terminate($request, $kernel->handle($request)->send());
