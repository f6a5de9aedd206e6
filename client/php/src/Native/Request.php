<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Ids;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\SessionHandler;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;

/** @internal An HTTP request that is no OrdinaryRequest: a RequestState for each session that PHP has used. */
final class Request
{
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
    /** The handler's first read, until find() has used its result. */
    private ?OrdinaryRequest $unusedRead = null;

    /**
     * @param RequestStart|null $start the request's start; if null, each session's start is used
     * @param mixed $time the request's REQUEST_TIME_FLOAT
     */
    public function __construct(
        private readonly Site $site,
        private readonly bool $chooseIds,
        private ?RequestStart $start,
        private readonly mixed $time,
    ) {
    }

    /** Continues a request that has turned out not to be ordinary, as if it had been here from the start. */
    public function takeOver(OrdinaryRequest $ordinary): void
    {
        $this->bySymfony = $ordinary->bySymfony;
        $this->headers = $ordinary->headers;
        $this->unusedRead = $ordinary;
        if (!$ordinary->isStarted) {
            $this->givenId = $ordinary->id;
            return;
        }
        $this->state = $this->find($ordinary->id);
        $this->state->takeOver($ordinary);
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
        $this->readOptions = $caller === Caller::ReadAndClose ? ['NOTOUCH'] : [];
        // A worker that does not report its requests may serve another one at each session_start().
        $this->isPassive = $this->isPassive && $this->start !== null;
        $this->givenId = session_id();
        $this->state = null;
        $this->unusedRead = null;
        $this->headers = headers_list();
    }

    /** Loads the session for an id that the client or the application supplied. A store's error is deferred. */
    public function find(#[\SensitiveParameter] string $id): RequestState
    {
        $known = $this->states[$id] ?? null;
        $state = $known ?? $this->newState(preg_match(OrdinaryRequest::ID, $id) ? $id : null);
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

    /** Fills `$_SESSION` for session_start(). */
    public function start(#[\SensitiveParameter] string $id): RequestState
    {
        $madeByPhp = $id !== $this->givenId;
        $this->givenId = null;
        $state = $this->state ??= $madeByPhp ? $this->newState(newId: $id) : $this->find($id);
        if ($madeByPhp && !$state->session->isStored()) {
            $state->session->id = $id;
            if (ini_get('redis.session.locking_enabled')) {
                error_log('Cloakroom: redis.session.locking_enabled is ignored: only DropInHandler takes locks');
            }
        }
        try {
            $state->start($id, $this->headers);
        } catch (StoreException $e) {
            Tokens::keepAfterFailedRead();
            throw $e;
        }
        $this->states[$id] = $state;
        return $state;
    }

    /** Ends a session_start() that has not finished, and discards the changes of a session that was not saved. */
    public function abort(): void
    {
        $this->givenId = null;
        if ($this->state?->open) {
            $this->state->abort();
        }
    }

    /** Moves the open session to the id that session_regenerate_id() has made. */
    public function takeId(#[\SensitiveParameter] string $id): void
    {
        unset($this->states[$this->state->phpId]);
        $this->states[$id] = $this->state;
        $this->state->idChange()->takeId($id);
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

    private function newState(
        #[\SensitiveParameter] ?string $cookieId = null,
        #[\SensitiveParameter] ?string $newId = null,
    ): RequestState {
        $session = new Session($this->site, $cookieId, $this->firstLogin, $this->start, $newId);
        $session->isPassive = $this->startsPassive;
        return new RequestState($session, $this->chooseIds && !$this->bySymfony, $this->bySymfony);
    }

    /** Reads a session for the first time. Returns the state to use, which is another if `$id` has no session. */
    private function open(RequestState $state, #[\SensitiveParameter] string $id): RequestState
    {
        $session = $state->session;
        $read = $this->unusedRead;
        $this->unusedRead = null;
        $exists = $read?->id === $id
            ? $session->take($id, $read->found, $read->options)
            : $session->open($id, [...$this->readOptions, ...$this->site->from()]);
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
        return $this->isOwnId($id) ? $this->newState(newId: $id) : $state;
    }

    /** Whether the application has made this id, as in `session_id(session_create_id())`. */
    private function isOwnId(#[\SensitiveParameter] string $id): bool
    {
        $wantsStrict = filter_var(ini_get('session.use_strict_mode'), FILTER_VALIDATE_BOOL)
            && (!SessionHandler::$forcedStrict || $this->bySymfony);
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
}
