<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Native\Cookie;
use Cloakroom\Native\PassiveSave;
use Cloakroom\Symfony\Bags;

/** @internal A request that the application has marked as passive. It stays so until it changes its session. */
final class Passive
{
    private bool $hasWritten = false;

    public function __construct()
    {
        if (PHP_SAPI !== 'cli' && !headers_sent()) {
            header_register_callback($this->withdrawCookie(...));
        }
    }

    /** Returns whether a save must be sent, which makes the request an ordinary one. */
    public function mustSave(RequestState $request, Records $records, ?Read $read, string $text): bool
    {
        if ($this->hasWritten || $text === $read?->text) {
            return $this->hasWritten;
        }
        if ($read?->text === null) {
            return $this->hasWritten = true;
        }
        // Symfony updates its metadata by itself.
        $own = static fn (array $fields): array => array_diff_key($fields, [Bags::METADATA => 0]);
        $fields = Fields::ofText($text, $read->fields);
        $this->hasWritten = $own($fields) != $own($read->fields);
        if ($this->hasWritten && $read->isSession && !self::changesLogin($request, $records, $read)) {
            $before = Fields::data($read->fields, classes: []);
            $records->warnings()->passiveChange(PassiveSave::changedKeys($before, Fields::data($fields, classes: [])));
        }
        return $this->hasWritten;
    }

    private static function changesLogin(RequestState $request, Records $records, Read $read): bool
    {
        $owner = new Owner($records, $read);
        return $request->regeneration !== null || $request->hasDestroyedLogin()
            || $owner->of($_SESSION ?? []) !== [$read->user, $owner->actingAs()];
    }

    /** PHP sends the cookie of a new session even if that stays empty, and that of an id which the page has set. */
    private function withdrawCookie(): void
    {
        $cookie = new Cookie();
        if (!$this->hasWritten && (empty($_SESSION) || session_id() === $cookie->received)) {
            $cookie->withdraw();
        }
    }
}
