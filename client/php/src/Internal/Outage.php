<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal Bounds the repetitions of a Connection. Its commands share one outage, so that their waits do not add up. */
final class Outage
{
    private const PERIOD_NS = 3_000_000_000;
    private const PAUSE_US = 20_000;
    private const PAUSE_US_MAX = 200_000;

    private int|float|null $began = null;
    private int|float $failedAt = 0;

    /**
     * Returns whether a command can be sent again, after a pause. That is so until the outage has lasted for three
     * seconds, and after one timeout at most. A lost connection is retried at least once, because an idle one may have
     * died long ago.
     *
     * @param non-empty-list<Failure> $failures those of all attempts to send the command
     * @param int|float $sentAt the hrtime() at which the last one began
     */
    public function awaitNextAttempt(array $failures, int|float $sentAt): bool
    {
        $failure = end($failures);
        if ($failure === Failure::Permanent) {
            return false;
        }
        $now = hrtime(true);
        if ($this->began === null || $sentAt - $this->failedAt >= self::PERIOD_NS) {
            // A proxy may close the connection to a silent primary only after seconds, and the next attempt then
            // succeeds. After any other failure, the time of the attempt was a wait too.
            $this->began = $failure === Failure::Lost ? $now : $sentAt;
        }
        $this->failedAt = $now;
        $timeouts = \count(array_keys($failures, Failure::Timeout, true));
        if ($failures !== [Failure::Lost] && ($now - $this->began >= self::PERIOD_NS || $timeouts > 1)) {
            return false;
        }
        usleep(min(self::PAUSE_US * (\count($failures) - 1), self::PAUSE_US_MAX));
        return true;
    }
}
