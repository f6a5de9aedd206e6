<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Compat\Symfony020;
use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Counter;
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
 * therefore saved together with the data, when the session is closed or just before the headers are sent. That is the
 * job of IdChange, which a page that only reads and saves does not load.
 */
final class RequestState
{
    public Cookie $cookie;
    /** The session id as PHP's session_id() reports it. */
    public string $phpId = '';
    /** Whether changes to `$_SESSION` still need to be saved. */
    public bool $open = false;
    /** A snapshot of the session data and lifetime that were saved at the end of the script. */
    public ?string $snapshotAtShutdown = null;
    /** Whether the session still has to be migrated from phpredis. PHP cannot decode its data before start(). */
    public bool $hasOldKey = false;
    /** A deferred error, which could not be thrown where it occurred. */
    public ?\Throwable $failure = null;
    /** The session id that Symfony's getId() returned. A login keeps this id if the current request generated it. */
    public ?string $shownId = null;
    /** The id from session_regenerate_id(), until it is stored. */
    public ?string $nextId = null;
    /** @var array<mixed> the fields as they were last loaded or saved */
    public array $stored = [];
    /** @var array<mixed>|null The fields from before an automatic early save, kept so that it can be undone. */
    public ?array $undo = null;

    private ?IdChange $idChange = null;
    private bool $retimed = false;
    private bool $saving = false;
    /** Whether Symfony has invalidated the session although the cookie's id had none. */
    private bool $invalidatedNothing = false;
    /** @var array<string, string> logins that this request has revoked, and that Symfony's firewall will write back */
    private array $revoked = [];

    public function __construct(
        public readonly Session $session,
        public readonly bool $chooseIds,
        public readonly bool $bySymfony,
        private bool $splitBags,
    ) {
        $this->cookie = new Cookie();
    }

    public function id(): string
    {
        return $this->nextId ?? $this->session->id;
    }

    public function idChange(): IdChange
    {
        return $this->idChange ??= new IdChange($this);
    }

    /** Whether Symfony must neither set nor delete the cookie, because the browser may have a newer one. */
    public function leavesCookie(): bool
    {
        $session = $this->session;
        return $session->leavesCookie() || ($this->invalidatedNothing && !$session->isStored());
    }

    /** Whether PHP still uses a session id that was replaced at login and never sent to a browser. */
    public function hasPrivateAlias(): bool
    {
        return $this->bySymfony && !in_array($this->phpId, [$this->id(), $this->session->cookieId, $this->shownId], true);
    }

    /** @param list<string> $headers the response headers before session_start() */
    public function start(#[\SensitiveParameter] string $phpId, array $headers): void
    {
        $previous = $this->cookie;
        $this->cookie = $this->phpId === '' ? $previous : new Cookie();
        [$this->phpId, $this->open, $this->undo, $this->snapshotAtShutdown] = [$phpId, false, null, null];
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
            $this->stored = Symfony020::upgrade($this->session, $this->stored);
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
        $this->open = false;
        if ($this->idChange()->keepsId) {
            return;
        }
        $session = $this->session;
        $this->idChange()->leave($delete);
        if ($this->bySymfony && $delete && !$this->fields()) {
            $this->invalidatedNothing = !$session->isStored() && !$session->cookieWasReplaced;
            $session->logOut();
        } elseif ($this->user() === '' && $session->user !== '') {
            $session->removeUser($this->fields());
        }
    }

    /** Adopts the new id, as the second half of session_regenerate_id(). */
    public function takeId(#[\SensitiveParameter] string $id): void
    {
        $this->phpId = $id;
        $this->nextId = $this->idChange()->keepsId ? null : $id;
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
        if (!$this->open || in_array($this->user(), ['', $this->session->user], true)) {
            return;
        }
        if ($this->session->isStored() && $this->nextId === null) {
            self::regenerate();
        }
        $this->saveEarly();
    }

    /**
     * Stores an automatic login, which the callback makes. The id is then final: see IdChange::$keepsId.
     *
     * @param \Closure(string, array<mixed>): void $logIn gets the user and the data
     */
    public function saveRememberedLogin(\Closure $logIn): void
    {
        $this->cookie->isTooLate() && throw self::tooLate();
        $data = $this->fields();
        $logIn($this->userOf($data), $data);
        [$this->stored, $this->nextId] = [$data, null];
        $this->idChange()->keepsId = true;
    }

    public function reauth(): void
    {
        $change = $this->idChange();
        [$change->isReauth, $change->keepsId] = [true, false];
        try {
            self::regenerate() || throw self::tooLate();
            $this->save();
        } finally {
            $change->isReauth = false;
        }
    }

    /** Adds to a field on the server. Returns null if it cannot. */
    public function increment(string $field, mixed $value, int $amount): ?int
    {
        // Store a pending renewal first, so that the sum is hidden from the old id.
        if ($this->nextId !== null && $this->session->user !== '' && $this->user() === $this->session->user) {
            $this->saveEarly();
        }
        return Counter::add($this->session, $field, $value, $amount);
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
        $this->session->logOut();
    }

    /** Discards changes to the session data. A new id or lifetime still takes effect. */
    public function abort(): void
    {
        $this->open = false;
        if ($this->nextId !== null || $this->undo !== null || $this->retimed) {
            $this->save($this->undo ?? $this->session->data());
        } else {
            $this->settleCookie();
        }
    }

    /** @param array<mixed>|null $data the data to save instead of `$_SESSION` */
    public function save(?array $data = null): void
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
            $data ??= $this->fields();
            $this->store($data);
            $this->stored = $data;
            // Symfony deletes the cookie of an empty `$_SESSION`.
            if ($this->bySymfony && !$_SESSION && $this->mayHaveNewerData()) {
                $_SESSION[Bags::METADATA] = [];
            }
        } finally {
            [$this->saving, $this->nextId] = [false, null];
            $this->settleCookie();
        }
    }

