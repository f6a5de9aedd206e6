<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Turns each top-level value of a session into a field, and back. */
final class Codec
{
    /**
     * @param (\Closure(string): string)|null $encrypt
     * @param (\Closure(string): ?string)|null $decrypt
     * @param list<class-string>|null $classes the allowed classes; if set, other values are reduced to their JSON form
     */
    public function __construct(
        public readonly ?\Closure $encrypt = null,
        private readonly ?\Closure $decrypt = null,
        private readonly ?array $classes = null,
    ) {
    }

    /**
     * Encodes session data as fields. Integers are stored as digits, so that SESSION.INCR can increment them.
     *
     * @param array<mixed> $data
     * @return array<string>
     */
    public function encode(array $data): array
    {
        $fields = [];
        foreach ($data as $key => $value) {
            $value = $this->classes === null ? $value : $this->reduce($value, JSON_THROW_ON_ERROR);
            $fields[$key] = \is_int($value) ? "$value" : serialize($value);
        }
        return $fields;
    }

    /**
     * Decodes fields into session data, skipping those in unknown formats.
     *
     * @param array<string> $fields
     * @return array<mixed>
     */
    public function decode(array $fields): array
    {
        $options = $this->classes === null ? [] : ['allowed_classes' => [\stdClass::class, ...$this->classes]];
        $data = [];
        foreach ($fields as $key => $text) {
            $value = $text === (string) (int) $text ? (int) $text : @unserialize($text, $options);
            if ($value !== false || $text === 'b:0;') {
                $data[$key] = $this->classes === null ? $value : $this->reduce($value, JSON_PARTIAL_OUTPUT_ON_ERROR);
            }
        }
        return $data;
    }

    /**
     * @param array<string> $fields
     * @return array<string>
     */
    public function encrypted(array $fields): array
    {
        return $this->encrypt ? array_map($this->encrypt, $fields) : $fields;
    }

    /**
     * @param array<string> $fields
     * @return array<string>
     */
    public function decrypted(array $fields): array
    {
        return $this->decrypt ? array_filter(array_map($this->decrypt, $fields), is_string(...)) : $fields;
    }

    private function reduce(mixed $value, int $flags): mixed
    {
        $keep = is_object($value) && \in_array($value::class, $this->classes, true);
        return $keep ? $value : json_decode(json_encode($value, $flags), true);
    }
}
