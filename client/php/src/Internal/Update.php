<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\DropIn\Fields;
use Cloakroom\StoreException;

/** @internal Validates and applies the changes of one updateAllDevices() call. */
final class Update
{
    private const HIDDEN = '_cloakroom_';
    private const MAX_ROUNDS = 4;

    /** @var array<?string> the encoded values by key; null removes the key */
    private readonly array $changes;

    /**
     * @param array<mixed> $set
     * @param list<string|int> $remove
     */
    public function __construct(private readonly Keys $keys, private readonly Codec $codec, array $set, array $remove)
    {
        $changes = $codec->encode($set);
        foreach ($remove as $at => $key) {
            if (!is_int($at) || !(is_string($key) || is_int($key))) {
                throw new \InvalidArgumentException('updateAllDevices() takes the keys to remove as a list of strings');
            }
            if (isset($changes[$key])) {
                throw self::refusal($key, 'it is both set and removed');
            }
            $changes[$key] = null;
        }
        foreach (array_keys($changes) as $key) {
            $reason = str_starts_with("$key", self::HIDDEN) ? 'it belongs to the store' : $keys->whyRefused($key);
            if ($reason !== null) {
                throw self::refusal($key, $reason);
            }
        }
        $this->changes = $changes;
    }

    /**
     * @param \Closure(array<mixed>): string $userOf finds the user in decoded fields
     * @return array{int, array<?string>} the number of sessions, and the changes by field
     */
    public function run(Users $users, string $user, \Closure $userOf): array
    {
        if ($user === '') {
            return [0, []];
        }
        try {
            return $this->updateSessions($users, $user, $userOf);
        } catch (StoreException $e) {
            $e->throwUnless('NOPERM');
            $need = 'an account with +session.list +session.read +session.update';
            throw new StoreException("{$e->getMessage()}. updateAllDevices() needs $need", $e);
        }
    }

    /**
     * Applies the changes to a copy of one session's data, to check that the `user` closure still returns the same
     * user. There is no other way to know which keys the closure reads.
     *
     * @param array<mixed> $data
     * @return array<?string> the changes by field
     */
    public function changesFor(array $data, \Closure $userOf): array
    {
        $user = $userOf($data);
        $changes = [];
        $after = $data;
        foreach ($this->changes as $key => $value) {
            $change = [$this->keys->field($key, $data) => $value];
            $changes += $change;
            $after = Changes::apply($after, $change, $this->codec);
            try {
                $keepsUser = $userOf($after) === $user;
            } catch (\Throwable) {
                $keepsUser = false;
            }
            if (!$keepsUser) {
                throw self::refusal($key, Keys::HOLDS_USER);
            }
        }
        return $changes;
    }

    /**
     * Returns the changes for an impersonated session. A key may be the employee's or the customer's, so it is removed.
     *
     * @param array<?string> $changes
     * @return array<null>
     */
    public static function removals(array $changes): array
    {
        return array_fill_keys(array_keys($changes), null);
    }

    public static function storedWhole(string $why): \LogicException
    {
        return new \LogicException("updateAllDevices() cannot change a session that is stored whole: $why");
    }

    /**
     * Upholds the rule "an update of all sessions stays". A request may read a session before the update, and copy it
     * to a new id afterwards. So the update is repeated if sessions have appeared or ended while it ran.
     *
     * @return array{int, array<?string>} as for run()
     */
    private function updateSessions(Users $users, string $user, \Closure $userOf): array
    {
        [$sessions, $impersonated] = $users->fields($user);
        $login = $this->keys->login($user);
        $changes = [];
        for ($round = 0; $round < self::MAX_ROUNDS; $round++) {
            $changes += $this->changesForAll($sessions, $login, $userOf);
            if (!$changes) {
                // The user has no session that shows which fields store the keys.
                $changes = $login ? $this->changesFor($login, $userOf) : $this->changes;
            }
            $count = $this->send($users, $user, $changes, array_keys($sessions), $impersonated);
            [$before, $impersonatedBefore] = [$sessions, $impersonated];
            [$sessions, $impersonated] = $users->fields($user);
            $hasChanged = array_diff_key($before, $sessions) || array_diff_key($sessions, $before);
            if (!$hasChanged && !array_diff($impersonated, $impersonatedBefore)) {
                break;
            }
        }
        // Superseded ids read preserved values, which must change too.
        foreach ($sessions as $handle => $fields) {
            $own = in_array("$handle", $impersonated, true) ? self::removals($changes) : $changes;
            $shown = (new Grace($fields))->changesToShow($own);
            if ($shown) {
                $users->update($user, ['HANDLE', $handle, ...Changes::options($shown, $this->codec)]);
            }
        }
        return [$count, $changes];
    }

    /**
     * Sends the changes, and returns the number of sessions. No value may reach an impersonated one even for a moment.
     *
     * @param array<?string> $changes
     * @param list<string|int> $handles
     * @param list<string> $impersonated
     */
    private function send(Users $users, string $user, array $changes, array $handles, array $impersonated): int
    {
        $options = Changes::options($changes, $this->codec);
        if (!$impersonated) {
            return $users->update($user, ['ALL', ...$options]);
        }
        $removals = Changes::options(self::removals($changes), $this->codec);
        $count = 0;
        foreach ($handles as $handle) {
            $own = in_array("$handle", $impersonated, true) ? $removals : $options;
            $count += $users->update($user, ['HANDLE', $handle, ...$own]);
        }
        return $count;
    }

    /**
     * @param array<array<string>> $sessions the fields of each session, by handle
     * @param array<mixed> $login see Keys::login()
     * @return array<?string> the changes by field
     */
    private function changesForAll(array $sessions, array $login, \Closure $userOf): array
    {
        $changes = [];
        foreach ($sessions as $handle => $fields) {
            if (Fields::isOpaque($fields)) {
                throw self::storedWhole("the device $handle has no readable keys");
            }
            $changes += $this->changesFor($this->dataOf($fields, $login), $userOf);
        }
        return $changes;
    }

    /**
     * Decodes a session's fields. If the user's key is known, all other keys only get an empty array, because decoding
     * can run the application's code.
     *
     * @param array<string> $fields
     * @param array<mixed> $login
     * @return array<mixed>
     */
    private function dataOf(array $fields, array $login): array
    {
        $keys = array_filter(array_keys($fields), static fn ($name) => !str_starts_with("$name", self::HIDDEN));
        $data = array_fill_keys($keys, []);
        $needed = $this->codec->decrypted(array_intersect_key($fields, $login ?: $data));
        return $this->codec->decode($needed) + ($login ? $data : []);
    }

    private static function refusal(string|int $key, string $reason): \InvalidArgumentException
    {
        return new \InvalidArgumentException("updateAllDevices() cannot change the key \"$key\": $reason");
    }
}
