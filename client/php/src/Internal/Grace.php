<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/**
 * @internal Preserves the session data from before an id renewal, for requests that use the old id in its grace period.
 *
 * A request that renews the id and changes data may be completing two-factor authentication, which no framework
 * reports. Old ids must not gain those privileges, so requests that use them still read the previous values.
 *
 * Each preserved value has its own field, so that concurrent requests do not overwrite one another.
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

    /** @param array<string> $fields the session's fields, of which only the grace-period fields are kept */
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
     * Updates the grace-period data after a write made with `$id`, and drops expired ids. Changes made during a renewal
     * are hidden from requests with older ids. So are later changes, which may depend on them.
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
            $keysToHide = $renews || $hidden ? $changed : [];
            // A superseded id sees its own changes. Every other old id keeps the first value that was hidden from it.
            $isOwnChange = !$renews && $name === self::name($id);
            foreach ($keysToHide as $key) {
                if ($isOwnChange) {
                    $hidden["$name:$key"] = '#' . ($after[$key] ?? '');
                } else {
                    $hidden["$name:$key"] ??= '#' . ($before[$key] ?? '');
                }
            }
            $fields += [$name => $this->fields[$name]] + $hidden;
        }
        return new self($fields);
    }

    /**
     * @param array<string> $fields
     * @return array<string> the fields that are visible to a request with the session id `$id`
     */
    public function view(string $id, array $fields): array
    {
        $prefix = self::name($id) . ':';
        foreach (self::startingWith($prefix, $this->fields) as $name => $value) {
            $fields[substr($name, strlen($prefix))] = substr($value, 1);
        }
        return array_diff($fields, ['']);
    }

    /**
     * @param array<?string> $changes the changes to the session's fields
     * @return array<string, string> the extra field changes that make an update visible to requests with old ids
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
