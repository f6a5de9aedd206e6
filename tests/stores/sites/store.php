<?php

declare(strict_types=1);

/** One of the two handlers, or PHP's own files. */
function useStore(mixed ...$options): void
{
    if (getenv('STORE_MODE') === 'usual') {
        session_save_path(getenv('SCRATCH'));
        return;
    }
    require getenv('AUTOLOAD');
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    $handler = Cloakroom\SessionHandler::class;
    if (getenv('STORE_KIND') === 'drop-in') {
        $handler = Cloakroom\DropInHandler::class;
        // DokuWiki's own login cookie works for as long as PHP accepts the id.
        ini_set('session.use_strict_mode', '1');
    }
    session_set_save_handler(new $handler($redis, getenv('STORE_NAMESPACE'), ...$options));
}
