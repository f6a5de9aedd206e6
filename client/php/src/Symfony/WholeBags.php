<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

use Cloakroom\Internal\Connection;
use Cloakroom\Internal\Session;
use Cloakroom\StoreException;

/** @internal Converts a stored session that has each bag in one field. The server may not know its user. */
final class WholeBags
{
    /**
     * Splits Symfony's bags into fields, and records the user on the server.
     *
     * @param array<mixed> $old
     * @return array<mixed> the session's fields after splitting
     */
    public static function convert(Session $session, array $old): array
    {
        $fields = Bags::split(Bags::join($old));
        try {
            $user = $session->user === '' ? $session->site->userOf($fields) : '';
            if ($user !== '') {
                self::assignUser($session, $user, $fields, 1000 * ($fields[Bags::METADATA]['c'] ?? time()));
            }
        } catch (StoreException $e) {
            // The server has refused the login, so the session goes on without it.
            $e->throwUnless('NOSESSION', 'REVOKED', 'SESSLIMIT', 'BLOCKED', 'VERCONFLICT');
        }
        $fields = $session->site->onlyOf($session->user, $fields);
        $session->commit($fields);
        return $fields;
    }

    /**
     * Assigns a session to `$user`, who logged in at `$authAt` although the server still has the session as anonymous.
     * The session keeps its id, except under the strict-login policy.
     *
     * @param array<mixed> $data
     */
    private static function assignUser(Session $session, string $user, array $data, int $authAt): void
    {
        // Write the metadata first, because SESSION.SET fails if the session has been logged out.
        $session->site->call('SET', $session->id, Connection::pairs('META', $session->site->meta()));
        try {
            $session->creation()->put($session->id, $user, $data, 'XX', $authAt);
        } catch (StoreException $e) {
            $e->throwUnless('USERMISMATCH');
            $id = $session->makeId($user);
            $record = $session->login()->draft($id, $user, $data);
            $session->renewal()->rotate($id, $user, $record, ['USER', $user], $authAt);
        }
    }
}
