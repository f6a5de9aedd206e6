<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Symfony\Bags;
use Cloakroom\Symfony\Tokens;

/** @internal Tells the application's changes to `$_SESSION` from Symfony's, which a passive request does not save. */
final class PassiveSave
{
    /** Symfony's last-used time, the tokens that it refreshes, and the page to which a login returns. */
    private const BOOKKEEPING = '~^_sf2_meta$|^_sf2_attributes/_security(_|\..+\.target_path$)~D';

    /**
     * Returns true if the request has nothing to save.
     *
     * @param array<mixed> $data
     */
    public static function skips(RequestState $state, array $data): bool
    {
        $session = $state->session;
        $hasActed = $state->nextId !== null
            || $session->newLifetime !== null
            || Tokens::logins($data) != Tokens::logins($state->stored)
            || $session->customerIn($data) !== $session->record->actingAs;
        if ($hasActed || self::ownFields($state, $data) != self::ownFields($state, $session->data())) {
            return false;
        }
        if ($state->bySymfony && $session->cookieId === null && !$state->open) {
            // Symfony sets the cookie of a new session unless that is empty.
            Bags::clear();
            $_SESSION = [];
        }
        return true;
    }

    /**
     * @param array<mixed> $data
     * @return array<string>
     */
    private static function ownFields(RequestState $state, array $data): array
    {
        $fields = Bags::split($data);
        $bookkeeping = array_flip(preg_grep(self::BOOKKEEPING, array_keys($fields)));
        return $state->session->site->codec->encode(array_diff_key($fields, $bookkeeping));
    }
}
