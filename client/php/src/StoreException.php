<?php

declare(strict_types=1);

namespace Cloakroom;

use Cloakroom\Internal\HttpRefusal;
use Cloakroom\Native\Refusal;
use Symfony\Component\HttpKernel\Exception\HttpExceptionInterface;

/** Thrown when the server rejects a command or does not reply. */
class StoreException extends \RuntimeException
{
    /** @internal The reason of a write that the server refuses because its disk is full. It still accepts logouts. */
    public const DISK_FULL = 'MISCONF';

    /**
     * The first word of the server's error, such as `SESSLIMIT` or `BLOCKED`. It is `NOCOOKIE` if a change needs a
     * cookie that cannot be sent, `NOLOGIN` if a device call finds no user, and empty if the connection has failed.
     */
    public readonly string $reason;

    public function __construct(string $message, ?\Throwable $previous = null)
    {
        parent::__construct($message, 0, $previous);
        $this->reason = preg_match('/^(?!SSL |AUTH failed while)[A-Z]{2,}(?= |$)/', $message, $word) ? $word[0] : '';
        // Remove the arguments from all stack traces, including the Redis client's, because they contain session ids.
        for ($error = $this; $error !== null; $error = $error->getPrevious()) {
            $frames = array_map(static fn (array $frame) => array_diff_key($frame, ['args' => 0]), $error->getTrace());
            $base = $error instanceof \Exception ? \Exception::class : \Error::class;
            (new \ReflectionProperty($base, 'trace'))->setValue($error, $frames);
        }
    }

    /** Whether the error's reason is one of the given codes. */
    public function is(string ...$reasons): bool
    {
        return in_array($this->reason, $reasons, true);
    }

    /** @internal Throws this error again, unless its reason is one of the given codes. */
    public function throwUnless(string ...$reasons): void
    {
        if (!$this->is(...$reasons)) {
            throw $this;
        }
    }

    /** @internal Whether the reply was lost, so that the command may or may not have taken effect. */
    public function isLostReply(): bool
    {
        return $this->is('', 'UNCERTAIN');
    }

    /** @internal Whether the server has refused a login because of its user. */
    public function isRefusedLogin(): bool
    {
        return $this->is('BLOCKED', 'SESSLIMIT', 'REVOKED');
    }

    /** @internal Returns the error to throw. That of a refused login gives status 403 if nothing catches it. */
    public function withStatus(): self
    {
        if (!$this->isRefusedLogin()) {
            return $this;
        }
        Refusal::expect();
        return interface_exists(HttpExceptionInterface::class) ? new HttpRefusal($this->getMessage()) : $this;
    }

    /** @internal Whether a limit has refused the command, which may therefore succeed later. */
    public function isOverLimit(): bool
    {
        return $this->is('SESSLIMIT', 'QUOTA', 'OOM', self::DISK_FULL);
    }
}
