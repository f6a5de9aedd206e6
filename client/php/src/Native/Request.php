<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/** @internal All that the handler knows of one request, and the buffer that holds back its response. */
final class Request
{
    private const SEARCHED_BODY_BYTES = 1 << 20;

    /** The session that was started last. */
    public ?Visit $visit = null;
    /** @var array<string, Visit> the sessions of this request, by each id that PHP has had for them */
    public array $visits = [];
    /** The last result of session_create_id(). */
    public ?string $createdId = null;
    /** While a session starts: the id with which PHP began, which is empty if it had none. */
    public ?string $givenId = null;
    /** Symfony has started the session, and asks the handler for the id of the cookie. */
    public bool $bySymfony = false;

    private readonly mixed $time;
    private bool $addedBuffer = false;

    public function __construct()
    {
        $this->time = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
    }

    public function isOver(): bool
    {
        // Between the requests of a worker, Symfony resets the id.
        return ($this->bySymfony && PHP_SAPI === 'cli' && session_id() === '')
            || $this->time !== ($_SERVER['REQUEST_TIME_FLOAT'] ?? null);
    }

    /** Whether the client may have chosen this id. A command-line worker does not show what the client has sent. */
    public function mayContain(string $id): bool
    {
        if (PHP_SAPI === 'cli') {
            return true;
        }
        $text = file_get_contents('php://input', length: self::SEARCHED_BODY_BYTES);
        if (strlen($text) === self::SEARCHED_BODY_BYTES) {
            return true;
        }
        $input = [$_COOKIE, $_GET, $_POST, $_SERVER, json_decode($text, true)];
        array_walk_recursive($input, static function (mixed $value) use (&$text): void {
            $text .= is_string($value) ? " $value" : '';
        });
        preg_match_all('~[\w+/-]{22,}~', $text, $words);
        foreach ($words[0] as $word) {
            $text .= ' ' . base64_decode(strtr($word, '-_', '+/'));
        }
        return stripos($text . urldecode($text), $id) !== false;
    }

    /** Buffers output, or enlarges the buffer of `output_buffering`. The application's own buffers are left alone. */
    public function holdOutput(int $bytes): void
    {
        if ($bytes <= 0 || str_contains($_SERVER['HTTP_ACCEPT'] ?? '', 'text/event-stream')) {
            return;
        }
        $top = ob_get_status();
        $isDefault = ob_get_level() === 1 && $top['name'] === 'default output handler';
        if (!$top || ($isDefault && $top['chunk_size'] > 1 && $top['chunk_size'] < $bytes)) {
            $held = $top ? ob_get_clean() : '';
            $this->addedBuffer = !$top;
            ob_start([$this, 'passOutput'], $bytes);
            echo $held;
        }
    }

    /** Lets a page stream once it has closed its session. */
    public function releaseOutput(): void
    {
        if ($this->addedBuffer && (ob_get_status()['name'] ?? '') === self::class . '::passOutput') {
            ob_end_flush();
        }
    }

    /** The output handler. It also works if the application has replaced the header callback. */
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

    /** PHP itself would leave a redirect or the status 200 in place. */
    public static function fail(): void
    {
        if (!headers_sent()) {
            header_remove('Location');
            header(($_SERVER['SERVER_PROTOCOL'] ?? 'HTTP/1.1') . ' 500 Internal Server Error', true, 500);
        }
    }
}
