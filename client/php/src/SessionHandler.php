<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Ids;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\Native\AfterDestructors;
use Cloakroom\Native\ById;
use Cloakroom\Native\Caller;
use Cloakroom\Native\Format;
use Cloakroom\Native\OrdinaryRequest;
use Cloakroom\Native\Output;
use Cloakroom\Native\Refusal;
use Cloakroom\Native\Request;
use Cloakroom\Native\SessionKeys;
use Cloakroom\Native\RequestState;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\HandlerBase;
use Cloakroom\Symfony\Tokens;
use Symfony\Component\HttpFoundation\Session\Storage\Proxy\SessionHandlerProxy;

// Every page needs these classes. Autoloading them would add a tenth to the handler's CPU time.
// phpcs:disable PSR1.Files.SideEffects
require_once __DIR__ . '/Devices.php';
require_once __DIR__ . '/Internal/Codec.php';
require_once __DIR__ . '/Internal/Connection.php';
require_once __DIR__ . '/Internal/Ids.php';
require_once __DIR__ . '/Internal/PhpRedis.php';
require_once __DIR__ . '/Internal/PhpRedisSettings.php';
require_once __DIR__ . '/Internal/Record.php';
require_once __DIR__ . '/Internal/Site.php';
require_once __DIR__ . '/Native/AfterDestructors.php';
require_once __DIR__ . '/Native/Caller.php';
require_once __DIR__ . '/Native/Cookie.php';
require_once __DIR__ . '/Native/OrdinaryRequest.php';
require_once __DIR__ . '/Native/Output.php';
require_once __DIR__ . '/Symfony/Bags.php';
require_once __DIR__ . '/Symfony/HandlerBase.php';
// RequestStart may already have been loaded by the prepend.php of another copy of this package.
if (!\class_exists(RequestStart::class, autoload: false)) {
    require __DIR__ . '/Internal/RequestStart.php';
}

/**
 * Keeps `$_SESSION` in Cloakroom: `session_set_save_handler(new SessionHandler($redis, 'shop'))`.
 *
 * The handler accesses `$_SESSION` directly, regardless of `session.serialize_handler`. The arguments that PHP passes
 * are `mixed` because Symfony 5.4 declares no types in the base class.
 *
 * A page begins as an OrdinaryRequest. The first call of longPath() or request() replaces that with a Request.
 *
 * The application may call read(), write(), destroy() and validateId() itself, with the id of any session.
 */
