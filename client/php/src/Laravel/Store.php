<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Devices;
use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Illuminate\Session\NullSessionHandler;

/** What `session()` and `$request->session()` are with the driver `cloakroom`. */
final class Store extends \Illuminate\Session\Store
{
    use Devices;

    /** The key for the time at which the browser has last got its cookie. */
    private const COOKIE_SENT = '_cloakroom_cookie';

    private Session $session;
    /** The last id that was made here. The server need not be asked for it. */
    private ?string $madeId = null;
    /** Nobody has asked for the CSRF token since it was made. */
    private bool $tokenUnseen = false;
    private bool $cookieDue = false;

    /** @param \Closure(string): void $onRevoke */
    public function __construct(string $name, private readonly Site $site, private readonly \Closure $onRevoke)
    {
        $this->session = new Session($site);
        parent::__construct($name, new class ($site) extends NullSessionHandler {
            public function __construct(private readonly Site $site)
            {
            }

            public function destroy($sessionId): bool
            {
                $this->site->oldKeys?->delete($sessionId);
                $this->site->call('DESTROY', $sessionId);
                return true;
            }
        });
    }

    /** "Remember me": the session and its cookie last this long after the last use. */
    public function rememberFor(int $seconds): void
    {
        $this->session->chooseLifetime($seconds);
        unset($this->attributes[self::COOKIE_SENT]);
    }

    /** After a password check of the user who is logged in: a new id, and a new absolute end. */
    public function reauth(): void
    {
        $this->session->reauth = true;
        $this->migrate();
    }

    /** The seconds that rememberFor() has set. */
    public function rememberedFor(): ?int
    {
        return $this->session->hasChosenLifetime() ? $this->session->lifetime() : null;
    }

    /** @internal */
    public function needsCookie(): bool
    {
        $session = $this->session;
        return $session->id !== null && !$session->lost && ($this->cookieDue || $session->id !== $session->origin);
    }

    /** With an integer at a top-level key, requests at the same time all count. */
    public function increment($key, $amount = 1): mixed
    {
        $plain = is_string($key) && !str_contains($key, '.') && is_int($amount);
        $sum = $plain ? $this->session->increment($this->attributes, $key, $amount) : null;
        return $sum === null ? parent::increment($key, $amount) : $this->attributes[$key] = $sum;
    }

    public function token(): ?string
    {
        $this->tokenUnseen = false;
        return parent::token();
    }

    public function regenerateToken(): void
    {
        parent::regenerateToken();
        $this->tokenUnseen = true;
    }

    public function save(): void
    {
        $this->ageFlashData();
        $this->persist();
        $this->started = false;
    }

    public function invalidate(): bool
    {
        $this->session->destroy();
        $this->clear();
        return true;
    }

    /** The old id always ends. A login is saved at once, so that `Auth::login()` throws if it is refused. */
    public function migrate($destroy = false): bool
    {
        $this->id = $this->session->nextId = $this->generateSessionId();
        $this->current();
        return true;
    }

    protected function generateSessionId(): string
    {
        return $this->madeId = $this->session->makeId($this->attributes);
    }

    /** @return array<mixed> */
    protected function readFromHandler(): array
    {
        $known = $this->id !== $this->madeId;
        $session = $this->session = new Session($this->site, $known ? $this->id : null);
        $this->tokenUnseen = $this->cookieDue = false;
        if ($known && !$session->load($this->id)) {
            $session->takeOver($this->id);
        }
        if ($session->id === null) {
            // An id from outside is not used again: its tombstone would refuse the data.
            $this->id = $session->nextId = $known ? $this->generateSessionId() : $this->id;
        }
        return $session->data();
    }

    private function persist(): void
    {
        $session = $this->session;
        $data = $this->attributes;
        if (($data['_flash'] ?? null) == ['old' => [], 'new' => []]) {
            unset($data['_flash']);
        }
        if ($this->tokenUnseen && !$session->differsFrom($rest = array_diff_key($data, ['_token' => 0]))) {
            $data = $rest;
        }
        // The cookie is prolonged now and then, and with a write: that proves that its id is still the right one.
        $pause = max($session->lifetime() / 20, $this->site->grace);
        $due = ($data || $session->id !== null)
            && ($session->nextId !== null || time() - ($data[self::COOKIE_SENT] ?? 0) > $pause);
        if ($due) {
            $data[self::COOKIE_SENT] = time();
        }
        try {
            $session->save($data, true);
        } finally {
            if ($session->id !== null) {
                [$this->id, $this->madeId] = [$session->id, null];
            }
        }
        if ($due) {
            $this->attributes[self::COOKIE_SENT] = $data[self::COOKIE_SENT];
            $this->cookieDue = !$session->overtaken;
        }
    }

    private function current(): Session
    {
        $session = $this->session;
        if (!in_array($this->site->userOf($this->attributes), ['', $session->user], true)) {
            try {
                $this->persist();
            } catch (\Throwable $e) {
                $this->attributes = $this->site->onlyOf($session->user, $this->attributes);
                $session->nextId = null;
                throw $e;
            }
        }
        return $session;
    }

    private function revoking(string $user): void
    {
        ($this->onRevoke)($user);
    }

    private function clear(): void
    {
        $this->flush();
        $this->id = $this->session->nextId = $this->generateSessionId();
    }
}
