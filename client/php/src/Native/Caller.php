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
    /** session_start() with `read_and_close`, which polls without extending a session. */
    case ReadAndClose;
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
    private const SEARCHED_FRAMES = 17;

    /**
     * Identifies the caller from the stack. SymfonyStart is only detected if a handler method calls this directly.
     *
     * @param bool $withOptions whether to tell ReadAndClose from Start, which copies the arguments of all frames
     */
    public static function find(bool $withOptions = false): self
    {
        $frames = \debug_backtrace($withOptions ? 0 : \DEBUG_BACKTRACE_IGNORE_ARGS, self::SEARCHED_FRAMES);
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

    /** Whether this is a session_start() that extends the session. Only find() with options can tell. */
    public function staysOpen(): bool
    {
        return $this === self::Start || $this === self::SymfonyStart;
    }

    public function starts(): bool
    {
        return $this->staysOpen() || $this === self::ReadAndClose || $this === self::Reset;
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
            'session_start' => match (true) {
                $at === 2 && ($frames[3]['class'] ?? '') === NativeSessionStorage::class => self::SymfonyStart,
                empty($frames[$at]['args'][0]['read_and_close']) => self::Start,
                default => self::ReadAndClose,
            },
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
