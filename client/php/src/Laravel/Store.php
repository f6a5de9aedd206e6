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
    public const HOUSEKEEPING = ['_token', '_flash', '_previous', RequestState::COOKIE_SENT];
    private const CSRF_COOKIE = 'XSRF-TOKEN';

    private ?RequestState $state = null;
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
        return $this->requestState()?->session->chosenLifetime();
    }

    /** @internal Runs the middleware for a request, or for a sub-request within it. */
    public function serve(\Closure $middleware): mixed
    {
        if ($this->serving) {
            return $middleware();
        }
        $id = $this->id;
        // Discard an earlier request's state, but keep session data that a feature test set up before its request.
        if ($this->state?->answered || ($this->isOfEarlierRequest() && !app()->runningUnitTests())) {
            $this->detach();
        } elseif ($id === $this->state?->session->id) {
            // Drop unchanged attributes: the middleware reloads those that still exist.
            $this->attributes = array_diff_key($this->attributes, $this->unchanged());
        }
        [$this->id, $this->state, $this->owner, $this->serving] = [$id, null, null, true];
        $this->received = $id === $this->madeId ? null : $id;
        try {
            return $middleware();
        } finally {
            [$this->owner, $this->serving, $this->received] = [\WeakReference::create(request()), false, null];
            $this->state ? $this->state->answered = true : $this->detach();
        }
    }

    /** @internal Drops any state left by an earlier request, and returns the current request's state. */
    public function requestState(): ?RequestState
    {
        // A session that the application has started itself, and not saved yet, lasts through sub-requests.
        $inUse = $this->started && $this->attributes && !$this->state?->answered;
        if (!$inUse && $this->isOfEarlierRequest()) {
            $this->detach();
        }
        return $this->state;
    }

    /** @internal */
    public function needsCookie(): bool
    {
        return $this->state?->needsCookie() ?? false;
    }

    /** @internal Runs when the response has passed all middleware, which may be the application's own. */
    public function afterResponse(Request $request, Response $response): void
    {
        if ($this->serving || $this->state === null || $this->owner?->get() !== $request) {
            return;
        }
        [$session, $headers] = [$this->state->session, $response->headers];
        $this->state->links?->checkEncrypted($response);
        foreach ($headers->getCookies() as $cookie) {
            $name = $cookie->getName();
            if (($name === $this->name || $name === self::CSRF_COOKIE) && $session->leavesCookie()) {
                $headers->removeCookie($name, $cookie->getPath(), $cookie->getDomain());
            } elseif ($name === $this->name && !$cookie->isCleared()) {
                $this->state->answered = true;
                $seconds = $session->chosenLifetime();
                $headers->setCookie($seconds ? $cookie->withExpires(time() + $seconds) : $cookie);
                StartSession::keepFromSharedCaches($response);
            }
        }
    }

    /** @internal Handles a guard's Login event. `$isOwner` is true for the guard whose user owns the session. */
    public function afterLogin(Login $event, bool $isOwner): void
    {
        $state = $this->requestState();
        if ($state === null) {
            return;
        }
        if ($state->logins && $isOwner) {
            $state->session->login()->allow();
        }
        if ($state->logins) {
            $this->changeId($state);
        }
        if ($isOwner) {
            $state->forgetEvicted($event->user);
        }
        if ($event->remember) {
            $state->links()->expectCookie($event->guard);
        }
    }

    public function setId(#[\SensitiveParameter] $id): void
    {
        $this->requestState();
        parent::setId($id);
    }

    public function start(): bool
    {
        $this->requestState();
        $stored = $this->readFromHandler();
        $this->attributes = array_replace($this->attributes, $stored);
        if (!isset($this->attributes['_token'])) {
            $this->regenerateToken();
        }
        $session = $this->state->session;
        $cookieIsDead = !$session->isStored() && $session->cookieId === request()->cookies->get($this->name);
        if ($cookieIsDead && $this->rememberMe->hasUnlinked()) {
            if (in_array($this->whyEnded()?->reason, ['revoked', 'blocked', 'cap'], true)) {
                $this->rememberMe->forgetThisDevice();
            }
        }
        return $this->started = true;
    }

    public function getId(): string
    {
        $this->expose();
        $state = $this->state;
        if ($state?->answered !== false || $this->id !== $state->session->id) {
            return $this->id;
        }
        $state->loginId = null;
        // Return the pending login's id, because a middleware may build the cookie before saving the session.
        if ($this->hasNewLogin($state)) {
            $state->nextId ??= $state->session->makeId($this->site->userOf($this->attributes));
        }
        return $state->nextId ?? $this->id;
    }

    /** Gets a session value. A guard that does not find its key tries its "remember me" cookie next. */
    public function get($key, $default = null): mixed
    {
        $state = $this->requestState();
        if ($key === '_token') {
            $this->expose();
        } elseif ($state && is_string($key) && !isset($this->attributes[$key]) && str_starts_with($key, 'login_')) {
            $recaller = 'remember_' . substr($key, strlen('login_'));
            if (request()->cookies->has($recaller)) {
                $state->links()->beforeRecall($recaller);
            }
        }
        return parent::get($key, $default);
    }

    /** Sets session values and detects logins: an auth guard logs in by setting its key and then calling migrate(). */
    public function put($key, $value = null): void
    {
        $state = $this->requestState();
        if ($state === null && app()->bound('request')) {
            $this->owner = \WeakReference::create(request());
        }
        foreach (is_string($key) ? [$key => $value] : (is_array($key) ? $key : []) as $name => $user) {
            if ($state && $user !== null && preg_match('/^login_.+_[0-9a-f]{40}$/D', "$name")) {
                // A worker that lacks the session's key finds no user in it. Its "remember me" cookie must still work.
                if ($this->site->userOf($state->session->data()) !== '') {
                    $this->saveLogout($state);
                }
                $state->logins += [$name => $this->attributes[$name] ?? null];
            }
        }
        parent::put($key, $value);
    }

    /** Increments a value. For a top-level integer this is atomic, so no concurrent increment is lost. */
    public function increment($key, $amount = 1): mixed
    {
        $plain = is_string($key) && !str_contains($key, '.') && is_int($amount)
            && !request()->attributes->get('precognitive');
        $session = $plain ? $this->requestState()?->session : null;
        $sum = $session ? Counter::add($session, $key, $this->get($key), $amount) : null;
        return $sum === null ? parent::increment($key, $amount) : $this->attributes[$key] = $sum;
    }

    public function save(): void
    {
        if ($this->requestState() === null) {
            $this->start();
        }
        $state = $this->state;
        if ($this->id !== $state->session->id) {
            throw new \LogicException('Call start() after setId(), or migrate() for a new id');
        }
        $recallers = $this->rememberMe->takeQueued();
        $this->ageFlashData();
        $this->saveLogout($state);
        if ($this->current()->isStored()) {
            $state->commit($this->attributes);
        } elseif ($state->isWorthStoring($this->attributes)) {
            $this->unanswered()->commit($this->attributes);
        }
        if ($recallers || $state->links) {
            $state->links()->linkCookies($recallers, $this->attributes);
        }
        $state->reencrypt();
        $this->started = false;
    }

    /** Replaces the session id. Returns false if it cannot, as when another request renewed or ended the session. */
    public function migrate($destroy = false): bool
    {
        $state = $this->requestState();
        if ($state === null) {
            return parent::migrate($destroy && $this->id !== $this->madeId);
        }
        if ($destroy && !$this->attributes) {
            $state->session->logOut();
            [$this->id, $state->exposed, $state->logins, $state->nextId] = [$state->session->id, false, [], null];
        } elseif (!$this->attributes && ($state->answered || !($this->serving || $this->started))) {
            // Long-lived workers call flush() and regenerate() between requests.
            $this->detach();
        } elseif ($state->logins && $state->session->login()->hasEnded()) {
            // Leave the login to afterLogin(). Only the guard's Login event shows that the user authenticated again,
            // rather than being copied from the ended session.
            return false;
        } else {
            $logins = array_intersect_key($this->attributes, $this->changedLogins($state));
            try {
                return $this->changeId($state);
            } catch (StoreException $e) {
                return $state->links?->cancelLogin($logins, $e) ? false : throw $e;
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
        if ($this->id === $this->state?->session->id) {
            $unchanged = $this->unchanged();
            $this->state->session->reopen();
            $removed = array_diff_key($unchanged, $this->state->session->fields());
            $hasEnded = $this->state->session->state === State::Ended;
            $this->attributes = $hasEnded ? [] : array_diff_key($this->attributes, $removed);
            return $this->state->attributes();
        }
        $first = $this->serving ? $this->state?->session->firstLogin ?? $this->state?->session : null;
        $start = $first->start ?? RequestStart::current(RequestStart::ofProcess());
        $session = new Session($this->site, $this->id === $this->madeId ? null : $this->id, $first, $start);
        if ($session->cookieId === null) {
            $session->id = $this->id;
        } elseif (!$session->open($this->id, $this->site->from())) {
            $isRevoked = !Migration::run($session, $this->id);
            if ($isRevoked && $this->id === $this->received) {
                $this->rememberMe->forgetThisDevice();
            }
        }
        $this->state = new RequestState($session, $this->received, $this->rememberMe);
        [$this->id, $this->madeId] = [$session->id, null];
        $this->owner = $this->serving ? null : \WeakReference::create(request());
        return $this->state->attributes();
    }

    /** @return array<string> the stored fields whose attributes this request has not changed */
    private function unchanged(): array
    {
        $fields = $this->state->session->fields();
        $own = $this->site->codec->encode(array_intersect_key($this->attributes, $fields));
        return array_intersect_assoc($fields, $own);
    }

    /** Saves a login or renewal under a new session id. A failed login is removed from the session attributes. */
    private function changeId(RequestState $state, #[\SensitiveParameter] ?string $id = null, bool $reauth = false): bool
    {
        [$session, $logins, $state->logins, $state->nextId] = [$state->session, $state->logins, [], null];
        [$old, $user] = [$session->id, $this->site->userOf($this->attributes)];
        try {
            $this->saveLogout($this->unanswered());
            $state->changeId($this->attributes, $logins, $id, $reauth);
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
        return $this->id !== $old || $this->id === $state->loginId;
    }

    private function saveLogout(RequestState $state): void
    {
        if ($state->session->user !== '' && $this->site->userOf($this->attributes) === '') {
            $state->session->removeUser($state->data($this->attributes));
        }
    }

    private function isOfEarlierRequest(): bool
    {
        return $this->owner !== null && $this->owner->get() !== request();
    }

    private function detach(): void
    {
        [$this->state, $this->owner, $this->attributes, $this->started] = [null, null, [], false];
        $this->id = $this->generateSessionId();
    }

    private function unanswered(): RequestState
    {
        return $this->requestState()?->answered === false
            ? $this->state
            : throw new StoreException('NOCOOKIE the session is not started, or its response is complete');
    }

    private function expose(): void
    {
        if ($this->requestState()?->answered === false) {
            $this->state->exposed = true;
        }
    }

    /** Returns the session after saving any pending login, which gets a new id even if migrate() was not called. */
    private function current(): Session
    {
        $state = $this->requestState();
        if ($state === null) {
            return new Session($this->site);
        }
        $state->logins = $this->changedLogins($state);
        if ($state->nextId !== null || $this->hasNewLogin($state)) {
            $this->changeId($state, $state->nextId);
        }
        return $state->session;
    }

    /** Whether the attributes contain an unsaved login. Restoring a user who was already logged out does not count. */
    private function hasNewLogin(RequestState $state): bool
    {
        $user = $this->site->userOf($this->attributes);
        return $user !== $state->session->endedUser
            && ($this->changedLogins($state) || !in_array($user, ['', $state->session->user], true));
    }

    /** @return array<string, mixed> */
    private function changedLogins(RequestState $state): array
    {
        $changed = fn (mixed $old, string $key): bool => ($this->attributes[$key] ?? $old) != $old;
        return array_filter($state->logins, $changed, ARRAY_FILTER_USE_BOTH);
    }

    private function loaded(): ?Session
    {
        return $this->requestState()?->session;
    }

    private function beforeRevoking(string $user): void
    {
        $devices = $this->rememberMe->hasOtherGuards() ? $this->devices($user) : [];
        $this->rememberMe->forget($this->rememberMe->find($user), $devices, $this->state?->session->user === $user);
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
