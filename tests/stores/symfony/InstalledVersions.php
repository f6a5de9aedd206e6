<?php

declare(strict_types=1);

namespace Composer;

/** From version 6 on, Symfony asks Composer for its packages. These come from Debian instead. */
final class InstalledVersions
{
    public static function isInstalled(): bool
    {
        return false;
    }
}
