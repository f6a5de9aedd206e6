<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Session;
use Cloakroom\Internal\Site;
use Cloakroom\StoreException;
use Illuminate\Session\NullSessionHandler;

/** @internal What `session()->getHandler()` returns. Applications use it to reach other sessions by id. */
final class Handler extends NullSessionHandler
{
    public function __construct(private readonly Site $site, private readonly bool $json)
    {
    }

    public function read($sessionId): string
    {
        $session = new Session($this->site);
        if (!$session->open((string) $sessionId)) {
            return '';
        }
        $text = $this->json ? json_encode($session->data()) : serialize($session->data());
        return $this->site->codec->encrypt ? encrypt($text) : $text;
    }

    /** Neither creates a session nor logs in, because both need a new cookie. */
    public function write($sessionId, $data): bool
    {
        $text = $this->site->codec->encrypt && $data ? decrypt($data) : $data;
        $data = ($this->json ? json_decode($text, true) : unserialize($text)) ?: [];
        $session = new Session($this->site);
        $session->open((string) $sessionId) || throw new StoreException('NOSESSION no session has this id');
        match ($this->site->userOf($data)) {
            $session->user => $session->commit($data),
            '' => $session->logout($data),
            default => throw new StoreException('NOCOOKIE a login needs a new id'),
        };
        return !$session->lost;
    }

    public function destroy($sessionId): bool
    {
        $this->site->destroy((string) $sessionId);
        return true;
    }
}
