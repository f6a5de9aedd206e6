<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The short texts that the server keeps for an operator: a user's label, and why a session has ended. */
final class Text
{
    private const MAX_BYTES = 200;

    /** Cuts a text to the server's limit, between two characters of UTF-8. */
    public static function cut(string $text): string
    {
        if (strlen($text) <= self::MAX_BYTES) {
            return $text;
        }
        // Continuation bytes begin with the bits 10, and a character has at most three.
        $end = self::MAX_BYTES;
        while ($end > self::MAX_BYTES - 3 && (ord($text[$end]) & 0xc0) === 0x80) {
            $end--;
        }
        return substr($text, 0, $end);
    }

    /**
     * Returns the label that the application's function gives. If that fails, the login goes on without one.
     *
     * @param \Closure(): mixed $find
     * @param \Closure(string): mixed $log
     */
    public static function label(\Closure $find, \Closure $log): string
    {
        try {
            $label = $find() ?? '';
            if (!is_string($label) && !is_int($label) && !$label instanceof \Stringable) {
                throw new \UnexpectedValueException('it must give a string or null, not ' . get_debug_type($label));
            }
            return self::cut((string) $label);
        } catch (\Throwable $e) {
            $log("Cloakroom: a login has no label, because the option \"label\" has failed: {$e->getMessage()}");
            return '';
        }
    }
}
