<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Counter;
use Cloakroom\Internal\Migration;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\State;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;
use Cloakroom\Symfony\WholeBags;

/**
 * @internal Keeps `$_SESSION` and the cookie in sync with one stored session during one request.
 *
 * PHP has no login function, and pages may set the user before or after session_regenerate_id(). The new id is
 * therefore saved together with the data, when the session is closed or just before the headers are sent. That is the
 * job of IdChange, which a page that only reads and saves does not load. store() decides what a save means.
 */
final class RequestState
{
    public Cookie $cookie;
    /** The session id as PHP's session_id() reports it. */
    public string $phpId = '';
    /** Whether changes to `$_SESSION` still need to be saved. */
    public bool $open = false;
    /** @var array<mixed>|null The snapshot() that was saved at the end of the script. */
    public ?array $snapshotAtShutdown = null;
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
    /** Whether the page has called rememberFor(), so that the cookie must be sent again. */
    private bool $hasNewLifetime = false;
    private bool $saving = false;
    /** Whether Symfony has invalidated the session although the cookie's id had none. */
    private bool $invalidatedNothing = false;
    /** @var array<string, string> logins that this request has revoked, and that Symfony's firewall will write back */
    private array $revoked = [];

    public function __construct(
        public readonly Session $session,
        public readonly bool $chooseIds,
        public readonly bool $bySymfony,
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
        $publicIds = [$this->id(), $this->session->cookieId, $this->shownId];
        return $this->bySymfony && !in_array($this->phpId, $publicIds, true);
    }

    /** @param list<string> $headers the response headers before session_start() */
    public function start(#[\SensitiveParameter] string $phpId, array $headers): void
    {
        $previous = $this->cookie;
        if ($this->phpId !== '') {
            $this->cookie = new Cookie();
        }
        $this->phpId = $phpId;
        $this->open = false;
        $this->undo = null;
        $this->snapshotAtShutdown = null;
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
        if (isset($this->stored[Bags::ATTRIBUTES])) {
            $this->stored = WholeBags::convert($this->session, $this->stored);
        }
        // Symfony's migrate() applies a lifetime by starting the session again.
        $lifetime = $this->cookie->settings['lifetime'];
        if ($this->bySymfony && $lifetime > 0 && $lifetime !== $previous->settings['lifetime']) {
            $this->session->chooseLifetime($lifetime);
        }
        $_SESSION = Bags::join($this->stored);
        $this->open = true;
    }

    /** Takes the place of start() for a session that has begun as an ordinary request's. */
    public function takeOver(OrdinaryRequest $ordinary): void
    {
        $this->cookie = $ordinary->cookie;
        $this->phpId = $ordinary->id;
        $this->open = $ordinary->open;
        $this->snapshotAtShutdown = $ordinary->snapshotAtShutdown;
        $this->stored = $ordinary->stored;
        if ($ordinary->record !== $ordinary->found) {
            $this->session->adoptWrite($ordinary->version, $this->session->user, $ordinary->record);
        }
    }

    public function rememberFor(int $seconds): void
    {
        if ($this->cookie->isTooLate()) {
            throw Cookie::tooLateError();
        }
        $this->session->chooseLifetime($seconds);
        $this->session->isPassive = false;
        $this->hasNewLifetime = true;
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
            IdChange::regenerate();
        }
        $this->saveEarly();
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
        if ($this->undo !== null) {
            $this->undo = Changes::apply($this->undo, $changes, $this->session->site->codec);
        }
        Bags::update($changes);
    }

    /** Continues with a new anonymous session after the session was revoked. */
    public function clear(): void
    {
        Bags::clear();
        $this->nextId = null;
        $this->undo = null;
        IdChange::regenerate();
        $this->revoked = Tokens::logins($this->stored);
        $this->settleCookie();
    }

    /** Treats the next security token as a new login, after clear() has revoked the old one. */
    public function allowLogin(): void
    {
        $this->revoked = [];
    }

    /** Handles session_destroy(). */
    public function logOut(): void
    {
        $this->open = false;
        $this->nextId = null;
        $this->hasNewLifetime = false;
        $this->cookie->withdraw();
        $this->session->logout()->endSession();
    }

    /** Handles Symfony's invalidate(), after which the request goes on with a new session. */
    public function invalidate(): void
    {
        $this->invalidatedNothing = !$this->session->isStored() && !$this->session->cookieWasReplaced;
        $this->session->logout()->endSession();
    }

