<?php

declare(strict_types=1);

// The script for auto_prepend_file. It stores sessions on the server in session.save_path, and defines no globals.

require_once __DIR__ . '/autoload.php';

// If session.auto_start has already started a session with another handler, abort it and restore the cookie's id.
if (session_status() === PHP_SESSION_ACTIVE) {
    session_abort();
    if (is_string($_COOKIE[session_name()] ?? null) && preg_match('/^[\w,-]+$/D', $_COOKIE[session_name()])) {
        session_id($_COOKIE[session_name()]);
    }
}

session_set_save_handler(Cloakroom\DropInHandler::fromSavePath(), false);

if (ini_get('session.save_handler') !== 'user') {
    error_log('Cloakroom: the session handler is not in use. Do not set session.save_handler with php_admin_value');
}
if (filter_var(ini_get('session.auto_start'), FILTER_VALIDATE_BOOL)) {
    session_start();
}
