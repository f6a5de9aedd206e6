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
 *
 * A guard logs in by calling put() with its key and then migrate(), and fires the event that calls afterLogin(). Each
 * way to a new id leads to changeId(). Everything else is stored by save().
 */
final class Store extends \Illuminate\Session\Store
{
    use Devices {
        updateAllDevices as private updateKeys;
    }

    /** @internal */
    public const HOUSEKEEPING = ['_token', '_flash', '_previous', RequestState::COOKIE_SENT, RequestState::RELINK];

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
        private readonly Guards $guards,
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

    /**
     * Sets and removes keys in all of the user's sessions, including the current one. Returns the session count.
     *
     * @param array<mixed> $set the values by key
     * @param list<string|int|\UnitEnum> $remove
     */
    public function updateAllDevices(array $set = [], array $remove = [], string|int|null $user = null): int
    {
        return $this->updateKeys($set, array_map(SessionKeys::nameOf(...), $remove), $user);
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
        $this->id = $id;
        $this->state = null;
        $this->owner = null;
        $this->serving = true;
        $this->received = $id === $this->madeId ? null : $id;
        try {
            return $middleware();
        } finally {
            $this->owner = \WeakReference::create(request());
            $this->serving = false;
            $this->received = null;
            if ($this->state === null) {
                $this->detach();
            } else {
                $this->state->answered = true;
            }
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
        if (!$this->serving && $this->owner?->get() === $request) {
            $this->state?->afterResponse($response, $this->name);
        }
    }

    /** @internal Handles a guard's Login event. `$isOwner` is true for the guard whose user owns the session. */
    public function afterLogin(Login $event, bool $isOwner): void
    {
        $state = $this->requestState();
        if ($state === null) {
            return;
        }
        if ($isOwner && $state->awaitsKey($this->attributes)) {
            $state->waitingEvent = $event;
            return;
        }
        if ($state->logins) {
            // migrate() has left this login unsaved, because it has waited or the request's earlier login has ended.
            if ($isOwner && $state->session->customerIn($this->attributes) === '') {
                $state->session->login()->allow();
            }
            $this->changeId($state, $state->nextId);
        }
        if ($isOwner) {
            $state->idChange()->forgetEvicted($event->user);
        }
        // A login by the remember cookie fires no Authenticated event.
        $state->watchPassword($event->guard, $event->user);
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
        $session = $this->state->session;
        if ($session->record->actingAs !== '' && $this->state->impersonation()->logOutIfPasswordChanged($stored)) {
            $this->id = $session->id;
            $stored = [];
        }
        $this->attributes = array_replace($this->attributes, $stored);
        if (!isset($this->attributes['_token'])) {
            $this->regenerateToken();
        }
        $cookieIsDead = !$session->isStored() && $session->cookieId === request()->cookies->get($this->name);
        if ($cookieIsDead && !$session->isPassive && $this->rememberMe->hasUnlinked()) {
            // An unlinked cookie would log this device in again, although it was ended on purpose.
            $reason = $this->whyEnded()?->reason;
            if (in_array($reason, ['revoked', 'blocked', 'cap'], true)) {
                $this->rememberMe->forgetThisDevice();
            }
        }
        $this->started = true;
        return true;
    }

    public function getId(): string
    {
        $this->expose();
        $state = $this->state;
        if ($state === null || $state->answered || $this->id !== $state->session->id) {
            return $this->id;
        }
        $state->loginId = null;
        $this->endIdCopies($state);
        // Return the pending login's id, because a middleware may build the cookie before saving the session.
        if ($state->hasNewLogin($this->attributes)) {
            $state->nextId ??= $state->session->makeId($state->session->userOf($this->attributes));
        }
        return $state->nextId ?? $this->id;
    }

    /** Gets a session value. A guard that finds no key, or not the key's user, tries its "remember me" cookie next. */
    public function get($key, $default = null): mixed
    {
        $key = SessionKeys::nameOf($key);
        $state = $this->requestState();
        if ($key === '_token') {
            $this->expose();
        } elseif ($state && is_string($key) && str_starts_with($key, 'login_')) {
            $recaller = 'remember_' . substr($key, strlen('login_'));
            if (!isset($this->attributes[$key]) && $this->guards->isVacated($key, $this->attributes)) {
                // A login with the employee's cookie would make lab404's plugin forget the impersonation.
                request()->cookies->remove($recaller);
            } elseif (Recaller::receivedAs($recaller)?->isLoggedIn($this->attributes) === false) {
                $state->links()->incoming->beforeRecall($recaller);
            }
        }
        return parent::get($key, $default);
    }

    /** Sets session values and detects logins: an auth guard logs in by setting its key and then calling migrate(). */
    public function put($key, $value = null): void
    {
        $key = SessionKeys::nameOf($key);
        $state = $this->requestState();
        if ($state === null && app()->bound('request')) {
            $this->owner = \WeakReference::create(request());
        }
        $values = is_string($key) ? [$key => $value] : $key;
        if ($state !== null && is_array($values)) {
            foreach ($values as $name => $user) {
                if ($user !== null && preg_match(Guards::KEY, "$name")) {
                    $this->attributes = $state->beforeGuardLogin($this->attributes, $name, $user);
                }
            }
        }
        parent::put($key, $value);
    }

    /** Removes a session value. A guard logs out by removing its key. */
    public function remove($key): mixed
    {
        $key = SessionKeys::nameOf($key);
        $value = parent::remove($key);
        $state = $this->requestState();
        if ($state !== null && $state->session->record->actingAs !== '') {
            $state->impersonation()->beforeGuardLogout("$key", $value);
        }
        return $value;
    }

    /** Increments a value. For a top-level integer this is atomic, so no concurrent increment is lost. */
    public function increment($key, $amount = 1): mixed
    {
        $key = SessionKeys::nameOf($key);
        $isPlain = (is_int($key) || (is_string($key) && !str_contains($key, '.'))) && is_int($amount)
            && !request()->attributes->get('precognitive');
        if (!$isPlain) {
            return parent::increment($key, $amount);
        }
        $session = $this->requestState()?->session;
        if ($session === null) {
            return parent::increment($key, $amount);
        }
        $sum = Counter::add($session, "$key", $this->get($key), $amount);
        if ($sum === null) {
            return parent::increment($key, $amount);
        }
        $this->attributes[$key] = $sum;
        return $sum;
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
        $this->storePendingSwitch($state);
        if ($state->session->isPassive) {
            if (!Passive::hasChanges($state, $this->attributes)) {
                $this->started = false;
                return;
            }
            Passive::warn($state, $this->attributes);
            $state->session->isPassive = false;
        } elseif ($state->session->wasReadAsActivity && request()->attributes->get(Passive::ATTRIBUTE)) {
            $this->site->warnings()->latePassiveMark();
        }
        $state->impersonation?->keepRememberCookies($this->attributes);
        $recallers = $this->rememberMe->takeQueued();
        $beforeAging = $this->attributes;
        $this->ageFlashData();
        $state->saveLogout($this->attributes);
        $session = $this->current();
        $this->endIdCopies($state);
        if ($session->isStored()) {
            try {
                $this->commitStored($state);
            } catch (StoreException $e) {
                $this->settleRefusedSave($state, $beforeAging, $e);
            }
        } elseif ($state->isWorthStoring($this->attributes)) {
            $session->admitLatePage();
            $this->unanswered()->commit($this->attributes);
        } elseif ($state->isPage && isset($this->attributes['_previous'])) {
            $this->commitPreviousUrl($state);
        }
        $state->linkCookies($recallers, $this->attributes);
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
        if ($this->attributes) {
            return $this->logInOrRenew($state);
        }
        if ($destroy) {
            // This is invalidate(), which has flushed the attributes.
            $this->logOut($state);
            return true;
        }
        $isBetweenRequests = $state->answered || (!$this->serving && !$this->started);
        if ($isBetweenRequests) {
            // Long-lived workers call flush() and regenerate() between requests.
            $this->detach();
            return true;
        }
        return $this->logInOrRenew($state);
    }

    protected function generateSessionId(): string
    {
        $this->madeId = Ids::make();
        return $this->madeId;
    }

    /** @return array<mixed> */
    protected function readFromHandler(): array
    {
        if ($this->id === $this->state?->session->id) {
            return $this->readAgain($this->state);
        }
        $earlier = $this->serving ? $this->state?->session : null;
        $firstLogin = $earlier->firstLogin ?? $earlier;
        $start = $firstLogin->start ?? RequestStart::current(RequestStart::ofProcess());
        $cookieId = $this->id === $this->madeId ? null : $this->id;
        $session = new Session($this->site, $cookieId, $firstLogin, $start);
        $session->isPassive = ($this->serving || request()->route() !== null) && Passive::marks(request());
        if ($cookieId === null) {
            $session->id = $this->id;
        } else {
            $this->openOrMigrate($session);
        }
        $this->state = new RequestState($session, $this->received, $this->rememberMe, $this->guards);
        $this->id = $session->id;
        $this->madeId = null;
        $this->owner = $this->serving ? null : \WeakReference::create(request());
        return $this->state->attributes();
    }

    private function openOrMigrate(Session $session): void
    {
        $exists = $session->open($this->id, $this->site->from());
        if ($exists) {
            return;
        }
        $isRevoked = !Migration::run($session, $this->id);
        if ($isRevoked && $this->id === $this->received) {
            $this->rememberMe->forgetThisDevice();
        }
    }

    /**
     * Reads the request's session once more, and drops the attributes that another request has removed.
     *
     * @return array<mixed>
     */
    private function readAgain(RequestState $state): array
    {
        $unchanged = $this->unchanged();
        $state->session->reopen();
        $removed = array_diff_key($unchanged, $state->session->fields());
        $hasEnded = $state->session->state === State::Ended;
        $this->attributes = $hasEnded ? [] : array_diff_key($this->attributes, $removed);
        return $state->attributes();
    }

    /** @return array<string> the stored fields whose attributes this request has not changed */
    private function unchanged(): array
    {
        $fields = $this->state->session->fields();
        $own = $this->site->codec->encode(array_intersect_key($this->attributes, $fields));
        return array_intersect_assoc($fields, $own);
    }

    /**
     * Stores a login that has waited for the impersonator's key, and an impersonation whose code has written the
     * guard's key itself. Which remember cookies the response may have depends on the outcome.
     */
    private function storePendingSwitch(RequestState $state): void
    {
        if (!$state->loginWaits && !($state->logins && $state->isImpersonation($this->attributes))) {
            return;
        }
        $event = $state->waitingEvent;
        [$state->loginWaits, $state->waitingEvent] = [false, null];
        $state->logins = $state->changedLogins($this->attributes);
        try {
            if ($state->logins && $event !== null) {
                $this->afterLogin($event, isOwner: true);
            } elseif ($state->logins) {
                $this->changeId($state, $state->nextId);
            }
        } catch (\Throwable $e) {
            // The guard has queued the login's remember cookie. A logout before the login must hold too.
            $this->rememberMe->takeQueued();
            $state->saveLogout($this->attributes);
            throw $e;
        }
    }

    private function logInOrRenew(RequestState $state): bool
    {
        if ($state->awaitsKey($this->attributes)) {
            return true;
        }
        if ($state->logins && !$state->isImpersonation($this->attributes)) {
            $hasEnded = $state->session->login()->hasEnded();
            if ($hasEnded) {
                // Leave the login to afterLogin(). Only the guard's Login event shows that the user authenticated
                // again, rather than being copied from the ended session.
                return false;
            }
        }
        $logins = array_intersect_key($this->attributes, $state->changedLogins($this->attributes));
        try {
            return $this->changeId($state);
        } catch (StoreException $e) {
            $isCancelled = $state->links?->incoming->cancelLogin($logins, $e);
            if (!$isCancelled) {
                throw $e;
            }
            return false;
        }
    }

    /** Begins a visitor's session for back(), unless the request is late or the server lacks room. */
    private function commitPreviousUrl(RequestState $state): void
    {
        if ($state->answered || $state->session->leavesCookie()) {
            return;
        }
        try {
            $state->commit($this->attributes);
        } catch (StoreException $e) {
            $e->throwUnless('OOM', 'QUOTA', StoreException::DISK_FULL);
        }
    }

    /** Saves a stored session. If the server lacks room, the previous URL stays as it is, so that pages still work. */
    private function commitStored(RequestState $state): void
    {
        try {
            $state->commit($this->attributes);
        } catch (StoreException $e) {
            $e->throwUnless('OOM', 'QUOTA');
            $stored = array_intersect_key($state->session->data(), ['_previous' => 0]);
            if (($stored['_previous'] ?? null) === ($this->attributes['_previous'] ?? null)) {
                throw $e;
            }
            $state->commit($stored + array_diff_key($this->attributes, ['_previous' => 0]));
        }
    }

    /**
     * Throws the error of a save, unless a full disk has refused nothing but Laravel's bookkeeping. The logout of a
     * guard that does not own the session is such a save too, so it then ends the whole session.
     *
     * @param array<mixed> $attributes
     */
    private function settleRefusedSave(RequestState $state, array $attributes, StoreException $error): void
    {
        $error->throwUnless(StoreException::DISK_FULL);
        if (!Passive::hasChanges($state, $attributes)) {
            return;
        }
        if (preg_grep(Guards::KEY, array_keys(array_diff_key($state->session->data(), $attributes)))) {
            $this->logOut($state);
        }
        throw $error;
    }

    private function logOut(RequestState $state): void
    {
        $state->session->logout()->endSession();
        $this->id = $state->session->id;
        $state->impersonation = null;
        $state->exposed = false;
        $state->forgetPendingLogins();
    }

    /**
     * Saves a login or renewal under a new session id. A login that fails, or whose replies are lost, throws. It is
     * removed from the attributes, so that the final save does not store it under the old id.
     */
    private function changeId(
        RequestState $state,
        #[\SensitiveParameter] ?string $id = null,
        bool $reauth = false,
    ): bool {
        $session = $state->session;
        $logins = $state->logins;
        $state->forgetPendingLogins();
        $oldId = $session->id;
        $user = $session->userOf($this->attributes);
        $isImpersonation = $state->isImpersonation($this->attributes);
        if ($logins && $state->concernsImpersonation($this->attributes)) {
            $this->attributes = $state->impersonation()->withPasswordDigest($this->attributes);
        }
        $session->isPassive = false;
        try {
            $this->unanswered()->saveLogout($this->attributes);
            $state->idChange()->store($this->attributes, $logins, $id, $reauth);
        } catch (\Throwable $e) {
            $isStored = $session->id !== $oldId && $session->user === $user;
            if (!$isStored && $isImpersonation) {
                // A plugin has logged the guard out first, which the final save must not take for a logout.
                $this->attributes = $state->attributes();
            } elseif (!$isStored) {
                $restored = array_filter($logins, static fn (mixed $user): bool => $user !== null);
                $restored += array_diff_key($this->attributes, $logins);
                $this->attributes = $session->withoutOtherUsers($restored);
            }
            throw $e;
        } finally {
            $this->id = $session->id;
        }
        return $this->id !== $oldId || $this->id === $state->loginId;
    }

    private function isOfEarlierRequest(): bool
    {
        return $this->owner !== null && $this->owner->get() !== request();
    }

    private function detach(): void
    {
        $this->state = null;
        $this->owner = null;
        $this->attributes = [];
        $this->started = false;
        $this->id = $this->generateSessionId();
    }

    /** Returns the request's state, and throws unless its response can still set a cookie. */
    private function unanswered(): RequestState
    {
        $state = $this->requestState();
        if ($state === null || $state->answered) {
            throw new StoreException('NOCOOKIE the session is not started, or its response is complete');
        }
        return $state;
    }

    private function expose(): void
    {
        $state = $this->requestState();
        if ($state !== null && !$state->answered) {
            $state->exposed = true;
        }
    }

    /** Returns the session after saving any pending login, which gets a new id even if migrate() was not called. */
    private function current(): Session
    {
        $state = $this->requestState();
        if ($state === null) {
            return new Session($this->site);
        }
        $this->storePendingSwitch($state);
        $state->logins = $state->changedLogins($this->attributes);
        if ($state->nextId !== null || $state->hasNewLogin($this->attributes)) {
            $this->changeId($state, $state->nextId);
        }
        return $state->session;
    }

    private function loaded(): ?Session
    {
        return $this->requestState()?->session;
    }

    private function ownEndsIn(): ?int
    {
        return $this->state->cookieEndsIn();
    }

    private function shownUser(Session $session): string
    {
        if ($session->record->actingAs === '') {
            return $session->user;
        }
        if ($this->guards->hasForeignCustomer($this->attributes)) {
            throw new \LogicException('The impersonated user has no devices, because her guard owns no sessions');
        }
        return $session->record->actingAs;
    }

    private function beforeRevoking(string $user): void
    {
        $devices = [];
        if ($this->rememberMe->hasOtherGuards()) {
            $devices = $this->devices($user);
        }
        $rememberedUser = $this->rememberMe->find($user);
        $kept = $this->state?->session->user === $user ? $this->state->links() : null;
        $this->rememberMe->forget($rememberedUser, $devices, $kept);
    }

    private function endCookieCopies(): void
    {
        if ($this->state !== null && !$this->state->answered) {
            $this->state->links()->endCopies();
        }
    }

    /** There is nothing to prepare, because getId() and save() call endIdCopies(). */
    private function prepareNewId(): void
    {
    }

    private function endIdCopies(RequestState $state): void
    {
        $session = $state->session;
        $isDue = $session->hasEndedOthers && $session->renewal()->mustEndCopies();
        if ($isDue && $this->serving && !$state->answered && !$state->hasNewLogin($this->attributes)) {
            $session->renewal()->endCopies($session->makeId($session->user));
            $this->id = $session->id;
        }
    }

    private function sessionKeys(): SessionKeys
    {
        return new SessionKeys($this->guards->impersonatorKey->field);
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
