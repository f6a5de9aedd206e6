<?php

declare(strict_types=1);

use Illuminate\Http\Request;
use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;

ini_set('zend.exception_ignore_args', '0');
ini_set('zend.exception_string_param_max_len', '100');

require __DIR__ . '/bootstrap.php';
require __DIR__ . '/calls.php';

if (getenv('USERS')) {
    return require __DIR__ . '/accounts.php';
}

Route::matched(static function (Illuminate\Routing\Events\RouteMatched $event): void {
    $event->request->has('passive') && $event->request->attributes->set('_passive', true);
});
Route::middleware(['web', Cloakroom\Laravel\Passive::class])
    ->get('/ends', static fn (): array => ['seconds' => session()->endsIn()]);
Route::middleware('web')->get('/{path}', static function (Request $request, string $path) use ($mode): mixed {
    $session = $request->session();
    $user = Auth::id();
    $reason = $request->only('reason');
    if ($gate = $request->query('gate') ?? $request->query('early')) {
        stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . (int) $gate));
    }
    if ($mode === 'plain' && in_array($path, ['incr', 'devices', 'end', 'end-others', 'end-all', 'why'], true)) {
        return new Illuminate\Http\Response('', 501);
    }
    $request['others'] === 'before' && $session->endOtherDevices();
    switch ($path) {
        case 'calls':
            return array_map(static fn (array $call) => call(...$call), json_decode($request->query('calls'), true));
        case 'me':
            $keys = ['cart', 'lang', 'flash', 'count', 'role', 'factor', 'sudo'];
            return ['user' => $user] + $session->only($keys) + array_fill_keys($keys, null);
        case 'devices':
            $row = static fn ($d): array =>
                ['handle' => $d->handle, 'current' => $d->current, 'acting_as' => $d->actingAs ?? null] + $d->meta;
            return array_map($row, $session->devices());
        case 'listed':
            return $session->devices();
        case 'ended':
            return $session->endedDevices();
        case 'why':
            $ended = $session->whyEnded();
            return ['reason' => $ended?->reason] + array_filter(['detail' => $ended->detail ?? null]);
        case 'impersonate':
            $session->put('impersonated_by', Auth::authenticate()->getAuthIdentifier());
            Auth::loginUsingId($request->query('user'));
            break;
        case 'unimpersonate':
            $session->has('impersonated_by') && Auth::loginUsingId($session->pull('impersonated_by'));
            break;
        case 'renew':
            $session->regenerate(true);
            $request->has('key') && $session->put($request->query('key'), $request->query('value'));
            break;
        case 'reauth':
            $session->reauth();
            $session->put($request->query('key'), $request->query('value'));
            break;
        case 'reset':
            $session->endAllDevices($request->query('user'));
            // no break
        case 'login':
            $request->has('begin') && $session->beginLogin();
            $session->forget('impersonated_by');    // The store does this only after Auth::attempt().
            try {
                Auth::loginUsingId($request->query('user'));
            } catch (Cloakroom\StoreException $e) {
                $e->is('SESSLIMIT', 'BLOCKED', 'REVOKED') && !$request->has('uncaught') ? report($e) : throw $e;
                return new Illuminate\Http\Response('{}', 409);
            }
            $session->regenerate();
            if ($seconds = (int) $request->query('remember')) {
                $mode === 'plain' ? config(['session.lifetime' => $seconds / 60]) : $session->rememberFor($seconds);
            }
            break;
        case 'logout':
            Auth::logout();
            $session->invalidate();
            $session->regenerateToken();
            break;
        case 'leave':
            Auth::logout();
            $session->put('flash', 'bye');
            break;
        default:
            match ($path) {
                'set' => $session->put($request->query('key'), $request->query('value')),
                'unset' => $session->forget($request->query('key')),
                'incr' => $session->increment('count'),
                'update-all' => $request->has('value')
                    ? $session->updateAllDevices([$request['key'] => $request['value']], [], $request['user'])
                    : $session->updateAllDevices([], [$request['key']], $request['user']),
                'end' => $session->endDevice($request->query('handle'), ...$reason),
                'end-others' => $session->endOtherDevices(...$reason),
                'end-all' => $session->endAllDevices(...$reason),
            };
    }
    $request['others'] === 'after' && $session->endOtherDevices();
    return new stdClass();
});

// The tests' probe must not count as a page, whose URL would be a write.
config(['session.cloakroom.previous_url' => $request->path() !== 'me']);

PHP_SAPI === 'cli' ? require __DIR__ . '/worker.php' : $kernel->terminate($request, $kernel->handle($request)->send());