    /** Discards changes to the session data. A new id or lifetime still takes effect. */
    public function abort(): void
    {
        $this->open = false;
        if ($this->nextId !== null || $this->undo !== null || $this->hasNewLifetime) {
            $this->save($this->undo ?? $this->session->data());
        } else {
            $this->settleCookie();
        }
    }

    /**
     * Saves the session. Even after an exception, the response only carries an id that the server has confirmed.
     *
     * @param array<mixed>|null $data the data to save instead of `$_SESSION`
     */
    public function save(?array $data = null): void
    {
        $this->saving = true;
        try {
            $this->throwFailure();
            // Detect the usual "remember me" idiom, in which the page gives the cookie a longer life than the session.
            [, $age] = $this->cookie->inResponse();
            $isLonger = $age > $this->cookie->settings['lifetime'] + 1 && $age > $this->session->lifetime() + 1;
            if ($isLonger && !$this->hasNewLifetime) {
                $this->session->chooseLifetime($age);
            }
            $data ??= $this->fields();
            if (!$this->session->isPassive || !PassiveSave::skips($this, $data)) {
                if ($this->session->isPassive) {
                    PassiveSave::warn($this, $data);
                }
                $this->session->isPassive = false;
                $this->store($data);
                $this->stored = $data;
            }
            if ($this->bySymfony && !$_SESSION) {
                $this->keepCookieOfEmptySession();
            }
        } finally {
            $this->saving = false;
            $this->nextId = null;
            $this->settleCookie();
        }
    }

    /** @return array<mixed> the encoded data and the lifetime, to detect unsaved changes */
    public function snapshot(): array
    {
        return [$this->session->site->codec->encode($_SESSION ?? []), $this->session->chosenLifetime()];
    }

    /** Saves everything that the cookie depends on, before the headers are sent. */
    public function beforeHeaders(): void
    {
        if ($this->saving || !($this->open || $this->concernsCookie()) || !$this->cookie->canSend()) {
            return;
        }
        $isIdStored = true;
        try {
            if ($this->open) {
                $isIdStored = $this->storeId();
            }
        } catch (\Throwable $e) {
            $this->failure = $e;
            Refusal::is($e) ? Refusal::setStatus() : Request::fail();
        }
        if ($isIdStored) {
            $this->settleCookie();
        } else {
            $this->cookie->send($this->id(), $this->session->chosenLifetime());
        }
        $this->cookie->keepFromSharedCaches();
    }

