<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\DropIn\Fields;
use Cloakroom\DropIn\Records;
use Cloakroom\DropIn\Request;
use Cloakroom\Internal\Codec;
use Cloakroom\Internal\Connection;
use Cloakroom\Internal\OldKeys;
use Cloakroom\Internal\Update;
use Cloakroom\Native\AfterDestructors;
use Cloakroom\Native\SessionKeys;

/**
 * A save handler for existing applications: `session_set_save_handler(new DropInHandler($redis, 'wiki'))`.
 * Ids, cookies, lifetimes and output stay PHP's.
 */
final class DropInHandler implements \SessionHandlerInterface, \SessionUpdateTimestampHandlerInterface
{
    private readonly Records $records;
    private Request $request;
    private mixed $requestTime;
    /** Whether REQUEST_TIME_FLOAT changes with each request. A command-line worker need not set it. */
    private bool $isMarked = PHP_SAPI !== 'cli';
    /** @var array<string, StoreException> by id: the error of validateId(), which read() throws */
    private array $failure = [];
    private AfterDestructors $lastWrite;

    /**
     * @param string|(\Closure(array<mixed>): (string|int|null))|null $user the key of the user's id in `$_SESSION`, or
     *     a function that finds it
     * @param Takeover|null $takeOver moves the running sessions of phpredis
     * @param (\Closure(): array<string, string>)|null $meta adds to or replaces `agent` and `ip`
     */
    public function __construct(
        \Redis|\Predis\Client $redis,
        string $namespace,
        string|\Closure|null $user = null,
        ?Takeover $takeOver = null,
        ?\Closure $meta = null,
    ) {
        $oldKeys = $takeOver
            ? new OldKeys($takeOver, new Connection(static fn () => $takeOver->redis ?? $redis), Fields::ofText(...))
            : null;
        $this->records = new Records(new Connection(static fn () => $redis), $namespace, $user, $meta, $oldKeys);
    }

    public function open(string $path, string $name): bool
    {
        $this->request()->discardCopy();
        if (!$this->isMarked && !self::isRegenerating()) {
            $this->request = new Request($this->records, (int) ceil(microtime(true) * 1000));
        }
        return true;
    }

    public function validateId(#[\SensitiveParameter] string $id): bool
    {
        try {
            return $this->records->load($id)->handle !== null;
        } catch (StoreException $e) {
            // PHP would answer an exception with a new cookie, which logs the user out.
            $this->failure = [$id => $e];
            return true;
        }
    }

    public function read(#[\SensitiveParameter] string $id): string
    {
        [$failure, $this->failure] = [$this->failure[$id] ?? null, []];
        $text = $failure ? throw $failure : $this->request()->read($id);
        if ($text !== '' && ini_get('redis.session.early_refresh')) {
            $this->request->touch($id);
        } elseif ($text === '' && $this->request->hasDestroyedLogin() && self::isRegenerating()) {
            $this->request->copyLogin($id);
        }
        return $text;
    }

    public function write(#[\SensitiveParameter] string $id, string $data): bool
    {
        $this->request()->write($id, $data, $this->isCalledByPhp($id, $data) ? $_SESSION : null);
        return true;
    }

    public function updateTimestamp(#[\SensitiveParameter] string $id, string $data): bool
    {
        $this->isCalledByPhp($id, $data) && $this->request()->needsWrite($id)
            ? $this->request->write($id, $data, $_SESSION)
            : $this->request()->touch($id);
        return true;
    }

    public function destroy(#[\SensitiveParameter] string $id): bool
    {
        $this->request()->destroy($id);
        return true;
    }

    public function close(): bool
    {
        $this->request()->discardCopy();
        return true;
    }

    public function gc(int $max_lifetime): int
    {
        return 0;
    }

    /**
     * In the calls for devices, `$user` defaults to the user of `$_SESSION`.
     *
     * @return list<Device> the one that was used last comes first
     */
    public function devices(string|int|null $user = null): array
    {
        return $this->records->users()->devices($this->named($user), $this->records->storedId(session_id()));
    }

    /** Returns whether the user had a device with this handle. */
    public function endDevice(string $handle, string|int|null $user = null): bool
    {
        return $this->request()->revoke($this->named($user), ['HANDLE', 1, $handle]) > 0;
    }

    /** Returns how many sessions have ended. */
    public function endOtherDevices(): int
    {
        return $this->request()->revoke($this->named(null), ['ALL', 'EXCEPT', $this->records->storedId(session_id())]);
    }

    /** Returns how many sessions have ended. */
    public function endAllDevices(string|int|null $user = null): int
    {
        return $this->request()->revoke($this->named($user), ['ALL']);
    }

    /**
     * Sets and removes keys in all sessions of the user, also in that of this request. Returns in how many.
     *
     * @param array<mixed> $set the values by key
     * @param list<string|int> $remove
     */
    public function updateAllDevices(array $set = [], array $remove = [], string|int|null $user = null): int
    {
        $user = $this->named($user);
        $keys = new SessionKeys($this->records->user, splitBags: false);
        return $this->request()->update($user, new Update($keys, new Codec(), $set, $remove));
    }

    /** @return list<Ended> the newest first */
    public function endedDevices(string|int|null $user = null): array
    {
        return $this->records->users()->ended($this->named($user));
    }

    private function named(string|int|null $user): string
    {
        $this->records->user ?? throw new \LogicException('The calls for devices need the option "user"');
        return (string) ($user ?? $this->records->userOf([], $_SESSION ?? []));
    }

    /** A worker that serves many requests may keep its handler. */
    private function request(): Request
    {
        $time = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
        if (!isset($this->request) || $time !== $this->requestTime) {
            $this->isMarked = $time !== null && ($this->isMarked || isset($this->request));
            $this->request = new Request($this->records, $this->isMarked ? (int) ceil($time * 1000) : null);
            $this->requestTime = $time;
        }
        return $this->request;
    }

    /**
     * Whether PHP itself has called write() or updateTimestamp(), so that `$data` is the text of `$_SESSION`.
     *
     * At the end of a script, PHP closes a handler like this one before the destructors run, but phpredis after them.
     * So what they change is written too.
     */
    private function isCalledByPhp(string $id, string $data): bool
    {
        [, $call, $caller] = debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 3) + [2 => null];
        if (isset($call['file']) || isset($caller['class']) || !is_array($_SESSION ?? null)) {
            return false;
        }
        if ($caller !== null && $caller['function'] === 'session_write_close' && !isset($caller['file'])) {
            $this->lastWrite = new AfterDestructors(function () use ($id, $data): void {
                $isOpen = session_id() === $id && is_array($_SESSION ?? null);
                // A __sleep() that changes its object expects to run once, and gives another text each time.
                if ($isOpen && ($text = (string) @session_encode()) !== $data && $text === (string) @session_encode()) {
                    $this->request->write($id, $text, $_SESSION);
                }
            });
        }
        return $caller === null || str_starts_with($caller['function'], 'session_');
    }

    /** PHP opens the handler again within session_regenerate_id(). */
    private static function isRegenerating(): bool
    {
        $isIt = static fn (array $frame) => $frame['function'] === 'session_regenerate_id' && !isset($frame['class']);
        return (bool) array_filter(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 8), $isIt);
    }
}
