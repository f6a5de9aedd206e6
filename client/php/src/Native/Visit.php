<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Session;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;

/**
 * @internal Keeps `$_SESSION` and the cookie in line with one session, for one request.
 *
 * PHP has no call for a login, and pages set the user before or after session_regenerate_id(). So the new id is
 * stored together with the data: when the session is closed, or before the headers leave.
 */
final class Visit
{
    public Cookie $cookie;
    /** What session_id() returns. */
    public string $phpId = '';
    /** Changes of `$_SESSION` are still to be saved. */
    public bool $open = false;
    /** A plain key waits for start(), because PHP can decode it only then. */
    public bool $hasOldKey = false;
    /** An error that could not be thrown where it happened. */
    public ?\Throwable $failure = null;
    /** The id that Symfony's getId() has shown to the application. A login keeps it if it is new. */
    public ?string $shownId = null;

    /** The id from session_regenerate_id(), until it is stored. */
    private ?string $nextId = null;
    private bool $endsOldId = false;
    private bool $retimed = false;
    private bool $saving = false;
    /** @var array<mixed> the fields as they were last loaded or saved */
    private array $stored = [];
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

    /** Whether PHP still knows the session by an id that a login has replaced, and that no browser ever had. */
    public function hasPrivateAlias(): bool
    {
        return $this->bySymfony && $this->phpId === session_id()
            && !in_array($this->phpId, [$this->id(), $this->session->origin, $this->shownId], true);
    }

