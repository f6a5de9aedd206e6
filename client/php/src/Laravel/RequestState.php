<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Session;
use Cloakroom\Internal\State;
use Cloakroom\Internal\Users;
use Cloakroom\StoreException;
use Illuminate\Auth\Events\Login;
use Illuminate\Contracts\Auth\Authenticatable;
use Illuminate\Session\Middleware\AuthenticateSession;
use Symfony\Component\HttpFoundation\Cookie;
use Symfony\Component\HttpFoundation\Response;

/** @internal The store's per-request state, apart from the session attributes. */
final class RequestState
{
    /** The name of the field that records when the session cookie was last sent. */
    public const COOKIE_SENT = '_cloakroom_cookie';
    /** The name of the field with the note of Relink. */
    public const RELINK = '_cloakroom_relink';

    /** The longest time for which the cookie is not extended. By default, the server extends a session as rarely. */
    private const MAX_COOKIE_LAG_SECONDS = 60;
    private const NO_FLASH = ['old' => [], 'new' => []];
    private const CSRF_COOKIE = 'XSRF-TOKEN';
    private const NOT_WORTH_STORING = ['_token', '_previous', self::COOKIE_SENT, self::RELINK];

    /** Whether the response is complete, so that no more cookies can be set. */
    public bool $answered = false;
    /** Whether the application has read the session id or CSRF token, so the next request may depend on them. */
    public bool $exposed = false;
    /** Whether a shared cache may store the response, in which case the cookie is not extended. */
    public bool $public = false;
    /** Whether the response is a page to which back() can lead, so that its URL is worth a new session. */
    public bool $isPage = false;
    /** The new session id that getId() has returned for a login that is not saved yet. */
    public ?string $nextId = null;
    /** The id of a login in this request, unless the application has read it. See IdChangeKind::None. */
    public ?string $loginId = null;
    /** @var array<string, mixed> the keys of guards whose login is not stored yet, with their previous values */
    public array $logins = [];
    /** Whether the owner's pending login waits for the save, because a plugin may yet write the impersonator's key. */
    public bool $loginWaits = false;
    /** The event of that login, if the guard has fired one. */
    public ?Login $waitingEvent = null;
    /** @var array<string, string> The users whose passwords the guards have accepted, by guard. */
    public array $checkedPasswords = [];
    /** This is null unless the request has had to do with an impersonation. */
    public ?Impersonation $impersonation = null;
    /** The state of the "remember me" cookies, once the request has needed it. */
    public ?CookieLinks $links = null;
    /** @var array<string, Authenticatable> The users of a remembered browser, by guard. */
    public array $watchedUsers = [];

    private ?IdChange $idChange = null;
    /** @var array<string, mixed> The password hashes with which the guards have loaded them. */
    private array $watchedHashes = [];
    private ?string $relinkNote = null;
    private int $cookieSent = 0;
    /** Whether the response must send the cookie although its id is unchanged. */
    private bool $cookieDue = false;
    private bool $hasNewLifetime = false;
    private bool $hasOutdatedFields;

    /** @param string|null $received the id in the request's cookie */
    public function __construct(
        public readonly Session $session,
        private readonly ?string $received,
        private readonly RememberMe $rememberMe,
        private readonly Guards $guards,
    ) {
        $session->outlastsKey = true;
        $this->hasOutdatedFields = PreviousKeys::outdatedFields($session) !== [];
    }

    public function links(): CookieLinks
    {
        return $this->links ??= new CookieLinks($this->session, $this->rememberMe);
    }

    public function idChange(): IdChange
    {
        return $this->idChange ??= new IdChange($this, $this->rememberMe);
    }

    public function impersonation(): Impersonation
    {
        return $this->impersonation ??= new Impersonation($this->session, $this->guards);
    }

    /**
     * Whether the request has to do with an impersonation.
     *
     * @param array<mixed> $attributes
     */
    public function concernsImpersonation(array $attributes): bool
    {
        return $this->session->impersonation !== null || $this->session->mayImpersonate($attributes);
    }

    /**
     * Whether it is still open if the pending login is an impersonation.
     *
     * @param array<mixed> $attributes
     */
    public function awaitsKey(array $attributes): bool
    {
        return $this->loginWaits && $this->session->customerIn($attributes) === '';
    }

