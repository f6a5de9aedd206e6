<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Turns each top-level value of a session into a field, and back. */
final class Codec
{
    /**
     * @var array<string|int> The strings and integers of the session that was decoded last. In other values, `===` can
     *     miss a change: within an object, a new reference, or the sign of a zero.
     */
    private array $values = [];
    /** @var array<string> Their fields. encode() reuses a field while its value is identical. */
    private array $fields = [];
    /** @var array<array{array<mixed>, string}> The arrays of that session, each with its field. */
    private array $arrays = [];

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
     * @param array<string> $unchanged fields that the caller knows to be current
     * @return array<string>
     */
    public function encode(array $data, array $unchanged = []): array
    {
        $values = $this->values;
        $known = $this->fields;
        if ($values === $data) {
            return $known;
        }
        $fields = [];
        foreach ($data as $key => $value) {
            if (isset($values[$key]) && $values[$key] === $value) {
                $fields[$key] = $known[$key];
                continue;
            }
            $stored = $this->classes === null ? $value : $this->reduce($value, JSON_THROW_ON_ERROR);
            $fields[$key] = $unchanged[$key] ?? (\is_int($stored) ? "$stored" : \serialize($stored));
            if (isset($values[$key]) && (\is_string($value) || \is_int($value))) {
                [$this->values[$key], $this->fields[$key]] = [$value, $fields[$key]];
            }
        }
        return $fields;
    }

    /**
     * Returns the fields of the arrays that were decoded last, hold no object or reference, and are identical in
     * `$data`. That takes no time for an array that was never written to. It misses a new reference between equal
     * values, and the sign of a zero.
     *
     * @param array<mixed> $data
     * @return array<string>
     */
    public function identicalArrays(array $data): array
    {
        $fields = [];
        foreach ($this->arrays as $key => $read) {
            // PHP fails if the left side of a comparison is recursive.
            if ($read[0] === ($data[$key] ?? null) && self::isPlain($read[1])) {
                $fields[$key] = $read[1];
            }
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
        $options = $this->classes === null ? null : ['allowed_classes' => [\stdClass::class, ...$this->classes]];
        $data = [];
        $others = [];
        $arrays = [];
        foreach ($fields as $key => $text) {
            if (($text[1] ?? '') !== ':' && $text === (string) (int) $text) {
                $data[$key] = (int) $text;
                continue;
            }
            $value = $options ? @\unserialize($text, $options) : @\unserialize($text);
            if ($value !== false || $text === 'b:0;') {
                $data[$key] = $options ? $this->reduce($value, JSON_PARTIAL_OUTPUT_ON_ERROR) : $value;
            }
            if (!\is_string($value)) {
                $others[$key] = true;
                if (\is_array($value)) {
                    $arrays[$key] = [$value, $text];
                }
            }
        }
        $this->arrays = $arrays;
        $this->values = $others ? \array_diff_key($data, $others) : $data;
        $this->fields = $others ? \array_diff_key($fields, $others) : $fields;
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

    /** Whether a field certainly holds no object or reference. A regular expression would be as slow as serialize(). */
    private static function isPlain(string $field): bool
    {
        return !\str_contains($field, 'O:') && !\str_contains($field, 'C:') && !\str_contains($field, 'R:');
    }

    private function reduce(mixed $value, int $flags): mixed
    {
        $keep = is_object($value) && \in_array($value::class, $this->classes, true);
        return $keep ? $value : json_decode(json_encode($value, $flags), true);
    }
}
