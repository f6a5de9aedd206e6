<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Device;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\State;
use Illuminate\Contracts\Auth\Authenticatable;

/** @internal The store's per-request state, apart from the session attributes. */
final class RequestState
{
    /** The name of the field that records when the session cookie was last sent. */
    public const COOKIE_SENT = '_cloakroom_cookie';

    /** The longest time for which the cookie is not extended. By default, the server extends a session as rarely. */
    private const MAX_COOKIE_LAG_SECONDS = 60;
    private const NO_FLASH = ['old' => [], 'new' => []];

    /** Whether the response is complete, so that no more cookies can be set. */
    public bool $answered = false;
    /** Whether the application has read the session id or CSRF token, so the next request may depend on them. */
    public bool $exposed = false;
    /** Whether a shared cache may store the response, in which case the cookie is not extended. */
    public bool $public = false;
    /** The new session id that getId() has returned for a login that is not saved yet. */
    public ?string $nextId = null;
    /** The id of a login in this request that the application has not read. Renewing it would only part twins. */
    public ?string $loginId = null;
    /** @var array<string, mixed> the keys of guards whose login is not stored yet, with their previous values */
    public array $logins = [];
    /** The state of the "remember me" cookies, once the request has needed it. */
    public ?CookieLinks $links = null;

    /** @var array<string, Device> the user's other devices before the login, by handle */
    private array $otherDevices = [];
    private int $cookieSent = 0;
    private bool $cookieDue = false;
    private bool $retimed = false;
    private bool $hasOutdatedFields;

    /** @param string|null $received the id in the request's cookie */
    public function __construct(
        public readonly Session $session,
        private readonly ?string $received,
        private readonly RememberMe $rememberMe,
    ) {
        $this->hasOutdatedFields = PreviousKeys::outdatedFields($session) !== [];
    }

    public function links(): CookieLinks
    {
        return $this->links ??= new CookieLinks($this->session, $this->rememberMe);
    }

    /** @return array<mixed> */
    public function attributes(): array
    {
        $data = $this->session->data();
        $this->cookieSent = (int) ($data[self::COOKIE_SENT] ?? 0);
        unset($data[self::COOKIE_SENT]);
        return $this->session->isStored() ? $data + ['_flash' => self::NO_FLASH] : [];
    }

    public function rememberFor(int $seconds): void
    {
        $this->session->chooseLifetime($seconds);
        $this->retimed = true;
    }

    public function needsCookie(): bool
    {
        $session = $this->session;
        return $session->isCurrent() && ($this->cookieDue || $session->id !== $this->received);
    }

    /** @param array<mixed> $attributes */
    public function isWorthStoring(array $attributes): bool
    {
        return $this->exposed || array_diff_key($this->data($attributes), ['_token' => 0, self::COOKIE_SENT => 0]);
    }

    /**
     * Saves the session. The cookie's expiry is refreshed only occasionally, and only after a write has confirmed that
     * no concurrent request replaced the session id. A cookie that needs a previous key is replaced at once.
     *
     * @param array<mixed> $attributes
     */
    public function commit(array $attributes): void
    {
        $session = $this->session;
        // Resend the cookie if the lifetime has grown, or it would expire before the session.
        $this->cookieSent = $session->fitLifetime() ? 0 : $this->cookieSent;
        $old = time() - $this->cookieSent > min($session->lifetime() / 20, self::MAX_COOKIE_LAG_SECONDS);
        $isOutdated = !$this->cookieDue && request()->attributes->has(PreviousKeys::OUTDATED_COOKIE);
        $due = !$this->answered && $session->state !== State::Superseded
            && (($old && !$this->public) || $isOutdated || !$session->isStored());
        $data = $this->data($attributes, $due);
        if ($due && $isOutdated && "$this->cookieSent" === ($session->fields()[self::COOKIE_SENT] ?? null)) {
            // The cookie was last sent in this very second. Without a change, no write would confirm the id.
            $data[self::COOKIE_SENT]--;
        }
        $session->commit($data);
        $isConfirmed = $due && (!$session->concurrentWrites || $session->site->current($session->id, $session->user));
        $this->cookieDue = $this->cookieDue || $this->retimed || $isConfirmed;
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
     * Stores a login or renewal under a new id.
     *
     * @param array<mixed> $attributes
     * @param array<string, mixed> $logins the keys of the guards that have logged in
     * @param string|null $id the id that the application has already read, if any
     */
    public function changeId(array $attributes, array $logins, #[\SensitiveParameter] ?string $id, bool $reauth): void
    {
        [$session, $login] = [$this->session, $this->session->login()];
        $data = $this->data($attributes, sendsCookie: true);
        $user = $session->site->userOf($data);
        $recaller = $this->links?->takeRecaller($logins, $attributes);
        if ($recaller !== null) {
            $this->otherDevices = $recaller->secret === null ? $this->devicesBesideLogin($user) : [];
            $this->links->logIn($recaller, $user, $data);
        } elseif ($user !== $session->user || $user !== $session->site->userOf(array_diff_key($data, $logins))) {
            // Setting the user's key counts as a login, even for the same user.
            $this->otherDevices = $logins ? $this->devicesBesideLogin($user) : [];
            $this->links()->beforeLogin();
            $login->logIn($user, $data, $id ?? $login->derivedId($user) ?? $session->makeId($user));
            $this->links->afterLogin();
            $this->loginId = $id === null ? $session->id : null;
        } elseif ($logins || $reauth) {
            if ($logins) {
                $login->prepareAnonymousLogin();
            }
            $login->reauth($data, $id ?? $login->derivedId($user, $reauth) ?? $session->makeId($user));
            $this->loginId = $id === null ? $session->id : null;
        } elseif ($session->id !== $this->loginId) {
            $session->renewal()->renew($data, $id ?? $session->makeId($user));
        }
    }

    /** Keeps a device that the session limit has evicted from logging in again with a cookie that has no secret. */
    public function forgetEvicted(Authenticatable $user): void
    {
        [$before, $this->otherDevices, $session] = [$this->otherDevices, [], $this->session];
        $now = $before ? $session->site->users()->devices($session->user, null) : [];
        $notEvicted = [...array_column($now, 'handle'), ...$session->login()->forgotten];
        $evicted = array_diff_key($before, array_flip($notEvicted));
        if ($evicted) {
            $this->rememberMe->forget($user, $evicted, keepThisDevice: true);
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
        $this->cookieSent = $sendsCookie ? time() : $this->cookieSent;
        return [self::COOKIE_SENT => $this->cookieSent] + $attributes;
    }

    /** @return array<string, Device> the user's other devices by handle, if one may have a "remember me" cookie */
    private function devicesBesideLogin(string $user): array
    {
        $session = $this->session;
        $mayReturn = $user !== '' && ($this->rememberMe->hasOtherGuards() || $this->rememberMe->find($user));
        $ownId = $user === $session->user ? $session->id : null;
        $devices = $mayReturn ? $session->site->users()->devices($user, $ownId) : [];
        return array_column(array_filter($devices, static fn (Device $each) => !$each->current), null, 'handle');
    }
}
