<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\Ids;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\Native\ById;
use Cloakroom\Native\Caller;
use Cloakroom\Native\Options;
use Cloakroom\Native\Paths;
use Cloakroom\Native\Request;
use Cloakroom\Native\RequestState;
use Cloakroom\Native\SessionKeys;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\HandlerBase;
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
require_once __DIR__ . '/Native/Options.php';
require_once __DIR__ . '/Native/OrdinaryRequest.php';
require_once __DIR__ . '/Native/Output.php';
require_once __DIR__ . '/Native/Paths.php';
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

    private readonly Paths $paths;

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
        bool $chooseIds = true,
        int $buffer = 1 << 20,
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
        $this->site = Options::site(
            $redis,
            $namespace,
            $user,
            $takeOver,
            $meta,
            $grace,
            $firewall,
            $recordAddresses,
            $secret,
            $impersonator,
            $label,
            $this->findDevice,
            $this instanceof SessionHandlerProxy,
        );
        // Only in strict mode does PHP let a handler replace an unknown id.
        $isStrict = \filter_var(\ini_get('session.use_strict_mode'), \FILTER_VALIDATE_BOOL);
        if (!$isStrict && \session_status() === \PHP_SESSION_NONE && !\headers_sent()) {
            self::$forcedStrict = \ini_set('session.use_strict_mode', '1') !== false;
        }
        $this->paths = new Paths($this->site, $chooseIds, $buffer);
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
        $caller = Caller::find(withOptions: true);
        if ($this->paths->mayBeOrdinary($caller) && !$this->hasPassiveRoute?->__invoke()) {
            $this->paths->openOrdinary($caller);
        } elseif ($caller->starts()) {
            $this->request()->beforeStart($caller, $this->requestStart, $this->isPassive());
        }
        return true;
    }

    // phpcs:ignore PSR1.Methods.CamelCapsMethodName
    public function create_sid(): string
    {
        $caller = Caller::find();
        $state = $this->paths->long()->state;
        if ($caller->regenerates() && $state !== null) {
            return $state->idChange()->makeId();
        }
        if ($caller->starts()) {
            return $state?->id() ?? Ids::make();
        }
        $this->paths->request->createdId = Ids::make();
        return $this->paths->request->createdId;
    }

    public function validateId(#[\SensitiveParameter] mixed $id): bool
    {
        if ($this->paths->ordinary?->isStarted === false && $id === $this->paths->ordinary->id) {
            return true;
        }
        if ($id !== $this->paths->long()->givenId) {
            $caller = Caller::find();
            // Outside of session_start(), PHP calls validateId() only to check a new id for collisions.
            if ($caller->regenerates() || $caller === Caller::CreateId) {
                return false;
            }
            return $this->byId()->exists($id);
        }
        $state = $this->paths->request->find($id);
        $this->paths->request->state = $state;
        // Defer errors to read(), because PHP would respond to an exception here by sending a new cookie.
        return $state->failure !== null || $state->id() === $id || $state->hasOldKey;
    }

    public function read(#[\SensitiveParameter] mixed $id): string
    {
        $isOwn = $id === \session_id();
        $text = $isOwn ? $this->paths->start($id) : null;
        if ($text !== null) {
            return $text;
        }
        $request = $this->paths->long();
        $caller = $isOwn ? Caller::find() : Caller::Application;
        if (!$caller->regenerates()) {
            return $this->byId()->read($id);
        }
        $request->takeId($id);
        if ($caller !== Caller::Invalidate) {
            $request->state->allowLogin();
        }
        return '';
    }

    public function write(#[\SensitiveParameter] mixed $id, mixed $data): bool
    {
        $caller = $this->paths->callerFor($id);
        if ($caller === Caller::Application) {
            $this->byId()->write($id, $data);
        } elseif ($caller->regenerates()) {
            $this->paths->long()->state->idChange()->leaveId(delete: false);
        } else {
            $this->paths->finish($caller, (string) $data);
        }
        return true;
    }

    public function updateTimestamp(#[\SensitiveParameter] mixed $id, mixed $data): bool
    {
        $caller = $this->paths->callerFor($id);
        if ($caller === Caller::Application) {
            return $this->site->call('GET', $id, ['NODATA']) !== null;
        }
        $this->paths->finish($caller, (string) $data);
        return true;
    }

    public function destroy(#[\SensitiveParameter] mixed $id): bool
    {
        $request = $this->paths->long();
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
        $this->paths->close();
        return true;
    }

    public function gc(mixed $max_lifetime): int
    {
        return 0;
    }

    protected function request(): Request
    {
        return $this->paths->current();
    }

    protected function isOnLongPath(): bool
    {
        return $this->paths->request !== null;
    }

    protected function forgetState(): void
    {
        if ($this->paths->request !== null || $this->paths->ordinary !== null) {
            $this->request()->state = null;
        }
    }

    private function byId(): ById
    {
        return new ById($this->site);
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
        return Bags::secondsUntilDormant($this->paths->request->state->stored, $this->site);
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
        $this->paths->request->state->idChange()->prepareEndOfCopies();
    }

    private function sessionKeys(): SessionKeys
    {
        return new SessionKeys($this->user, $this->site->impersonatorKey, splitsBags: true);
    }

    private function afterUpdate(array $changes): void
    {
        $this->paths->request->state->afterUpdate($changes);
    }

    private function clear(): void
    {
        $this->paths->request->state->clear();
    }
}
