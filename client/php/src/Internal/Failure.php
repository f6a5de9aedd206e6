<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;
use Predis\Connection\Resource\Exception\StreamInitException;

/** @internal Why a command has failed, as far as that decides whether it is sent again. */
enum Failure
{
    /** Another attempt would fail in the same way. */
    case Permanent;
    /** The command has not run, because the server is starting, has no primary, or is moving the session. */
    case Unavailable;
    /** The connection has failed, or the primary behind it. The command may have run. */
    case Lost;
    /** The client has stopped waiting. The command may have run. */
    case Timeout;

    /**
     * The clients report a wrong name, password or certificate like a lost connection. phpredis's
     * "AUTH failed while reconnecting" is left out, because a connection that closes at once causes it too.
     * Predis 3 begins with "Failed:" if the server refuses a command of its set-up.
     */
    private const MISCONFIGURED = '/getaddrinfo|no such file|certificate|WRONGPASS|NOAUTH|`AUTH` failed|`SELECT`'
        . '|^Failed: (ERR|NOPERM) /i';

    /** @param bool $hasTimedOut whether the attempt has taken as long as the client waits for a reply */
    public static function of(StoreException $error, bool $hasTimedOut): self
    {
        if ($error->is('LOADING', 'TRYAGAIN', 'CLUSTERDOWN', 'MASTERDOWN')) {
            return self::Unavailable;
        }
        if (!$error->is('')) {
            return $error->isLostReply() ? self::Lost : self::Permanent;
        }
        // Frameworks turn the warnings of a broken socket into an ErrorException. Predis 3 has a class of its own for
        // a connection that it cannot open.
        $cause = $error->getPrevious();
        $isFromClient = $cause instanceof \RedisException || $cause instanceof \Predis\CommunicationException
            || $cause instanceof StreamInitException || $cause instanceof \ErrorException;
        $message = $error->getMessage();
        return match (true) {
            !$isFromClient && $message !== Connection::INCOMPLETE => self::Permanent,
            preg_match(self::MISCONFIGURED, $message) === 1 => self::Permanent,
            $hasTimedOut || stripos($message, 'timed out') !== false => self::Timeout,
            default => self::Lost,
        };
    }
}
