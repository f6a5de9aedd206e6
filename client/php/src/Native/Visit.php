<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Ids;
use Cloakroom\Internal\Migration;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\State;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;

/**
 * @internal Keeps `$_SESSION` and the cookie in sync with one stored session during one request.
 *
 * PHP has no login function, and pages may set the user before or after session_regenerate_id(). The new id is
 * therefore saved together with the data, when the session is closed or just before the headers are sent.
 *
 * A page may also impersonate another user temporarily. So unless it has renewed the id, a change of user takes effect
 * only when the session is closed. If the headers are sent before that, the cookie gets an interim id from
 * Ids::interim().
 */
final class Visit
{
    public Cookie $cookie;
    /** The session id as PHP's session_id() reports it. */
    public string $phpId = '';
    /** Whether changes to `$_SESSION` still need to be saved. */
    public bool $open = false;
    /** A snapshot of the session data and lifetime that were saved at the end of the script. */
    public ?string $stateAtShutdown = null;
    /** Whether the session still has to be migrated from phpredis. PHP cannot decode its data before start(). */
    public bool $hasOldKey = false;
    /** A deferred error, which could not be thrown where it occurred. */
    public ?\Throwable $failure = null;
    /** The session id that Symfony's getId() returned. A login keeps this id if the current request generated it. */
    public ?string $shownId = null;

    /** The id from session_regenerate_id(), until it is stored. */
    private ?string $nextId = null;
    /** Whether the session was anonymous, or its user had changed, when the page called session_regenerate_id(). */
    private bool $announcesLogin = false;
    /** The session id to use once the login is saved. It is embedded in the interim id that the cookie carries. */
    private ?string $successor = null;
    private bool $endsOldId = false;
    private bool $retimed = false;
    private bool $saving = false;
    /** @var array<mixed> the fields as they were last loaded or saved */
    private array $stored = [];
    /** @var array<mixed>|null The fields from before an automatic early save, kept so that it can be undone. */
    private ?array $undo = null;
    /** @var array<string, string> logins that this request has revoked, and that Symfony's firewall will write back */
    private array $revoked = [];

    public function __construct(
        public readonly Session $session,
        public readonly bool $chooseIds,
        private readonly bool $bySymfony,
        private bool $splitBags,
    ) {
        $this->cookie = new Cookie();
    }

    public function id(): string
    {
        return $this->nextId ?? $this->session->id;
    }

    /** Whether PHP still uses a session id that was replaced at login and never sent to a browser. */
    public function hasPrivateAlias(): bool
    {
        return $this->bySymfony && !in_array($this->phpId, [$this->id(), $this->session->origin, $this->shownId], true);
    }

