<?php

declare(strict_types=1);

/** The set-up of the README, or PHP's own files. */
function useStore(mixed ...$options): void
{
    if (getenv('STORE_MODE') === 'usual') {
        session_save_path(getenv('SCRATCH'));
        return;
    }
    require getenv('AUTOLOAD');
    $redis = new Redis();
    $redis->connect('127.0.0.1', (int) getenv('STORE_PORT'));
    session_set_save_handler(new Cloakroom\SessionHandler($redis, getenv('STORE_NAMESPACE'), ...$options));
}
