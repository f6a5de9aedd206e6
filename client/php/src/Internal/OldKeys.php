<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\Takeover;

/** @internal The plain keys of the store that the application has had before. */
final class OldKeys
{
    /** Old workers prolong a kept key, so its mark must last as long as the stage with both stores can. */
    private const STAGE_SECONDS = 30 * 86400;

    /** @param \Closure(string): array<mixed> $decode */
    public function __construct(
        public readonly Takeover $takeover,
        private readonly Connection $connection,
        private readonly \Closure $decode,
    ) {
    }

    public function exists(string $id): bool
    {
        return $this->connection->call(['EXISTS', $this->takeover->prefix . $id]) === 1;
    }

    /** @return array<mixed> the data, if the session has not been moved yet */
    public function read(#[\SensitiveParameter] string $id): array
    {
        $text = $this->connection->call(['GET', $this->takeover->prefix . $id]);
        return !$text || $this->connection->call(['EXISTS', $this->mark($id)]) ? [] : ($this->decode)($text);
    }

    /** The seconds that the old key has left, or a negative number. */
    public function secondsLeft(string $id): int
    {
        return $this->connection->call(['TTL', $this->takeover->prefix . $id]);
    }

    public function moved(string $id, int $lifetime): void
    {
        if ($this->takeover->keep) {
            $this->connection->call(['SET', $this->mark($id), 1, 'EX', $lifetime + self::STAGE_SECONDS]);
        } else {
            $this->delete($id);
        }
    }

    public function delete(string $id): void
    {
        $this->connection->call(['DEL', $this->takeover->prefix . $id]);
    }

    private function mark(string $id): string
    {
        return 'cloakroom:moved:' . hash('sha256', $this->takeover->prefix . $id);
    }
}
