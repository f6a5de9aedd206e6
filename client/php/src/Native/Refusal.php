<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\StoreException;

/** @internal Answers a refused login that a plain PHP page does not catch with status 403. */
final class Refusal
{
    public static function is(\Throwable $error): bool
    {
        return $error instanceof StoreException && $error->isRefusedLogin();
    }

    /** Prepares for a refusal that the page can still catch. Its own exception handler, if it has one, decides. */
    public static function expect(): void
    {
        if (PHP_SAPI === 'cli') {
            return;
        }
        $previous = set_exception_handler(static function (\Throwable $error): void {
            if (self::is($error)) {
                self::replacePage();
            }
            throw $error;
        });
        if ($previous !== null) {
            restore_exception_handler();
        }
    }

    /** Replaces what the page has printed, as far as that is still buffered. Not for an output callback. */
    public static function replacePage(): void
    {
        if (PHP_SAPI === 'cli' || headers_sent()) {
            return;
        }
        while ((ob_get_status()['flags'] ?? 0) & PHP_OUTPUT_HANDLER_REMOVABLE) {
            ob_end_clean();
        }
        header_remove('Content-Length');
        header('Content-Type: text/plain');
        self::setStatus();
        echo "The login was refused\n";
    }

    public static function setStatus(): void
    {
        if (!headers_sent()) {
            header_remove('Location');
            header(($_SERVER['SERVER_PROTOCOL'] ?? 'HTTP/1.1') . ' 403 Forbidden', true, 403);
        }
    }
}
