<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

/** @internal Encrypts and authenticates a list of strings as the value of a cookie. */
final class Cipher
{
    private const PREFIX = 'cloakroom.';
    private const CIPHER = 'aes-256-gcm';

    private readonly string $key;

    public function __construct(#[\SensitiveParameter] string $secret)
    {
        $this->key = hash_hkdf('sha256', $secret, info: 'cloakroom remember me');
    }

    public function encrypt(string ...$parts): string
    {
        $nonce = random_bytes(12);
        $text = openssl_encrypt(serialize($parts), self::CIPHER, $this->key, OPENSSL_RAW_DATA, $nonce, $tag);
        return self::PREFIX . base64_encode($nonce . $tag . $text);
    }

    /**
     * Decrypts a cookie value. Returns an empty list unless encrypt() produced it.
     *
     * @return list<string>
     */
    public function decrypt(string $value): array
    {
        $bytes = str_starts_with($value, self::PREFIX) ? base64_decode(substr($value, strlen(self::PREFIX))) : '';
        [$nonce, $tag, $text] = [substr($bytes, 0, 12), substr($bytes, 12, 16), substr($bytes, 28)];
        $plain = $text ? openssl_decrypt($text, self::CIPHER, $this->key, OPENSSL_RAW_DATA, $nonce, $tag) : false;
        return $plain ? unserialize($plain, ['allowed_classes' => false]) : [];
    }
}
