<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

use Cloakroom\Native\Cookie;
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
    public function mustSave(?Read $read, string $text): bool
    {
        if (!$this->hasWritten && $text !== $read?->text) {
            // Symfony updates its metadata by itself.
            $own = static fn (array $fields): array => array_diff_key($fields, [Bags::METADATA => 0]);
            $this->hasWritten = $read?->text === null
                || $own(Fields::ofText($text, $read->fields)) != $own($read->fields);
        }
        return $this->hasWritten;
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
