<?php

declare(strict_types=1);

// A site with PHP's own sessions. HANDLER names the class of Cloakroom's store.

$port = (int) getenv('STORE_PORT');
if (getenv('STORE_MODE') === 'cloakroom') {
    require getenv('CLIENT') . '/php/autoload.php';
    $connect = static function () use ($port): Redis {
        $redis = new Redis();
        $redis->pconnect('127.0.0.1', $port, 5, null, 0, 5);
        return $redis;
    };
    session_set_save_handler(new (getenv('HANDLER'))($connect, getenv('STORE_NAMESPACE'), user: 'user'), false);
} else {
    ini_set('session.serialize_handler', 'igbinary');
}

session_start();
switch (strtok($_SERVER['REQUEST_URI'], '?')) {
    case '/write':
        $_SESSION['a'] = (string) microtime(true);
        break;
    case '/form':
        $_SESSION['csrf'] = bin2hex(random_bytes(16));
        break;
    case '/login':
        $_SESSION['user'] = $_GET['user'];
        session_regenerate_id(true);
        break;
    case '/logout':
        $_SESSION = [];
        session_destroy();
        break;
    case '/fill':
        require __DIR__ . '/php_data.php';
        $_SESSION += data_of($_GET['shape']);
}
echo $_SESSION['user'] ?? 'nobody';
