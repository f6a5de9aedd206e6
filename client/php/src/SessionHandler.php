<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Cookie;
use Cloakroom\Internal\NativeFormat;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;

/**
 * Keeps `$_SESSION` in Cloakroom: `session_set_save_handler(new SessionHandler($redis, 'shop'))`.
 *
 * PHP chooses an id before it knows the user, and cannot be told another. So the handler has the last word on the
 * cookie. It also works on `$_SESSION` itself, whatever `session.serialize_handler` makes of it.
 */
final class SessionHandler implements
    \SessionHandlerInterface,
    \SessionIdInterface,
    \SessionUpdateTimestampHandlerInterface
{
    use Devices;

    private readonly Site $site;
    private Session $session;
    /** What session_id() answers. */
    private ?string $phpId = null;
    /** The last result of create_sid(). */
    private ?string $madeId = null;
    /** The id for which validateId() has asked the server, so that read() need not. */
    private ?string $askedId = null;
    /** An error that could not be thrown where it happened. */
    private ?\Throwable $failure = null;
    private bool $open = false;
    /** The application has chosen a lifetime in this request. */
    private bool $retimed = false;
    private mixed $request = null;

    /**
     * @param string|\Closure(array<mixed>): mixed $user the key of the user in `$_SESSION`, or a function that finds it
     * @param Takeover|null $takeover moves the running sessions of phpredis
     * @param (\Closure(): array<string, string>)|null $meta adds to or replaces `agent` and `ip`
     * @param int $grace the seconds for which the old id of a user works after session_regenerate_id()
     * @param bool $chooseIds false where a framework sets the cookie from session_id()
     */
    public function __construct(
        \Redis|\Predis\Client $redis,
        string $namespace,
        string|\Closure $user = 'user',
        ?Takeover $takeover = null,
        ?\Closure $meta = null,
        int $grace = 30,
        private readonly bool $chooseIds = true,
    ) {
        $old = new Connection(static fn () => $takeover->redis ?? $redis);
        $this->site = new Site(
            new Connection(static fn () => $redis),
            $namespace,
            is_string($user) ? static fn (array $data): mixed => $data[$user] ?? null : $user,
            static fn (): int => (int) (ini_get('session.cookie_lifetime') ?: ini_get('session.gc_maxlifetime')),
            static fn (): array => ($meta ? $meta() : [])
                + ['agent' => $_SERVER['HTTP_USER_AGENT'] ?? '', 'ip' => $_SERVER['REMOTE_ADDR'] ?? ''],
            error_log(...),
            $grace,
            $takeover ? new OldKeys($takeover, $old, NativeFormat::decode(...)) : null,
        );
        $this->session = new Session($this->site);
    }

    /** "Remember me": the session and its cookie last this long. */
    public function rememberFor(int $seconds): void
    {
        $this->opened()->chooseLifetime($seconds);
        $this->retimed = true;
    }

    /** After a password check of the user who is logged in: a new id, and a new absolute end. */
    public function reauth(): void
    {
        $this->opened()->reauth = true;
        session_regenerate_id();
    }

    /** Adds to the integer `$_SESSION[$key]` so that requests at the same time all count. Returns the sum. */
    public function increment(string $key, int $amount = 1): int
    {
        $sum = $this->opened()->increment($_SESSION, $key, $amount);
        return $_SESSION[$key] = $sum ?? ($_SESSION[$key] ?? 0) + $amount;
    }

    public function open(string $path, string $name): bool
    {
        // A worker that serves many requests may keep its handler.
        if ($this->request !== ($_SERVER['REQUEST_TIME_FLOAT'] ?? null)) {
            $this->request = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
            $this->phpId = $this->madeId = $this->askedId = $this->failure = null;
            [$this->session, $this->retimed] = [new Session($this->site), false];
        }
        if ($this->ownsCookie()) {
            // Without any output, PHP calls back when it has no autoloaders any more.
            class_exists(Cookie::class);
            header_register_callback($this->beforeHeaders(...));
        }
        return true;
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName
    public function create_sid(): string
    {
        return $this->madeId = $this->session->makeId(self::renewing() ? $_SESSION : []);
    }

    public function validateId(string $id): bool
    {
        if ($id === $this->phpId) {
            return $this->session->id === null ? $this->session->nextId !== null : $this->find($id);
        }
        return $id !== $this->madeId && !self::renewing() && $this->find($id);
    }

    public function read(string $id): string
    {
        if (self::renewing()) {
            // The id changes with the next save, when it is known whether this is a login.
            $this->phpId = $this->session->nextId = $id;
            return '';
        }
        if ($id === $this->phpId && $this->ownsCookie()) {
            // PHP sends the cookie again when a request opens its session again. By now it may be an old one.
            Cookie::withdraw();
        }
        try {
            $this->load($id);
            $_SESSION = $this->session->data();
        } catch (\Throwable $e) {
            if ($this->ownsCookie() && $this->session->id === null) {
                Cookie::withdraw();
            }
            throw $e;
        }
        $this->open = true;
        // The other formats add what is returned to $_SESSION. This one replaces it.
        return ini_get('session.serialize_handler') === 'php_serialize' ? serialize($_SESSION) : '';
    }

    public function write(string $id, string $data): bool
    {
        if (!self::renewing()) {
            $this->open = false;
            try {
                $this->throwFailure();
                $this->save();
            } finally {
                $this->settleCookie();
            }
        }
        return true;
    }

    public function updateTimestamp(string $id, string $data): bool
    {
        return $this->write($id, $data);
    }

    public function destroy(string $id): bool
    {
        if (!self::renewing()) {
            $this->open = false;
            $this->session->destroy();
        }
        return true;
    }

    public function close(): bool
    {
        if (!self::renewing()) {
            $this->open = false;
            $this->settleCookie();
        }
        return true;
    }

    public function gc(int $max_lifetime): int
    {
        return 0;
    }

    /** session_regenerate_id() makes the same calls as the end of one session and the start of another. */
    private static function renewing(): bool
    {
        $callers = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 8), 'function');
        return in_array('session_regenerate_id', $callers, true);
    }

    /** PHP answers an exception in validateId() with a new cookie. So read() throws it. */
    private function find(string $id): bool
    {
        $this->askedId = $id;
        try {
            $stored = $this->begin($id);
            [$session, $old] = [$this->session, $this->site->oldKeys];
            return $stored !== null
                && ($session->load($stored) || ($old && ($old->exists($stored) || $session->load($stored))));
        } catch (StoreException $e) {
            $this->failure = $e;
            return true;
        }
    }

    private function load(string $id): void
    {
        [$asked, $this->askedId] = [$this->askedId === $id, null];
        $this->throwFailure();
        $stored = $this->begin($id, $asked);
        if ($stored !== null && !($asked ? $this->session->id !== null : $this->session->load($stored))) {
            $this->session->takeOver($stored);
        }
        [$again, $this->phpId] = [$id === $this->phpId, $id];
        if ($this->session->id !== null) {
            return;
        }
        if ($again && $stored !== null) {
            $this->session->lost = !$this->ownsCookie();
        } elseif ($id === $this->madeId || !$this->ownsCookie()) {
            // Other ids are not used: a tombstone would refuse the data, and somebody may have planted them.
            $this->session->nextId ??= $id;
        }
    }

    /** Returns the id under which the server may have the session that PHP calls `$id`. */
    private function begin(string $id, bool $begun = false): ?string
    {
        if ($id === $this->phpId) {
            return $this->session->id;
        }
        if ($id === $this->madeId) {
            $this->session->forget();
            return null;
        }
        $valid = preg_match('/^[\w,-]{22,256}$/D', $id) ? $id : null;
        if (!$begun) {
            [$this->session, $this->phpId] = [new Session($this->site, $valid), null];
        }
        return $valid;
    }

    private function save(): void
    {
        // "Remember me" as it is usually written: the cookie gets a longer life than the session has.
        [, $age] = Cookie::pending();
        if (!$this->retimed && !$this->session->hasChosenLifetime() && $age > $this->session->lifetime() + 1) {
            $this->session->chooseLifetime($age);
        }
        $this->session->save($_SESSION ?? [], $this->ownsCookie());
    }

    private function opened(): Session
    {
        return $this->open ? $this->session : throw new \LogicException('The session is not open');
    }

    private function ownsCookie(): bool
    {
        return $this->chooseIds && filter_var(ini_get('session.use_cookies'), FILTER_VALIDATE_BOOL) && !headers_sent();
    }

    /** Output begins. If the cookie depends on a save, that cannot wait until the session is closed. */
    private function beforeHeaders(): void
    {
        $session = $this->session;
        if ($this->open) {
            try {
                if ($session->id === null || $session->nextId !== null || $this->loggingIn()) {
                    $this->save();
                }
                if ($session->id === null) {
                    // The page may still store something.
                    Cookie::send($session->nextId ??= $session->makeId([]), null);
                    return;
                }
            } catch (\Throwable $e) {
                $this->failure = $e;
                http_response_code(500);
            }
        }
        $this->settleCookie();
    }

    /** Lets the response name the session that the server has, or none. */
    private function settleCookie(): void
    {
        $session = $this->session;
        if (!$this->ownsCookie() || $this->phpId === null) {
            return;
        }
        [$pending] = Cookie::pending();
        if ($session->id === null || $session->lost) {
            Cookie::withdraw();
        } elseif ($this->retimed || ($pending ?? $session->origin) !== $session->id || $this->renewedRemembered()) {
            Cookie::send($session->id, $session->hasChosenLifetime() ? $session->lifetime() : null);
        }
    }

    /** PHP's own cookie for a new id knows nothing of rememberFor(). */
    private function renewedRemembered(): bool
    {
        return $this->session->hasChosenLifetime() && Cookie::pending()[0] !== null;
    }

    private function loggingIn(): bool
    {
        return $this->open && !in_array($this->site->userOf($_SESSION ?? []), ['', $this->session->user], true);
    }

    private function throwFailure(): void
    {
        [$failure, $this->failure] = [$this->failure, null];
        if ($failure !== null) {
            throw $failure;
        }
    }

    private function current(): Session
    {
        if ($this->loggingIn()) {
            $this->save();
        }
        return $this->session;
    }

    private function revoking(string $user): void
    {
    }

    private function clear(): void
    {
        $_SESSION = [];
        // Where the id cannot be changed, there is nothing left to write to.
        $this->session->lost = !$this->ownsCookie();
    }
}
