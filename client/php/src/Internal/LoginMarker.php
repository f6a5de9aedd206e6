<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal The exception to the rule "a replaced id starts no session".
 *
 * A visitor double-clicks a login form. The browser drops the first reply, and the second request finds no session, so
 * its CSRF token fails. The next login form needs a session, although the browser still has the replaced id. So such a
 * login leaves a marker, a tombstone whose id follows from the visitor's, with which pages may start a session. A
 * tombstone is in no count of sessions, and no cookie can open it.
 *
 * Remembered leaves such a marker for a secret that it replaces, to recognize late tabs.
 */
final class LoginMarker
{
    private const PREFIX = '~login:';
    private const PAGE_DESTINATIONS = ['document', 'frame', 'iframe'];

    public function __construct(private readonly Site $site, #[\SensitiveParameter] private readonly string $cookieId)
    {
    }

    public function write(): void
    {
        $seconds = intdiv(Site::LATE_REQUEST_MS, 1000);
        $args = ['SESSION.PUT', $this->site->namespace, $this->id(), '', 'NX', 'IDLE', $seconds];
        try {
            $this->site->connection->call($args, Creation::isCreated(...));
            // The reply before this one was its own, and the application has sent nothing since.
            $this->site->call('DESTROY', $this->id(), expected: static fn (mixed $reply): bool => $reply === 1);
        } catch (StoreException) {
            // The login is stored, and must not fail. Without a marker, the rule holds without its exception.
        }
    }

    /** Whether the request is for a page, and a login has just replaced its cookie id, which was a visitor's. */
    public function admitsRequest(): bool
    {
        $headers = $this->site->headers ? ($this->site->headers)() : self::serverHeaders();
        if ($headers === null || self::isBackgroundRequest($headers)) {
            return false;
        }
        return $this->exists();
    }

    public function exists(): bool
    {
        try {
            // This PUT creates nothing, and only a tombstone makes it fail with NOSESSION.
            $this->site->connection->call(['SESSION.PUT', $this->site->namespace, $this->id(), '', 'XX']);
            return false;
        } catch (StoreException $e) {
            return $e->is('NOSESSION');
        }
    }

    /**
     * Whether the user evidently does not get to see the reply as a page. Turbo and Inertia load pages with scripts,
     * and some clients send no Sec-Fetch headers.
     *
     * @param array<string, ?string> $headers by lowercase name
     */
    private static function isBackgroundRequest(array $headers): bool
    {
        $header = static fn (string $name): string => strtolower(trim($headers[$name] ?? ''));
        $purpose = $header('sec-purpose') . $header('purpose') . $header('x-sec-purpose');
        if (str_contains($purpose, 'prefetch') || $header('upgrade') === 'websocket') {
            return true;
        }
        if (str_contains($header('accept'), 'html')) {
            return false;
        }
        return !in_array($header('sec-fetch-dest'), ['', ...self::PAGE_DESTINATIONS], true)
            || $header('x-requested-with') === 'xmlhttprequest'
            || !in_array($header('accept'), ['', '*/*'], true);
    }

    /** @return array<string, string>|null null in a command-line worker that does not describe its request */
    private static function serverHeaders(): ?array
    {
        if (!isset($_SERVER['REQUEST_METHOD'])) {
            return null;
        }
        $headers = [];
        foreach ($_SERVER as $name => $value) {
            if (is_string($value) && str_starts_with("$name", 'HTTP_')) {
                $headers[strtolower(strtr(substr($name, strlen('HTTP_')), '_', '-'))] = $value;
            }
        }
        return $headers;
    }

    /** The hash tag keeps the marker in the visitor's shard, because any other may be down. */
    private function id(): string
    {
        return self::PREFIX . hash('sha256', "{$this->site->namespace}\0$this->cookieId") . '{' . $this->cookieId . '}';
    }
}
