<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal Adds the likely cause to an error's message. The error's reason stays as it is. */
final class Diagnosis
{
    private const TOKEN_BYTES_MIN = 22;
    /** Unlike Cloakroom, Redis quotes the arguments of an unknown session command, if it mentions them at all. */
    private const FROM_REDIS = "/^ERR unknown command .SESSION\.\w+['`](?!, with args beginning with:(?! ['`]))/i";
    /** The errors of a server, or of a cluster with a node, that lacks a command or option of version 0.7.0. */
    private const UNSUPPORTED = "/ERR unknown (command|option)|arguments for 'session\.|0\.[2-7]\.0 on all nodes/i";
    /** A proxy's answer to a command that it does not know. Only Cloakroom redacts the arguments. */
    private const NOT_PASSED = '/(unknown|unsupported) command(?!.*\(redacted\))/i';
    /** How phpredis, Predis and PHP's streams report that the peer has closed the connection. */
    private const CLOSED = '/read error on connection|error on read socket|Connection (lost|closed)'
        . '|Error while reading line|already at the end|reset by peer|Broken pipe/i';
    private const PROXY_HINT
        = ". A proxy that passes only Redis's commands, such as twemproxy, cannot serve this store";

    /**
     * Explains an error reply, and removes session ids from it.
     *
     * @param list<string|int> $args
     */
    public static function ofReply(StoreException $error, array $args): StoreException
    {
        $reply = $error->getMessage();
        $isSessionCommand = str_starts_with($args[0], 'SESSION.');
        $secrets = array_filter($args, static fn ($word): bool => \strlen("$word") >= self::TOKEN_BYTES_MIN);
        $message = str_replace($secrets, '(redacted)', explode(', with args', $reply)[0]);
        if (preg_match(self::FROM_REDIS, $reply)) {
            $message = "ERR this is not a Cloakroom server: it has no $args[0]. "
                . 'Connect the session store to cloakroom-server instead of Redis or Valkey';
        } elseif ($isSessionCommand && preg_match(self::UNSUPPORTED, $reply)) {
            $message .= '. This needs Cloakroom 0.7.0 or later on all nodes';
        }
        if ($isSessionCommand && preg_match(self::NOT_PASSED, $reply)) {
            $message .= self::PROXY_HINT;
        }
        return $message === $reply ? $error : new StoreException($message);
    }

    /** Explains a lost connection. phpredis also reports an error reply without a code as one. */
    public static function ofLoss(StoreException $error): StoreException
    {
        $message = $error->getMessage();
        $mayBeProxy = preg_match(self::CLOSED, $message) || preg_match(self::NOT_PASSED, $message);
        if (!$mayBeProxy) {
            return $error;
        }
        return new StoreException(rtrim($message, '. ') . self::PROXY_HINT, $error->getPrevious());
    }
}
