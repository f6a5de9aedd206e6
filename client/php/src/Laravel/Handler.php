<?php

declare(strict_types=1);

namespace Cloakroom\Laravel;

use Cloakroom\Internal\Site;
use Illuminate\Session\NullSessionHandler;

/** @internal The handler behind `session()->getHandler()`. Applications use it to reach other sessions by id. */
final class Handler extends NullSessionHandler
{
    public function __construct(private readonly Site $site, private readonly bool $json)
    {
    }

    public function read(#[\SensitiveParameter] $sessionId): string
    {
        $data = $this->site->read((string) $sessionId);
        if ($data === null) {
            return '';
        }
        $text = $this->json ? json_encode($data) : serialize($data);
        return $this->site->codec->encrypt ? encrypt($text) : $text;
    }

    public function write(#[\SensitiveParameter] $sessionId, $data): bool
    {
        $text = $this->site->codec->encrypt && $data ? decrypt($data) : $data;
        $attributes = $this->json ? json_decode($text, true) : unserialize($text);
        $this->site->write((string) $sessionId, $attributes ?: []);
        return true;
    }

    public function destroy(#[\SensitiveParameter] $sessionId): bool
    {
        $this->site->destroy((string) $sessionId);
        return true;
    }
}
