<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Stores a request's session under a new id, or joins the one that another request has stored there. */
final class Creation
{
    public function __construct(private readonly Session $session)
    {
    }

    /** Recognizes the reply to a SESSION.PUT that has created a session. */
    public static function isCreated(mixed $reply): bool
    {
        return Connection::hasEntry($reply, 'version', 1) && $reply[0] === 'version';
    }

    /**
     * Stores a new session, and switches to it.
     *
     * If the reply is lost, Connection::callWithRetry() sends the same command again, which finds the id taken if
     * the first attempt has stored it. If that reply is lost too, this throws, and the request keeps its previous id.
     * The server may then have a session whose id no browser gets. A user's is listed as a device, and counts toward
     * her session limit, until it times out or is ended.
     *
     * @param array<mixed> $data
     */
    public function create(
        #[\SensitiveParameter] string $id,
        string $user,
        array $data,
        RequestStart|int|null $since = null,
    ): void {
        $session = $this->session;
        $isCreated = $this->put($id, $user, $data, 'NX', $since);
        if ($isCreated) {
            return;
        }
        // The id is taken: either the command was sent twice, or another request has chosen the same id.
        $other = $session->site->current($id, $user);
        if ($other === null) {
            throw new StoreException('EXISTS another session has this id');
        }
        $this->join($other, $data, new Record());
        $session->prolong();
    }

    /**
     * Switches to a session that another request has just stored, and merges this request's changes into it.
     *
     * @param array<mixed> $data
     * @param Record $read the record against which the changes are determined
     */
    public function join(Session $other, array $data, Record $read): void
    {
        $session = $this->session;
        assert($other->isCurrent());
        $lifetime = $session->newLifetime;
        $record = new Record($read->fields, $other->record->lifetime, $other->record->digest, $other->record->grace);
        $record->actingAs = $other->record->actingAs;
        $session->isPassive = false;
        $session->adopt($other->id, $other->user, $other->version, $record);
        $session->handle = $other->handle;
        $session->newLifetime = $lifetime;
        $session->times = null;
        if ($read->digest === '') {
            // The request has read no stored session, so it can have missed no update.
            $session->seen = $other->version;
        }
        $session->commit($data);
    }

    /**
     * Sends SESSION.PUT, and returns whether its condition held.
     *
     * @param array<mixed> $data
     */
    public function put(
        #[\SensitiveParameter] string $id,
        string $user,
        array $data,
        string $condition,
        RequestStart|int|null $since,
    ): bool {
        $session = $this->session;
        $record = $user === '' ? $session->draft($id, $user, $data) : $session->login()->draft($id, $user, $data);
        $record->meta += $session->site->meta();
        $reply = $session->site->callAsLogin([
            'SESSION.PUT', $session->site->namespace, $id, $user, $condition,
            ...$session->site->lifetimes($record, $user), ...$record->changesFrom(new Record(), $session->site->codec),
        ], $user, $since, expected: self::isCreated(...));
        if (!$reply) {
            return false;
        }
        ['version' => $version, 'deadline' => $deadline] = Connection::map($reply);
        $session->begin($id, $user, $version, $record);
        $session->prolong($deadline);
        return true;
    }
}
