<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Native\Cookie;
use Cloakroom\Native\Refusal;
use Cloakroom\Native\Request;
use Cloakroom\StoreException;

/**
 * @internal Asks the server about a login before the headers are sent, so that a refusal can still set the status.
 *
 * PHP writes the session only after the page's output. So this stores the login ahead of that: when the page has
 * renewed the id, or else at the end of the script. PHP's write then saves the whole login, or throws its error.
 */
final class EarlyLogin
{
    private const MAX_DEPTH = 8;

    /** The id of the session that this has created last, whose fields PHP's write must replace. */
    public ?string $createdId = null;

    /** @var array{string, string}|null The id and the user that were sent, until PHP writes that session. */
    private ?array $sent = null;
    /** The error of a server that does not understand the command. PHP's write throws it, and sends nothing. */
    private ?StoreException $failure = null;

    public function __construct(private readonly RequestState $request, private readonly Records $records)
    {
    }

    /**
     * Holds the output back after a refusal, because the page may yet close the session and catch the error. So it does
     * for a login that waits.
     */
    public function afterNewId(#[\SensitiveParameter] string $id): void
    {
        if ($this->awaitsKey() || $this->isRefusedRenewal($id) || $this->refusalOf($id) !== null) {
            ob_start();
        }
    }

    /** Stores the login at the end of the script, and replaces the page if that fails. */
    public function atEnd(#[\SensitiveParameter] string $id): void
    {
        if ($this->replacesUser($id) || $this->isRefusedRenewal($id)) {
            self::closeSession();
            return;
        }
        $refusal = $this->refusalOf($id);
        if ($refusal !== null) {
            self::failPage($refusal);
        }
    }

    /** Takes the login back, unless PHP is about to write `$text`, and that has the same user. */
    public function settle(?string $text = null): void
    {
        [$id, $user] = $this->sent ?? [null, null];
        [$failure, $this->failure, $this->sent] = [$this->failure, null, null];
        if ($failure !== null && $text !== null) {
            throw $failure;
        }
        if ($id === null) {
            return;
        }
        $isReadable = $text !== null && !Fields::isOpaque(Fields::ofText($text));
        if (!$isReadable || $this->request->saves()->unsavedUser($id) !== $user) {
            $this->records->destroy($id);
        }
    }

    /** Lets the response tell that its login has failed. If that is certain, the browser keeps its old id. */
    public static function failPage(StoreException $error): void
    {
        if (!$error->isLostReply()) {
            (new Cookie())->withdraw();
        }
        Refusal::is($error) ? Refusal::replacePage() : Request::fail();
    }

    /** Whether the page may yet write the key that turns its login over another user's into an impersonation. */
    private function awaitsKey(): bool
    {
        $login = $this->request->login;
        return $login !== null && $this->records->impersonator?->toId !== null
            && (new Owner($this->records, $login))->of($_SESSION)[0] !== $login->user;
    }

    private function replacesUser(#[\SensitiveParameter] string $id): bool
    {
        $read = $this->request->readOf($id);
        return $read->user !== '' && (new Owner($this->records, $read))->of($_SESSION)[0] !== $read->user;
    }

    /** Whether the server has refused to continue the login under its new id, as at full memory. */
    private function isRefusedRenewal(#[\SensitiveParameter] string $id): bool
    {
        $login = $this->request->login;
        return $login !== null && !$this->request->hasLost($login) && $this->request->readOf($id)?->handle === null
            && (new Owner($this->records, $login))->of($_SESSION)[0] === $login->user;
    }

    /** Has PHP write the session now. No part of such a save could be sent ahead, and taken back. */
    private static function closeSession(): void
    {
        try {
            session_write_close();
        } catch (StoreException $e) {
            self::failPage($e);
            throw $e;
        }
    }

    /** Sends the login, and returns the error if the server refuses it for its user or for lack of room. */
    private function refusalOf(#[\SensitiveParameter] string $id): ?StoreException
    {
        $user = headers_sent() ? '' : $this->request->saves()->unsavedUser($id);
        if ($user === '' || $this->sent === [$id, $user] || $this->failure !== null) {
            return null;
        }
        $this->settle();
        // Only a session that this creates can be taken back.
        $creates = $this->request->readOf($id)->handle === null;
        [$this->sent, $this->createdId] = $creates ? [[$id, $user], $id] : [null, null];
        try {
            $this->request->saves()->saveUser($id, $user, $creates ? self::plainFields() : []);
            return null;
        } catch (StoreException $e) {
            $this->sent = $e->isLostReply() ? $this->sent : null;
            $this->failure = $e->is('ERR') ? $e : null;
            return $e->isOverLimit() || $this->request->saves()->refusesLogin($e, $user) ? $e : null;
        }
    }

    /**
     * Returns what the browser keeps if the server fails before PHP's write. Objects wait for that write, because
     * serializing them runs their code.
     *
     * @return array<string>
     */
    private static function plainFields(): array
    {
        $isKept = static fn (mixed $value, string|int $key): bool => !str_starts_with("$key", '_cloakroom_')
            && self::isPlain($value, self::MAX_DEPTH);
        return array_map(serialize(...), array_filter($_SESSION, $isKept, ARRAY_FILTER_USE_BOTH));
    }

    private static function isPlain(mixed $value, int $depth): bool
    {
        foreach (\is_array($value) ? $value : [] as $each) {
            if ($depth === 0 || !self::isPlain($each, $depth - 1)) {
                return false;
            }
        }
        return !\is_object($value);
    }
}
