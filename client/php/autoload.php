<?php

declare(strict_types=1);

// For applications without Composer.
spl_autoload_register(static function (string $class): void {
    if (str_starts_with($class, 'Cloakroom\\')) {
        // A test for the file would cost as much as loading it from the opcode cache.
        @include __DIR__ . '/src' . strtr(substr($class, strlen('Cloakroom')), '\\', '/') . '.php';
    }
});
