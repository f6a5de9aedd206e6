<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Ids;
use Cloakroom\Internal\Remembered;
use Cloakroom\Internal\RequestStart;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\State;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Tokens;

/**
 * @internal Stores a request's logins and renewals, each under an id that the cookie can still carry.
 *
 * session_regenerate_id() calls leaveId(), makeId() and takeId(), which only prepare the new id. The next save stores
 * it, with logIn(), logInAgain() or renew().
 *
 * A page may impersonate another user temporarily. So unless it has renewed the id, a change of user takes effect only
 * when the session is closed. If the headers are sent before that, the cookie gets an interim id from Ids::interim().
 */
final class IdChange
{
    /** Whether the session was anonymous, or its user had changed, when the page called session_regenerate_id(). */
    public bool $announcesLogin = false;
    /** Whether Symfony is finishing an automatic login. Its renewal is ignored, because other tabs share the new id. */
    public bool $keepsId = false;

    private readonly Session $session;
    /** Whether the page's call of reauth() is running. */
    private bool $isReauth = false;
    /** Whether the old id must end. Otherwise a renewal may leave an anonymous session under it. */
    private bool $endsOldId = false;
    /** The session id to use once the login is saved. It is embedded in the interim id that the cookie carries. */
    private ?string $successor = null;
    /** The id that endOtherDevices() has asked for. Unlike the page's own renewal, it may be refused silently. */
    private ?string $idAgainstCopies = null;

    public function __construct(private readonly RequestState $state)
    {
        $this->session = $state->session;
    }

    /** Calls session_regenerate_id(), and returns false if PHP can no longer do that. */
    public static function regenerate(): bool
    {
        if (session_status() !== PHP_SESSION_ACTIVE || headers_sent()) {
            return false;
        }
        return session_regenerate_id();
    }

    /**
     * Handles the first half of session_regenerate_id(), which closes the old session id. A pending logout is saved
     * immediately, because a login may follow.
     */
    public function leaveId(bool $delete): void
    {
        $state = $this->state;
        $session = $this->session;
        $state->open = false;
        $session->isPassive = false;
        if ($this->keepsId) {
            return;
        }
        if ($delete || $session->user !== '') {
            $this->endsOldId = true;
        }
        $this->announcesLogin = $session->user === '' || $state->user() !== $session->user;
        $isInvalidation = $state->bySymfony && $delete && !$state->fields();
        if ($isInvalidation) {
            $state->invalidate();
        } elseif ($state->user() === '' && $session->user !== '') {
            $session->logout()->removeUser($state->fields());
        }
    }

    /** Returns the id for session_regenerate_id(). Under Symfony, a login can still choose its id when it is stored. */
    public function makeId(): string
    {
        $user = $this->state->user();
        $isLogin = $this->isReauth || $user !== $this->session->user || $this->isSwitch($this->state->fields());
        if ($isLogin && !$this->state->bySymfony) {
            return $this->derivedId($user) ?? $this->session->makeId($user);
        }
        return $this->session->makeId($user);
    }