final class SessionHandler extends HandlerBase implements
    \SessionHandlerInterface,
    \SessionIdInterface,
    \SessionUpdateTimestampHandlerInterface
{
    use Devices;

    /** @internal A callback that runs before each device method. Symfony\SecurityListener sets it. */
    public ?\Closure $beforeDeviceCall = null;
    /** @internal Implements endCookieCopies(). Symfony\SecurityListener sets it. */
    public ?\Closure $onEndCookieCopies = null;
    /** @internal The request's start, which PHP does not know in a worker. Symfony\SecurityListener sets it. */
    public ?RequestStart $requestStart = null;
    /** @internal Tells whether the request's route is passive. Symfony\SecurityListener sets it. */
    public ?\Closure $hasPassiveRoute = null;
    /** @internal Returns the `agent` and `ip` of Symfony's request, if any. Symfony\SecurityListener sets it. */
    public ?\Closure $findDevice = null;
    /** @internal */
    public readonly Site $site;
    /** @internal Whether strict mode is on only because a handler has enabled it. A page may then choose its id. */
    public static bool $forcedStrict = false;

    private readonly AfterDestructors $lastSave;
    private readonly ?RequestStart $processStart;
    /** The REQUEST_TIME_FLOAT of the handler's first request. */
    private readonly mixed $time;
    /** The short path's state. It is null once `$request` is set. */
    private ?OrdinaryRequest $ordinary = null;
    private ?Request $request = null;
    private Output $output;

    /**
     * @param \Redis|\Predis\Client|\Closure $redis the client, or a function that connects it at the first use
     * @param string|\Closure(array<mixed>): mixed $user the key of the user in `$_SESSION`, or a function that finds it
     * @param Takeover|null $takeOver the options for migrating existing phpredis sessions
     * @param (\Closure(): array<string, string>)|null $meta returns device metadata, which extends or overrides `agent`
     *     and `ip`
     * @param int $grace how many seconds a logged-in session's old id stays valid after session_regenerate_id()
     * @param bool $chooseIds whether the handler picks session ids; pass false if a framework sets the cookie from
     *     session_id()
     * @param int $buffer how many bytes of output are held back while the session is open
     * @param string|null $firewall the Symfony firewall or context whose user owns the session
     * @param bool $splitBags must be true
     * @param bool $recordAddresses whether to record recent client addresses; `$meta` then runs before each read
     * @param mixed $takeover must be null. It has no class, so that Symfony does not autowire it.
     * @param string|null $secret a random string, in place of the server's secret for logins that are sent twice
     * @param string|array<mixed>|null $impersonator the key of `$_SESSION` that holds the employee while he
     *     impersonates the user, a list of nested keys, or `['key' => one of these, 'id' => fn ($value) => his id]`
     * @param string|(\Closure(array<mixed>): ?string)|null $label the key of the user's label in `$_SESSION`, an
     *     attribute of Symfony's user, or a function that finds it
     */
    public function __construct(
        \Redis|\Predis\Client|\Closure $redis,
        string $namespace,
        private readonly string|\Closure $user = 'user',
        ?Takeover $takeOver = null,
        ?\Closure $meta = null,
        int $grace = 30,
        private readonly bool $chooseIds = true,
        private readonly int $buffer = 1 << 20,
        ?string $firewall = null,
        bool $splitBags = true,
        bool $recordAddresses = false,
        mixed $takeover = null,
        #[\SensitiveParameter] ?string $secret = null,
        string|array|null $impersonator = null,
        string|\Closure|null $label = null,
    ) {
        if ($takeover !== null) {
            throw new \InvalidArgumentException('The option "takeover" is now "takeOver", the fourth argument');
        }
        if (!$splitBags) {
            throw new \InvalidArgumentException(
                'The option "splitBags" is removed: leave it out, or use DropInHandler to keep Symfony\'s bags whole',
            );
        }
        parent::__construct();
        $this->processStart = RequestStart::ofProcess();
        $connection = Connection::to($redis);
        $findDevice = &$this->findDevice;
        $device = static function () use ($meta, &$findDevice): array {
            return ($meta ? $meta() : []) + ($findDevice ? $findDevice() : [])
                + ['agent' => $_SERVER['HTTP_USER_AGENT'] ?? '', 'ip' => $_SERVER['REMOTE_ADDR'] ?? ''];
        };
        $this->site = new Site(
            $connection,
            $namespace,
            static fn (array $fields): mixed => is_string($user)
                ? $fields[$user] ?? Tokens::user($fields, $firewall)
                : $user(Bags::join($fields)),
            static fn (): int => (int) (ini_get('session.cookie_lifetime') ?: ini_get('session.gc_maxlifetime')),
            $device,
            error_log(...),
            $grace,
            $takeOver === null ? null : $this->oldKeys($takeOver, $connection, $namespace),
            housekeeping: [Bags::METADATA],
            address: $recordAddresses ? static fn (): mixed => $device()['ip'] : null,
        );
        $this->site->secret = $secret ?? '';
        if ($this instanceof SessionHandlerProxy) {
            $this->site->customer = static fn (array $fields): ?string => Tokens::customer($fields, $firewall);
        }
        if ($impersonator !== null) {
            $this->site->impersonatorKey = SessionKeys::impersonator($impersonator, $user);
        }
        if ($label !== null) {
            $this->site->label = static fn (array $fields): mixed => is_string($label)
                ? $fields[$label] ?? Tokens::attribute($fields, $firewall, $label)
                : $label(Bags::join($fields));
        }
        // Only in strict mode does PHP let a handler replace an unknown id.
        $isStrict = \filter_var(\ini_get('session.use_strict_mode'), \FILTER_VALIDATE_BOOL);
        if (!$isStrict && \session_status() === \PHP_SESSION_NONE && !\headers_sent()) {
            self::$forcedStrict = \ini_set('session.use_strict_mode', '1') !== false;
        }
        $this->time = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
        $this->watchOutput();
        if (\PHP_SAPI === 'cli' || \PHP_SAPI === 'phpdbg') {
            $this->longPath();
        }
    }

    /** Marks the request as passive, so that it extends nothing unless it writes. Call it before session_start(). */
    public function passive(): void
    {
        $request = $this->request();
        if ($request->state?->open && !$request->isPassive) {
            throw new \LogicException('Call passive() before session_start(), which extends the session');
        }
        if ($request->state?->session->wasReadAsActivity && PHP_SAPI !== 'cli') {
            $this->site->warnings()->latePassiveMark();
        }
        $request->isPassive = true;
    }

    /** @internal */
    public function isPassive(): bool
    {
        return $this->request()->isPassive || $this->hasPassiveRoute?->__invoke();
    }

    /** Sets the lifetime of the session and its cookie, for "remember me". */
    public function rememberFor(int $seconds): void
    {
        $this->opened()->rememberFor($seconds);
    }

    /** Logs the user in again, which ends the old id at once. Call it after a password check or a second factor. */
    public function reauth(): void
    {
        $this->beforeDeviceCall?->__invoke();
        $this->opened()->idChange()->reauth();
    }

    /** Atomically adds to the integer `$_SESSION[$key]`, or to Symfony's attribute of that name. */
    public function increment(string $key, int $amount = 1): int
    {
        $state = $this->opened();
        $field = $key;
        $values = &$_SESSION;
        if (isset($values[Bags::ATTRIBUTES]) && !isset($values[$key])) {
            $values = &$values[Bags::ATTRIBUTES];
            $field = Bags::ATTRIBUTES . "/$key";
        }
        $sum = $state->increment($field, $values[$key] ?? null, $amount);
        $values[$key] = $sum ?? ($values[$key] ?? 0) + $amount;
        return $values[$key];
    }

    /** @internal */
    public function requestState(): ?RequestState
    {
        return $this->request()->state;
    }

    public function open(mixed $path, mixed $name): bool
    {
        $caller = Caller::find();
        if ($this->mayBeOrdinary($caller)) {
            $this->ordinary = new OrdinaryRequest($this->site, \session_id(), $caller === Caller::SymfonyStart);
            $isOrdinary = $this->ordinary->find();
            if (!$isOrdinary) {
                $this->longPath();
            }
        } elseif ($caller->starts()) {
            $this->request()->beforeStart($caller, $this->requestStart, $this->isPassive());
        }
        return true;
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName
    public function create_sid(): string
    {
        $caller = Caller::find();
        $state = $this->longPath()->state;
        if ($caller->regenerates() && $state !== null) {
            return $state->idChange()->makeId();
        }
        if ($caller->starts()) {
            return $state?->id() ?? Ids::make();
        }
        $this->request->createdId = Ids::make();
        return $this->request->createdId;
    }

    public function validateId(#[\SensitiveParameter] mixed $id): bool
    {
        if ($this->ordinary?->isStarted === false && $id === $this->ordinary->id) {
            return true;
        }
        if ($id !== $this->longPath()->givenId) {
            $caller = Caller::find();
            // Outside of session_start(), PHP calls validateId() only to check a new id for collisions.
            if ($caller->regenerates() || $caller === Caller::CreateId) {
                return false;
            }
            return $this->byId()->exists($id);
        }
        $state = $this->request->find($id);
        $this->request->state = $state;
        // Defer errors to read(), because PHP would respond to an exception here by sending a new cookie.
        return $state->failure !== null || $state->id() === $id || $state->hasOldKey;
    }

    public function read(#[\SensitiveParameter] mixed $id): string
    {
        $isOwn = $id === \session_id();
        if ($isOwn && $this->ordinary?->isStarted === false && $this->ordinary->start()) {
            return $this->afterStart($this->ordinary);
        }
        if ($this->longPath()->givenId !== null && $isOwn) {
            return $this->start($id);
        }
        $caller = $isOwn ? Caller::find() : Caller::Application;
        if (!$caller->regenerates()) {
            return $this->byId()->read($id);
        }
        $this->request->takeId($id);
        if ($caller !== Caller::Invalidate) {
            $this->request->state->allowLogin();
        }
        return '';
    }

    public function write(#[\SensitiveParameter] mixed $id, mixed $data): bool
    {
        $caller = $this->callerFor($id);
        if ($caller === Caller::Application) {
            $this->byId()->write($id, $data);
        } elseif ($caller->regenerates()) {
            $this->longPath()->state->idChange()->leaveId(delete: false);
        } else {
            $this->finish($caller);
        }
        return true;
    }

    public function updateTimestamp(#[\SensitiveParameter] mixed $id, mixed $data): bool
    {
        $caller = $this->callerFor($id);
        if ($caller === Caller::Application) {
            return $this->site->call('GET', $id, ['NODATA']) !== null;
        }
        $this->finish($caller);
        return true;
    }

    public function destroy(#[\SensitiveParameter] mixed $id): bool
    {
        $request = $this->longPath();
        $state = $id === session_id() ? $request->states[$id] ?? null : null;
        if ($state === null) {
            if ($id === $request->firstLogin?->id) {
                $request->firstLogin->login()->beforeOwnEnd();
            }
            $this->site->destroy($id);
        } elseif (Caller::find()->regenerates()) {
            $state->idChange()->leaveId(delete: true);
        } else {
            $state->logOut();
        }
        return true;
    }

    public function close(): bool
    {
        if ($this->state()?->snapshotAtShutdown !== null) {
            return true;
        }
        $caller = Caller::find();
        if ($caller === Caller::Close || $caller->starts()) {
            $isSavedOrdinary = $this->ordinary?->isStarted && !$this->ordinary->open;
            if (!$isSavedOrdinary) {
                $this->longPath()->abort();
            }
            $this->output->release();
        } elseif ($caller === Caller::Destroy && !ob_get_length()) {
            $this->output->release();
        }
        return true;
    }

    public function gc(mixed $max_lifetime): int
    {
        return 0;
    }

    /** Whether this is the handler's first session_start(), is for the cookie's id, and extends the session. */
    private function mayBeOrdinary(Caller $caller): bool
    {
        $id = \session_id();
        return $this->request === null && $this->ordinary === null
            && $id === ($_COOKIE[\session_name()] ?? null) && \preg_match(OrdinaryRequest::ID, $id)
            && $this->time === ($_SERVER['REQUEST_TIME_FLOAT'] ?? null)
            && ($caller === Caller::SymfonyStart || ($caller === Caller::Start && Caller::staysOpen()))
            && !$this->hasPassiveRoute?->__invoke();
    }

    /** Fills `$_SESSION` for session_start(), and returns the text that PHP must decode. */
    private function start(#[\SensitiveParameter] string $id): string
    {
        $request = $this->request;
        $madeByPhp = $id !== $request->givenId;
        $request->givenId = null;
        if ($request->state === null) {
            if ($madeByPhp) {
                $request->state = $request->newState();
            } else {
                $request->state = $request->find($id);
            }
        }
        $state = $request->state;
        if ($madeByPhp && !$state->session->isStored()) {
            $state->session->id = $id;
            if (ini_get('redis.session.locking_enabled')) {
                error_log('Cloakroom: redis.session.locking_enabled is ignored: only DropInHandler takes locks');
            }
        }
        try {
            $state->start($id, $request->headers);
        } catch (StoreException $e) {
            Tokens::keepAfterFailedRead();
            throw $e;
        }
        $request->states[$id] = $state;
        return $this->afterStart($state);
    }

    /** Prepares for the save, and returns the text that PHP must decode. */
    private function afterStart(OrdinaryRequest|RequestState $state): string
    {
        if ($this->chooseIds && !$state->bySymfony && $state->cookie->canSend()) {
            $this->output->hold($this->buffer);
        }
        $this->lastSave ??= new AfterDestructors($this->saveAfterDestructors(...));
        // The `php_serialize` format replaces $_SESSION with the returned data. Other formats merge into it.
        return ini_get('session.serialize_handler') === 'php_serialize' ? serialize($_SESSION) : '';
    }

    /** Identifies who called the handler. PHP only writes its open session, so other ids come from the application. */
    private function callerFor(string $id): Caller
    {
        $phpId = $this->ordinary->id ?? $this->request?->state?->phpId;
        $isOpen = $id === $phpId && \session_status() === \PHP_SESSION_ACTIVE;
        return $isOpen ? Caller::find() : Caller::Application;
    }

    /** Saves and closes the session. At the end of the script, it stays open so that destructors can change it. */
    private function finish(Caller $caller): void
    {
        $state = $this->state();
        $hasChanges = $state->open
            || ($state->snapshotAtShutdown !== null && $state->snapshot() !== $state->snapshotAtShutdown);
        if (!$hasChanges) {
            return;
        }
        $atShutdown = $caller === Caller::Shutdown;
        $state = $this->save($atShutdown);
        $state->open = $atShutdown;
    }

    /**
     * Saves the changes that destructors made to `$_SESSION`. PHP itself closes the handler either before destructors
     * run, or too late for an error to change the HTTP status. That late close only saves changes by output callbacks.
     */
    private function saveAfterDestructors(): void
    {
        $state = $this->state();
        if (!$state?->open) {
            return;
        }
        $state->open = false;
        if ($state->snapshotAtShutdown === null || $state->snapshot() !== $state->snapshotAtShutdown) {
            $this->save(atShutdown: true);
        }
    }

    private function byId(): ById
    {
        return new ById($this->site);
    }

    private function oldKeys(Takeover $takeOver, Connection $connection, string $namespace): OldKeys
    {
        $decode = static function (string $text): ?array {
            $data = Format::decode($text);
            return $data ? Bags::split($data) : $data;
        };
        $old = $takeOver->redis ? Connection::to($takeOver->redis) : $connection;
        return new OldKeys($takeOver, $old, $decode, $connection, $namespace, error_log(...));
    }

    /** Saves the session, and returns its state. An uncaught error gives the status 500, or 403 for a refused login. */
    private function save(bool $atShutdown): OrdinaryRequest|RequestState
    {
        $this->state()->open = false;
        try {
            $isSaved = $this->ordinary?->save();
            if (!$isSaved) {
                $this->longPath()->state->save();
            }
            $state = $this->state();
            $state->snapshotAtShutdown = $atShutdown ? $this->ordinary?->savedSnapshot() ?? $state->snapshot() : null;
            return $state;
        } catch (\Throwable $e) {
            if ($atShutdown) {
                Refusal::is($e) ? Refusal::replacePage() : Request::fail();
            } elseif (PHP_SAPI !== 'cli' && !Refusal::is($e)) {
                register_shutdown_function(Request::failAfterFatalError(...));
            }
            throw $e;
        }
    }

    /** Registers the header callback early, so that the application's own callback can replace it. */
    private function watchOutput(): void
    {
        $beforeHeaders = \PHP_SAPI === 'cli' ? null : $this->beforeHeaders(...);
        $this->output = new Output($beforeHeaders);
        if ($beforeHeaders && !\headers_sent()) {
            \header_register_callback($beforeHeaders);
        }
    }

    private function beforeHeaders(): void
    {
        if ($this->ordinary?->isStarted && !$this->ordinary->needsNoCookie()) {
            $this->longPath();
        }
        $this->request?->state?->beforeHeaders();
    }

    private function state(): OrdinaryRequest|RequestState|null
    {
        return $this->ordinary ?? $this->request?->state;
    }

    /** Leaves the short path for good, and returns the state of the handler's latest request. */
    private function longPath(): Request
    {
        if ($this->request === null) {
            require_once __DIR__ . '/Internal/Session.php';
            require_once __DIR__ . '/Internal/State.php';
            require_once __DIR__ . '/Native/Request.php';
            require_once __DIR__ . '/Native/RequestState.php';
            $this->request = $this->newRequest($this->time);
            $ordinary = $this->ordinary;
            $this->ordinary = null;
            if ($ordinary !== null) {
                $this->request->takeOver($ordinary);
            }
        }
        return $this->request;
    }

    /** Like longPath(), for the current request. A long-lived worker may reuse its handler across requests. */
    protected function request(): Request
    {
        if ($this->longPath()->isOver()) {
            $this->request = $this->newRequest($_SERVER['REQUEST_TIME_FLOAT'] ?? null);
            $this->watchOutput();
        }
        return $this->request;
    }

    protected function isOnLongPath(): bool
    {
        return $this->request !== null;
    }

    protected function forgetState(): void
    {
        if ($this->request !== null || $this->ordinary !== null) {
            $this->request()->state = null;
        }
    }

    private function newRequest(mixed $time): Request
    {
        return new Request($this->site, $this->chooseIds, RequestStart::current($this->processStart), $time);
    }

    private function opened(): RequestState
    {
        $state = $this->requestState();
        if (!$state?->open) {
            throw new \LogicException('The session is not open');
        }
        return $state;
    }

    private function current(): Session
    {
        $this->beforeDeviceCall?->__invoke();
        $state = $this->requestState();
        $state?->saveLogin();
        return $state->session ?? new Session($this->site);
    }

    private function loaded(): ?Session
    {
        return $this->requestState()?->session;
    }

    private function ownEndsIn(): ?int
    {
        return Bags::secondsUntilDormant($this->request->state->stored, $this->site);
    }

    /** Under Symfony's `switch_user`, the calls act on the employee's devices. */
    private function shownUser(Session $session): string
    {
        $hasKey = $this->site->impersonatorKey !== null && !isset($_SESSION[Bags::ATTRIBUTES]) && $session->user !== '';
        $customer = $hasKey ? $session->customerIn($_SESSION ?? []) : '';
        return $customer === '' ? $session->user : $customer;
    }

    private function beforeRevoking(string $user): void
    {
    }

    private function endCookieCopies(): void
    {
        $this->onEndCookieCopies?->__invoke();
    }

    private function prepareNewId(): void
    {
        $this->request->state->idChange()->prepareEndOfCopies();
    }

    private function sessionKeys(): SessionKeys
    {
        return new SessionKeys($this->user, $this->site->impersonatorKey, splitsBags: true);
    }

    private function afterUpdate(array $changes): void
    {
        $this->request->state->afterUpdate($changes);
    }

    private function clear(): void
    {
        $this->request->state->clear();
    }
}
