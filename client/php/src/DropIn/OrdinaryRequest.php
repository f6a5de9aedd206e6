<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\StoreException;

/**
 * @internal The short path of nearly every page: PHP starts one session and closes it, with the same id and user.
 *
 * At any other call, or if save() returns false, the handler passes this object to RequestState::takeOver(), and
 * repeats the step there.
 */
final class OrdinaryRequest
{
    /** The session as it was last read or saved. It is null until start(). */
    public ?Read $read = null;
    /** Whether PHP has closed the session. */
    public bool $isClosed = false;

    /** What find() has read. */
    private ?Read $found = null;

    public function __construct(private readonly Records $records)
    {
    }

    /** Reads the session for `session.use_strict_mode`, which asks for it right before start(). */
    public function find(#[\SensitiveParameter] string $id): Read
    {
        return $this->found = $this->records->load($id);
    }

    /** Returns the text that PHP must decode. */
    public function start(#[\SensitiveParameter] string $id): string
    {
        $read = $this->found?->id === $id ? $this->found : $this->records->load($id);
        $read->isSession = true;
        $read->text = $read->handle === null ? '' : Fields::text($read->fields);
        $this->read = $read;
        return $read->text;
    }

    /** Extends a session that PHP has found unchanged. */
    public function touch(): void
    {
        $this->isClosed = true;
        $this->records->touch($this->read);
    }

    /**
     * Sends the changed keys, or stores a new visitor's session.
     *
     * @param string $text `$_SESSION`, as PHP has serialized it
     */
    public function save(string $text): bool
    {
        $records = $this->records;
        $read = $this->read;
        if ($read->handle !== null && $read->text === $text) {
            $this->touch();
            return true;
        }
        $this->isClosed = true;
        if ($records->userOf([], $_SESSION) !== $read->user || $records->impersonator?->isInFields($read->fields)) {
            return false;
        }
        $fields = Fields::ofText($text, $read->fields);
        try {
            $handle = $records->merge($read, $fields);
        } catch (StoreException $e) {
            // The server has stored nothing. Whether the page must fail for that depends on the rules of the long path.
            $e->throwUnless('REVOKED', StoreException::DISK_FULL);
            return false;
        }
        if ($handle === null) {
            return false;
        }
        $this->read = new Read($read->id, $handle, $read->user, $fields);
        $this->read->follow($read, $text);
        return true;
    }
}
