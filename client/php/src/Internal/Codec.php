<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Turns each top-level value of a session into a field, and back. */
final class Codec
{
    /**
     * These match the fields in which `===` can miss a change: those with an object, and those with a reference or the
     * float 0, which equals -0. A false match only costs a serialize(). One pattern for all would be ten times slower.
     */
    private const MUTABLE = ['/[OC]:/', '/[Rd]:(?:(?<=R:)|-?0;)/'];

    /** @var array<mixed> The values of the session that was decoded last, as far as they are immutable. */
    private array $values = [];
    /** @var array<string> Their fields. encode() reuses a field while its value is identical. */
    private array $fields = [];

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
        $values = $this->values;
        $known = $this->fields;
        // PHP copies an array before it changes it, so an untouched one is compared by its address.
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
            $fields[$key] = \is_int($stored) ? "$stored" : \serialize($stored);
            // Unlike an array that the page has built, these can hold no reference.
            if (\is_string($value) || \is_int($value)) {
                $this->values[$key] = $value;
                $this->fields[$key] = $fields[$key];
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
        foreach ($fields as $key => $text) {
            if (($text[1] ?? '') !== ':' && $text === (string) (int) $text) {
                $data[$key] = (int) $text;
                continue;
            }
            $value = $options ? @\unserialize($text, $options) : @\unserialize($text);
            if ($value !== false || $text === 'b:0;') {
                $data[$key] = $options ? $this->reduce($value, JSON_PARTIAL_OUTPUT_ON_ERROR) : $value;
            } else {
                unset($fields[$key]);
            }
        }
        $mutable = [];
        $all = \implode($fields);
        foreach (self::MUTABLE as $pattern) {
            $mutable += \preg_match($pattern, $all) ? preg_grep($pattern, $fields) : [];
        }
        $this->values = $mutable ? \array_diff_key($data, $mutable) : $data;
        $this->fields = $mutable ? \array_diff_key($fields, $mutable) : $fields;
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
