<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Devices;
use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Counter;
use Cloakroom\Internal\Ids;
use Cloakroom\Internal\Migration;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\Internal\State;
use Cloakroom\StoreException;
use Illuminate\Auth\Events\Login;
use Illuminate\Http\Request;
use Symfony\Component\HttpFoundation\Response;

/**
 * The object that `session()` and `$request->session()` return with the driver `cloakroom`.
 *
 * A long-lived worker keeps this object. Until a request starts it, it only holds attributes in memory.
 */
final class Store extends \Illuminate\Session\Store
{
    use Devices;

    /** @internal */
    public const HOUSEKEEPING = ['_token', '_flash', '_previous', Visit::COOKIE_SENT];
    private const CSRF_COOKIE = 'XSRF-TOKEN';

    private ?Visit $visit = null;
    /** The request that owns the attributes, when the session is used outside the middleware. */
    private ?\WeakReference $owner = null;
    private bool $serving = false;
    /** The session id from the request's cookie, set while the middleware runs. */
    private ?string $received = null;
    /** The last id that this store generated and never used, which needs no lookup on the server. */
    private ?string $madeId = null;

    /** @internal */
    public function __construct(
        string $name,
        private readonly Site $site,
        Handler $handler,
        private readonly RememberMe $rememberMe,
    ) {
        parent::__construct($name, $handler);
    }

    /** Sets the lifetime of the session and its cookie, for "remember me". */
    public function rememberFor(int $seconds): void
    {
        $this->unanswered()->rememberFor($seconds);
    }

    /** Logs the user in again, which ends the old id at once. Call it after a password check or a second factor. */
    public function reauth(): void
    {
        $this->changeId($this->unanswered(), reauth: true);
    }

    /** Returns the lifetime in seconds that was set with rememberFor(), if any. */
    public function rememberedFor(): ?int
    {
        return $this->visit()?->session->chosenLifetime();
    }

    /** @internal Runs the middleware for a request, or for a sub-request within it. */
    public function serve(\Closure $middleware): mixed
    {
        if ($this->serving) {
            return $middleware();
        }
        $id = $this->id;
        // Discard an earlier request's state, but keep session data that a feature test set up before its request.
        if ($this->visit?->answered || ($this->isOfEarlierRequest() && !app()->runningUnitTests())) {
            $this->detach();
        } elseif ($id === $this->visit?->session->id) {
            // Drop unchanged attributes: the middleware reloads those that still exist.
            $this->attributes = array_diff_key($this->attributes, $this->unchanged());
        }
        [$this->id, $this->visit, $this->owner, $this->serving] = [$id, null, null, true];
        $this->received = $id === $this->madeId ? null : $id;
        try {
            return $middleware();
        } finally {
            [$this->owner, $this->serving, $this->received] = [\WeakReference::create(request()), false, null];
            $this->visit ? $this->visit->answered = true : $this->detach();
        }
    }

    /** @internal Drops any state left by an earlier request, and returns the current request's state. */
    public function visit(): ?Visit
    {
        // A session that the application has started itself, and not saved yet, lasts through sub-requests.
        $inUse = $this->started && $this->attributes && !$this->visit?->answered;
        if (!$inUse && $this->isOfEarlierRequest()) {
            $this->detach();
        }
        return $this->visit;
    }

    /** @internal */
    public function needsCookie(): bool
    {
        return $this->visit?->needsCookie() ?? false;
    }

    /** @internal Runs when the response has passed all middleware, which may be the application's own. */
    public function afterResponse(Request $request, Response $response): void
    {
        if ($this->serving || $this->visit === null || $this->owner?->get() !== $request) {
            return;
        }
        [$session, $headers] = [$this->visit->session, $response->headers];
        $this->visit->ties?->checkEncrypted($response);
        foreach ($headers->getCookies() as $cookie) {
            $name = $cookie->getName();
            if (($name === $this->name || $name === self::CSRF_COOKIE) && $session->leavesCookie()) {
                $headers->removeCookie($name, $cookie->getPath(), $cookie->getDomain());
            } elseif ($name === $this->name && !$cookie->isCleared()) {
                $this->visit->answered = true;
                $seconds = $session->chosenLifetime();
                $headers->setCookie($seconds ? $cookie->withExpires(time() + $seconds) : $cookie);
                StartSession::keepFromSharedCaches($response);
            }
        }
    }

    /** @internal Handles a guard's Login event. `$isOwner` is true for the guard whose user owns the session. */
    public function afterLogin(Login $event, bool $isOwner): void
    {
        $visit = $this->visit();
        if ($visit === null) {
            return;
        }
        if ($visit->logins && $isOwner) {
            $visit->session->login()->allow();
        }
        if ($visit->logins) {
            $this->changeId($visit);
        }
        if ($isOwner) {
            $visit->forgetEvicted($event->user);
        }
        if ($event->remember) {
            $visit->ties()->expectCookie($event->guard);
        }
    }