    /** Returns a snapshot of the data and the lifetime, to detect unsaved changes. */
    public function snapshot(): string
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
        if ($awaitsLogin) {
            $this->cookie->send($this->id(), $this->session->chosenLifetime());
        } else {
            $this->settleCookie();
        }
        $this->cookie->keepFromSharedCaches();
    }

    /** Throws if the new session id cannot be sent to the browser. */
    public function requireDelivery(#[\SensitiveParameter] string $id): void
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
    public function maySendCookie(): bool
    {
        return $this->cookie->canSend()
            && ($this->chooseIds || $this->bySymfony || $this->phpId === $this->cookie->received);
    }

    /** Stores the session under the id that the cookie will carry. Returns false if a login must be saved first. */
    private function storeId(): bool
    {
        [$session, $user] = [$this->session, $this->user()];
        $renews = $this->nextId !== null;
        if ($user === $session->user || ($renews && $this->idChange()->announcesLogin)) {
            if ($renews || !$session->isStored()) {
                $this->saveEarly();
            }
        } elseif (!$session->isStored()) {
            return false;
        } elseif ($user !== '') {
            $this->idChange()->moveToInterim($user);
        } elseif ($renews) {
            $this->save($session->data());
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
    public function userOf(array $data): string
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
    private function store(array $data): void
    {
        $session = $this->session;
        $user = $this->userOf($data);
        if (!$session->isStored() && $data && ($user !== '' || !$session->cookieWasReplaced)) {
            $this->requireDelivery($this->id());
        }
        if ($user !== '' && $user !== $session->user) {
            $this->idChange()->logIn($user, $data);
            return;
        }
        if ($user !== $session->user) {
            $session->removeUser($data);
        }
        // A login at another Symfony firewall, or with a second factor, also invalidates the old session id.
        if (isset($_SESSION[Bags::ATTRIBUTES]) && Tokens::newLogins($data, $this->stored)) {
            $this->idChange()->logInAgain($data);
        } elseif ($this->nextId !== null) {
            $this->idChange()->renew($data);
        }
        if ($data || $session->isStored()) {
            $session->commit($data);
        }
    }

    /** Whether another request may have stored data, or given the browser a newer cookie. */
    private function mayHaveNewerData(): bool
    {
        $session = $this->session;
        return $session->concurrentWrites || $this->leavesCookie()
            || ($session->state === State::Anonymous && $session->site->justReplaced($session->id) !== null);
    }

    private function concernsCookie(): bool
    {
        return $this->retimed || $this->session->id !== $this->session->cookieId || $this->cookie->isMentioned();
    }

    /** Makes the response's cookie match the stored session, or removes it from the response. */
    private function settleCookie(): void
    {
        if (!$this->concernsCookie()) {
            return;
        }
        [$session, $cookie] = [$this->session, $this->cookie];
        if ($session->leavesCookie()) {
            $cookie->leaveAlone();
            return;
        }
        if (!$session->isCurrent() || !$cookie->canSend()) {
            $cookie->withdraw();
            return;
        }
        [$sent, $age] = $cookie->inResponse();
        // PHP's and Symfony's cookies ignore a custom lifetime. A cookie that the page set keeps its own expiry.
        $isUsual = $session->id !== $cookie->received && abs($age - $cookie->settings['lifetime']) < 2;
        $lifetime = $this->retimed || $sent === null || $isUsual ? $session->chosenLifetime() : null;
        if ($this->retimed || $sent === $session->id || ($session->id !== $session->cookieId && $this->maySendCookie())) {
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
