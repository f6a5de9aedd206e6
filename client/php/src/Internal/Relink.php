<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/**
 * @internal A note in a session that has just given its remember cookies a new secret.
 *
 * After a double click on "change password", the browser drops the only reply with that secret. The note tells its next
 * request to ask again, which costs other requests no command. A copy of the remember cookie alone cannot read it.
 */
final class Relink
{
    /** The server repeats a secret for 10 seconds. A later request would replace the one that the browser may have. */
    private const SECONDS = 9;

    /**
     * Returns the note to store. A repetition keeps the `$earlier` one, and so its time.
     *
     * @param array<string> $links the secrets or marks that the cookies had before
     */
    public static function note(?string $earlier, Session $session, #[\SensitiveParameter] array $links): string
    {
        if ($earlier !== null && self::isRecent($earlier, $session, $links)) {
            return $earlier;
        }
        return time() . ' ' . self::digest($session, $links);
    }

    /** @param array<string> $links the secrets or marks in the request's cookies */
    public static function isRecent(string $note, Session $session, #[\SensitiveParameter] array $links): bool
    {
        [$time, $digest] = explode(' ', $note, 2);
        return time() - (int) $time < self::SECONDS && $digest === self::digest($session, $links);
    }

    /** @param array<string> $links */
    private static function digest(Session $session, #[\SensitiveParameter] array $links): string
    {
        sort($links, SORT_STRING);
        return substr(hash('sha256', implode(' ', [$session->id, ...$links])), 0, 32);
    }
}
