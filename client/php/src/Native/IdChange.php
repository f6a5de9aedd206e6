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
 * @internal Stores a visit's logins and renewals, each under an id that the cookie can still carry.
 *
 * A page may impersonate another user temporarily. So unless it has renewed the id, a change of user takes effect only
 * when the session is closed. If the headers are sent before that, the cookie gets an interim id from Ids::interim().
 */
final class IdChange
{
    /** Whether the session was anonymous, or its user had changed, when the page called session_regenerate_id(). */
    public bool $announcesLogin = false;
    /** Whether the page's call of reauth() is running. */
    public bool $isReauth = false;
    /** Whether Symfony is finishing an automatic login. Its renewal is ignored, because other tabs share the new id. */
    public bool $keepsId = false;

    private readonly Session $session;
    private bool $endsOldId = false;
    /** The session id to use once the login is saved. It is embedded in the interim id that the cookie carries. */
    private ?string $successor = null;

    public function __construct(private readonly RequestState $state)
    {
        $this->session = $state->session;
    }

    /** Notes what session_regenerate_id() means, before it closes the old id. */
    public function leave(bool $delete): void
    {
        $this->endsOldId = $this->endsOldId || $delete || $this->session->user !== '';
        $this->announcesLogin = $this->session->user === '' || $this->state->user() !== $this->session->user;
    }

    /** Returns the id for session_regenerate_id(). Under Symfony, a login can still choose its id when it is stored. */
    public function makeId(): string
    {
        $user = $this->state->user();
        $isLogin = $this->isReauth || $user !== $this->session->user;
        return ($isLogin && !$this->state->bySymfony ? $this->derivedId($user) : null) ?? $this->session->makeId($user);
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
        $this->successor = $this->session->id === $interim ? $successor : null;
        $this->state->nextId = null;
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
        [$renewal, $id] = [$this->session->renewal(), $this->state->nextId];
        // SimpleSAMLphp regenerates the id to keep a request out of an existing session, and expects that session to
        // remain valid under the old id.
        $isForked = $this->state->chooseIds && !$this->endsOldId && $renewal->fork($data, $id);
        if (!$isForked) {
            $renewal->renew($data, $id);
        }
    }

    /**
     * Saves a login that leaves the session's user as it is.
     *
     * @param array<mixed> $data
     */
    public function logInAgain(array $data): void
    {
        [$state, $session] = [$this->state, $this->session];
        if (!$this->isReauth) {
            $session->login()->prepareAnonymousLogin();
        }
        if (!$session->isStored()) {
            $session->id = $state->id();
            return;
        }
        $isFinal = $state->nextId !== null && !$this->mayMove();
        $id = $isFinal ? $state->nextId : $this->loginId($session->user, $data);
        $state->requireDelivery($id);
        $session->login()->reauth($data, $id);
    }

    /**
     * Saves the login of another user than the session's. If this request generated the session id and the application
     * has read it, the id is kept.
     *
     * @param array<mixed> $data
     */
    public function logIn(string $user, array $data): void
    {
        [$state, $session] = [$this->state, $this->session];
        // After restarting the session, a page may write back stale data, which must not undo the logout.
        if ($user === $session->endedUser && $state->nextId === null) {
            $session->state === State::Ended || throw Session::ended();
            error_log("Cloakroom: a login was not saved: the request's session has ended. " . RequestStart::ADVICE);
            return;
        }
        // Copy the logins of other Symfony firewalls into the new session only if the old session has not ended.
        $inherits = $session->isStored()
            && array_intersect_assoc(Tokens::logins($data), Tokens::logins($state->stored));
        if ($inherits && !(new Session($session->site))->open($session->id, ['NOTOUCH'])) {
            throw Session::ended();
        }
        if ($this->successor !== null) {
            $session->login()->logIn($user, $data, $this->successor);
            $this->successor = null;
        } elseif ($state->nextId !== null || !$session->isStored()) {
            $session->login()->logIn($user, $data, $this->announcedId($user, $data));
        } elseif (!$this->logInInPlace($user, $data)) {
            $this->endTemporaryLogin();
            $id = $this->loginId($user, $data);
            $state->requireDelivery($id);
            $session->login()->logIn($user, $data, $id);
        }
    }

    /**
     * Returns the id for a login whose request has already generated one.
     *
     * @param array<mixed> $data
     */
    private function announcedId(string $user, array $data): string
    {
        if ($this->mayMove()) {
            return $this->loginId($user, $data);
        }
        $mayJoin = $this->state->nextId === null && !$this->state->bySymfony;
        return ($mayJoin ? $this->derivedId($user) : null) ?? $this->state->id();
    }

    /**
     * Logs in under an anonymous id that this request has stored. Returns false if the login needs a new id.
     *
     * @param array<mixed> $data
     */
    private function logInInPlace(string $user, array $data): bool
    {
        [$session, $login] = [$this->session, $this->session->login()];
        if ($session->user !== '' || $session->id === $session->cookieId) {
            return false;
        }
        try {
            $login->logIn($user, $data, $session->id);
            return true;
        } catch (StoreException $e) {
            // The server requires a new id under the policy strict-login, and after a logout.
            $e->is('USERMISMATCH', 'VERCONFLICT') || throw $e;
        }
        $isRestarted = $e->is('VERCONFLICT') && $this->state->cookie->isTooLate() && $login->forgetLogout();
        if ($isRestarted) {
            $login->logIn($user, $data, $session->id);
        }
        return $isRestarted;
    }

    /** Without a new cookie, the browser would stay logged in as a user that the page only set temporarily. */
    private function endTemporaryLogin(): void
    {
        [$state, $undo] = [$this->state, $this->state->undo];
        if ($undo !== null && $state->cookie->isTooLate() && $this->session->user !== $state->userOf($undo)) {
            $this->session->logOut();
        }
    }

    /** Whether Symfony can still be given another id than PHP's. */
    private function mayMove(): bool
    {
        $state = $this->state;
        return $state->bySymfony && $state->id() !== $state->shownId && !$state->cookie->isTooLate();
    }

    /** @param array<mixed> $data */
    private function loginId(string $user, array $data): string
    {
        // SecurityListener stores the automatic logins whose cookies it can tie, so they do not get here.
        $isAutomatic = preg_grep('/^\S*RememberMeToken /', Tokens::newLogins($data, $this->state->stored));
        if ($isAutomatic) {
            error_log(Remembered::UNLINKED_WARNING . ": use SecurityListener, and Symfony's own authenticator");
        }
        return ($isAutomatic ? null : $this->derivedId($user)) ?? $this->session->makeId($user);
    }

    /** A twin's id may have to give way to a random one, so the handler must control the cookie. */
    private function derivedId(string $user): ?string
    {
        [$state, $cookie] = [$this->state, $this->state->cookie];
        $controlsCookie = $state->bySymfony ? !$cookie->isTooLate() : $state->chooseIds && $cookie->canSend();
        return $controlsCookie ? $this->session->login()->derivedId($user, $this->isReauth) : null;
    }
}