    /**
     * Whether a guard's login in the attributes only enters, continues or leaves an impersonation.
     *
     * @param array<mixed> $attributes
     */
    public function isImpersonation(array $attributes): bool
    {
        return $this->session->mayImpersonate($attributes) && $this->impersonation()->covers($attributes);
    }

    /**
     * Records that a guard is about to set its key, and returns the attributes. An earlier logout is saved first.
     *
     * @param array<mixed> $attributes
     * @return array<mixed>
     */
    public function beforeGuardLogin(array $attributes, string $key, mixed $user): array
    {
        $session = $this->session;
        $guard = preg_replace(Guards::KEY, '$1', $key);
        $hasPassword = isset($this->checkedPasswords[$guard]) && $this->checkedPasswords[$guard] === (string) $user;
        if ($guard === $this->guards->owner && $this->concernsImpersonation($attributes)) {
            $attributes = $this->impersonation()->beforeOwnersLogin($attributes, $hasPassword);
        }
        $this->loginWaits = $this->guards->impersonatorKey->toId !== null && $guard === $this->guards->owner
            && !$hasPassword && !$this->answered
            && !in_array($session->userRead, [null, '', $session->site->userOf([$key => $user] + $attributes)], true);
        // A worker that lacks the encryption key finds no user in the session. That is no logout, and the remember
        // cookie must still work. Neither is the logout with which a plugin enters or leaves an impersonation.
        $hasUser = $session->site->userOf($session->data()) !== '';
        if ($hasUser && !$this->loginWaits && !$this->isImpersonation([$key => $user] + $attributes)) {
            $this->saveLogout($attributes);
        }
        $this->logins += [$key => $attributes[$key] ?? null];
        return $attributes;
    }

    public function forgetPendingLogins(): void
    {
        $this->logins = [];
        $this->nextId = null;
        $this->loginWaits = false;
        $this->waitingEvent = null;
    }

