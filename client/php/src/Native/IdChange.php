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

    public function __construct(private readonly Visit $visit)
    {
        $this->session = $visit->session;
    }

    /** Notes what session_regenerate_id() means, before it closes the old id. */
    public function leave(bool $delete): void
    {
        $this->endsOldId = $this->endsOldId || $delete || $this->session->user !== '';
        $this->announcesLogin = $this->session->user === '' || $this->visit->user() !== $this->session->user;
    }

    /** Returns the id for session_regenerate_id(). Under Symfony, a login can still choose its id when it is stored. */
    public function makeId(): string
    {
        $user = $this->visit->user();
        $isLogin = $this->isReauth || $user !== $this->session->user;
        return ($isLogin && !$this->visit->bySymfony ? $this->twinId($user) : null) ?? $this->session->makeId($user);
    }

    /** Moves the session to an interim id, because the headers are being sent before the login of `$user` is stored. */
    public function moveToInterim(string $user): void
    {
        if ($this->successor !== null || !$this->visit->maySendCookie()) {
            return;
        }
        $successor = Ids::make($user);
        $interim = Ids::interim($successor, $this->session->id);
        $this->session->renewal()->move($interim);
        $this->successor = $this->session->id === $interim ? $successor : null;
        $this->visit->nextId = null;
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
        [$renewal, $id] = [$this->session->renewal(), $this->visit->nextId];
        // SimpleSAMLphp regenerates the id to keep a request out of an existing session, and expects that session to
        // remain valid under the old id.
        $isForked = $this->visit->chooseIds && !$this->endsOldId && $renewal->fork($data, $id);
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
        [$visit, $session] = [$this->visit, $this->session];
        if (!$this->isReauth) {
            $session->login()->asVisitor();
        }
        if (!$session->isStored()) {
            $session->id = $visit->id();
            return;
        }
        $isFinal = $visit->nextId !== null && !$this->mayMove();
        $id = $isFinal ? $visit->nextId : $this->loginId($session->user, $data);
        $visit->requireDelivery($id);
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
        [$visit, $session] = [$this->visit, $this->session];
        // After restarting the session, a page may write back stale data, which must not undo the logout.
        if ($user === $session->endedUser && $visit->nextId === null) {
            $session->state === State::Ended || throw Session::ended();
            error_log("Cloakroom: a login was not saved: the request's session has ended. " . RequestStart::ADVICE);
            return;
        }
        // Copy the logins of other Symfony firewalls into the new session only if the old session has not ended.
        $inherits = $session->isStored()
            && array_intersect_assoc(Tokens::logins($data), Tokens::logins($visit->stored));
        if ($inherits && !(new Session($session->site))->open($session->id, ['NOTOUCH'])) {
            throw Session::ended();
        }
        if ($this->successor !== null) {
            $session->login()->store($user, $data, $this->successor);
            $this->successor = null;
        } elseif ($visit->nextId !== null || !$session->isStored()) {
            $session->login()->store($user, $data, $this->announcedId($user, $data));
        } elseif (!$this->logInInPlace($user, $data)) {
            $this->endTemporaryLogin();
            $id = $this->loginId($user, $data);
            $visit->requireDelivery($id);
            $session->login()->store($user, $data, $id);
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
        $mayJoin = $this->visit->nextId === null && !$this->visit->bySymfony;
        return ($mayJoin ? $this->twinId($user) : null) ?? $this->visit->id();
    }

    /**
     * Logs in under an anonymous id that this request has stored. Returns false if the login needs a new id.
     *
     * @param array<mixed> $data
     */
    private function logInInPlace(string $user, array $data): bool
    {
        [$session, $login] = [$this->session, $this->session->login()];
        if ($session->user !== '' || $session->id === $session->origin) {
            return false;
        }
        try {
            $login->store($user, $data, $session->id);
            return true;
        } catch (StoreException $e) {
            // The server requires a new id under the policy strict-login, and after a logout.
            $e->is('USERMISMATCH', 'VERCONFLICT') || throw $e;
        }
        $isRestarted = $e->is('VERCONFLICT') && $this->visit->cookie->isTooLate() && $login->forgetLogout();
        if ($isRestarted) {
            $login->store($user, $data, $session->id);
        }
        return $isRestarted;
    }

    /** Without a new cookie, the browser would stay logged in as a user that the page only set temporarily. */
    private function endTemporaryLogin(): void
    {
        [$visit, $undo] = [$this->visit, $this->visit->undo];
        if ($undo !== null && $visit->cookie->isTooLate() && $this->session->user !== $visit->userOf($undo)) {
            $this->session->destroy();
        }
    }

    /** Whether Symfony can still be given another id than PHP's. */
    private function mayMove(): bool
    {
        $visit = $this->visit;
        return $visit->bySymfony && $visit->id() !== $visit->shownId && !$visit->cookie->isTooLate();
    }

    /** @param array<mixed> $data */
    private function loginId(string $user, array $data): string
    {
        // SecurityListener stores the automatic logins whose cookies it can tie, so they do not get here.
        $isAutomatic = preg_grep('/^\S*RememberMeToken /', Tokens::newLogins($data, $this->visit->stored));
        if ($isAutomatic) {
            error_log(Remembered::UNTIED_WARNING . ": use SecurityListener, and Symfony's own authenticator");
        }
        return ($isAutomatic ? null : $this->twinId($user)) ?? $this->session->makeId($user);
    }

    /** A twin's id may have to give way to a random one, so the handler must control the cookie. */
    private function twinId(string $user): ?string
    {
        [$visit, $cookie] = [$this->visit, $this->visit->cookie];
        $controlsCookie = $visit->bySymfony ? !$cookie->isTooLate() : $visit->chooseIds && $cookie->canSend();
        return $controlsCookie ? $this->session->login()->twinId($user, $this->isReauth) : null;
    }
}
