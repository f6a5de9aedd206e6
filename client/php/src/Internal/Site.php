<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal What all sessions of one application have in common. */
final class Site
{
    /**
     * @param \Closure(array<mixed>): mixed $user finds the user in the data of a session
     * @param \Closure(): int $lifetime the seconds for which a cookie lasts
     * @param \Closure(): array<string, ?string> $meta describes the device of the request
     * @param \Closure(string): mixed $log
     * @param int $grace the seconds for which the old id of a user works after a renewal
     * @param (\Closure(string): string)|null $encrypt
     * @param (\Closure(string): ?string)|null $decrypt
     */
    public function __construct(
        public readonly Connection $connection,
        public readonly string $namespace,
        private readonly \Closure $user,
        public readonly \Closure $lifetime,
        private readonly \Closure $meta,
        private readonly \Closure $log,
        public readonly int $grace,
        public readonly ?OldKeys $oldKeys = null,
        public readonly ?\Closure $encrypt = null,
        public readonly ?\Closure $decrypt = null,
    ) {
        if ($namespace === '' || strlen($namespace) > 255) {
            throw new \InvalidArgumentException('A namespace has 1 to 255 bytes');
        }
        if ($grace < 0 || $grace > 86400) {
            throw new \InvalidArgumentException('A grace has 0 to 86400 seconds');
        }
    }

    /** Sends `SESSION.<command> id ... NS namespace`. */
    public function call(string $command, string $id, string|int ...$words): mixed
    {
        return $this->connection->call("SESSION.$command", $id, ...[...$words, 'NS', $this->namespace]);
    }

    /** @param array<mixed> $data */
    public function userOf(array $data): string
    {
        $user = ($this->user)($data);
        $user = match (true) {
            !$user && $user !== 0 && $user !== '0' => '',
            is_array($user) => $user['id'] ?? null,
            is_object($user) => $user->id ?? $user,
            default => $user,
        };
        if (!is_string($user) && !is_int($user) && !$user instanceof \Stringable) {
            throw new \UnexpectedValueException('The user of the session has no id: set the option "user"');
        }
        return (string) $user;
    }

    /**
     * The data without the keys that name another user than `$user`.
     *
     * @param array<mixed> $data
     * @return array<mixed>
     */
    public function onlyOf(string $user, array $data): array
    {
        $named = $this->userOf($data);
        if ($named === '' || $named === $user) {
            return $data;
        }
        $harmless = fn (string|int $key): bool => $this->userOf(array_diff_key($data, [$key => 0])) === $named;
        $rest = array_filter($data, $harmless, ARRAY_FILTER_USE_KEY);
        return $this->userOf($rest) === '' ? $rest : [];
    }

    /** @return list<string|int> */
    public function meta(): array
    {
        $cut = static fn (mixed $value): string => substr((string) $value, 0, 512);
        return Connection::pairs('META', array_map($cut, ($this->meta)()));
    }

    /**
     * @param array<string> $fields
     * @return list<string|int>
     */
    public function fields(array $fields): array
    {
        return Connection::pairs('FIELDS', $this->encrypt ? array_map($this->encrypt, $fields) : $fields);
    }

    /** PHP forgets everything after a request, so a key remembers for a day that this has been said. */
    public function logCut(int $wanted, int $granted): void
    {
        try {
            $first = $this->connection->call('SET', "cloakroom:preset:$this->namespace", 1, 'NX', 'EX', 86400);
        } catch (StoreException) {
            $first = true;
        }
        if ($first) {
            ($this->log)("Cloakroom: the preset of \"$this->namespace\" cuts sessions of $wanted s to $granted s");
        }
    }
}