    /** @param list<string> $headers the response headers before session_start() */
    public function start(#[\SensitiveParameter] string $phpId, array $headers): void
    {
        $previous = $this->cookie;
        $this->cookie = $this->phpId === '' ? $previous : new Cookie();
        [$this->phpId, $this->open, $this->undo, $this->stateAtShutdown] = [$phpId, false, null, null];
        // PHP resends the cookie if the id was set before session_start(), which could overwrite a newer cookie.
        if ($phpId === $this->cookie->received && $previous->settings === $this->cookie->settings) {
            $this->cookie->restore($headers);
        }
        $this->throwFailure();
        if ($this->hasOldKey) {
            Migration::run($this->session, $phpId);
            $this->hasOldKey = false;
        }
        $this->stored = $this->session->data();
        $this->splitBags = $this->splitBags || Bags::areSplit($this->stored);
        if ($this->splitBags && isset($this->stored[Bags::ATTRIBUTES])) {
            $this->stored = Bags::upgrade($this->session, $this->stored);
        }
        // Symfony's migrate() applies a lifetime by starting the session again.
        $lifetime = $this->cookie->settings['lifetime'];
        if ($this->bySymfony && $lifetime > 0 && $lifetime !== $previous->settings['lifetime']) {
            $this->session->chooseLifetime($lifetime);
        }
        $_SESSION = Bags::join($this->stored);
        $this->open = true;
    }

    /**
     * Handles the first half of session_regenerate_id(), which closes the old session id. A pending logout is saved
     * immediately, because a login may follow.
     */
    public function leaveId(bool $delete): void
    {
        $this->endsOldId = $this->endsOldId || $delete || $this->session->user !== '';
        $this->announcesLogin = $this->session->user === '' || $this->user() !== $this->session->user;
        $this->open = false;
        if ($this->bySymfony && $delete && !$this->fields()) {
            $this->session->isStored() && $this->session->destroy();
        } elseif ($this->user() === '' && $this->session->user !== '') {
            $this->session->logout($this->fields());
        }
    }

    /** Adopts the new id, as the second half of session_regenerate_id(). */
    public function takeId(#[\SensitiveParameter] string $id): void
    {
        $this->phpId = $this->nextId = $id;
        $this->open = true;
    }

    public function rememberFor(int $seconds): void
    {
        $this->cookie->isTooLate() && throw self::tooLate();
        $this->session->chooseLifetime($seconds);
        $this->retimed = true;
        unset($_SESSION[Bags::REMEMBERED]);
    }

    /** Returns the user id found in `$_SESSION`. */
    public function user(): string
    {
        return $this->userOf($this->fields());
    }

    /** Stores a login that the page has made, and tells PHP the new id. */
    public function saveLogin(): void
    {
        if ($this->open && !in_array($this->user(), ['', $this->session->user], true)) {
            if ($this->session->isStored() && $this->nextId === null) {
                self::regenerate();
            }
            $this->saveEarly();
        }
    }

    public function reauth(): void
    {
        self::regenerate() || throw self::tooLate();
        $this->save(reauth: true);
    }

    /** @param array<?string> $changes the changes that are already stored on the server */
    public function afterUpdate(array $changes): void
    {
        $codec = $this->session->site->codec;
        $this->undo = $this->undo === null ? null : Changes::apply($this->undo, $changes, $codec);
        Bags::update($changes);
    }

    /** Continues with a new anonymous session after the session was revoked. */
    public function clear(): void
    {
        Bags::clear();
        $this->nextId = $this->undo = null;
        self::regenerate();
        $this->revoked = Tokens::logins($this->stored);
        $this->settleCookie();
    }

    /** Treats the next security token as a new login, after clear() has revoked the old one. */
    public function allowLogin(): void
    {
        $this->revoked = [];
    }

    public function destroy(): void
    {
        [$this->open, $this->nextId, $this->retimed] = [false, null, false];
        $this->cookie->withdraw();
        $this->session->destroy();
    }

    /** Discards changes to the session data. A new id or lifetime still takes effect. */
    public function abort(): void
    {
        $this->open = false;
        $hasEffect = $this->nextId !== null || $this->undo !== null || $this->retimed;
        $hasEffect ? $this->save($this->undo ?? $this->session->data()) : $this->settleCookie();
    }

    /** @param array<mixed>|null $data the data to save instead of `$_SESSION` */
    public function save(?array $data = null, bool $reauth = false): void
    {
        $this->saving = true;
        try {
            $this->throwFailure();
            // Detect the usual "remember me" idiom, in which the page gives the cookie a longer life than the session.
            [, $age] = $this->cookie->inResponse();
            $isLonger = $age > $this->cookie->settings['lifetime'] + 1 && $age > $this->session->lifetime() + 1;
            if ($isLonger && !$this->retimed) {
                $this->session->chooseLifetime($age);
            }
            $this->store($data ??= $this->fields(), $reauth);
            $this->stored = $data;
            // Keep `$_SESSION` non-empty, or Symfony would delete the cookie although another request has stored data.
            if ($this->bySymfony && $this->session->concurrentWrites && !$_SESSION) {
                $_SESSION[Bags::METADATA] = [];
            }
        } finally {
            [$this->saving, $this->nextId] = [false, null];
            $this->settleCookie();
        }
    }

    /** Returns a snapshot of the data and the lifetime, to detect unsaved changes. */
    public function state(): string
    {
        return serialize([$_SESSION ?? [], $this->session->chosenLifetime()]);
    }

    /** Saves everything that the cookie depends on, before the headers are sent. */
    public function beforeHeaders(): void
    {
        if ($this->saving || !($this->open || $this->concernsCookie()) || !$this->cookie->canSend()) {
            return;
        }
        $awaitsLogin = false;
        try {
            $awaitsLogin = $this->open && !$this->storeId();
        } catch (\Throwable $e) {
            $this->failure = $e;
            Request::fail();
        }
        $awaitsLogin ? $this->cookie->send($this->id(), $this->session->chosenLifetime()) : $this->settleCookie();
        $this->cookie->keepFromSharedCaches();
    }

    /** Stores the session under the id that the cookie will carry. Returns false if a login must be saved first. */
    private function storeId(): bool
    {
        [$session, $user] = [$this->session, $this->user()];
        $renews = $this->nextId !== null;
        if ($user === $session->user || ($renews && $this->announcesLogin)) {
            ($renews || !$session->isStored()) && $this->saveEarly();
        } elseif (!$session->isStored()) {
            return false;
        } elseif ($user === '') {
            $renews && $this->save($session->data());
        } elseif ($this->successor === null && $this->maySendCookie()) {
            $session->renewal()->move($interim = Ids::interim($successor = Ids::make($user), $session->id));
            [$this->successor, $this->nextId] = [$session->id === $interim ? $successor : null, null];
        }
        // The page may write to the session after the headers are sent, so create it now. The browser has no session
        // cookie that this could overwrite.
        if (!$session->isStored() && $this->cookie->received === null) {
            $session->commit([]);
            $this->cookie->send($session->id, $session->chosenLifetime());
        }
        return true;
    }

    private function saveEarly(): void
    {
        $this->undo ??= $this->session->data();
        $this->save();
    }

    /** @return array<mixed> `$_SESSION` in the form in which it is stored */
    private function fields(): array
    {
        $fields = Bags::split($_SESSION ?? [], $this->stored);
        if (!$this->splitBags) {
            return Bags::join($fields);
        }
        $revoked = $this->revoked ? array_intersect_assoc(Tokens::logins($fields), $this->revoked) : [];
        return $revoked ? Bags::split(array_diff_key($fields, $revoked)) : $fields;
    }

    /** @param array<mixed> $data */
    private function userOf(array $data): string
    {
        try {
            $user = $this->session->site->userOf($data);
        } catch (\UnexpectedValueException $e) {
            return $this->lacksClasses($data) ? $this->session->user : throw $e;
        }
        return $user === '' && $this->lacksClasses($data) ? $this->session->user : $user;
    }

    /**
     * Whether the user is unreadable because of a missing class, which must not be mistaken for a logout.
     *
     * @param array<mixed> $data
     */
    private function lacksClasses(array $data): bool
    {
        $session = $this->session;
        try {
            if ($session->user === '' || !$data || $session->site->userOf($this->stored) !== '') {
                return false;
            }
        } catch (\UnexpectedValueException) {
            // Reading the user id needs a class that is not loaded.
        }
        $lacks = $session->record->isPartial || in_array('', Tokens::logins($data), true);
        array_walk_recursive($data, static function (mixed $value) use (&$lacks): void {
            $lacks = $lacks || $value instanceof \__PHP_Incomplete_Class;
        });
        return $lacks;
    }

    /** @param array<mixed> $data */
    private function store(array $data, bool $reauth): void
    {
        $session = $this->session;
        $user = $this->userOf($data);
        if (!$session->isStored() && $data) {
            $this->requireDelivery($this->id());
        }
        if ($user !== '' && $user !== $session->user) {
            $this->login($user, $data);
            return;
        }
        if ($user !== $session->user) {
            $session->logout($data);
        }
        // A login at another Symfony firewall, or with a second factor, also invalidates the old session id.
        $logins = $session->isStored() && isset($_SESSION[Bags::ATTRIBUTES]) ? Tokens::logins($data) : [];
        if ($logins && array_filter(array_diff_assoc($logins, Tokens::logins($this->stored)))) {
            $this->requireDelivery($this->nextId ??= $session->makeId($user));
            $reauth = true;
        }
        // SimpleSAMLphp regenerates the id to keep a request out of an existing session, and expects that session to
        // remain valid under the old id.
        $keepOld = $this->chooseIds && !$this->endsOldId && !$reauth;
        if ($this->nextId !== null && !($keepOld && $session->renewal()->fork($data, $this->nextId))) {
            $renewal = $session->renewal();
            $reauth ? $renewal->reauth($data, $this->nextId) : $renewal->renew($data, $this->nextId);
        }
        if ($data || $session->isStored()) {
            $session->commit($data);
        }
    }

    /**
     * Saves a login. If this request generated the session id and the application has read it, the id is kept.
     *
     * @param array<mixed> $data
     */
    private function login(string $user, array $data): void
    {
        $session = $this->session;
        // After restarting the session, a page may write back stale data, which must not undo the logout.
        if ($user === $session->endedUser && $this->nextId === null) {
            $session->state === State::Ended || throw new StoreException('NOSESSION the session has ended');
            return;
        }
        // Copy the logins of other Symfony firewalls into the new session only if the old session has not ended.
        $inherits = $session->isStored()
            && array_intersect_assoc(Tokens::logins($data), Tokens::logins($this->stored));
        if ($inherits && !$session->site->call('GET', $session->id, ['NODATA'])) {
            throw new StoreException('NOSESSION the session has ended');
        }
        if ($this->successor !== null) {
            $session->login()->store($user, $data, $this->successor);
            $this->successor = null;
            return;
        }
        if ($this->nextId !== null || !$session->isStored()) {
            $mayMove = $this->bySymfony && $this->id() !== $this->shownId && !$this->cookie->isTooLate();
            $session->login()->store($user, $data, $mayMove ? $session->makeId($user) : $this->id());
            return;
        }
        if ($session->user === '' && $session->id !== $session->origin) {
            try {
                $session->login()->store($user, $data, $session->id);
                return;
            } catch (StoreException $e) {
                // The server requires a new id under the policy strict-login, and after a logout.
                $e->is('USERMISMATCH', 'VERCONFLICT') || throw $e;
            }
            if ($e->is('VERCONFLICT') && $this->cookie->isTooLate() && $session->login()->forgetLogout()) {
                $session->login()->store($user, $data, $session->id);
                return;
            }
        }
        // End the session, or the browser would stay logged in as a user that the page only set temporarily.
        if ($this->undo !== null && $this->cookie->isTooLate() && $session->user !== $this->userOf($this->undo)) {
            $session->destroy();
        }
        $this->requireDelivery($id = $session->makeId($user));
        $session->login()->store($user, $data, $id);
    }

    /** Throws if the new session id cannot be sent to the browser. */
    private function requireDelivery(string $id): void
    {
        if ($this->cookie->isTooLate()) {
            $this->cookie->inResponse()[0] === $id || throw self::tooLate();
        } elseif ($id !== $this->phpId && !$this->bySymfony && !$this->maySendCookie()) {
            throw new StoreException('NOCOOKIE the session needs a new id: call session_regenerate_id() first');
        }
    }

    /**
     * Whether the handler may set the cookie. A framework that manages the cookie sets it only when session_id()
     * changes, so the handler may still set it while the id is unchanged.
     */
    private function maySendCookie(): bool
    {
        return $this->cookie->canSend()
            && ($this->chooseIds || $this->bySymfony || $this->phpId === $this->cookie->received);
    }

    private function concernsCookie(): bool
    {
        return $this->retimed || $this->session->id !== $this->session->origin || $this->cookie->isMentioned();
    }

    /** Makes the response's cookie match the stored session, or removes it from the response. */
    private function settleCookie(): void
    {
        if (!$this->concernsCookie()) {
            return;
        }
        [$session, $cookie] = [$this->session, $this->cookie];
        if (!$session->isCurrent() || !$cookie->canSend()) {
            $cookie->withdraw();
            return;
        }
        [$sent, $age] = $cookie->inResponse();
        // PHP's and Symfony's cookies ignore a custom lifetime. A cookie that the page set keeps its own expiry.
        $isUsual = $session->id !== $cookie->received && abs($age - $cookie->settings['lifetime']) < 2;
        $lifetime = $this->retimed || $sent === null || $isUsual ? $session->chosenLifetime() : null;
        if ($this->retimed || $sent === $session->id || ($session->id !== $session->origin && $this->maySendCookie())) {
            $cookie->send($session->id, isset($this->stored[Bags::REMEMBERED]) ? null : $lifetime);
        } else {
            $cookie->withdraw();
        }
    }

    private function throwFailure(): void
    {
        [$failure, $this->failure] = [$this->failure, null];
        $failure === null || throw $failure;
    }

    private static function regenerate(): bool
    {
        return session_status() === PHP_SESSION_ACTIVE && !headers_sent() && session_regenerate_id();
    }

    private static function tooLate(): StoreException
    {
        headers_sent($file, $line);
        return new StoreException("NOCOOKIE the session needs a new cookie, but output has begun at $file:$line");
    }
}
