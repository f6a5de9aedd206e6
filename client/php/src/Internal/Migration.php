<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Moves the session of a plain key into a managed store. */
final class Migration
{
    /** Call it after open() has found nothing. Returns false if the old session's login has been revoked. */
    public static function run(Session $session, #[\SensitiveParameter] string $id): bool
    {
        [$old, $refusal] = [$session->site->oldKeys, null];
        if ($old === null) {
            return true;
        }
        if ($data = $old->read($id)) {
            try {
                self::store($session, $id, $data, $old->takeover->since);
                $old->moved($id, $session->lifetime());
            } catch (\Throwable $refusal) {
                $old->giveUp($refusal);
            }
        }
        // Also without an old key, which another request may just have moved.
        if (!$session->open($id)) {
            $old->delete($id);
        }
        return !($refusal instanceof StoreException && $refusal->is('REVOKED'));
    }

    /** @param array<mixed> $data */
    private static function store(Session $session, #[\SensitiveParameter] string $id, array $data, int $since): void
    {
        $site = $session->site;
        if (($user = $site->userOf($data)) === '') {
            // It may hold a login that the store does not see. Only SAVE refuses it after SESSION.REVOKEALL.
            $words = ['SESSION.SAVE', $site->namespace, $id, 'NX', 'IDLE', $session->lifetime(), ...$site->meta()];
            $fields = $session->draft($id, '', $data)->changesFrom(new Record(), $site->codec);
            try {
                $site->connection->callWithRetry([...$words, 'AUTHAT', $since, ...$fields]);
                return;
            } catch (StoreException $e) {
                // A server before 0.4.0 lacks the command.
                $e->is('ERR', 'NOPERM') || throw $e;
            }
        }
        $session->put($id, $user, $data, 'NX', $user === '' ? null : $since);
    }
}
