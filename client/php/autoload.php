<?php

declare(strict_types=1);

// For applications without Composer.
spl_autoload_register(static function (string $class): void {
    if (str_starts_with($class, 'Cloakroom\\')) {
        $file = __DIR__ . '/src' . strtr(substr($class, strlen('Cloakroom')), '\\', '/') . '.php';
        // The first test is answered from PHP's cache of paths. The second one works within a phar.
        if (stream_resolve_include_path($file) || is_file($file)) {
            require $file;
        }
    }
});
