<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Session;
use Cloakroom\Internal\State;

/** @internal The store's per-request state, apart from the session attributes. */
final class Visit
{
    /** The name of the field that records when the session cookie was last sent. */
    public const COOKIE_SENT = '_cloakroom_cookie';

    private const NO_FLASH = ['old' => [], 'new' => []];

    /** Whether the response is complete, so that no more cookies can be set. */
    public bool $answered = false;
    /** Whether the application has read the session id or CSRF token, so the next request may depend on them. */
    public bool $exposed = false;
    /** Whether a shared cache may store the response, in which case the cookie is not extended. */
    public bool $public = false;
    /** The new session id that getId() has returned for a login that is not saved yet. */
    public ?string $nextId = null;
    /** @var array<string, mixed> the keys of guards whose login is not stored yet, with their previous values */
    public array $logins = [];
    /** @var array<string, \Cloakroom\Device> the user's other devices before the login, by handle */
    public array $otherDevices = [];

    private int $cookieSent = 0;
    private bool $cookieDue = false;
    private bool $retimed = false;

    /** @param string|null $received the id in the request's cookie */
    public function __construct(public readonly Session $session, private readonly ?string $received)
    {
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
     * no concurrent request replaced the session id.
     *
     * @param array<mixed> $attributes
     */
    public function commit(array $attributes): void
    {
        $session = $this->session;
        // Resend the cookie if the lifetime has grown, or it would expire before the session.
        $this->cookieSent = $session->followLifetime() ? 0 : $this->cookieSent;
        $old = time() - $this->cookieSent > max($session->lifetime() / 20, $session->site->grace);
        $due = !$this->answered && $session->state !== State::Superseded
            && (($old && !$this->public) || !$session->isStored());
        $session->commit($this->data($attributes, $due));
        $this->cookieDue = $this->cookieDue || $this->retimed || ($due && !$session->concurrentWrites);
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
}
