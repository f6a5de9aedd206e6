<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Warnings about a site's set-up, which would otherwise fill the log. Each appears once a day. */
final class Warnings
{
    /** @param \Closure(string): mixed $log */
    public function __construct(
        private readonly Connection $connection,
        private readonly string $namespace,
        private readonly \Closure $log,
    ) {
    }

    /** A key on the server enforces the rate limit, because PHP keeps no state between requests. */
    public function log(string $topic, string $line): void
    {
        try {
            $isFirst = $this->connection->call(['SET', "cloakroom:$topic:$this->namespace", 1, 'NX', 'EX', 86400]);
        } catch (StoreException) {
            $isFirst = true;
        }
        if ($isFirst) {
            ($this->log)($line);
        }
    }

    /** @param list<string|int> $keys the session keys that a passive request has changed, if any */
    public function passiveChange(array $keys): void
    {
        if ($keys) {
            $names = addcslashes(Text::cut('"' . implode('", "', $keys) . '"'), "\0..\37");
            $this->log('passive', "Cloakroom: a passive request has changed $names, so it extends the session");
        }
    }

    public function latePassiveMark(): void
    {
        $this->log('late-mark', 'Cloakroom: a request was marked as passive after its session had been extended. '
            . 'Mark it before the session starts');
    }
}
