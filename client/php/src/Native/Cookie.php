<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\StoreException;

/** @internal The cookie of PHP's session, with the settings that held when the session was started. */
final class Cookie
{
    /** The cookie value that came with the request. */
    public readonly mixed $received;
    /** @var array<string, mixed> */
    public readonly array $settings;

    private readonly string $name;
    private readonly bool $enabled;
    private readonly string $pattern;

    public function __construct()
    {
        $this->name = session_name();
        $this->received = $_COOKIE[$this->name] ?? null;
        $this->settings = session_get_cookie_params();
        $this->enabled = PHP_SAPI !== 'cli' && filter_var(ini_get('session.use_cookies'), FILTER_VALIDATE_BOOL);
    }

    public function canSend(): bool
    {
        return $this->enabled && !headers_sent();
    }

    public function isTooLate(): bool
    {
        return $this->enabled && headers_sent();
    }

    public static function tooLateError(): StoreException
    {
        headers_sent($file, $line);
        return new StoreException("NOCOOKIE the session needs a new cookie, but output has begun at $file:$line");
    }

    /** Whether the response may set the cookie. This quick check has false positives, but no false negatives. */
    public function isMentioned(): bool
    {
        return str_contains(implode(headers_list()), "$this->name=");
    }

    /** @return array{?string, int} the id and the Max-Age that the response sets */
    public function inResponse(): array
    {
        $lines = $this->lines();
        if (!$lines) {
            return [null, 0];
        }
        $line = end($lines);
        preg_match($this->pattern(), $line, $id);
        $hasAge = preg_match('/; Max-Age=(\d+)/i', $line, $age);
        return [urldecode($id[1]), $hasAge ? (int) $age[1] : 0];
    }

    /**
     * Sets the session cookie. If the response already has that cookie, its attributes are kept, and so is its expiry
     * unless `$lifetime` is given.
     */
    public function send(#[\SensitiveParameter] string $id, ?int $lifetime): void
    {
        $lines = $this->lines();
        if (!$lines) {
            $lifetime ??= $this->settings['lifetime'];
            $options = array_diff_key($this->settings, ['lifetime' => 0]);
            setcookie($this->name, $id, ['expires' => $lifetime > 0 ? time() + $lifetime : 0] + $options);
            return;
        }
        $value = '=' . urlencode($id);
        if ($lifetime !== null) {
            $value .= '; expires=' . gmdate('D, d M Y H:i:s', time() + $lifetime) . " GMT; Max-Age=$lifetime";
            $lines = preg_replace('/; *(expires|max-age)=[^;]*/i', '', $lines);
        }
        $new = preg_replace('/=[^;]*/', $value, $lines, 1);
        if ($lifetime !== null || $new !== $lines) {
            $this->replace($new);
        }
    }

    public function withdraw(): void
    {
        $this->restore([]);
    }

    /** Like withdraw(), but also removes a header by which the application deletes the cookie. */
    public function leaveAlone(): void
    {
        if ($this->isMentioned() && $this->canSend()) {
            $this->replace([], '/^(?i:Set-Cookie): ' . preg_quote($this->name, '/') . '=/');
        }
    }

    /**
     * Removes the response's session cookies, and restores those in `$headers` that carry the request's own id.
     *
     * @param list<string> $headers
     */
    public function restore(array $headers): void
    {
        if ($this->isMentioned() && $this->canSend()) {
            $repeats = fn (string $line): bool => preg_match($this->pattern(), $line, $id)
                && urldecode($id[1]) === $this->received;
            $this->replace(array_filter($headers, $repeats));
        }
    }

    /** Makes a response that sets the session cookie private, by the rule "shared caches get no cookie". */
    public function keepFromSharedCaches(): void
    {
        if (!$this->lines()) {
            return;
        }
        $value = implode(',', preg_filter('/^Cache-Control:/i', '', headers_list()));
        $directives = preg_split('/\s*,\s*/', trim($value), flags: PREG_SPLIT_NO_EMPTY);
        if (!preg_grep('/^(private|no-store)$/i', $directives)) {
            $others = preg_grep('/^(public|s-maxage)\b/i', $directives, PREG_GREP_INVERT);
            header('Cache-Control: ' . implode(', ', ['private', ...$others]));
        }
    }

    /** @return array<string> */
    private function lines(): array
    {
        return $this->isMentioned() ? preg_grep($this->pattern(), headers_list()) : [];
    }

    /** Matches a header that sets the cookie, but not one by which the application deletes it. */
    private function pattern(): string
    {
        return $this->pattern ??= '/^(?i:Set-Cookie): ' . preg_quote($this->name, '/') . '=(?!deleted;)([^;]+)/';
    }

    /** @param array<string> $lines the headers that replace those that match the pattern */
    private function replace(array $lines, ?string $pattern = null): void
    {
        $cookies = preg_grep('/^Set-Cookie:/i', headers_list());
        $others = preg_grep($pattern ?? $this->pattern(), $cookies, PREG_GREP_INVERT);
        header_remove('Set-Cookie');
        foreach ([...$others, ...$lines] as $line) {
            header($line, false);
        }
    }
}
