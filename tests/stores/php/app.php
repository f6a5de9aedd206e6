<?php

declare(strict_types=1);

// STORE_CLIENT is the client, then `+strict` for session.use_strict_mode, and `+` and a session.serialize_handler.
// `+resp3` chooses that protocol in Predis 3. Earlier versions ignore it.

ini_set('zend.exception_ignore_args', '0');
ini_set('zend.exception_string_param_max_len', '100');

require getenv('AUTOLOAD');

set_error_handler(static function (int $level, string $message, string $file, int $line): bool {
    return error_reporting() & $level ? throw new ErrorException($message, 0, $level, $file, $line) : false;
}, E_ALL & ~E_DEPRECATED);

function connect(string $client, int $port): Redis|Predis\Client
{
    [$timeout, $persistent] = [getenv('STORE_TIMEOUT_MS') / 1000, (bool) getenv('PERSISTENT')];
    if ($client === 'predis') {
        require_once 'Predis/autoload.php';
        $options = ['timeout' => 4, 'read_write_timeout' => $timeout, 'persistent' => $persistent];
        $options['protocol'] = str_contains(getenv('STORE_CLIENT'), '+resp3') ? 3 : 2;
        return new Predis\Client(['host' => '127.0.0.1', 'port' => $port] + $options);
    }
    ini_set('redis.pconnect.echo_check_liveness', '0');
    $redis = new Redis();
    $redis->{$persistent ? 'pconnect' : 'connect'}('127.0.0.1', $port, 4, null, 0, $timeout);
    return $redis;
}

$mode = getenv('STORE_MODE');
$port = (int) getenv('STORE_PORT');
$variant = explode('+', getenv('STORE_CLIENT'));
$client = array_shift($variant);
foreach (array_diff($variant, ['resp3']) as $word) {
    $word === 'strict' ? ini_set('session.use_strict_mode', '1') : ini_set('session.serialize_handler', $word);
}
if (!getenv('STORE_NO_LIFETIME')) {
    ini_set('session.cookie_lifetime', (string) (14 * 86400));
    ini_set('session.gc_maxlifetime', ini_get('session.cookie_lifetime'));
}

$store = null;
if ($mode === 'plain' || $mode === 'usual') {
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', "tcp://127.0.0.1:$port?timeout=4&read_timeout=4");
} else {
    $takeover = $mode === 'cloakroom' ? null : new Cloakroom\Takeover((int) getenv('SWITCHED_AT'), $mode === 'keep');
    $arguments = [connect($client, $port), getenv('STORE_NAMESPACE'), 'user', $takeover];
    $arguments['impersonator'] = 'impersonator';
    $arguments['label'] = getenv('STORE_LABEL') ? static fn (array $data) => "$data[user]@Example.org" : null;
    $arguments = getenv('STORE_NO_USER') ? array_slice($arguments, 0, 2) : $arguments;
    $store = getenv('STORE_KIND') === 'drop-in'
        ? new Cloakroom\DropInHandler(...$arguments)
        : new Cloakroom\SessionHandler(...$arguments, secret: getenv('STORE_NO_SECRET') ? null : 'only for tests');
    session_set_save_handler($store, false);
}
$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
if (isset($_GET['passive']) || $path === '/ends') {
    $store->passive();
}
if (isset($_GET['early'])) {
    stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . (int) $_GET['early']));
}
session_start();

if (isset($_GET['gate'])) {
    stream_get_contents(stream_socket_client('tcp://127.0.0.1:' . (int) $_GET['gate']));
}

$reason = array_intersect_key($_GET, ['reason' => 0]);
$answer = new stdClass();
$caller = $_SESSION['user'] ?? null;
isset($_GET['renewed']) && session_regenerate_id(true);
($_GET['others'] ?? '') === 'before' && $store->endOtherDevices();
switch ($path) {
    case '/calls':
        require __DIR__ . '/calls.php';
        $answer = array_map(static fn (array $call): mixed => call(...$call), json_decode($_GET['calls'], true));
        exit(json_encode($answer, JSON_PRESERVE_ZERO_FRACTION));
    case '/me':
        foreach (['user', 'cart', 'lang', 'flash', 'count', 'role', 'factor', 'sudo'] as $key) {
            $answer->$key = $_SESSION[$key] ?? null;
        }
        break;
    case '/set':
        $_SESSION[$_GET['key']] = $_GET['value'];
        break;
    case '/unset':
        unset($_SESSION[$_GET['key']]);
        break;
    case '/reset':
        $store->endAllDevices($_GET['user']);
        // no break
    case '/login':
        isset($_GET['begin']) && $store->beginLogin();
        $_SESSION['user'] = $_GET['user'];
        unset($_SESSION['impersonator']);
        session_regenerate_id(true);
        if (isset($_GET['remember'])) {
            $seconds = (int) $_GET['remember'];
            $store instanceof Cloakroom\SessionHandler
                ? $store->rememberFor($seconds)
                : setcookie(session_name(), session_id(), time() + $seconds, '/');
        }
        break;
    case '/impersonate':
        $_SESSION['impersonator'] = $_SESSION['user'];
        $_SESSION['user'] = $_GET['user'];
        session_regenerate_id(true);
        break;
    case '/unimpersonate':
        if (isset($_SESSION['impersonator'])) {
            $_SESSION['user'] = $_SESSION['impersonator'];
            unset($_SESSION['impersonator']);
            session_regenerate_id(true);
        }
        break;
    case '/renew':
        session_regenerate_id(true);
        isset($_GET['key']) && $_SESSION[$_GET['key']] = $_GET['value'];
        break;
    case '/reauth':
        $store->reauth();
        $_SESSION[$_GET['key']] = $_GET['value'];
        break;
    case '/logout':
        session_destroy();
        break;
    case '/leave':
        unset($_SESSION['user']);
        $_SESSION['flash'] = 'bye';
        break;
    case '/devices':
        $row = static fn (Cloakroom\Device $d): array =>
            ['handle' => $d->handle, 'current' => $d->current, 'acting_as' => $d->actingAs ?? null] + $d->meta;
        $store ? $answer = array_map($row, $store->devices()) : http_response_code(501);
        break;
    default:
        $store === null ? http_response_code(501) : match ($path) {
            '/incr' => $store->increment('count'),
            '/end' => $store->endDevice($_GET['handle'], ...$reason),
            '/end-others' => $store->endOtherDevices(...$reason),
            '/end-all' => $store->endAllDevices(...$reason),
            '/listed' => $answer = $store->devices(),
            '/ended' => $answer = $store->endedDevices(),
            '/ends' => $answer->seconds = $store->endsIn(),
            '/update-all' => isset($_GET['value'])
                ? $store->updateAllDevices([$_GET['key'] => $_GET['value']], user: $_GET['user'])
                : $store->updateAllDevices(remove: [$_GET['key']], user: $_GET['user']),
            '/why' => $answer = ['reason' => ($ended = $store->whyEnded())?->reason]
                + array_filter(['detail' => $ended->detail ?? null]),
        };
}
($_GET['others'] ?? '') === 'after' && $store->endOtherDevices();
($_GET['then'] ?? '') === 'set-user' && $_SESSION['user'] = $caller;
($_GET['then'] ?? '') === 'logout' && session_destroy();

try {
    isset($_GET['uncaught']) || session_write_close();
} catch (Cloakroom\StoreException $e) {
    $e->is('SESSLIMIT', 'BLOCKED', 'REVOKED') ? http_response_code(409) : throw $e;
    error_log((string) $e);
}
header('Content-Type: application/json');
echo json_encode($answer);
