<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Ids;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;

/** @internal One HTTP request: a RequestState for each session that PHP has used, and the buffer for the output. */
final class Request
{
    private const HANDLER = self::class . '::passOutput';
    private const DEFAULT_HANDLER = 'default output handler';

    /** Whether strict mode is on only because the handler enabled it. The application may then choose its own ids. */
    private static bool $forcedStrict = false;

    /** The session that was started last. */
    public ?RequestState $state = null;
    /** @var array<string, RequestState> this request's sessions, indexed by every id under which PHP has used them */
    public array $states = [];
    /** The first session in this request that had a user. */
    public ?Session $firstLogin = null;
    /** The last result of session_create_id(). */
    public ?string $createdId = null;
    /** The id that PHP had when session_start() began, or an empty string if it had none. */
    public ?string $givenId = null;
    /** @var list<string> The response headers from before session_start() added its cookie. */
    public array $headers = [];
    /** Whether the application has called passive(). */
    public bool $isPassive = false;

    /** In a CLI worker, the user who was logged in under the same id at the previous session_start(). */
    private string $previousUser = '';
    /** Whether Symfony started the session, in which case it asks the handler for the cookie's id. */
    private bool $bySymfony = false;
    /** Whether the running session_start() is that of a passive request. */
    private bool $startsPassive = false;
    /** @var list<string> The options with which the running session_start() reads. */
    private array $readOptions = [];
    private readonly mixed $time;
    /** The size of PHP's output buffer before the handler enlarged it, or 0 if there was none. */
    private ?int $usualBuffer = null;

    /** @param RequestStart|null $start the request's start; if null, each session's start is used */
    public function __construct(
        private readonly Site $site,
        private readonly bool $chooseIds,
        private ?RequestStart $start,
    ) {
        $this->time = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
    }

    /** Turns strict mode on, because only then does PHP let a handler replace an unknown id. */
    public static function forceStrictMode(): void
    {
        if (!self::isStrict() && session_status() === PHP_SESSION_NONE && !headers_sent()) {
            self::$forcedStrict = ini_set('session.use_strict_mode', '1') !== false;
        }
    }

    public function isOver(): bool
    {
        // An empty session id marks a new request, because Symfony resets the id between a worker's requests.
        return ($this->bySymfony && PHP_SAPI === 'cli' && session_id() === '')
            || $this->time !== ($_SERVER['REQUEST_TIME_FLOAT'] ?? null);
    }

    /** @param RequestStart|null $start the request's start, if a framework has reported it */
    public function beforeStart(Caller $caller, ?RequestStart $start, bool $isPassive): void
    {
        if ($caller !== Caller::Reset) {
            if (PHP_SAPI === 'cli') {
                $this->forgetStates();
            }
            $this->bySymfony = $caller === Caller::SymfonyStart && ($this->chooseIds || PHP_SAPI !== 'cli');
        }
        $this->start = $start ?? $this->start;
        $this->startsPassive = $isPassive;
        $this->readOptions = $caller === Caller::Start && !Caller::staysOpen() ? ['NOTOUCH'] : [];
        // A worker that does not report its requests may serve another one at each session_start().
        $this->isPassive = $this->isPassive && $this->start !== null;
        $this->givenId = session_id();
        $this->state = null;
        $this->headers = headers_list();
    }

    public function newState(#[\SensitiveParameter] ?string $cookieId = null): RequestState
    {
        $session = new Session($this->site, $cookieId, $this->firstLogin, $this->start);
        $session->isPassive = $this->startsPassive;
        return new RequestState($session, $this->chooseIds && !$this->bySymfony, $this->bySymfony);
    }

    /** Loads the session for an id that the client or the application supplied. A store's error is deferred. */
    public function find(#[\SensitiveParameter] string $id): RequestState
    {
        $known = $this->states[$id] ?? null;
        $state = $known ?? $this->newState(preg_match('/^[\w,-]{22,256}$/D', $id) ? $id : null);
        $session = $state->session;
        try {
            if ($known || $session->cookieId === null) {
                $session->reopen($this->readOptions);
            } else {
                $state = $this->open($state, $id);
            }
            if ($this->previousUser !== '' && $this->previousUser !== $session->user) {
                $session->endedUser = $this->previousUser;
            }
            $this->states[$id] = $state;
            if ($session->user !== '') {
                $this->firstLogin ??= $session;
            }
        } catch (StoreException $e) {
            $state->failure = $e;
        }
        return $state;
    }

    /** Moves the open session to the id that session_regenerate_id() has made. */
    public function takeId(#[\SensitiveParameter] string $id): void
    {
        unset($this->states[$this->state->phpId]);
        $this->states[$id] = $this->state;
        $this->state->idChange()->takeId($id);
    }

    /** Buffers output, or enlarges the buffer of `output_buffering`. The application's own buffers are left alone. */
    public function bufferOutput(int $bytes): void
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
        ob_start([$this, 'passOutput'], $bytes);
        echo $output;
    }

    /** Restores the output buffer's original size, so that a page can stream after closing its session. */
    public function releaseOutput(): void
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
            ob_start([$this, 'passOutput'], $this->usualBuffer ?: 1);
        }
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
        $this->state?->beforeHeaders();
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

    /** Reads a session for the first time. Returns the state to use, which is another if `$id` has no session. */
    private function open(RequestState $state, #[\SensitiveParameter] string $id): RequestState
    {
        $session = $state->session;
        $exists = $session->open($id, [...$this->readOptions, ...$this->site->from()]);
        if (!$exists) {
            return $this->findElsewhere($state, $id);
        }
        if ($session->chosenLifetime() !== null && Bags::isDormant($session->data(), $this->site)) {
            $session->reset();
        }
        return $state;
    }

    /** Handles an id without a session: it may be an interim id, one of phpredis, or the application's own. */
    private function findElsewhere(RequestState $state, #[\SensitiveParameter] string $id): RequestState
    {
        $successor = Ids::successor($id);
        if ($successor !== null) {
            return $this->find($successor);
        }
        if ($this->site->oldKeys !== null) {
            $state->hasOldKey = $this->site->oldKeys->exists($id);
            if ($state->hasOldKey) {
                return $state;
            }
            // Read the session again, because another request may just have migrated it from phpredis.
            $exists = $state->session->open($id);
            if ($exists) {
                return $state;
            }
        }
        if (!$this->isOwnId($id)) {
            return $state;
        }
        $own = $this->newState();
        $own->session->id = $id;
        return $own;
    }

    /** Whether the application has made this id, as in `session_id(session_create_id())`. */
    private function isOwnId(#[\SensitiveParameter] string $id): bool
    {
        $wantsStrict = self::isStrict() && (!self::$forcedStrict || $this->bySymfony);
        // Compare only the end of the id, because session_create_id() adds its prefix after calling the handler.
        return ($this->createdId !== null && str_ends_with($id, $this->createdId))
            || (!$wantsStrict && !Input::mayContain($id));
    }

    /** Forgets earlier sessions, because in a CLI worker each session_start() may serve a different browser. */
    private function forgetStates(): void
    {
        if ($this->state !== null) {
            $this->start = null;
        }
        $state = $this->state?->phpId === session_id() ? $this->state : null;
        $this->states = $state?->hasPrivateAlias() ? [$state->phpId => $state] : [];
        $this->previousUser = $state->session->user ?? '';
        $this->firstLogin = null;
    }

    private static function isStrict(): bool
    {
        return filter_var(ini_get('session.use_strict_mode'), FILTER_VALIDATE_BOOL);
    }
}
