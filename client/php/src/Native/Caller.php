<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Symfony\Component\HttpFoundation\Session\Session;
use Symfony\Component\HttpFoundation\Session\Storage\NativeSessionStorage;

/**
 * @internal Identifies the caller of a session handler method.
 *
 * Only the call stack distinguishes session_regenerate_id() from closing one session and starting another, and calls by
 * PHP from calls by the application.
 */
enum Caller
{
    case Start;
    /** Symfony's storage called session_start(), with no other handler in between. */
    case SymfonyStart;
    case Reset;
    case Regenerate;
    /** Symfony's invalidate() called session_regenerate_id(). */
    case Invalidate;
    case CreateId;
    case Destroy;
    case Close;
    /** PHP called the handler at the end of the script. */
    case Shutdown;
    case Application;

    /** How many stack frames to search. This allows for several wrapping handlers. */
    private const SEARCHED_FRAMES = 16;

    /** Identifies the caller from the stack. SymfonyStart is only detected if a handler method calls this directly. */
    public static function find(): self
    {
        $frames = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, self::SEARCHED_FRAMES);
        foreach ($frames as $at => $frame) {
            $caller = isset($frame['class']) ? null : self::ofFunction($frames, $at);
            if ($caller !== null) {
                return $caller;
            }
        }
        // No session function is running. If no script has made the outermost call, PHP has made it at shutdown.
        $isCalledByScript = isset($frame['file']) || \count($frames) === self::SEARCHED_FRAMES;
        return $isCalledByScript ? self::Application : self::Shutdown;
    }

    /** Whether session_start() is running without `read_and_close`, which polls without extending a session. */
    public static function staysOpen(): bool
    {
        foreach (debug_backtrace(0, self::SEARCHED_FRAMES + 1) as $frame) {
            if ($frame['function'] === 'session_start' && !isset($frame['class'])) {
                return empty($frame['args'][0]['read_and_close']);
            }
        }
        return false;
    }

    public function starts(): bool
    {
        return $this === self::Start || $this === self::SymfonyStart || $this === self::Reset;
    }

    public function regenerates(): bool
    {
        return $this === self::Regenerate || $this === self::Invalidate;
    }

    /**
     * Identifies the function in the frame `$at`. Returns null unless it is one of PHP's session functions.
     *
     * @param list<array<string, mixed>> $frames
     */
    private static function ofFunction(array $frames, int $at): ?self
    {
        return match ($frames[$at]['function']) {
            'session_start' => $at === 2 && ($frames[3]['class'] ?? '') === NativeSessionStorage::class
                ? self::SymfonyStart
                : self::Start,
            'session_reset' => self::Reset,
            'session_regenerate_id' => self::isInvalidate($frames[$at + 3] ?? []) ? self::Invalidate : self::Regenerate,
            'session_create_id' => self::CreateId,
            'session_destroy' => self::Destroy,
            'session_write_close', 'session_commit', 'session_abort' =>
                isset($frames[$at]['file']) || isset($frames[$at + 1]) ? self::Close : self::Shutdown,
            default => null,
        };
    }

    /**
     * Whether the stack frame is Symfony's Session::invalidate(), which calls session_regenerate_id() through migrate()
     * and the session storage.
     *
     * @param array<string, mixed> $frame
     */
    private static function isInvalidate(array $frame): bool
    {
        return ($frame['class'] ?? '') === Session::class && $frame['function'] === 'invalidate';
    }
}
