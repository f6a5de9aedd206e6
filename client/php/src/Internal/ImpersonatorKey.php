<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The option `impersonator`: the session key, possibly nested, that names the employee. */
final class ImpersonatorKey
{
    /** The top-level key that is, or contains, this one. */
    public readonly string $field;

    /**
     * @param non-empty-list<string> $path
     * @param (\Closure(mixed): mixed)|null $toId turns the key's value into the employee's id
     */
    private function __construct(private readonly array $path, public readonly ?\Closure $toId)
    {
        $this->field = $path[0];
    }

    /**
     * Takes a key, a list of nested keys, or `['key' => one of these, 'id' => a callable]`.
     *
     * @param (\Closure(mixed): mixed)|null $toPath converts the framework's spelling of a key to such a list
     */
    public static function of(mixed $option, ?\Closure $toPath = null): self
    {
        $toId = null;
        if (\is_array($option) && !array_is_list($option)) {
            if (\count($option) !== 2 || !isset($option['key']) || !is_callable($option['id'] ?? null)) {
                throw new \InvalidArgumentException('The option "impersonator" needs a "key", and a callable as "id"');
            }
            [$option, $toId] = [$option['key'], $option['id'](...)];
        }
        $path = $toPath === null ? $option : $toPath($option);
        $path = \is_array($path) ? $path : [$path];
        $isInvalid = static fn (mixed $key): bool => !\is_string($key) || $key === '';
        if (!$path || !array_is_list($path) || array_filter($path, $isInvalid)) {
            throw new \InvalidArgumentException(
                "The option \"impersonator\" must name a session key, or be ['key' => a key, 'id' => a callable]",
            );
        }
        return new self($path, $toId);
    }

    public function isNested(): bool
    {
        return isset($this->path[1]);
    }

    /** @param array<mixed> $data */
    public function isIn(array $data): bool
    {
        return isset($data[$this->field]) && $this->valueIn($data) !== null;
    }

    /** @param array<string> $fields */
    public function isInFields(array $fields, Codec $codec = new Codec()): bool
    {
        if (!isset($fields[$this->field]) || !$this->isNested()) {
            return isset($fields[$this->field]);
        }
        // Most sessions lack the key, and decoding them would run the code of their objects.
        return str_contains($fields[$this->field], $this->path[1]) && $this->isIn($this->decode($fields, $codec));
    }

    /**
     * Whether the key has a value for the function. An impersonation goes on while it has, even if the function can no
     * longer read it, as when a signed value has expired. Otherwise the session would become the customer's.
     *
     * @param array<mixed> $data
     */
    public function hasValueForFunction(array $data): bool
    {
        return $this->toId !== null && !\in_array($this->valueIn($data), [null, false, '', []], true);
    }

    /**
     * Returns the employee or his id, or null. Throws an UnexpectedValueException if the function fails.
     *
     * @param array<mixed> $data
     */
    public function employeeIn(array $data): mixed
    {
        if ($this->toId === null) {
            return $this->valueIn($data);
        }
        try {
            $id = $this->hasValueForFunction($data) ? ($this->toId)($this->valueIn($data)) : null;
        } catch (\Throwable $e) {
            throw new \UnexpectedValueException("The option \"impersonator\" has failed: {$e->getMessage()}", 0, $e);
        }
        return $id === false ? null : $id;
    }

    /**
     * @param array<mixed> $data
     * @return array<mixed>
     */
    public function removeFrom(array $data): array
    {
        return self::replace($data, $this->path, null);
    }

    /**
     * Returns the fields with the value that the key has in `$source`, or without the key if it has none there.
     *
     * @param array<string> $fields
     * @param array<string> $source
     * @return array<string>
     */
    public function copyInto(array $fields, array $source, Codec $codec = new Codec()): array
    {
        if (!$this->isNested()) {
            return self::replace($fields, $this->path, $source[$this->field] ?? null);
        }
        $value = $this->valueIn($this->decode($source, $codec));
        $data = self::replace($this->decode($fields, $codec), $this->path, $value);
        return self::replace($fields, [$this->field], $codec->encode($data)[$this->field] ?? null);
    }

    /**
     * @param array<string> $fields
     * @return array<mixed> the part of the data that has the key
     */
    public function decode(array $fields, Codec $codec = new Codec()): array
    {
        return $codec->decode(array_intersect_key($fields, [$this->field => 0]));
    }

    /** @param array<mixed> $data */
    private function valueIn(array $data): mixed
    {
        foreach ($this->path as $key) {
            $data = \is_array($data) || \is_object($data) ? ((array) $data)[$key] ?? null : null;
        }
        return $data;
    }

    /**
     * Returns a copy of an array or object with another value at the end of an existing path. Null removes the value.
     *
     * @param list<string> $path
     */
    private static function replace(mixed $parent, array $path, mixed $value): mixed
    {
        $key = array_shift($path);
        $old = \is_array($parent) || \is_object($parent) ? ((array) $parent)[$key] ?? null : null;
        if ($old === null) {
            return $parent;
        }
        $new = $path ? self::replace($old, $path, $value) : $value;
        if (\is_array($parent)) {
            return $new === null ? array_diff_key($parent, [$key => 0]) : array_replace($parent, [$key => $new]);
        }
        try {
            $copy = clone $parent;
            $copy->$key = $new;
            return $copy;
        } catch (\Error) {
            // The object is read-only, or its class is not loaded. The old value must go all the same.
            return null;
        }
    }
}