    /** Adopts the new id, as the second half of session_regenerate_id(). */
    public function takeId(#[\SensitiveParameter] string $id): void
    {
        $this->state->phpId = $id;
        $this->state->nextId = $this->keepsId ? null : $id;
        $this->state->open = true;
    }

    /** Moves the session to an interim id, because the headers are being sent before the login of `$user` is stored. */
    public function moveToInterim(string $user): void
    {
        if ($this->successor !== null || !$this->state->maySendCookie()) {
            return;
        }
        $successor = Ids::make($user);
        $interim = Ids::interim($successor, $this->session->id);
        $this->session->renewal()->move($interim);
        if ($this->session->id === $interim) {
            $this->successor = $successor;
        }
        $this->state->nextId = null;
    }

    /** Logs the session's user in again, at once. */
    public function reauth(): void
    {
        $this->isReauth = true;
        $this->keepsId = false;
        try {
            $isRegenerated = self::regenerate();
            if (!$isRegenerated) {
                throw Cookie::tooLateError();
            }
            $this->state->save();
        } finally {
            $this->isReauth = false;
        }
    }

    /** Asks for a new id after endOtherDevices(), if the cookie can carry it. A closed session gets it at once. */
    public function prepareEndOfCopies(): void
    {
        $state = $this->state;
        if ($state->nextId !== null || ($state->bySymfony ? $state->cookie->isTooLate() : !$state->maySendCookie())) {
            return;
        }
        $this->keepsId = false;
        if (!$state->open || !self::regenerate()) {
            $state->nextId = $this->session->makeId($this->session->user);
        }
        $this->idAgainstCopies = $state->nextId;
        if (!$state->open) {
            $state->save($state->stored);
        }
    }

    /**
     * Stores an automatic login, which the callback makes, and returns its result. The id is then final: see $keepsId.
     *
     * @param \Closure(string, array<mixed>): bool $logIn gets the user and the data
     */
    public function saveAutomaticLogin(\Closure $logIn): bool
    {
        $state = $this->state;
        if ($state->cookie->isTooLate()) {
            throw Cookie::tooLateError();
        }
        $data = $state->fields();
        $result = $logIn($state->userOf($data), $data);
        $state->stored = $data;
        $state->nextId = null;
        $this->keepsId = true;
        return $result;
    }

    /**
     * Saves the result of session_regenerate_id().
     *
     * @param array<mixed> $data
     */
    public function renew(array $data): void
    {
        if ($this->isReauth) {
            $this->logInAgain($data);
            return;
        }
        $id = $this->state->nextId;
        assert($id !== null);
        if ($this->isSwitch($data)) {
            $id = $this->mayMove() ? $this->loginId($this->session->user, $data) : $id;
            $this->session->impersonation()->store($data, $id);
            return;
        }
        $renewal = $this->session->renewal();
        $isReplaced = $renewal->mustEndCopies() && $renewal->endCopies($id);
        if ($isReplaced || $id === $this->idAgainstCopies) {
            return;
        }
        // SimpleSAMLphp regenerates the id to keep a request out of an existing session, and expects that session to
        // remain valid under the old id.
        if ($this->state->chooseIds && !$this->endsOldId) {
            $isForked = $renewal->fork($data, $id);
            if ($isForked) {
                return;
            }
        }
        $renewal->renew($data, $id);
    }

    /**
     * Saves a login that leaves the session's user as it is.
     *
     * @param array<mixed> $data
     */
    public function logInAgain(array $data): void
    {
        $state = $this->state;
        $session = $this->session;
        $session->login()->isAutomatic = $this->isAutomatic($data);
        if (!$this->isReauth) {
            $session->login()->prepareAnonymousLogin();
        }
        if (!$session->isStored()) {
            $session->id = $state->id();
            return;
        }
        $id = $state->nextId;
        if ($id === null || $this->mayMove()) {
            $id = $this->loginId($session->user, $data);
        }
        $state->requireDelivery($id);
        $session->login()->reauth($data, $id);
        if (!$this->isReauth && $session->user === '') {
            $session->login()->markAnonymousLogin();
        }
    }

    /**
     * Saves the login of another user than the session's. This only chooses the id, and Login::logIn() stores it.
     *
     * @param array<mixed> $data
     */
    public function logIn(string $user, array $data): void
    {
        $state = $this->state;
        $session = $this->session;
        assert($user !== '' && $user !== $session->user);
        if ($user === $session->endedUser && $state->nextId === null) {
            $this->dropStaleLogin();
            return;
        }
        $this->requireInheritedLogins($data);
        $session->login()->isAutomatic = $this->isAutomatic($data);
        if ($this->successor !== null) {
            // The cookie has an interim id, which leads to this one.
            $session->login()->logIn($user, $data, $this->successor);
            $this->successor = null;
            return;
        }
        if ($state->nextId !== null || !$session->isStored()) {
            $session->login()->logIn($user, $data, $this->announcedId($user, $data));
            return;
        }
        $isLoggedIn = $this->logInInPlace($user, $data);
        if ($isLoggedIn) {
            return;
        }
        $this->endTemporaryLogin();
        $id = $this->loginId($user, $data);
        $state->requireDelivery($id);
        $session->login()->logIn($user, $data, $id);
    }

    /**
     * The page has closed the session, another request has logged the user out, and the page has then started the
     * session again and written its old data back. That is no new login: the rule "what has ended stays ended".
     *
     * Within one request, the state is Ended, and the write is dropped like any other. A command-line worker gets a new
     * state at each session_start(), in which only `endedUser` tells of the logout. Its write may be meant as another
     * browser's login, so it must not fail silently.
     */
    private function dropStaleLogin(): void
    {
        $isLaterStartOfWorker = $this->session->state !== State::Ended;
        if ($isLaterStartOfWorker) {
            throw Session::ended();
        }
        error_log("Cloakroom: a login was not saved: the request's session has ended. " . RequestStart::ADVICE);
    }

    /**
     * Throws if the data would copy the logins of other Symfony firewalls from a session that has ended.
     *
     * @param array<mixed> $data
     */
    private function requireInheritedLogins(array $data): void
    {
        $session = $this->session;
        $inherits = $session->isStored()
            && array_intersect_assoc(Tokens::logins($data), Tokens::logins($this->state->stored));
        if (!$inherits) {
            return;
        }
        $exists = (new Session($session->site))->open($session->id, ['NOTOUCH']);
        if (!$exists) {
            throw Session::ended();
        }
    }

    /**
     * Returns the id for a login whose request has already generated one. If the application has read it, it is kept.
     *
     * @param array<mixed> $data
     */
    private function announcedId(string $user, array $data): string
    {
        if ($this->mayMove()) {
            return $this->loginId($user, $data);
        }
        $mayJoinDuplicate = $this->state->nextId === null && !$this->state->bySymfony;
        if ($mayJoinDuplicate) {
            return $this->derivedId($user) ?? $this->state->id();
        }
        return $this->state->id();
    }

    /**
     * Logs in under an anonymous id that this request has stored. Returns false if the login needs a new id.
     *
     * @param array<mixed> $data
     */
    private function logInInPlace(string $user, array $data): bool
    {
        $session = $this->session;
        if ($session->user !== '' || $session->id === $session->cookieId) {
            return false;
        }
        try {
            $session->login()->logIn($user, $data, $session->id);
            return true;
        } catch (StoreException $e) {
            // The server requires a new id under the policy strict-login, and after a logout.
            $e->throwUnless('USERMISMATCH', 'VERCONFLICT');
            $hasHadLogout = $e->is('VERCONFLICT');
        }
        if (!$hasHadLogout || !$this->state->cookie->isTooLate()) {
            return false;
        }
        // No new id can be sent any more, so the session must start over under this one.
        $isRestarted = $session->login()->forgetLogout();
        if ($isRestarted) {
            $session->login()->logIn($user, $data, $session->id);
        }
        return $isRestarted;
    }

    /** Without a new cookie, the browser would stay logged in as a user that the page only set temporarily. */
    private function endTemporaryLogin(): void
    {
        $state = $this->state;
        if ($state->undo === null || !$state->cookie->isTooLate()) {
            return;
        }
        if ($this->session->user !== $state->userOf($state->undo)) {
            $this->session->logout()->endSession();
        }
    }

    /** @param array<mixed> $data */
    private function isSwitch(array $data): bool
    {
        return $this->session->mayImpersonate($data) && $this->session->impersonation()->isChangedBy($data);
    }

    /** Whether Symfony can still be given another id than PHP's. */
    private function mayMove(): bool
    {
        $state = $this->state;
        return $state->bySymfony && $state->id() !== $state->shownId && !$state->cookie->isTooLate();
    }

    /** @param array<mixed> $data */
    private function isAutomatic(array $data): bool
    {
        return (bool) preg_grep('/^\S*RememberMeToken /', Tokens::newLogins($data, $this->state->stored));
    }

    /** @param array<mixed> $data */
    private function loginId(string $user, array $data): string
    {
        // SecurityListener stores the automatic logins whose cookies it can link, so they do not get here.
        if ($this->isAutomatic($data)) {
            error_log(Remembered::UNLINKED_WARNING . ": use SecurityListener, and Symfony's own authenticator");
            return $this->session->makeId($user);
        }
        return $this->derivedId($user) ?? $this->session->makeId($user);
    }

    /** A derived id may have to give way to a random one, so the handler must control the cookie. */
    private function derivedId(string $user): ?string
    {
        $state = $this->state;
        $cookie = $state->cookie;
        $controlsCookie = $state->bySymfony ? !$cookie->isTooLate() : $state->chooseIds && $cookie->canSend();
        if (!$controlsCookie) {
            return null;
        }
        return $this->session->login()->derivedId($user, $this->isReauth);
    }
}
