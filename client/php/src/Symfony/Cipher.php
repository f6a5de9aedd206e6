<?php

declare(strict_types=1);

namespace Cloakroom\Symfony;

/** @internal Encrypts and authenticates a list of strings as the value of a cookie. */
final class Cipher
{
    private const PREFIX = 'cloakroom.';
    private const CIPHER = 'aes-256-gcm';

    /** @var non-empty-list<string> */
    private readonly array $keys;

    /** @param non-empty-list<string> $secrets the first one encrypts, and each decrypts */
    public function __construct(#[\SensitiveParameter] array $secrets)
    {
        $derive = static fn (string $secret): string => hash_hkdf('sha256', $secret, info: 'cloakroom remember me');
        $this->keys = array_map($derive, $secrets);
    }

    public function encrypt(string ...$parts): string
    {
        $nonce = random_bytes(12);
        $text = openssl_encrypt(serialize($parts), self::CIPHER, $this->keys[0], OPENSSL_RAW_DATA, $nonce, $tag);
        return self::PREFIX . base64_encode($nonce . $tag . $text);
    }

    /** Whether encrypt() may have produced the value, with any secret. */
    public static function hasFormat(string $value): bool
    {
        return (bool) preg_match('~^' . preg_quote(self::PREFIX) . '[A-Za-z0-9+/]{40,}={0,2}$~D', $value);
    }

    /**
     * Decrypts a value that has the format. Returns an empty list unless one of the secrets has encrypted it.
     *
     * @return list<string>
     */
    public function decrypt(string $value): array
    {
        $bytes = base64_decode(substr($value, strlen(self::PREFIX)));
        $nonce = substr($bytes, 0, 12);
        $tag = substr($bytes, 12, 16);
        $text = substr($bytes, 28);
        foreach ($this->keys as $key) {
            $plain = openssl_decrypt($text, self::CIPHER, $key, OPENSSL_RAW_DATA, $nonce, $tag);
            if ($plain !== false) {
                return unserialize($plain, ['allowed_classes' => false]);
            }
        }
        return [];
    }
}
