<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/**
 * @internal The data that a session's old ids see during their grace period.
 *
 * A request that renews the id and changes data may be passing a second factor, which no framework reports. The old
 * ids must not gain from that, so they keep seeing the previous values.
 *
 * Each fact has its own field, so that concurrent requests cannot erase each other's. Version 0.2.0 skips values that
 * start with `#`.
 *
 *     _cloakroom_old<digest of the id>          #<unix time after which the fields of this id can be deleted>
 *     _cloakroom_old<digest of the id>:<key>    #<the previous value, if there was one>
 */
final class Grace
{
    /** How many replaced ids the server remembers per session. */
    private const MAX_IDS = 8;
    private const CLOCK_SKEW_SECONDS = 60;

    /** @var array<string, string> */
    public readonly array $fields;

    /** @param array<string> $fields may include other fields of the session */
    public function __construct(array $fields = [])
    {
        $this->fields = self::startingWith(Record::GRACE, $fields);
    }

    public function has(string $id): bool
    {
        return isset($this->fields[self::name($id)]);
    }

    public function with(string $id, int $seconds): self
    {
        $until = sprintf('#%.3F', microtime(true) + $seconds + self::CLOCK_SKEW_SECONDS);
        return new self($this->fields + [self::name($id) => $until]);
    }

    /**
     * Accounts for a write through `$id`, and drops expired ids. The write of a renewing request is hidden from all old
     * ids. Later writes are hidden from the same ids, because they may build on it.
     *
     * @param array<string> $before
     * @param array<string> $after
     */
    public function afterWrite(string $id, array $before, array $after, bool $renews): self
    {
        $changed = array_keys(array_diff_assoc($before, $after) + array_diff_key($after, $before));
        $fields = [];
        foreach ($this->liveNames() as $name) {
            $hidden = self::startingWith("$name:", $this->fields);
            foreach ($renews || $hidden ? $changed : [] as $key) {
                $hidden["$name:$key"] = $name === self::name($id) && !$renews
                    ? '#' . ($after[$key] ?? '')
                    : $hidden["$name:$key"] ?? '#' . ($before[$key] ?? '');
            }
            $fields += [$name => $this->fields[$name]] + $hidden;
        }
        return new self($fields);
    }

    /**
     * @param array<string> $fields
     * @return array<string> the fields as `$id` sees them
     */
    public function view(string $id, array $fields): array
    {
        foreach (self::startingWith($prefix = self::name($id) . ':', $this->fields) as $name => $value) {
            $fields[substr($name, strlen($prefix))] = substr($value, 1);
        }
        return array_diff($fields, ['']);
    }

    /**
     * @param array<?string> $changes of the session's fields
     * @return array<string, string> the extra changes that make them visible to old ids
     */
    public function changesToShow(array $changes): array
    {
        $shown = [];
        foreach (array_keys($this->fields) as $name) {
            $key = explode(':', $name, 2)[1] ?? null;
            if ($key !== null && array_key_exists($key, $changes)) {
                $shown[$name] = "#$changes[$key]";
            }
        }
        return $shown;
    }

    /** @return list<string> */
    private function liveNames(): array
    {
        $isLive = static fn ($until, $name): bool => !str_contains($name, ':') && (int) substr($until, 1) >= time();
        $live = array_filter($this->fields, $isLive, ARRAY_FILTER_USE_BOTH);
        arsort($live);
        return array_slice(array_keys($live), 0, self::MAX_IDS);
    }

    private static function name(string $id): string
    {
        return Record::GRACE . Ids::digest($id);
    }

    /**
     * @param array<string> $fields
     * @return array<string, string>
     */
    private static function startingWith(string $prefix, array $fields): array
    {
        return array_filter($fields, static fn ($name) => str_starts_with("$name", $prefix), ARRAY_FILTER_USE_KEY);
    }
}
