<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\DropIn\DeviceCalls;
use Cloakroom\DropIn\EarlyLogin;
use Cloakroom\DropIn\Fields;
use Cloakroom\DropIn\Lock;
use Cloakroom\DropIn\OrdinaryRequest;
use Cloakroom\DropIn\Passive;
use Cloakroom\DropIn\Read;
use Cloakroom\DropIn\Records;
use Cloakroom\DropIn\Regeneration;
use Cloakroom\DropIn\RequestState;
use Cloakroom\DropIn\SavePath;
use Cloakroom\DropIn\Settings;
use Cloakroom\Internal\Codec;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Update;
use Cloakroom\Internal\Users;
use Cloakroom\Native\AfterDestructors;
use Cloakroom\Native\Caller;
use Cloakroom\Native\SessionKeys;

/**
 * A save handler for existing applications: `session_set_save_handler(new DropInHandler($redis, 'wiki'))`. PHP still
 * controls ids, cookies, lifetimes and output.
 *
 * A page begins as an OrdinaryRequest. The first call of request() replaces that with a RequestState.
 */
final class DropInHandler implements \SessionHandlerInterface, \SessionUpdateTimestampHandlerInterface
{
    private const FATAL_ERRORS = E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR;
    /** A later session_abort() undoes no extension, because another request may have relied on it meanwhile. */
    private const UNDO_NANOSECONDS = 1e9;

    private static ?self $ofSavePath = null;

    /** The stored sessions. With fromSavePath(), this is unset until the first call of followSavePath(). */
    private Records $records;
    private ?SavePath $path = null;
    /** The short path's state. It is null once `$request` is set. */
    private ?OrdinaryRequest $ordinary = null;
    private ?RequestState $request = null;
    private readonly ?RequestStart $processStart;
    private ?RequestStart $start = null;
    private ?Lock $lock = null;
    private bool $unlocksAtShutdown = false;
    /** @var array<string, StoreException> The errors of validateId() by session id, which read() then throws. */
    private array $failure = [];
    private AfterDestructors $beforeOutput;
    private AfterDestructors $lastWrite;
    private bool $awaitsLastWrite = false;
    private ?Passive $passive = null;
    /** The session that session_start() has extended, until PHP saves or destroys it. */
    private ?Read $extended = null;

    /**
     * @param \Redis|\Predis\Client|\Closure $redis the client, or a function that connects it at the first use
     * @param string|(\Closure(array<mixed>): (string|int|null))|null $user the key of the user's id in `$_SESSION`, or
     *     a function that finds it
     * @param Takeover|null $takeOver the options for migrating existing phpredis sessions
     * @param (\Closure(): array<string, string>)|null $meta returns device metadata, which extends or overrides `agent`
     *     and `ip`
     * @param string|array<mixed>|null $impersonator the key of `$_SESSION` that holds the employee while he
     *     impersonates the user, a list of nested keys, or `['key' => one of these, 'id' => fn ($value) => his id]`
     * @param string|(\Closure(array<mixed>): ?string)|null $label the key of the user's label in `$_SESSION`, or a
     *     function that finds it
     */
    public function __construct(
        \Redis|\Predis\Client|\Closure $redis,
        string $namespace,
        string|\Closure|null $user = null,
        ?Takeover $takeOver = null,
        ?\Closure $meta = null,
        string|array|null $impersonator = null,
        string|\Closure|null $label = null,
    ) {
        $this->processStart = RequestStart::ofProcess();
        if (!\class_exists(Connection::class, autoload: false)) {
            self::loadClasses();
        }
        $key = $impersonator === null ? null : SessionKeys::impersonator($impersonator, $user);
        if ($label !== null && $user === null) {
            throw new \InvalidArgumentException('The option "label" needs the option "user"');
        }
        $connection = Connection::to($redis);
        $oldKeys = $takeOver === null ? null : new OldKeys(
            $takeOver,
            $takeOver->redis ? Connection::to($takeOver->redis) : $connection,
            Fields::ofText(...),
            $connection,
            $namespace,
            error_log(...),
        );
        $this->records = new Records($connection, $namespace, $user, $meta, $oldKeys, $key, $label);
    }

