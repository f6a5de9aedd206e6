<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Increments a field on the server, so that no concurrent increment is lost. */
final class Counter
{
    /** Returns the sum, or null if the field cannot be incremented, as when `$value` differs from the stored value. */
    public static function add(Session $session, string $key, mixed $value, int $amount): ?int
    {
        $stored = $session->fields()[$key] ?? null;
        $isStored = is_int($value) ? "$value" === $stored : $value === null && $stored === null;
        $expected = $isStored ? $value + $amount : null;
        if (!is_int($expected) || !$session->isStored() || $session->site->codec->encrypt) {
            return null;
        }
        if ($session->isPassive) {
            $session->site->warnings()->passiveChange([$key]);
            $session->isPassive = false;
        }
        self::hideFromOldIds($session, $key, $expected);
        try {
            $sum = $session->site->call('INCR', $session->id, [$key, $amount], static fn ($sum) => $sum === $expected);
        } catch (StoreException $e) {
            $e->throwUnless('NOSESSION');
            return null;
        }
        if ($sum !== $expected) {
            $sum = self::checked($session, $key, $sum, $expected);
        }
        $session->record->fields[$key] = "$sum";
        $session->version++;
        return $sum;
    }

    /** Stores the grace-period data that an ordinary write of the sum would store. */
    private static function hideFromOldIds(Session $session, string $key, int $sum): void
    {
        $old = $session->record;
        if ($old->grace === null) {
            return;
        }
        $new = $session->recordOf($session->id, $session->user, [$key => "$sum"] + $old->fields, $old->grace);
        if ($new->grace->fields != $old->grace->fields) {
            $new->fields = $old->fields;
            $session->update($new);
        }
    }

    /** Returns what the request may see of an unexpected sum. */
    private static function checked(Session $session, string $key, int $sum, int $expected): int
    {
        $now = $session->site->current($session->id, $session->user);
        if ($now === null) {
            // The id is superseded, and the sum may reveal what the renewal has stored.
            return $expected;
        }
        // If the connection closes in the middle of an integer reply, phpredis returns only its first digits.
        return strlen("$sum") < strlen("$expected") ? (int) ($now->fields()[$key] ?? $sum) : $sum;
    }
}
