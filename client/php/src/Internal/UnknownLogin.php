<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal A login that the store does not recognize, and that the calls for all or all other devices would miss. */
final class UnknownLogin
{
    /** The keys that the store, Laravel and Symfony keep for any visitor. `_cloakroom_text` holds data. */
    private const HOUSEKEEPING
        = '~^(_cloakroom_(?!text$).*|_token|_flash|_previous|_sf2_meta|_sf2_attributes/_csrf/.*)$~';

    /** @param array<string> $fields those of a stored session without a user */
    public static function mayBeIn(array $fields): bool
    {
        $keys = array_keys(array_diff($fields, [serialize([])]));
        return (bool) preg_grep(self::HOUSEKEEPING, $keys, PREG_GREP_INVERT);
    }

    public static function error(): StoreException
    {
        return new StoreException('NOLOGIN This session has data but no user, so the store cannot log out its devices. '
            . 'If somebody is logged in, set the option "user" to find the id');
    }
}
