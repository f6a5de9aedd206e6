<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Record;
use Cloakroom\Internal\Site;
use Cloakroom\StoreException;
use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;

/**
 * @internal The short path of nearly every page: the cookie's session exists, and keeps its user, id and lifetime.
 *
 * The page takes the steps find(), start() and save(). A step returns false if it sees anything else, and never decides
 * what that means. Paths then passes this object to Request::takeOver(), and repeats the step there.
 */
final class OrdinaryRequest
{
    /** Matches what may be a session's id. */
    public const ID = '/^[\w,-]{22,256}$/D';

    public readonly Cookie $cookie;
    /** @var list<string> The response headers from before session_start() added its cookie. */
    public readonly array $headers;
    /** @var list<string> The options of the read. */
    public readonly array $options;
    /** What the server has answered to the read. */
    public readonly Record|StoreException|null $found;
    /** The session as it was last read or saved. */
    public Record $record;
    public int $version;
    /** @var array<mixed> The decoded fields of `$record`. */
    public array $stored;
    public bool $isStarted = false;
    /** Whether changes to `$_SESSION` still need to be saved. */
    public bool $open = false;
    /** @var array<mixed>|null The snapshot() that was saved at the end of the script. */
    public ?array $snapshotAtShutdown = null;

    public function __construct(
        private readonly Site $site,
        #[\SensitiveParameter] public readonly string $id,
        public readonly bool $bySymfony,
    ) {
        $this->cookie = new Cookie();
        $this->headers = \headers_list();
    }

    /** Reads the session. It must exist, without a recent renewal, an impersonation or a `remember_me` cookie. */
    public function find(): bool
    {
        $this->options = $this->site->from();
        $record = $this->found = $this->site->find($this->id, $this->options);
        if (!$record instanceof Record) {
            return false;
        }
        $this->record = $record;
        $this->version = $record->details['version'];
        return $record->digest !== '' && $record->grace === null && $record->actingAs === ''
            && !isset($record->fields[Bags::REMEMBERED]) && !isset($record->fields[Bags::ATTRIBUTES]);
    }

    /** Fills `$_SESSION`. All fields must be readable, and name the user whom the server knows. */
    public function start(): bool
    {
        // PHP resends the cookie if the id was set before session_start(), which could overwrite a newer cookie.
        $this->cookie->restore($this->headers);
        $data = $this->site->codec->decode($this->record->fields);
        if (\count($data) !== \count($this->record->fields) || !$this->hasSameUser($data)) {
            return false;
        }
        $this->stored = $data;
        $_SESSION = Bags::join($data);
        $this->isStarted = true;
        $this->open = true;
        return true;
    }

    /**
     * Sends the changed keys, if there are any. The page must have left the user and the cookie alone.
     *
     * @param string|null $text `$_SESSION` as PHP has serialized it, '' if it will not, or null if that is yet to come
     */
    public function save(?string $text): bool
    {
        $site = $this->site;
        $old = $this->record;
        $data = Bags::split($_SESSION ?? [], $this->stored);
        $isOrdinary = $data && $this->hasSameUser($data) && !$this->cookie->isMentioned()
            && Record::hasIdle($this->found->details, $site->seconds($old->lifetime));
        if (!$isOrdinary) {
            return false;
        }
        $fields = $this->encode($data, $text);
        if ($fields == $old->fields) {
            return true;
        }
        if (isset($_SESSION[Bags::ATTRIBUTES])) {
            $changed = array_intersect_key($data, array_diff_assoc($fields, $old->fields));
            if (Tokens::newLogins($changed, $this->stored)) {
                return false;
            }
        }
        $new = new Record($fields, $old->lifetime, $old->digest);
        try {
            $changes = $new->changesFrom($old, $site->codec);
            $version = $site->change('SET', $this->id, $changes, $this->version, $this->found->details['version']);
        } catch (StoreException $e) {
            // The server has stored nothing. Whether the page must fail for that depends on the rules of the long path.
            $e->throwUnless('NOSESSION', 'VERCONFLICT', StoreException::DISK_FULL);
            return false;
        }
        $this->version = \max($version, $this->version);
        $this->record = $new;
        $this->stored = $data;
        return true;
    }

    /** Whether the response's headers can be sent as they are. */
    public function needsNoCookie(): bool
    {
        return !$this->cookie->isMentioned()
            && (!$this->open || $this->hasSameUser(Bags::split($_SESSION ?? [], $this->stored)));
    }

    /** @return array<mixed> the encoded data and the lifetime, as in RequestState */
    public function snapshot(string $text): array
    {
        return [$this->encode($_SESSION ?? [], $text), $this->record->lifetime];
    }

    /** @return array<mixed> the snapshot() right after save(), which has encoded the data already */
    public function savedSnapshot(): array
    {
        return [$this->record->fields, $this->record->lifetime];
    }

    /**
     * Encodes the data, without serializing the arrays that the page has left alone. PHP serializes those anyway when
     * it closes the session, and its text then shows the few changes that a comparison misses.
     *
     * @param array<mixed> $data
     * @return array<string>
     */
    private function encode(array $data, ?string $text): array
    {
        $unchanged = $this->site->codec->identicalArrays($data);
        foreach ($text === null ? [] : $unchanged as $key => $field) {
            $at = \strpos($text, "$key|a:");
            if ($at === false || \substr_compare($text, $field, $at + \strlen("$key|"), \strlen($field)) !== 0) {
                unset($unchanged[$key]);
            }
        }
        return $this->site->codec->encode($data, $unchanged);
    }

    /** @param array<mixed> $data */
    private function hasSameUser(array $data): bool
    {
        try {
            return $this->site->userOf($data) === $this->found->details['user']
                && !$this->site->namesImpersonation($data);
        } catch (\Throwable) {
            return false; // The long path reports the error, or knows why there is none.
        }
    }
}
