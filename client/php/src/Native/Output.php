<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/** @internal Holds a page's output back while its session is open, so that a login can still set the cookie. */
final class Output
{
    private const HANDLER = self::class . '::pass';
    private const DEFAULT_HANDLER = 'default output handler';

    /** The size of PHP's output buffer before the handler enlarged it, or 0 if there was none. */
    private ?int $usualBuffer = null;

    /** @param \Closure|null $beforeHeaders null on the command line, where nothing is held back */
    public function __construct(private readonly ?\Closure $beforeHeaders)
    {
    }

    /** Buffers output, or enlarges the buffer of `output_buffering`. The application's own buffers are left alone. */
    public function hold(int $bytes): void
    {
        if ($bytes <= 0 || str_contains($_SERVER['HTTP_ACCEPT'] ?? '', 'text/event-stream')) {
            return;
        }
        $top = ob_get_status();
        $output = '';
        if ($top) {
            $isUsual = $top['name'] === self::HANDLER
                || ($top['name'] === self::DEFAULT_HANDLER && $top['chunk_size'] > 1);
            if (ob_get_level() !== 1 || !$isUsual || $top['chunk_size'] >= $bytes) {
                return;
            }
            $output = ob_get_clean();
        }
        $this->usualBuffer = $top['chunk_size'] ?? 0;
        ob_start([$this, 'pass'], $bytes);
        echo $output;
    }

    /** Restores the output buffer's original size, so that a page can stream after closing its session. */
    public function release(): void
    {
        if ($this->usualBuffer === null) {
            return;
        }
        $buffers = ob_get_status(full_status: true);
        $ours = array_shift($buffers);
        if ($ours === null || !$this->mayRestack($ours, $buffers)) {
            return;
        }
        // Remove all buffers from the top down, and start them again from the bottom up.
        $contents = array_map(static fn (): string => ob_get_clean(), [$ours, ...$buffers]);
        if ($this->usualBuffer || $buffers) {
            ob_start([$this, 'pass'], $this->usualBuffer ?: 1);
        }
        $this->usualBuffer = null;
        echo array_pop($contents);
        foreach ($buffers as $buffer) {
            ob_start(null, $buffer['chunk_size']);
            echo array_pop($contents);
        }
    }

    /** The output buffer's callback. It runs `$beforeHeaders` even if the application replaced the header callback. */
    public function pass(string $output, int $phase): string
    {
        if ($output !== '' && !($phase & PHP_OUTPUT_HANDLER_CLEAN)) {
            ($this->beforeHeaders)();
        }
        return $output;
    }

    /**
     * Whether the lowest output buffer is the handler's, and can be replaced.
     *
     * @param array<string, mixed> $lowest
     * @param list<array<string, mixed>> $above the page's own buffers
     */
    private function mayRestack(array $lowest, array $above): bool
    {
        if ($lowest['name'] !== self::HANDLER) {
            return false;
        }
        // Keep the handler's output buffer if it holds output, because the page may be relying on that buffering.
        if ($this->usualBuffer === 0 && $lowest['buffer_used'] && !headers_sent()) {
            return false;
        }
        // Only buffers without a callback can be removed and restored.
        foreach ($above as $buffer) {
            if ($buffer['name'] !== self::DEFAULT_HANDLER || ~$buffer['flags'] & PHP_OUTPUT_HANDLER_STDFLAGS) {
                return false;
            }
        }
        return true;
    }
}
