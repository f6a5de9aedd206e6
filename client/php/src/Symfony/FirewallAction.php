<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

/** @internal What a firewall has done that may replace a `remember_me` cookie. An automatic login does not. */
enum FirewallAction
{
    case Login;
    case PasswordLogin;
    case Logout;

    public function isLogin(): bool
    {
        return $this !== self::Logout;
    }
}
