<?php

declare(strict_types=1);

// A page of Laravel, with the settings of the stores' tests.

use Illuminate\Support\Facades\Auth;
use Illuminate\Support\Facades\Route;

require __DIR__ . '/../../../tests/stores/laravel/bootstrap.php';

Route::middleware('web')->get('/{page}', static function (string $page): string {
    if ($page === 'login') {
        Auth::loginUsingId('ana');
        session(array_fill_keys(range('a', 'f'), str_repeat('text ', 6))); // Laravel adds four keys
    } elseif ($page === 'write') {
        session(['a' => microtime(true)]);
    }
    return Auth::id();
});

$kernel->terminate($request, $kernel->handle($request)->send());
