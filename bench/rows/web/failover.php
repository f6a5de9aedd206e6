<?php

declare(strict_types=1);

// The PHP site of failover_rows.py. Both handlers take the same settings, with the timeouts of client/php/README.md.

$path = 'tls://127.0.0.1:' . getenv('STORE_PORT') . '?persistent=1&timeout=5&read_timeout=5'
    . '&auth[]=shop&auth[]=' . getenv('STORE_PASSWORD');
if (getenv('SENTINELS')) {
    ini_set('session.save_handler', 'redis');
    ini_set('session.save_path', $path);
} else {
    ini_set('session.save_path', "$path&namespace=shop&user=user");
    require dirname(getenv('AUTOLOAD')) . '/prepend.php';
}

session_start(['cookie_lifetime' => 86400]);
if (isset($_GET['user'])) {
    $_SESSION['user'] = $_GET['user'];
}
echo json_encode(['user' => $_SESSION['user'] ?? null]);