    public function afterLogout(string $guard): void
    {
        $this->session->isPassive = false;
        $this->impersonation?->afterGuardLogout($guard);
        // No event tells that AuthenticateSession has found another password hash.
        $callers = array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS, 16), 'class', 'function');
        if (($callers['logout'] ?? null) === AuthenticateSession::class) {
            $this->session->logoutDetail = Users::PASSWORD_CHANGED;
        }
        $this->links()->afterLogout($guard);
    }

    /** Returns the seconds until the browser drops the cookie, if this response does not extend that. */
    public function cookieEndsIn(): ?int
    {
        $session = $this->session;
        $isKnown = $this->cookieSent > 0 && ($session->chosenLifetime() || !config('session.expire_on_close'));
        return $session->isPassive && $isKnown ? $this->cookieSent + $session->lifetime() - time() : null;
    }

    /** @return array<mixed> */
    public function attributes(): array
    {
        $data = $this->session->data();
        $this->cookieSent = (int) ($data[self::COOKIE_SENT] ?? 0);
        $this->relinkNote = $data[self::RELINK] ?? null;
        unset($data[self::COOKIE_SENT], $data[self::RELINK]);
        return $this->session->isStored() ? $data + ['_flash' => self::NO_FLASH] : [];
    }

    public function rememberFor(int $seconds): void
    {
        $this->session->chooseLifetime($seconds);
        $this->hasNewLifetime = true;
    }

    public function needsCookie(): bool
    {
        $session = $this->session;
        return $session->isCurrent() && ($this->cookieDue || $session->id !== $this->received);
    }

    /** @param array<mixed> $attributes */
    public function isWorthStoring(array $attributes): bool
    {
        return $this->exposed || array_diff_key($this->data($attributes), array_flip(self::NOT_WORTH_STORING));
    }

    /**
     * Whether the attributes contain an unsaved login. Restoring a user who was already logged out does not count.
     *
     * @param array<mixed> $attributes
     */
    public function hasNewLogin(array $attributes): bool
    {
        $user = $this->session->userOf($attributes);
        if ($user === $this->session->endedUser) {
            return false;
        }
        return $this->changedLogins($attributes) || ($user !== '' && $user !== $this->session->user);
    }

    /**
     * @param array<mixed> $attributes
     * @return array<string, mixed> the entries of `$logins` whose guard has another user now
     */
    public function changedLogins(array $attributes): array
    {
        $changed = static fn (mixed $old, string $key): bool => ($attributes[$key] ?? $old) != $old;
        return array_filter($this->logins, $changed, ARRAY_FILTER_USE_BOTH);
    }

    /**
     * Removes the session's user if the attributes no longer have one.
     *
     * @param array<mixed> $attributes
     */
    public function saveLogout(array $attributes): void
    {
        if ($this->session->user !== '' && $this->session->userOf($attributes) === '') {
            $this->impersonation = null;
            $this->session->logout()->removeUser($this->data($attributes));
        }
    }

    /**
     * Saves the session, and decides whether the response sends its cookie again.
     *
     * Another request may have replaced the id since this one read it, and the old id must then not be sent: the rule
     * "a late response keeps the newer cookie". So the cookie is extended only after a write has confirmed the id.
     *
     * @param array<mixed> $attributes
     */
    public function commit(array $attributes): void
    {
        $session = $this->session;
        $lastsLonger = $session->fitLifetime();
        if ($lastsLonger) {
            // Send the cookie again, or it would expire before the session.
            $this->cookieSent = 0;
        }
        $needsPreviousKey = !$this->cookieDue && request()->attributes->has(PreviousKeys::OUTDATED_COOKIE);
        $sendsCookie = $this->shouldSendCookie($needsPreviousKey);
        $data = $this->data($attributes, $sendsCookie);
        if ($session->id === $session->resumedId) {
            $data = $this->withoutStalePasswordHash($data);
        }
        $storedTime = $session->fields()[self::COOKIE_SENT] ?? null;
        if ($sendsCookie && $needsPreviousKey && "$this->cookieSent" === $storedTime) {
            // The cookie was last sent in this very second. Without a change, no write would confirm the id.
            $data[self::COOKIE_SENT]--;
        }
        $session->commit($data);
        if ($sendsCookie) {
            $this->confirmCookie();
        }
        if ($this->hasNewLifetime) {
            $this->cookieDue = true;
        }
    }

    /** Corrects the session's cookies in a response that has passed all middleware. */
    public function afterResponse(Response $response, string $cookieName): void
    {
        $headers = $response->headers;
        foreach ($headers->getCookies() as $cookie) {
            $name = $cookie->getName();
            if (($name === $cookieName || $name === self::CSRF_COOKIE) && $this->session->leavesCookie()) {
                // The rule "a late response keeps the newer cookie".
                $headers->removeCookie($name, $cookie->getPath(), $cookie->getDomain());
            } elseif ($name === $cookieName && !$cookie->isCleared()) {
                $this->answered = true;
                $seconds = $this->session->chosenLifetime();
                $headers->setCookie($seconds ? $cookie->withExpires(time() + $seconds) : $cookie);
                StartSession::keepFromSharedCaches($response);
            } elseif ($this->impersonation?->hasSwitched && $cookie->isCleared() && Recaller::isName($name)) {
                // See Impersonation::keepRememberCookies().
                $headers->removeCookie($name, $cookie->getPath(), $cookie->getDomain());
            }
        }
        // The application may have deleted a remember cookie, without a logout.
        $names = array_map(static fn (Cookie $cookie): string => $cookie->getName(), $headers->getCookies());
        if ($this->links !== null || preg_grep('/^remember_/', $names)) {
            $this->links()->afterResponse($response);
        }
    }

    /** Notes the password of a guard's user, if the browser has its remember cookie. Laravel reports no change. */
    public function watchPassword(string $guard, Authenticatable $user): void
    {
        $isGuards = static fn (string|int $name): bool => str_starts_with("$name", "remember_{$guard}_");
        // The customer's password has nothing to do with the employee's cookie.
        if ($this->session->record->actingAs !== '' || !array_filter(request()->cookies->keys(), $isGuards)) {
            return;
        }
        if (($this->watchedUsers[$guard] ?? null)?->getAuthIdentifier() !== $user->getAuthIdentifier()) {
            $this->watchedHashes[$guard] = $user->getAuthPassword();
        }
        $this->watchedUsers[$guard] = $user;
    }

    /**
     * Gives the response's remember cookies their secret. That is a new one if the request has changed a password.
     *
     * @param array<string, Recaller> $issued the cookies that have no secret yet, by name
     * @param array<mixed> $attributes
     */
    public function linkCookies(array $issued, array $attributes): void
    {
        $session = $this->session;
        if (!$this->answered && $session->user !== '') {
            $this->replaceSecretIfDue();
        }
        if (!$issued && $this->links === null) {
            return;
        }
        $this->links()->linkCookies($issued, $attributes);
        $note = $session->id === $this->received ? $this->links->relinkNote($this->relinkNote) : null;
        if ($note === null) {
            return;
        }
        $this->relinkNote = $note;
        try {
            $session->commit($this->data($attributes));
        } catch (StoreException $e) {
            // The note only helps after a lost reply, so the page must not fail for it.
            $e->throwUnless('OOM', 'QUOTA', StoreException::DISK_FULL);
        }
    }

    /** Moves the session to the current key, as the driver `redis` does with each save. */
    public function reencrypt(): void
    {
        if ($this->hasOutdatedFields && $this->session->isCurrent()) {
            $this->hasOutdatedFields = false;
            PreviousKeys::reencrypt($this->session);
        }
    }

    /**
     * @param array<mixed> $attributes
     * @return array<mixed> the data to store on the server
     */
    public function data(array $attributes, bool $sendsCookie = false): array
    {
        if (($attributes['_flash'] ?? null) == self::NO_FLASH) {
            unset($attributes['_flash']);
        }
        if ($sendsCookie) {
            $this->cookieSent = time();
        }
        $note = $this->relinkNote === null ? [] : [self::RELINK => $this->relinkNote];
        return [self::COOKIE_SENT => $this->cookieSent] + $note + $attributes;
    }

    private function replaceSecretIfDue(): void
    {
        foreach ($this->watchedUsers as $guard => $user) {
            if ($this->hasNewPassword($guard)) {
                $this->watchedHashes[$guard] = $user->getAuthPassword();
                $this->links()->endCopies();
            }
        }
        if ($this->relinkNote !== null && !$this->public) {
            $this->links()->repeatRelink($this->relinkNote);
        }
    }

    private function hasNewPassword(string $guard): bool
    {
        return ($this->watchedUsers[$guard] ?? null)?->getAuthPassword() !== ($this->watchedHashes[$guard] ?? null);
    }

    /** A cookie is extended only now and then, and never by a public response. One with an old key is sent at once. */
    private function shouldSendCookie(bool $needsPreviousKey): bool
    {
        $session = $this->session;
        if ($this->answered || $session->state === State::Superseded) {
            return false;
        }
        $isOld = time() - $this->cookieSent > min($session->lifetime() / 20, self::MAX_COOKIE_LAG_SECONDS);
        return ($isOld && !$this->public) || $needsPreviousKey || !$session->isStored();
    }

    /**
     * Two tabs log in automatically, into one session, and one of them changes the password. AuthenticateSession has
     * given the other the old hash, because its session had none yet. Storing that last would log the browser out.
     *
     * @param array<mixed> $data
     * @return array<mixed>
     */
    private function withoutStalePasswordHash(array $data): array
    {
        $session = $this->session;
        $key = "password_hash_{$this->rememberMe->guard}";
        $isFirstHash = isset($data[$key]) && !isset($session->fields()[$key]);
        if (!$isFirstHash || $this->hasNewPassword($this->rememberMe->guard)) {
            return $data;
        }
        $latest = $session->site->current($session->id, $session->user);
        return isset($latest?->fields()[$key]) ? array_diff_key($data, [$key => 0]) : $data;
    }

    /** Lets the response send the cookie, unless a concurrent write turns out to have replaced the id. */
    private function confirmCookie(): void
    {
        $session = $this->session;
        if ($session->concurrentWrites > 0) {
            $latest = $session->site->current($session->id, $session->user);
            if ($latest === null) {
                return;
            }
        }
        $this->cookieDue = true;
    }
}