    public function setId(#[\SensitiveParameter] $id): void
    {
        $this->visit();
        parent::setId($id);
    }

    public function start(): bool
    {
        $this->visit();
        $stored = $this->readFromHandler();
        $this->attributes = array_replace($this->attributes, $stored);
        if (!isset($this->attributes['_token'])) {
            $this->regenerateToken();
        }
        $session = $this->visit->session;
        $cookieIsDead = !$session->isStored() && $session->origin === request()->cookies->get($this->name);
        if ($cookieIsDead && $this->rememberMe->hasUntied()) {
            if (in_array($this->whyEnded()?->reason, ['revoked', 'blocked', 'cap'], true)) {
                $this->rememberMe->forgetThisDevice();
            }
        }
        return $this->started = true;
    }

    public function getId(): string
    {
        $this->expose();
        $visit = $this->visit;
        if ($visit?->answered !== false || $this->id !== $visit->session->id) {
            return $this->id;
        }
        $visit->loginId = null;
        // Return the pending login's id, because a middleware may build the cookie before saving the session.
        if ($this->hasNewLogin($visit)) {
            $visit->nextId ??= $visit->session->makeId($this->site->userOf($this->attributes));
        }
        return $visit->nextId ?? $this->id;
    }

    /** Gets a session value. A guard that does not find its key tries its "remember me" cookie next. */
    public function get($key, $default = null): mixed
    {
        $visit = $this->visit();
        if ($key === '_token') {
            $this->expose();
        } elseif ($visit && is_string($key) && !isset($this->attributes[$key]) && str_starts_with($key, 'login_')) {
            $recaller = 'remember_' . substr($key, strlen('login_'));
            if (request()->cookies->has($recaller)) {
                $visit->ties()->beforeRecall($recaller);
            }
        }
        return parent::get($key, $default);
    }

    /** Sets session values and detects logins: an auth guard logs in by setting its key and then calling migrate(). */
    public function put($key, $value = null): void
    {
        $visit = $this->visit();
        if ($visit === null && app()->bound('request')) {
            $this->owner = \WeakReference::create(request());
        }
        foreach (is_string($key) ? [$key => $value] : (is_array($key) ? $key : []) as $name => $user) {
            if ($visit && $user !== null && preg_match('/^login_.+_[0-9a-f]{40}$/D', "$name")) {
                // A worker that lacks the session's key finds no user in it. Its "remember me" cookie must still work.
                if ($this->site->userOf($visit->session->data()) !== '') {
                    $this->saveLogout($visit);
                }
                $visit->logins += [$name => $this->attributes[$name] ?? null];
            }
        }
        parent::put($key, $value);
    }

    /** Increments a value. For a top-level integer this is atomic, so no concurrent increment is lost. */
    public function increment($key, $amount = 1): mixed
    {
        $plain = is_string($key) && !str_contains($key, '.') && is_int($amount)
            && !request()->attributes->get('precognitive');
        $session = $plain ? $this->visit()?->session : null;
        $sum = $session ? Counter::add($session, $key, $this->get($key), $amount) : null;
        return $sum === null ? parent::increment($key, $amount) : $this->attributes[$key] = $sum;
    }

    public function save(): void
    {
        if ($this->visit() === null) {
            $this->start();
        }
        $visit = $this->visit;
        if ($this->id !== $visit->session->id) {
            throw new \LogicException('Call start() after setId(), or migrate() for a new id');
        }
        $recallers = $this->rememberMe->takeQueued();
        $this->ageFlashData();
        $this->saveLogout($visit);
        if ($this->current()->isStored()) {
            $visit->commit($this->attributes);
        } elseif ($visit->isWorthStoring($this->attributes)) {
            $this->unanswered()->commit($this->attributes);
        }
        if ($recallers || $visit->ties) {
            $visit->ties()->tie($recallers, $this->attributes);
        }
        $visit->reencrypt();
        $this->started = false;
    }

    /** Replaces the session id. Returns false if it cannot, as when another request renewed or ended the session. */
    public function migrate($destroy = false): bool
    {
        $visit = $this->visit();
        if ($visit === null) {
            return parent::migrate($destroy && $this->id !== $this->madeId);
        }
        if ($destroy && !$this->attributes) {
            $visit->session->destroy();
            [$this->id, $visit->exposed, $visit->logins, $visit->nextId] = [$visit->session->id, false, [], null];
        } elseif (!$this->attributes && ($visit->answered || !($this->serving || $this->started))) {
            // Long-lived workers call flush() and regenerate() between requests.
            $this->detach();
        } elseif ($visit->logins && $visit->session->login()->hasEnded()) {
            // Leave the login to afterLogin(). Only the guard's Login event shows that the user authenticated again,
            // rather than being copied from the ended session.
            return false;
        } else {
            $logins = array_intersect_key($this->attributes, $this->changedLogins($visit));
            try {
                return $this->changeId($visit);
            } catch (StoreException $e) {
                return $visit->ties?->cancelLogin($logins, $e) ? false : throw $e;
            }
        }
        return true;
    }

    protected function generateSessionId(): string
    {
        return $this->madeId = Ids::make();
    }

    /** @return array<mixed> */
    protected function readFromHandler(): array
    {
        if ($this->id === $this->visit?->session->id) {
            $unchanged = $this->unchanged();
            $this->visit->session->reopen();
            $removed = array_diff_key($unchanged, $this->visit->session->fields());
            $hasEnded = $this->visit->session->state === State::Ended;
            $this->attributes = $hasEnded ? [] : array_diff_key($this->attributes, $removed);
            return $this->visit->attributes();
        }
        $first = $this->serving ? $this->visit?->session->first ?? $this->visit?->session : null;
        $start = $first->start ?? RequestStart::current(RequestStart::ofProcess());
        $session = new Session($this->site, $this->id === $this->madeId ? null : $this->id, $first, $start);
        if ($session->origin === null) {
            $session->id = $this->id;
        } elseif (!$session->open($this->id, $this->site->from())) {
            $isRevoked = !Migration::run($session, $this->id);
            if ($isRevoked && $this->id === $this->received) {
                $this->rememberMe->forgetThisDevice();
            }
        }
        $this->visit = new Visit($session, $this->received, $this->rememberMe);
        [$this->id, $this->madeId] = [$session->id, null];
        $this->owner = $this->serving ? null : \WeakReference::create(request());
        return $this->visit->attributes();
    }

    /** @return array<string> the stored fields whose attributes this request has not changed */
    private function unchanged(): array
    {
        $fields = $this->visit->session->fields();
        $own = $this->site->codec->encode(array_intersect_key($this->attributes, $fields));
        return array_intersect_assoc($fields, $own);
    }

    /** Saves a login or renewal under a new session id. A failed login is removed from the session attributes. */
    private function changeId(Visit $visit, #[\SensitiveParameter] ?string $id = null, bool $reauth = false): bool
    {
        [$session, $logins, $visit->logins, $visit->nextId] = [$visit->session, $visit->logins, [], null];
        [$old, $user] = [$session->id, $this->site->userOf($this->attributes)];
        try {
            $this->saveLogout($this->unanswered());
            $visit->changeId($this->attributes, $logins, $id, $reauth);
        } catch (\Throwable $e) {
            if ($session->id === $old || $session->user !== $user) {
                $previous = array_filter($logins, static fn (mixed $user): bool => $user !== null);
                $previous += array_diff_key($this->attributes, $logins);
                $this->attributes = $this->site->onlyOf($session->user, $previous);
            }
            throw $e;
        } finally {
            $this->id = $session->id;
        }
        return $this->id !== $old || $this->id === $visit->loginId;
    }

    private function saveLogout(Visit $visit): void
    {
        if ($visit->session->user !== '' && $this->site->userOf($this->attributes) === '') {
            $visit->session->logout($visit->data($this->attributes));
        }
    }

    private function isOfEarlierRequest(): bool
    {
        return $this->owner !== null && $this->owner->get() !== request();
    }

    private function detach(): void
    {
        [$this->visit, $this->owner, $this->attributes, $this->started] = [null, null, [], false];
        $this->id = $this->generateSessionId();
    }

    private function unanswered(): Visit
    {
        return $this->visit()?->answered === false
            ? $this->visit
            : throw new StoreException('NOCOOKIE the session is not started, or its response is complete');
    }

    private function expose(): void
    {
        if ($this->visit()?->answered === false) {
            $this->visit->exposed = true;
        }
    }

    /** Returns the session after saving any pending login, which gets a new id even if migrate() was not called. */
    private function current(): Session
    {
        $visit = $this->visit();
        if ($visit === null) {
            return new Session($this->site);
        }
        $visit->logins = $this->changedLogins($visit);
        if ($visit->nextId !== null || $this->hasNewLogin($visit)) {
            $this->changeId($visit, $visit->nextId);
        }
        return $visit->session;
    }

    /** Whether the attributes contain an unsaved login. Restoring a user who was already logged out does not count. */
    private function hasNewLogin(Visit $visit): bool
    {
        $user = $this->site->userOf($this->attributes);
        return $user !== $visit->session->endedUser
            && ($this->changedLogins($visit) || !in_array($user, ['', $visit->session->user], true));
    }

    /** @return array<string, mixed> */
    private function changedLogins(Visit $visit): array
    {
        $changed = fn (mixed $old, string $key): bool => ($this->attributes[$key] ?? $old) != $old;
        return array_filter($visit->logins, $changed, ARRAY_FILTER_USE_BOTH);
    }

    private function loaded(): ?Session
    {
        return $this->visit()?->session;
    }

    private function beforeRevoking(string $user): void
    {
        $devices = $this->rememberMe->hasOtherGuards() ? $this->devices($user) : [];
        $this->rememberMe->forget($this->rememberMe->find($user), $devices, $this->visit?->session->user === $user);
    }

    private function sessionKeys(): SessionKeys
    {
        return new SessionKeys();
    }

    private function afterUpdate(array $changes): void
    {
        $this->attributes = Changes::apply($this->attributes, $changes, $this->site->codec);
    }

    private function clear(): void
    {
        $this->invalidate();
        $this->regenerateToken();
        $this->rememberMe->forgetThisDevice();
    }
}
