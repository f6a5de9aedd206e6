<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Generates session ids of 40 letters and digits, a format that both PHP and Laravel accept. */
final class Ids
{
    private const POLYNOMIAL = 0x1021;

    /** Generates a random id that hashes to the cluster slot of `$owner`, or to any slot if `$owner` is empty. */
    public static function make(string $owner = ''): string
    {
        return $owner === '' ? self::random(40) : self::inSlotOf($owner, '', 38);
    }

    /**
     * Derives an id in the cluster slot of `$owner`. Only who knows `$secret` can compute it.
     *
     * @param list<string|int> $parts what the id depends on, apart from the owner
     */
    public static function derive(
        #[\SensitiveParameter] string $secret,
        string $owner,
        #[\SensitiveParameter] array $parts,
    ): string {
        $round = 0;
        $keyed = hash_init('sha384', HASH_HMAC, $secret);
        return self::inSlotOf($owner, '', 38, static function () use ($keyed, $owner, $parts, &$round): string {
            $hmac = clone $keyed;
            hash_update($hmac, serialize(['cloakroom id', $round++, $owner, $parts]));
            return hash_final($hmac, true);
        });
    }

    /** Whether the id has the format of make(). The server's own tokens do not. */
    public static function isOwn(#[\SensitiveParameter] string $id): bool
    {
        return (bool) preg_match('/^[A-Za-z0-9]{40}$/D', $id);
    }

    /**
     * Returns an interim session id in the cluster slot of `$owner`, which embeds the final id `$successor`. Once the
     * session has moved to the final id, a cookie with the interim id still finds it.
     */
    public static function interim(string $successor, string $owner): string
    {
        return self::inSlotOf($owner, "$successor-", 4);
    }

    /** Extracts the final session id from an interim id made by interim(). Returns null for any other id. */
    public static function successor(string $id): ?string
    {
        return preg_match('/^([A-Za-z0-9]{40})-[A-Za-z0-9]{6}$/D', $id, $parts) ? $parts[1] : null;
    }

    /** Returns a short hash that identifies a session id without revealing it. */
    public static function digest(string $id): string
    {
        return '#' . substr(base64_encode(hash('sha256', $id, true)), 0, 11);
    }

    /** Appends `$length` random characters to `$start`, then two that put the id in the cluster slot of `$owner`. */
    private static function inSlotOf(string $owner, string $start, int $length, ?\Closure $bytes = null): string
    {
        // Run the CRC16 backwards to find the two final bytes that put the id in the wanted cluster slot. Retry until
        // both bytes are alphanumeric, which happens for one in 17 random prefixes.
        $wanted = self::slot($owner);
        for ($bit = 0; $bit < 16; $bit++) {
            $wanted = $wanted & 1 ? ($wanted ^ self::POLYNOMIAL) >> 1 | 0x8000 : $wanted >> 1;
        }
        do {
            $id = $start . self::random($length, $bytes);
            $end = pack('n', self::crc($id) ^ $wanted);
        } while (!preg_match('/^[A-Za-z0-9]+$/D', $end));
        return $id . $end;
    }

    private static function slot(string $key): int
    {
        return self::crc(preg_match('/^[^{]*\{([^}]+)\}/', $key, $tag) ? $tag[1] : $key) & 0x3fff;
    }

    private static function crc(string $text): int
    {
        $crc = 0;
        // A leading zero byte does not change this CRC.
        foreach (unpack('n*', \strlen($text) % 2 ? "\0$text" : $text) as $word) {
            // Divides 16 bits at once by the polynomial. The remainder follows from its bits 12, 5 and 0.
            $crc ^= $word;
            $quotient = $crc ^ $crc >> 4 ^ $crc >> 8 ^ $crc >> 11 ^ $crc >> 12;
            $crc = ($quotient << 12 ^ $quotient << 5 ^ $quotient) & 0xffff;
        }
        return $crc;
    }

    /** @param (\Closure(): string)|null $bytes replaces the random generator */
    private static function random(int $length, ?\Closure $bytes = null): string
    {
        for ($text = ''; strlen($text) < $length;) {
            $text .= str_replace(['+', '/'], '', base64_encode($bytes ? $bytes() : random_bytes(48)));
        }
        return substr($text, 0, $length);
    }
}
