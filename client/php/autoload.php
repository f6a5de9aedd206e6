<?php

declare(strict_types=1);

// An autoloader for applications that do not use Composer.
spl_autoload_register(static function (string $class): void {
    if (str_starts_with($class, 'Cloakroom\\')) {
        // Checking that the file exists would cost as much as loading it from the opcode cache.
        @include __DIR__ . '/src' . strtr(substr($class, strlen('Cloakroom')), '\\', '/') . '.php';
    }
});