    /** The handler that prepend.php registers. It takes its arguments from `session.save_path` when it is used. */
    public static function fromSavePath(): self
    {
        if (self::$ofSavePath === null) {
            self::$ofSavePath = (new \ReflectionClass(self::class))->newInstanceWithoutConstructor();
            self::$ofSavePath->processStart = RequestStart::ofProcess();
        }
        return self::$ofSavePath;
    }

    public function open(#[\SensitiveParameter] string $path, string $name): bool
    {
        if ($this->request === null && $this->ordinary === null && \session_status() === \PHP_SESSION_ACTIVE) {
            $this->followSavePath();
            $this->start = RequestStart::current($this->processStart);
            if ($this->start !== null && !(int) Settings::get('locking_enabled')) {
                $this->ordinary = new OrdinaryRequest($this->records);
                return true;
            }
        }
        $this->request()->discardCopy();
        $this->request->earlyLogin?->settle();
        if ($this->start === null && !self::isRegenerating()) {
            $this->request = new RequestState($this->records, new RequestStart(hrtime(true)));
        }
        return true;
    }

    public function validateId(#[\SensitiveParameter] string $id): bool
    {
        try {
            if ($this->ordinary !== null && $this->ordinary->read === null) {
                $isValid = $this->ordinary->find($id)->handle !== null;
            } else {
                $this->request();
                $isValid = !self::asksForNewId() && $this->records->load($id)->handle !== null;
            }
            if (!$isValid) {
                $this->request()->rejectedId ??= $id;
            }
            return $isValid;
        } catch (StoreException $e) {
            // Defer the error: after an exception here, PHP would send a new cookie and so log the user out.
            $this->failure = [$id => $e];
            return true;
        }
    }

    public function read(#[\SensitiveParameter] string $id): string|false
    {
        $failure = $this->failure[$id] ?? null;
        $this->failure = [];
        if ($failure !== null) {
            throw $failure;
        }
        if ($this->ordinary !== null && $this->ordinary->read === null) {
            $text = $this->ordinary->start($id);
            $this->afterRead($this->ordinary->read, $text);
            $this->expectLogin($id);
            return $text;
        }
        $request = $this->request();
        try {
            if ((int) Settings::get('locking_enabled')) {
                $mayRead = $this->acquireLock($id);
                if (!$mayRead) {
                    return false;
                }
            }
            $ownId = $request->resolve($id);
            $text = $request->read($ownId, isUnused: $request->regeneration !== null && self::asksForNewId());
            $this->afterRead($request->readOf($ownId), $text);
            $this->expectLogin($ownId);
            return $text;
        } catch (\Throwable $e) {
            $this->fail($id, $e);
        }
    }

    public function write(#[\SensitiveParameter] string $id, string $data): bool
    {
        try {
            if ($this->lock?->id === $id) {
                $mayWrite = $this->lock->allowsWrite();
                if (!$mayWrite) {
                    return false;
                }
            }
            $function = $this->inspectWrite($id, $data);
            if ($this->closesOrdinary($function) && $this->ordinary->save($data)) {
                $this->extended = null;
                return true;
            }
            $request = $this->request();
            $request->regeneration?->beforeWrite($id);
            $ownId = $request->resolve($id);
            $isLeft = $this->records->user !== null && self::isRegenerating()
                && !$this->regeneration()->keep($ownId, $data);
            $request->earlyLogin?->settle($isLeft ? null : $data);
            if (!$isLeft && $this->mustSave($ownId, $data)) {
                $request->write($ownId, $data, $function === null ? null : $_SESSION);
            }
            $this->extended = null;
            return true;
        } catch (\Throwable $e) {
            $this->fail($id, $e);
        }
    }

    public function updateTimestamp(#[\SensitiveParameter] string $id, string $data): bool
    {
        try {
            $function = $this->inspectWrite($id, $data);
            if ($this->closesOrdinary($function)) {
                $this->extended = null;
                $this->ordinary->touch();
                return true;
            }
            $request = $this->request();
            $request->regeneration?->beforeWrite($id);
            $ownId = $request->resolve($id);
            if (!$this->mustSave($ownId, $data)) {
                return true;
            }
            if ($function !== null && $request->needsWrite($ownId)) {
                $request->write($ownId, $data, $_SESSION);
            } else {
                $request->touch($ownId);
            }
            return true;
        } catch (\Throwable $e) {
            $this->fail($id, $e);
        }
    }

    public function destroy(#[\SensitiveParameter] string $id): bool
    {
        $this->extended = null;
        try {
            $request = $this->request();
            if (self::isRegenerating()) {
                $this->regeneration()->delete($request->resolve($id));
            } else {
                $request->regeneration?->logOut($id);
                $request->destroy($id);
            }
            return true;
        } catch (\Throwable $e) {
            $this->fail($id, $e);
        }
    }

    public function close(): bool
    {
        // After a fatal error no destructor runs, so there is no final write to release the lock.
        if ($this->lock && (!$this->awaitsLastWrite || (error_get_last()['type'] ?? 0) & self::FATAL_ERRORS)) {
            $this->releaseLock();
        }
        $this->request?->discardCopy();
        $this->request?->earlyLogin?->settle();
        $aborted = $this->extended;
        $this->extended = null;
        if ($aborted?->ttlMs !== null && hrtime(true) - $aborted->time < self::UNDO_NANOSECONDS) {
            // With phpredis, a page that ends with session_abort() does not extend its session.
            $this->records->undoExtension($aborted);
        }
        if ($this->start === null && !$this->awaitsLastWrite) {
            // A worker that does not report its requests may serve another one at each session_start().
            $this->passive = null;
        }
        return true;
    }

    public function gc(int $max_lifetime): int
    {
        return 0;
    }

    /** Marks the request as passive, so that it extends nothing unless it writes. Call it before session_start(). */
    public function passive(): void
    {
        $this->request();
        if (session_status() === PHP_SESSION_ACTIVE && $this->passive === null) {
            throw new \LogicException('Call passive() before session_start(), which extends the session');
        }
        if ($this->request->hasExtended && PHP_SAPI !== 'cli') {
            $this->records->warnings()->latePassiveMark();
        }
        $this->passive ??= new Passive();
    }

    /** Returns the seconds until the session ends, or null if there is none. This does not extend the session. */
    public function endsIn(): ?int
    {
        $id = $this->request()->resolve(session_id());
        return $id === '' ? null : $this->records->secondsLeft($id);
    }

    /**
     * Lets the request log in although the user was logged out everywhere since it began. Call it after another service
     * has reset the password, or just before you check one. If the request's own login has ended, its data is cleared.
     */
    public function beginLogin(): void
    {
        RequestStart::beginLogin(hrtime(true));
        if ($this->request !== null || $this->ordinary !== null) {
            $this->request()->leaveEnded();
        }
    }

    /**
     * Lists a user's sessions. In all device methods, `$user` defaults to the user of `$_SESSION`. The history and the
     * audit log show the first 200 bytes of a `$reason`.
     *
     * @return list<Device> the user's sessions, most recently used first
     */
    public function devices(string|int|null $user = null): array
    {
        $user = $this->named($user);
        $id = $this->request->resolve(session_id());
        $currentId = $this->request->readOf($id)->successor->id ?? $id;
        return $this->records->users()->devices($user, $this->records->storedId($currentId));
    }

    /** Logs out one of the user's devices, and returns whether it was logged in. */
    public function endDevice(string $handle, string|int|null $user = null, ?string $reason = null): bool
    {
        $user = $this->named($user);
        return $this->deviceCalls()->revoke($user, ['HANDLE', 1, $handle], $reason ?? Users::DEVICE_ENDED) > 0;
    }

    /** Logs out the user's other devices, and returns the number of ended sessions. */
    public function endOtherDevices(?string $reason = null): int
    {
        $id = $this->request()->resolve(session_id());
        $count = $this->deviceCalls()->revokeOthers($this->named(), $id, $reason ?? Users::OTHERS_ENDED);
        $this->deviceCalls()->checkLoginIsKnown($this->named());
        return $count;
    }

    /** Logs the user out everywhere, and returns the number of ended sessions. */
    public function endAllDevices(string|int|null $user = null, ?string $reason = null): int
    {
        $count = $this->deviceCalls()->revoke($this->named($user), ['ALL'], $reason ?? Users::ALL_ENDED);
        if ((string) $user === '') {
            $this->deviceCalls()->checkLoginIsKnown($this->named());
        }
        return $count;
    }

    /**
     * Sets and removes keys in all of the user's sessions, including the current one. Returns the session count.
     *
     * @param array<mixed> $set the values by key
     * @param list<string|int> $remove
     */
    public function updateAllDevices(array $set = [], array $remove = [], string|int|null $user = null): int
    {
        $user = $this->named($user);
        $keys = new SessionKeys($this->records->user, $this->records->impersonator, splitsBags: false);
        return $this->deviceCalls()->update($user, new Update($keys, new Codec(), $set, $remove));
    }

    /** Returns why the cookie's session ended, if the `history` policy has recorded it. */
    public function whyEnded(): ?Ended
    {
        $this->request();
        $id = $_COOKIE[session_name()] ?? session_id();
        return \is_string($id) && $id !== '' ? $this->records->users()->why($this->records->storedId($id)) : null;
    }

    /**
     * Lists the user's ended sessions, newest first.
     *
     * @return list<Ended>
     */
    public function endedDevices(string|int|null $user = null): array
    {
        $user = $this->named($user);
        return $this->records->users()->ended($user);
    }

    /** @param string|null $function the result of inspectWrite() */
    private function closesOrdinary(?string $function): bool
    {
        return $this->ordinary?->read !== null && $function !== null && $function !== 'session_regenerate_id';
    }

    /** Returns whether the session must be saved or extended, now that PHP closes it. */
    private function mustSave(#[\SensitiveParameter] string $id, string $text): bool
    {
        $this->extended = null;
        if ($this->passive === null) {
            $this->request->hasExtended = true;
            return true;
        }
        return $this->passive->mustSave($this->request, $this->records, $this->request->readOf($id), $text);
    }

    /** Extends the session that was just read, or prepares a new one, where that is needed. */
    private function afterRead(Read $read, string $text): void
    {
        $isActivity = $this->passive === null;
        if ($isActivity && $text !== '' && (int) Settings::get('early_refresh')) {
            $this->records->touch($read);
            return;
        }
        if ($isActivity && $read->mayExpireEarly() && Caller::find(withOptions: true)->staysOpen()) {
            // Extend the session now: unlike with phpredis, a write cannot revive it if it expires mid-request.
            $this->records->extendAtStart($read);
            $this->extended = $read;
            return;
        }
        if ($text !== '') {
            return;
        }
        if ($this->request?->regeneration !== null && self::isRegenerating(extraFrames: 1)) {
            $this->request->regeneration->enter($read->id);
        } else {
            Settings::logIgnored($this->path);
        }
    }

    /** Lets a page answer a refused login with status 403. */
    private function expectLogin(#[\SensitiveParameter] string $id): void
    {
        if ($this->records->user === null || PHP_SAPI === 'cli') {
            return;
        }
        $this->beforeOutput ??= new AfterDestructors($this->storeLoginBeforeOutput(...));
        $request = $this->request;
        if ($request?->regeneration !== null && self::isRegenerating(extraFrames: 1) && $request->lacksUser($id)) {
            $this->earlyLogin()->afterNewId($id);
        }
    }

    private function storeLoginBeforeOutput(): void
    {
        if ($this->ordinary?->read !== null && $this->records->lacksUser($this->ordinary->read)) {
            $this->leaveShortPath();
        }
        if ($this->request === null || session_status() !== PHP_SESSION_ACTIVE || headers_sent()) {
            return;
        }
        $id = $this->request->resolve(session_id());
        if ($this->request->lacksUser($id)) {
            $this->earlyLogin()->atEnd($id);
        }
    }

    private function earlyLogin(): EarlyLogin
    {
        return $this->request->earlyLogin ??= new EarlyLogin($this->request, $this->records);
    }

    private function regeneration(): Regeneration
    {
        return $this->request->regeneration ??= new Regeneration($this->request, $this->records);
    }

    private function deviceCalls(): DeviceCalls
    {
        return new DeviceCalls($this->request(), $this->records);
    }

    /** Returns the user of a device call, who by default is the user of `$_SESSION`. */
    private function named(string|int|null $user = null): string
    {
        $this->request();
        if ($this->records->user === null) {
            throw new \LogicException('The calls for devices need the option "user"');
        }
        return (string) ($user ?? $this->records->userOf([], $_SESSION ?? []));
    }

    private function leaveShortPath(): void
    {
        if ($this->ordinary !== null) {
            $this->request = new RequestState($this->records, $this->start);
            $this->request->takeOver($this->ordinary);
            $this->ordinary = null;
        }
    }

    /** Gives the handler of fromSavePath() its arguments. A page may change the path. */
    private function followSavePath(): void
    {
        if ($this === self::$ofSavePath && $this->path?->text !== session_save_path()) {
            $path = new SavePath(session_save_path());
            $options = [$path->user, $path->takeOver, 'impersonator' => $path->impersonator, 'label' => $path->label];
            $this->records = (new self($path->connect(...), $path->namespace, ...$options))->records;
            $this->path = $path;
            $this->request = null;
        }
    }

    /** Returns the current request's state on the long path. A worker may reuse its handler across requests. */
    private function request(): RequestState
    {
        $this->leaveShortPath();
        $this->followSavePath();
        $start = RequestStart::current($this->processStart);
        if ($this->request === null || $start !== $this->start) {
            $this->passive = $start === $this->start ? $this->passive : null;
            $this->start = $start;
            $this->request = new RequestState($this->records, $start);
        }
        return $this->request;
    }

    /** Locks the session, and returns whether it may be read. Direct calls by the application take no lock. */
    private function acquireLock(#[\SensitiveParameter] string $id): bool
    {
        $caller = Caller::find();
        $opensSession = $caller->starts() || $caller->regenerates();
        $keepsLock = $caller === Caller::Reset && $this->lock !== null;
        if (!$opensSession || $keepsLock) {
            return true;
        }
        if (!$this->unlocksAtShutdown) {
            // PHP does not call close() after an exception in the encoding or decoding of a session.
            register_shutdown_function(function (): void {
                if (session_status() !== PHP_SESSION_ACTIVE) {
                    $this->releaseLock();
                }
            });
            $this->unlocksAtShutdown = true;
        }
        $this->releaseLock();
        $this->lock = new Lock($this->records, $id);
        return $this->lock->acquire();
    }

    private function releaseLock(): void
    {
        $this->lock?->release();
        $this->lock = null;
    }

    /**
     * Releases the lock and throws, because PHP does not call close() after an exception in the handler.
     *
     * Unlike SessionHandler, this leaves the response to PHP, except for a login that is refused at shutdown.
     */
    private function fail(#[\SensitiveParameter] string $id, \Throwable $error): never
    {
        if ($this->lock?->id === $id) {
            $this->releaseLock();
        }
        $losesLogin = $error instanceof StoreException
            && ($error->isRefusedLogin() || ($error->isOverLimit() && $this->request?->lacksUser($id)));
        if ($losesLogin && Caller::find() === Caller::Shutdown) {
            EarlyLogin::failPage($error);
        }
        throw $error;
    }

    /**
     * Returns the session function that has called write() or updateTimestamp(), '' at shutdown, or null if that was
     * not PHP itself. If it was, `$data` is the serialized `$_SESSION`. These methods must call this one directly,
     * because it counts stack frames.
     *
     * Also schedules a final save for changes made by destructors. At the end of a script, PHP closes a userland
     * handler before destructors run, whereas it closes phpredis afterwards.
     */
    private function inspectWrite(string $id, string $data): ?string
    {
        [, $call, $caller] = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 3) + [2 => null];
        if (isset($call['file']) || isset($caller['class']) || !is_array($_SESSION ?? null)) {
            return null;
        }
        if ($caller !== null && $caller['function'] === 'session_write_close' && !isset($caller['file'])) {
            $this->lastWrite = new AfterDestructors(fn () => $this->writeLast($id, $data));
            $this->awaitsLastWrite = true;
        }
        $function = $caller['function'] ?? '';
        return $function === '' || str_starts_with($function, 'session_') ? $function : null;
    }

    /** @param string $written the serialized session that PHP saved before the destructors ran */
    private function writeLast(#[\SensitiveParameter] string $id, string $written): void
    {
        $this->awaitsLastWrite = false;
        try {
            if (session_id() !== $id || !\is_array($_SESSION ?? null)) {
                return;
            }
            $text = (string) @session_encode();
            if ($text === $written) {
                return;
            }
            // Save only if encoding twice gives the same text. Otherwise a __sleep() method modifies its object, and
            // running it again may have corrupted the data.
            $textAgain = (string) @session_encode();
            if ($textAgain !== $text) {
                return;
            }
            $mayWrite = $this->lock?->allowsWrite() ?? true;
            $this->leaveShortPath();
            $this->request->regeneration?->beforeWrite($id);
            $ownId = $this->request->resolve($id);
            if ($mayWrite && $this->mustSave($ownId, $text)) {
                $this->request->write($ownId, $text, $_SESSION);
            }
        } finally {
            $this->releaseLock();
        }
    }

    /** Loads the classes that every session needs, which is faster than autoloading them. */
    private static function loadClasses(): void
    {
        require_once __DIR__ . '/DropIn/Fields.php';
        require_once __DIR__ . '/DropIn/OrdinaryRequest.php';
        require_once __DIR__ . '/DropIn/Read.php';
        require_once __DIR__ . '/DropIn/Records.php';
        require_once __DIR__ . '/DropIn/Settings.php';
        require_once __DIR__ . '/Internal/Connection.php';
        require_once __DIR__ . '/Internal/PhpRedis.php';
        require_once __DIR__ . '/Internal/PhpRedisSettings.php';
        require_once __DIR__ . '/Native/Format.php';
    }

    /**
     * Whether session_regenerate_id() itself has called the handler's method. Its new id is then random, and has no
     * session. A handler that wraps this one may choose other ids.
     */
    private static function asksForNewId(): bool
    {
        $frame = \debug_backtrace(\DEBUG_BACKTRACE_IGNORE_ARGS, 3)[2] ?? [];
        return ($frame['function'] ?? '') === 'session_regenerate_id' && !isset($frame['class']);
    }

    /**
     * Whether session_regenerate_id() is running, which opens the handler a second time.
     *
     * @param int $extraFrames how many calls lie between the handler's public method and this one
     */
    private static function isRegenerating(int $extraFrames = 0): bool
    {
        foreach (\debug_backtrace(\DEBUG_BACKTRACE_IGNORE_ARGS, 8 + $extraFrames) as $frame) {
            if ($frame['function'] === 'session_regenerate_id' && !isset($frame['class'])) {
                return true;
            }
        }
        return false;
    }
}
