<?php

declare(strict_types=1);

namespace Cloakroom\DropIn;

/**
 * @internal Leads from a user's old id to the session that has replaced it. It is one field of an anonymous session:
 *
 *     _cloakroom_link    #<old handle> <new handle> <new id, encrypted with the old one, in Base64> <updated> <user>
 *
 * `<updated>` lists field names in Base64, each followed by a comma.
 * The server stores no ids, so its files do not reveal the new one.
 */
final class Link
{
    public const FIELD = '_cloakroom_link';

    /**
     * The new id and handle are empty until the new session is stored.
     *
     * @param list<string|int> $updated the fields that updates had changed in the old session, which the server forgets
     */
    public function __construct(
        public readonly string $user,
        public readonly string $oldHandle,
        public readonly array $updated = [],
        public readonly string $newId = '',
        public readonly string $newHandle = '',
    ) {
    }

    public static function decode(string $value, #[\SensitiveParameter] string $oldId): ?self
    {
        if (!preg_match('/^#(\S+) (\S*) (\S*) (\S*) (.+)$/Ds', $value, $parts)) {
            return null;
        }
        [, $oldHandle, $newHandle, $sealed, $names, $user] = $parts;
        $updated = array_map(base64_decode(...), explode(',', $names, -1));
        return new self($user, $oldHandle, $updated, self::crypt((string) base64_decode($sealed), $oldId), $newHandle);
    }

    /** @return list<string|int> the option of SESSION.SAVE that stores this link */
    public function option(#[\SensitiveParameter] string $oldId): array
    {
        $sealed = base64_encode(self::crypt($this->newId, $oldId));
        $names = implode(array_map(static fn (string|int $name) => base64_encode("$name") . ',', $this->updated));
        return ['FIELDS', 1, self::FIELD, "#$this->oldHandle $this->newHandle $sealed $names $this->user"];
    }

    private static function crypt(#[\SensitiveParameter] string $text, #[\SensitiveParameter] string $oldId): string
    {
        // PHP's ids have at most 256 characters.
        return $text ^ hash_hkdf('sha256', "id $oldId", 256, self::FIELD);
    }
}
