<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Migrates a session from a plain Redis key into a managed store. */
final class Migration
{
    /** Migrates a session from the previous store after open() found none. Returns false if its login was revoked. */
    public static function run(Session $session, #[\SensitiveParameter] string $id): bool
    {
        $old = $session->site->oldKeys;
        if ($old === null) {
            return true;
        }
        $isRevoked = false;
        $data = $old->read($id);
        if ($data) {
            try {
                self::store($session, $id, $data, $old->takeover->since);
                $old->moved($id, $session->lifetime());
            } catch (\Throwable $e) {
                $old->giveUp($e);
                $isRevoked = $e instanceof StoreException && $e->is('REVOKED');
            }
        }
        // Read the session again even if the previous store had none: another request may just have migrated it.
        $exists = $session->open($id);
        if (!$exists) {
            $old->delete($id);
        }
        return !$isRevoked;
    }

    /** @param array<mixed> $data */
    private static function store(Session $session, #[\SensitiveParameter] string $id, array $data, int $since): void
    {
        $site = $session->site;
        $user = $site->userOf($data);
        if ($user === '') {
            // A session that looks anonymous may contain an undetected login. Migrate it with SESSION.SAVE, the only
            // command that rejects such a session after SESSION.REVOKEALL.
            $args = ['SESSION.SAVE', $site->namespace, $id, 'NX', 'IDLE', $session->lifetime()];
            $record = $session->draft($id, '', $data);
            $record->meta = $site->meta();
            $fields = $record->changesFrom(new Record(), $site->codec);
            try {
                $site->connection->callWithRetry([...$args, 'AUTHAT', $since, ...$fields]);
                return;
            } catch (StoreException $e) {
                $e->throwUnless('NOPERM');
            }
        }
        $session->creation()->put($id, $user, $data, 'NX', $user === '' ? null : $since);
    }
}
