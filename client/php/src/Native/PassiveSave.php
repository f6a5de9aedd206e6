<?php

declare(strict_types=1);

namespace Cloakroom\Native;

use Cloakroom\Internal\Changes;
use Cloakroom\Internal\Codec;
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
        $hasActed = $session->newLifetime !== null || self::hasActed($state, $data);
        if ($hasActed || self::changedKeys($session->data(), $data)) {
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
     * Names the keys that make a passive request count as activity, unless it logs in or out.
     *
     * @param array<mixed> $data
     */
    public static function warn(RequestState $state, array $data): void
    {
        $session = $state->session;
        if (!self::hasActed($state, $data) && $state->userOf($data) === $session->user) {
            $session->site->warnings()->passiveChange(self::changedKeys($session->data(), $data));
        }
    }

    /**
     * @param array<mixed> $before
     * @param array<mixed> $after
     * @return list<string|int> the keys, or Symfony's attributes, that the application has changed
     */
    public static function changedKeys(array $before, array $after): array
    {
        $own = static function (array $data): array {
            $fields = Bags::split($data);
            $bookkeeping = array_flip(preg_grep(self::BOOKKEEPING, array_keys($fields)));
            return (new Codec())->encode(array_diff_key($fields, $bookkeeping));
        };
        return array_keys(Changes::between($own($before), $own($after)));
    }

    /** @param array<mixed> $data */
    private static function hasActed(RequestState $state, array $data): bool
    {
        return $state->nextId !== null
            || Tokens::logins($data) != Tokens::logins($state->stored)
            || $state->session->customerIn($data) !== $state->session->record->actingAs;
    }
}
