<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;

/** @internal The handler's per-request state, including the output buffer that delays the response. */
final class Request
{
    private const HANDLER = self::class . '::passOutput';
    private const DEFAULT_HANDLER = 'default output handler';

    /** The session that was started last. */
    public ?Visit $visit = null;
    /** @var array<string, Visit> this request's sessions, indexed by every id under which PHP has used them */
    public array $visits = [];
    /** The first session in this request that had a user. */
    public ?Session $firstLogin = null;
    /** The last result of session_create_id(). */
    public ?string $createdId = null;
    /** The id that PHP had when session_start() began, or an empty string if it had none. */
    public ?string $givenId = null;
    /** @var list<string> The response headers from before session_start() added its cookie. */
    public array $headers = [];
    /** In a CLI worker, the user who was logged in under the same id at the previous session_start(). */
    public string $previousUser = '';
    /** Whether Symfony started the session, in which case it asks the handler for the cookie's id. */
    public bool $bySymfony = false;

    private readonly mixed $time;
    /** The size of PHP's output buffer before the handler enlarged it, or 0 if there was none. */
    private ?int $usualBuffer = null;

    /** @param RequestStart|null $start the request's start; if null, each session's start is used */
    public function __construct(public ?RequestStart $start)
    {
        $this->time = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
    }

    public function isOver(): bool
    {
        // An empty session id marks a new request, because Symfony resets the id between a worker's requests.
        return ($this->bySymfony && PHP_SAPI === 'cli' && session_id() === '')
            || $this->time !== ($_SERVER['REQUEST_TIME_FLOAT'] ?? null);
    }

    /** Forgets earlier sessions, because in a CLI worker each session_start() may serve a different browser. */
    public function forgetVisits(): void
    {
        $this->start = $this->visit ? null : $this->start;
        $visit = $this->visit?->phpId === session_id() ? $this->visit : null;
        $this->visits = $visit?->hasPrivateAlias() ? [$visit->phpId => $visit] : [];
        [$this->previousUser, $this->firstLogin] = [$visit->session->user ?? '', null];
    }

    /** Buffers output, or enlarges the buffer of `output_buffering`. The application's own buffers are left alone. */
    public function holdOutput(int $bytes): void
    {
        if ($bytes <= 0 || str_contains($_SERVER['HTTP_ACCEPT'] ?? '', 'text/event-stream')) {
            return;
        }
        $top = ob_get_status();
        $isUsual = ob_get_level() === 1
            && ($top['name'] === self::HANDLER || ($top['name'] === self::DEFAULT_HANDLER && $top['chunk_size'] > 1));
        if (!$top || ($isUsual && $top['chunk_size'] < $bytes)) {
            $held = $top ? ob_get_clean() : '';
            $this->usualBuffer = $top['chunk_size'] ?? 0;
            ob_start([$this, 'passOutput'], $bytes);
            echo $held;
        }
    }

    /** Restores the output buffer's original size, so that a page can stream after closing its session. */
    public function releaseOutput(): void
    {
        $buffers = $this->usualBuffer === null ? [] : ob_get_status(true);
        $ours = array_shift($buffers);
        if (($ours['name'] ?? '') !== self::HANDLER) {
            return;
        }
        // Keep the handler's output buffer if it holds output, because the page may be relying on that buffering.
        if ($this->usualBuffer === 0 && $ours['buffer_used'] && !headers_sent()) {
            return;
        }
        // The page's output buffers are stacked above ours. Only those without a callback can be removed and restored.
        foreach ($buffers as $buffer) {
            if ($buffer['name'] !== self::DEFAULT_HANDLER || ~$buffer['flags'] & PHP_OUTPUT_HANDLER_STDFLAGS) {
                return;
            }
        }
        $contents = array_map(static fn (): string => ob_get_clean(), [$ours, ...$buffers]);
        ($this->usualBuffer || $buffers) && ob_start([$this, 'passOutput'], $this->usualBuffer ?: 1);
        $this->usualBuffer = null;
        echo array_pop($contents);
        foreach ($buffers as $buffer) {
            ob_start(null, $buffer['chunk_size']);
            echo array_pop($contents);
        }
    }

    /** The output buffer's callback. It runs beforeHeaders() even if the application replaced the header callback. */
    public function passOutput(string $output, int $phase): string
    {
        if ($output !== '' && !($phase & PHP_OUTPUT_HANDLER_CLEAN)) {
            $this->beforeHeaders();
        }
        return $output;
    }

    public function beforeHeaders(): void
    {
        $this->visit?->beforeHeaders();
    }

    public static function failAfterFatalError(): void
    {
        if ((error_get_last()['type'] ?? 0) === E_ERROR) {
            self::fail();
        }
    }

    /** Turns the response into a 500 error. PHP itself would keep a redirect or the status 200. */
    public static function fail(): void
    {
        if (!headers_sent()) {
            header_remove('Location');
            header(($_SERVER['SERVER_PROTOCOL'] ?? 'HTTP/1.1') . ' 500 Internal Server Error', true, 500);
        }
    }
}