    public function start(string $phpId): void
    {
        [$previous, $this->cookie, $this->phpId, $this->open] = [$this->cookie, new Cookie(), $phpId, false];
        // PHP repeats the cookie whenever the id was set before the start. That could overwrite a newer one.
        if ($phpId === $this->cookie->received && $previous->settings === $this->cookie->settings) {
            $this->cookie->withdraw();
        }
        $this->throwFailure();
        if ($this->hasOldKey) {
            $this->session->takeOver($phpId);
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

    /** The first half of session_regenerate_id(). A logout is stored at once, because a login may follow. */
    public function leaveId(bool $delete): void
    {
        $this->endsOldId = $this->endsOldId || $delete || $this->session->user !== '';
        $this->open = false;
        if ($this->bySymfony && $delete && !$this->fields()) {
            $this->session->stored && $this->session->destroy();
        } elseif ($this->user() === '' && $this->session->user !== '') {
            $this->session->logout($this->fields());
        }
    }

    /** The second half of session_regenerate_id(). */
    public function takeId(string $id): void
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

    /** The user whom `$_SESSION` names. */
    public function user(): string
    {
        return $this->userOf($this->fields());
    }

    /** Stores a login that the page has made, and tells PHP the new id. */
    public function saveLogin(): void
    {
        if ($this->open && !in_array($this->user(), ['', $this->session->user], true)) {
            if ($this->session->stored && $this->nextId === null) {
                self::regenerate();
            }
            $this->save();
        }
    }

    public function reauth(): void
    {
        self::regenerate() || throw self::tooLate();
        $this->save(reauth: true);
    }

    /** Continues as a new visitor after the session was revoked. */
    public function clear(): void
    {
        Bags::clear();
        $this->nextId = null;
        self::regenerate();
        $this->revoked = Tokens::logins($this->stored);
        $this->settleCookie();
    }

    /** After clear(): the next security token is a new login. */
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

    /** Drops the changes of the data. A new id still takes effect. */
    public function abort(): void
    {
        $this->open = false;
        $this->nextId === null ? $this->settleCookie() : $this->save($this->session->data());
    }

    /** @param array<mixed>|null $data in place of `$_SESSION` */
    public function save(?array $data = null, bool $reauth = false): void
    {
        $this->saving = true;
        try {
            $this->throwFailure();
            // "Remember me" as it is usually written: the cookie gets a longer life than the session has.
            [, $age] = $this->cookie->inResponse();
            if ($this->session->chosenLifetime() === null && $age > $this->session->lifetime() + 1) {
                $this->session->chooseLifetime($age);
            }
            $this->store($data ??= $this->fields(), $reauth);
            $this->stored = $data;
            // Symfony deletes the cookie if `$_SESSION` is empty, but another request has stored something.
            if ($this->bySymfony && $this->session->overtaken && !$_SESSION) {
                $_SESSION[Bags::METADATA] = [];
            }
        } finally {
            [$this->saving, $this->nextId] = [false, null];
            $this->settleCookie();
        }
    }

    /** Stores all that the cookie depends on. */
    public function beforeHeaders(): void
    {
        if ($this->saving || !$this->cookie->canSend()) {
            return;
        }
        $session = $this->session;
        try {
            if ($this->open && (!$session->stored || $this->nextId !== null || $this->user() !== $session->user)) {
                $this->save();
            }
            // The page may still store something, and there is no cookie that a new one could overwrite.
            if ($this->open && !$session->stored && $this->cookie->received === null) {
                $session->commit([]);
                $this->cookie->send($session->id, $session->chosenLifetime());
            }
        } catch (\Throwable $e) {
            $this->failure = $e;
            Request::fail();
        }
        $this->settleCookie();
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
        $site = $this->session->site;
        $user = $site->userOf($data);
        // A page without Symfony's classes cannot read the tokens, which is no logout.
        $isUnknown = $user === '' && in_array('', Tokens::logins($data), true) && $site->userOf($this->stored) === '';
        return $isUnknown ? $this->session->user : $user;
    }

    /** @param array<mixed> $data */
    private function store(array $data, bool $reauth): void
    {
        $session = $this->session;
        $user = $this->userOf($data);
        if (!$session->stored && $data) {
            $this->requireDelivery($this->id());
        }
        if ($user !== '' && $user !== $session->user) {
            $this->login($user, $data);
            return;
        }
        if ($user !== $session->user) {
            $session->logout($data);
        }
        // A login at a further firewall, or with a further factor, ends the old id as the first one does.
        if ($session->stored && array_filter(array_diff_assoc(Tokens::logins($data), Tokens::logins($this->stored)))) {
            $this->requireDelivery($this->nextId ??= $session->makeId($user));
            $reauth = true;
        }
        // SimpleSAMLphp renews the id to turn a stranger away, and expects the owner to keep the old session.
        $keepOld = $this->chooseIds && !$this->endsOldId && !$reauth;
        if ($this->nextId !== null && !($keepOld && $session->fork($data, $this->nextId))) {
            $reauth ? $session->reauth($data, $this->nextId) : $session->renew($data, $this->nextId);
        }
        if ($data || $session->stored) {
            $session->commit($data);
        }
    }

    /**
     * Keeps the id that the page has seen, if this request has made it.
     *
     * @param array<mixed> $data
     */
    private function login(string $user, array $data): void
    {
        $session = $this->session;
        // The logins of other firewalls pass to the new owner's session only if theirs is still live.
        $inherits = $session->stored && array_intersect_assoc(Tokens::logins($data), Tokens::logins($this->stored));
        if ($session->lost || ($inherits && !$session->site->call('GET', $session->id, ['NODATA']))) {
            throw new StoreException('NOSESSION the session has ended');
        }
        if ($this->nextId !== null || !$session->stored) {
            $mayMove = $this->bySymfony && $this->id() !== $this->shownId && !$this->cookie->isTooLate();
            $session->login($user, $data, $mayMove ? $session->makeId($user) : $this->id());
            return;
        }
        if ($session->user === '' && $session->id !== $session->origin) {
            try {
                $session->login($user, $data, $session->id);
                return;
            } catch (StoreException $e) {
                // The server wants a new id under the policy strict-login, and after a logout.
                $e->is('USERMISMATCH', 'VERCONFLICT') || throw $e;
            }
        }
        $this->requireDelivery($id = $session->makeId($user));
        $session->login($user, $data, $id);
    }

    /** Throws unless the browser will get this new id. */
    private function requireDelivery(string $id): void
    {
        if ($this->cookie->isTooLate()) {
            $this->cookie->inResponse()[0] === $id || throw self::tooLate();
        } elseif ($id !== $this->phpId && !$this->bySymfony && !$this->maySendCookie()) {
            throw new StoreException('NOCOOKIE the session needs a new id: call session_regenerate_id() first');
        }
    }

    /** A framework that sets the cookie itself does so only when session_id() has changed. */
    private function maySendCookie(): bool
    {
        return $this->cookie->canSend()
            && ($this->chooseIds || $this->bySymfony || $this->phpId === $this->cookie->received);
    }

    /** Lets the response name the session that the server has, or none. */
    private function settleCookie(): void
    {
        [$session, $cookie] = [$this->session, $this->cookie];
        if (!$session->isCurrent() || !$cookie->canSend()) {
            $cookie->withdraw();
            return;
        }
        [$sent] = $cookie->inResponse();
        $isDue = $session->id !== $session->origin && $this->maySendCookie();
        $lifetime = isset($this->stored[Bags::REMEMBERED]) ? null : $session->chosenLifetime();
        // PHP's own cookie knows nothing of a chosen lifetime.
        if ($this->retimed || ($sent === $session->id && $lifetime !== null)) {
            $cookie->send($session->id, $lifetime);
        } elseif ($sent !== $session->id) {
            $isDue ? $cookie->send($session->id, $lifetime) : $cookie->withdraw();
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
