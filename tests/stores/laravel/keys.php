<?php

declare(strict_types=1);

// Gives Laravel 10 and earlier the setting `app.previous_keys`, which later versions have.

namespace Shop;

use Illuminate\Contracts\Encryption\DecryptException;
use Illuminate\Encryption\Encrypter;

final class RotatingEncrypter extends Encrypter
{
    /** EncryptCookies signs a cookie's name with this, and accepts no other key. */
    public function getKey(): string
    {
        return 'the same for all keys';
    }

    public function decrypt($payload, $unserialize = true): mixed
    {
        foreach (config('app.previous_keys') as $key) {
            $bytes = str_starts_with($key, 'base64:') ? base64_decode(substr($key, strlen('base64:'))) : $key;
            try {
                return (new Encrypter($bytes, $this->cipher))->decrypt($payload, $unserialize);
            } catch (DecryptException) {
                continue;
            }
        }
        return parent::decrypt($payload, $unserialize);
    }
}

/** @param non-empty-list<string> $keys the current key, and then the previous ones */
function useKeys(array $keys): void
{
    config(['app.key' => $keys[0], 'app.previous_keys' => array_slice($keys, 1)]);
    if (!method_exists(Encrypter::class, 'previousKeys')) {
        app()->extend('encrypter', static fn (Encrypter $own) => new RotatingEncrypter($own->getKey(), 'AES-256-CBC'));
    }
}