    /** Throws if the new session id cannot be sent to the browser. */
    public function requireDelivery(#[\SensitiveParameter] string $id): void
    {
        if ($this->cookie->isTooLate()) {
            [$sentId] = $this->cookie->inResponse();
            if ($sentId !== $id) {
                throw Cookie::tooLateError();
            }
            return;
        }
        if ($id !== $this->phpId && !$this->bySymfony && !$this->maySendCookie()) {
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

    /**
     * Stores the session under the id that the cookie will carry. Returns false for a new session that has a user,
     * which is stored under its present id when it is closed.
     */
    private function storeId(): bool
    {
        $session = $this->session;
        $user = $this->user();
        $renews = $this->nextId !== null;
        $isUserFinal = $user === $session->user || ($renews && $this->idChange()->announcesLogin);
        if (!$isUserFinal && !$session->isStored()) {
            $session->isPassive = false;
            return false;
        }
        if (!$isUserFinal) {
            $this->storeIdWithoutUser($user);
        } elseif ($renews || !$session->isStored()) {
            $this->saveEarly();
        }
        // The page may write to the session after the headers are sent, so create it now. The browser has no session
        // cookie that this could overwrite.
        if (!$session->isStored() && $this->cookie->received === null && !$session->isPassive) {
            $session->commit([]);
            $this->cookie->send($session->id, $session->chosenLifetime());
        }
        return true;
    }

    /** The page has changed the user, but may switch back. So only the id is stored now, and the user at the close. */
    private function storeIdWithoutUser(string $user): void
    {
        if ($user !== '') {
            $this->idChange()->moveToInterim($user);
        } elseif ($this->nextId !== null) {
            $this->save($this->session->data());
        }
    }

    private function saveEarly(): void
    {
        $this->undo ??= $this->session->data();
        $this->save();
    }

    /** @return array<mixed> `$_SESSION` in the form in which it is stored */
    public function fields(): array
    {
        $fields = Bags::split($_SESSION ?? [], $this->stored);
        $revoked = $this->revoked ? array_intersect_assoc(Tokens::logins($fields), $this->revoked) : [];
        return $revoked ? Bags::split(array_diff_key($fields, $revoked)) : $fields;
    }

    /** @param array<mixed> $data */
    public function userOf(array $data): string
    {
        try {
            $user = $this->session->userOf($data);
        } catch (\UnexpectedValueException $e) {
            if (!$this->lacksClasses($data)) {
                throw $e;
            }
            return $this->session->user;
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

    /**
     * Stores whatever the data means: a login, a logout, a renewal, or only changed keys. If another request has logged
     * out meanwhile, the data still has the user that was read. So it is no login, and Session::commit() drops it.
     *
     * @param array<mixed> $data
     */
    private function store(array $data): void
    {
        $session = $this->session;
        $user = $this->userOf($data);
        $createsSession = !$session->isStored() && $data && ($user !== '' || !$session->cookieWasReplaced);
        if ($createsSession) {
            $this->requireDelivery($this->id());
        }
        if ($user !== $session->user) {
            if ($user !== '') {
                $this->idChange()->logIn($user, $data);
                return;
            }
            $session->logout()->removeUser($data);
        }
        $this->storeNewId($data);
        if ($data && $session->cookieWasReplaced && !$this->cookie->isTooLate()) {
            $session->admitLatePage();
        }
        if ($data || $session->isStored()) {
            try {
                $session->commit($data);
            } catch (StoreException $e) {
                if (!$e->is(StoreException::DISK_FULL) || !$session->isStored() || !PassiveSave::skips($this, $data)) {
                    throw $e;
                }
            }
        }
    }

    /**
     * Replaces the id of a session that keeps its user, if the request has asked for that.
     *
     * @param array<mixed> $data
     */
    private function storeNewId(array $data): void
    {
        // A login at another Symfony firewall, or with a second factor, also ends the old session id.
        if (isset($_SESSION[Bags::ATTRIBUTES]) && Tokens::newLogins($data, $this->stored)) {
            $this->idChange()->logInAgain($data);
        } elseif ($this->nextId !== null) {
            $this->idChange()->renew($data);
        }
    }

    /**
     * Symfony deletes the cookie of an empty `$_SESSION`. But another request may have stored data since this one read
     * the session, or given the browser a newer cookie. In that case, `$_SESSION` must not look empty.
     */
    private function keepCookieOfEmptySession(): void
    {
        $session = $this->session;
        if ($session->isPassive && $session->cookieId === null) {
            return;
        }
        $keepsCookie = $session->concurrentWrites > 0 || $this->leavesCookie();
        if (!$keepsCookie && $session->state === State::Anonymous) {
            $keepsCookie = $session->site->justReplaced($session->id) !== null;
        }
        if ($keepsCookie) {
            $_SESSION[Bags::METADATA] = [];
        }
    }

    private function concernsCookie(): bool
    {
        return $this->hasNewLifetime || $this->session->id !== $this->session->cookieId || $this->cookie->isMentioned();
    }

    /** Makes the response's cookie match the stored session, or removes it from the response. */
    private function settleCookie(): void
    {
        if (!$this->concernsCookie()) {
            return;
        }
        $session = $this->session;
        $cookie = $this->cookie;
        if ($session->leavesCookie()) {
            // The rule "a late response keeps the newer cookie".
            $cookie->leaveAlone();
            return;
        }
        if (!$session->isCurrent() || !$cookie->canSend()) {
            $cookie->withdraw();
            return;
        }
        [$sentId, $sentAge] = $cookie->inResponse();
        $mustSendNewId = $session->id !== $session->cookieId && $this->maySendCookie();
        if ($this->hasNewLifetime || $sentId === $session->id || $mustSendNewId) {
            $cookie->send($session->id, $this->cookieLifetime($sentId, $sentAge));
        } else {
            $cookie->withdraw();
        }
    }

    /** Returns the cookie's lifetime, or null to keep that of the cookie in the response, or else PHP's. */
    private function cookieLifetime(#[\SensitiveParameter] ?string $sentId, int $sentAge): ?int
    {
        if (isset($this->stored[Bags::REMEMBERED])) {
            return null;
        }
        // PHP's and Symfony's cookies ignore a custom lifetime. A cookie that the page set keeps its own expiry.
        $cookie = $this->cookie;
        $isUsual = $this->session->id !== $cookie->received && abs($sentAge - $cookie->settings['lifetime']) < 2;
        return $this->hasNewLifetime || $sentId === null || $isUsual ? $this->session->chosenLifetime() : null;
    }

    private function throwFailure(): void
    {
        $failure = $this->failure;
        if ($failure !== null) {
            $this->failure = null;
            throw $failure;
        }
    }
}
