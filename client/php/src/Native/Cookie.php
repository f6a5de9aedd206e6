<?php

declare(strict_types=1);

namespace Cloakroom\Native;

/** @internal The cookie of PHP's session, with the settings that held when the session was started. */
final class Cookie
{
    /** The value that came with the request. */
    public readonly mixed $received;
    /** @var array<string, mixed> */
    public readonly array $settings;

    private readonly string $name;
    private readonly bool $enabled;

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

    /** @return array{?string, int} the id and the Max-Age that the response sets */
    public function inResponse(): array
    {
        $lines = preg_grep($this->pattern(), headers_list());
        if (!preg_match($this->pattern(), (string) end($lines), $id)) {
            return [null, 0];
        }
        return [urldecode($id[1]), preg_match('/; Max-Age=(\d+)/i', end($lines), $age) ? (int) $age[1] : 0];
    }

    public function send(string $id, ?int $lifetime): void
    {
        $this->withdraw();
        $lifetime ??= $this->settings['lifetime'];
        $options = array_diff_key($this->settings, ['lifetime' => 0]);
        setcookie($this->name, $id, ['expires' => $lifetime > 0 ? time() + $lifetime : 0] + $options);
    }

    public function withdraw(): void
    {
        if (!$this->canSend() || $this->inResponse()[0] === null) {
            return;
        }
        $cookies = preg_grep('/^Set-Cookie:/i', headers_list());
        header_remove('Set-Cookie');
        foreach (preg_grep($this->pattern(), $cookies, PREG_GREP_INVERT) as $line) {
            header($line, false);
        }
    }

    /** Does not match a header by which the application deletes the cookie. */
    private function pattern(): string
    {
        return '/^(?i:Set-Cookie): ' . preg_quote($this->name, '/') . '=(?!deleted;)([^;]+)/';
    }
}
