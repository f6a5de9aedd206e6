<?php

declare(strict_types=1);

// A page with PHP's own sessions. HANDLER names the class of Cloakroom's store.

$port = (int) getenv('STORE_PORT');
if (getenv('STORE_MODE') === 'cloakroom') {
    require getenv('AUTOLOAD');
    $redis = new Redis();
    $redis->pconnect('127.0.0.1', $port);
    session_set_save_handler(match (getenv('HANDLER')) {
        'SessionHandler' => new Cloakroom\SessionHandler($redis, 'shop'),
        'DropInHandler' => new Cloakroom\DropInHandler($redis, 'shop', user: fn (array $data) => $data['user'] ?? null),
    });
} else {
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', "tcp://127.0.0.1:$port?persistent=1");
}

session_start();
match ($_SERVER['REQUEST_URI']) {
    '/login' => $_SESSION = ['user' => 'ana', ...array_fill_keys(range('a', 'i'), str_repeat('text ', 6))],
    '/write' => $_SESSION['a'] = microtime(true),
    '/read' => null,
};
echo $_SESSION['user'];
