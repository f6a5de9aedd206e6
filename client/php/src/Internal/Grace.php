<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/**
 * @internal What the old ids of a session may see during their grace.
 *
 * A request that renews the id and changes data may be passing a second factor, which no framework reports. The old
 * ids must not gain from that, so they see the previous values, or no session.
 */
final class Grace
{
    /** As many old ids as the server remembers. */
    private const MAX_IDS = 8;
    private const CLOCK_SKEW_SECONDS = 60;

    /** @param array<string, array{until: int, sees: array<?string>|null}> $ids by digest */
    private function __construct(private readonly array $ids)
    {
    }

    public static function decode(string $field = ''): self
    {
        $ids = $field === '' ? [] : unserialize(substr($field, 1), ['allowed_classes' => false]);
        return new self(array_filter($ids, static fn (array $old): bool => $old['until'] >= time()));
    }

    /** The `#` makes version 0.2.0 skip the field. */
    public function encode(): string
    {
        return $this->ids ? '#' . serialize($this->ids) : '';
    }

    public function has(string $id): bool
    {
        return isset($this->ids[Ids::digest($id)]);
    }

    public function with(string $id, int $seconds): self
    {
        $old = ['until' => time() + $seconds + self::CLOCK_SKEW_SECONDS, 'sees' => []];
        return new self(array_slice($this->ids + [Ids::digest($id) => $old], -self::MAX_IDS));
    }

    /**
     * Hides a change from all old ids. With `$end` it locks them out, unless the change only records the time.
     *
     * @param array<string> $before
     * @param array<string> $after
     */
    public function hiding(array $before, array $after, bool $end): self
    {
        $ids = $this->ids;
        foreach (array_keys(array_diff_assoc($before, $after) + array_diff_key($after, $before)) as $key) {
            $locks = $end && abs((int) ($after[$key] ?? 0) - time()) > self::CLOCK_SKEW_SECONDS;
            foreach ($ids as $digest => ['sees' => $sees]) {
                $ids[$digest]['sees'] = $locks || $sees === null ? null : $sees + [$key => $before[$key] ?? null];
            }
        }
        return new self($ids);
    }

    /**
     * @param array<string> $fields
     * @return array<string>|null the fields as `$id` sees them, or null if it is locked out
     */
    public function view(string $id, array $fields): ?array
    {
        $sees = $this->has($id) ? $this->ids[Ids::digest($id)]['sees'] : [];
        return $sees === null ? null : array_filter(array_replace($fields, $sees), is_string(...));
    }
}
