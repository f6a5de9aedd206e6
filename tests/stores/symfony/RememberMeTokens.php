<?php

declare(strict_types=1);

namespace Shop;

use Symfony\Component\Security\Core\Authentication\RememberMe\PersistentTokenInterface;
use Symfony\Component\Security\Core\Authentication\RememberMe\TokenProviderInterface;
use Symfony\Component\Security\Core\Exception\TokenNotFoundException;

/** Keeps the tokens of `remember_me` in the folder TOKENS. With TOKENS_AGE, each seems that many seconds older. */
final class RememberMeTokens implements TokenProviderInterface
{
    public function loadTokenBySeries(string $series): PersistentTokenInterface
    {
        $file = self::file($series);
        return is_file($file) ? unserialize(file_get_contents($file)) : throw new TokenNotFoundException();
    }

    public function deleteTokenBySeries(string $series): void
    {
        @unlink(self::file($series));
    }

    public function updateToken(string $series, string $tokenValue, \DateTimeInterface $lastUsed): void
    {
        $token = $this->loadTokenBySeries($series);
        (fn () => $this->tokenValue = $tokenValue)->call($token);
        file_put_contents(self::file($series), serialize($token));
    }

    public function createNewToken(PersistentTokenInterface $token): void
    {
        (fn () => $this->lastUsed = $this->lastUsed->modify('-' . (int) getenv('TOKENS_AGE') . ' sec'))->call($token);
        file_put_contents(self::file($token->getSeries()), serialize($token));
    }

    private static function file(string $series): string
    {
        return getenv('TOKENS') . '/' . md5($series);
    }
}
