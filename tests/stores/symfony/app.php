<?php

declare(strict_types=1);

use Symfony\Component\HttpFoundation\Request;

ini_set('zend.exception_ignore_args', '0');
ini_set('zend.exception_string_param_max_len', '100');

require 'Symfony/Bundle/FrameworkBundle/autoload.php';
require 'Symfony/Bundle/SecurityBundle/autoload.php';
require getenv('AUTOLOAD');
class_exists(Composer\InstalledVersions::class) || require __DIR__ . '/InstalledVersions.php';
foreach (getenv('USERS') ? ['Accounts', 'AccountPages', 'Users'] : ['Kernel', 'Login', 'Pages'] as $class) {
    require __DIR__ . "/$class.php";
}
getenv('TOKENS') && require __DIR__ . '/RememberMeTokens.php';

error_reporting(E_ALL & ~E_DEPRECATED & ~E_USER_DEPRECATED);
set_error_handler(static function (int $level, string $message, string $file, int $line): bool {
    return error_reporting() & $level ? throw new ErrorException($message, 0, $level, $file, $line) : false;
});

$kernel = getenv('USERS') ? new Shop\Accounts('prod', false) : new Shop\Kernel('prod', false);
if (PHP_SAPI !== 'cli') {
    $kernel->handle(Request::createFromGlobals())->send();
    return;
}

// A worker that keeps the kernel between requests, as RoadRunner does.
$server = stream_socket_server('tcp://127.0.0.1:' . getenv('PORT'));
while ($client = stream_socket_accept($server, -1)) {
    $head = (string) stream_get_line($client, 1 << 16, "\r\n\r\n");
    if (preg_match('/^GET (\S+)/', $head, $target)) {
        parse_str(preg_match('/^Cookie: ([^\r]*)/m', $head, $line) ? str_replace('; ', '&', $line[1]) : '', $cookies);
        fwrite($client, (string) $kernel->handle(Request::create($target[1], cookies: $cookies)));
    }
    fclose($client);
}
