<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Site;

/**
 * @internal Takes a page's session from its start to its last save, on the short path or on the long one.
 *
 * A page begins as an OrdinaryRequest. The first call of long() or current() replaces that with a Request.
 *
 * At the end of a script, saveAfterDestructors() saves the session, while an error can still change the HTTP status.
 * Then beforeHeaders() runs, and PHP closes the session, which is finish().
 */
final class Paths
{
    /** The short path's state. It is null once `$request` is set. */
    public ?OrdinaryRequest $ordinary = null;
    /** The long path's state. */
    public ?Request $request = null;
    public Output $output;

    private readonly AfterDestructors $lastSave;
    private readonly ?RequestStart $processStart;
    /** The REQUEST_TIME_FLOAT of the handler's first request. */
    private readonly mixed $time;

    /** The last two arguments are those of SessionHandler. */
    public function __construct(
        private readonly Site $site,
        private readonly bool $chooseIds,
        private readonly int $buffer,
    ) {
        $this->processStart = RequestStart::ofProcess();
        $this->time = $_SERVER['REQUEST_TIME_FLOAT'] ?? null;
        $this->watchOutput();
        if (\PHP_SAPI === 'cli' || \PHP_SAPI === 'phpdbg') {
            $this->long();
        }
    }

    /** Whether this is the handler's first session_start(), is for the cookie's id, and extends the session. */
    public function mayBeOrdinary(Caller $caller): bool
    {
        $id = \session_id();
        return $this->request === null && $this->ordinary === null && $caller->staysOpen()
            && $id === ($_COOKIE[\session_name()] ?? null) && \preg_match(OrdinaryRequest::ID, $id)
            && $this->time === ($_SERVER['REQUEST_TIME_FLOAT'] ?? null);
    }

    /** Reads the session on the short path. */
    public function openOrdinary(Caller $caller): void
    {
        $this->ordinary = new OrdinaryRequest($this->site, \session_id(), $caller === Caller::SymfonyStart);
        $isOrdinary = $this->ordinary->find();
        if (!$isOrdinary) {
            $this->long();
        }
    }

    /** Fills `$_SESSION`, and returns the text that PHP must decode. Returns null unless a session is being started. */
    public function start(#[\SensitiveParameter] string $id): ?string
    {
        if ($this->ordinary?->isStarted === false && $this->ordinary->start()) {
            $state = $this->ordinary;
        } elseif ($this->long()->givenId !== null) {
            $state = $this->request->start($id);
        } else {
            return null;
        }
        if ($this->chooseIds && !$state->bySymfony && $state->cookie->canSend()) {
            $this->output->hold($this->buffer);
        }
        $this->lastSave ??= new AfterDestructors($this->saveAfterDestructors(...));
        // The `php_serialize` format replaces $_SESSION with the returned data. Other formats merge into it.
        return \ini_get('session.serialize_handler') === 'php_serialize' ? \serialize($_SESSION) : '';
    }

    /** Identifies who called the handler. PHP only writes its open session, so other ids come from the application. */
    public function callerFor(#[\SensitiveParameter] string $id): Caller
    {
        $phpId = $this->ordinary->id ?? $this->request?->state?->phpId;
        $isOpen = $id === $phpId && \session_status() === \PHP_SESSION_ACTIVE;
        return $isOpen ? Caller::find() : Caller::Application;
    }

    /**
     * Saves and closes the session. At the end of the script, it stays open so that destructors can change it.
     *
     * @param string $text `$_SESSION`, as PHP has just serialized it
     */
    public function finish(Caller $caller, string $text): void
    {
        $state = $this->ordinary ?? $this->request->state;
        if ($state->open || ($state->snapshotAtShutdown !== null && $this->hasChangedAtShutdown($text))) {
            $atShutdown = $caller === Caller::Shutdown;
            $this->save($atShutdown, $text)->open = $atShutdown;
        }
    }

    /** Discards what was not saved, and lets the page stream its output. */
    public function close(): void
    {
        if (($this->ordinary ?? $this->request?->state)?->snapshotAtShutdown !== null) {
            return;
        }
        $caller = Caller::find();
        if ($caller === Caller::Close || $caller->starts()) {
            $isSavedOrdinary = $this->ordinary?->isStarted && !$this->ordinary->open;
            if (!$isSavedOrdinary) {
                $this->long()->abort();
            }
            $this->output->release();
        } elseif ($caller === Caller::Destroy && !ob_get_length()) {
            $this->output->release();
        }
    }

    /** Leaves the short path for good, and returns the state of the handler's latest request. */
    public function long(): Request
    {
        if ($this->request === null) {
            require_once __DIR__ . '/../Internal/Session.php';
            require_once __DIR__ . '/../Internal/State.php';
            require_once __DIR__ . '/Request.php';
            require_once __DIR__ . '/RequestState.php';
            $this->request = $this->newRequest($this->time);
            $ordinary = $this->ordinary;
            $this->ordinary = null;
            if ($ordinary !== null) {
                $this->request->takeOver($ordinary);
            }
        }
        return $this->request;
    }

    /** Like long(), for the current request. A long-lived worker may reuse its handler across requests. */
    public function current(): Request
    {
        if ($this->long()->isOver()) {
            $this->request = $this->newRequest($_SERVER['REQUEST_TIME_FLOAT'] ?? null);
            $this->watchOutput();
        }
        return $this->request;
    }

    /**
     * Saves the changes that destructors made to `$_SESSION`. PHP itself closes the handler either before destructors
     * run, or too late for an error to change the HTTP status. That late close only saves changes by output callbacks.
     */
    private function saveAfterDestructors(): void
    {
        $state = $this->ordinary ?? $this->request?->state;
        if (!$state?->open) {
            return;
        }
        $state->open = false;
        if ($state->snapshotAtShutdown === null) {
            $this->save(true, text: null);
        } elseif ($this->hasChangedAtShutdown('')) {
            $this->save(true, text: '');
        }
    }

    private function hasChangedAtShutdown(string $text): bool
    {
        return $this->ordinary === null
            ? $this->request->state->snapshot() !== $this->request->state->snapshotAtShutdown
            : $this->ordinary->snapshot($text) !== $this->ordinary->snapshotAtShutdown;
    }

    /**
     * Saves the session, and returns its state. An uncaught error gives the status 500, or 403 for a refused login.
     *
     * @param string|null $text see OrdinaryRequest::save()
     */
    private function save(bool $atShutdown, ?string $text): OrdinaryRequest|RequestState
    {
        $state = $this->ordinary ?? $this->request->state;
        $state->open = false;
        try {
            $isSaved = $this->ordinary?->save($text);
            if (!$isSaved) {
                $this->long()->state->save();
            }
            $state = $this->ordinary ?? $this->request->state;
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
            $this->long();
        }
        $this->request?->state?->beforeHeaders();
    }

    private function newRequest(mixed $time): Request
    {
        return new Request($this->site, $this->chooseIds, RequestStart::current($this->processStart), $time);
    }
}
