<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;
use Predis\Client;
use Predis\Connection\StreamConnection;

/** @internal Sends commands with Predis. */
final class Predis
{
    private const NOT_IDEMPOTENT = ['SESSION.INCR', 'SESSION.REVOKE'];
    /** The maps within a reply whose keys the application chooses. With the keys 0, 1, ..., they look like lists. */
    private const MAPS = ['fields', 'meta', 'addresses'];

    public function __construct(private readonly Client $client)
    {
    }

    /**
     * Returns an error reply as a StoreException, and throws if the connection fails.
     *
     * @param list<string|int> $args
     */
    public function send(array $args, ?\Closure $age = null): mixed
    {
        $client = $this->client;
        // Use the primary's connection directly, as Predis's replication and Sentinel layers resend commands.
        $sendsOnce = $age || in_array($args[0], self::NOT_IDEMPOTENT, true);
        if ($sendsOnce && method_exists($client->getConnection(), 'getMaster')) {
            $client->getConnection()->switchToMaster();
            $client = new Client($client->getConnection()->getMaster());
        }
        if ($age) {
            $client->connect();
            array_push($args, 'AUTHAGE', $age());
        }
        $reply = $client->executeRaw(array_map(strval(...), $args), $failed);
        if (self::hasBrokenOff($client->getConnection())) {
            throw new StoreException(Connection::INCOMPLETE);
        }
        return $failed ? new StoreException($reply) : self::flatten($reply);
    }

    /** Whether the client's timeout for a reply has passed since that hrtime(). */
    public function hasTimedOut(int|float $start): bool
    {
        $connection = $this->client->getConnection();
        $parameters = method_exists($connection, 'getParameters') ? $connection->getParameters() : null;
        $timeout = (float) ($parameters?->read_write_timeout ?? ini_get('default_socket_timeout'));
        return $timeout > 0 && (hrtime(true) - $start) / 1e9 >= $timeout - 0.001;
    }

    /** Always false: Predis connects again at the next command. */
    public function isBeyondRepair(): bool
    {
        return false;
    }

    /** Always false: Predis closes its connection after every failure, so a timeout leaves no unread reply. */
    public function isSuspect(): bool
    {
        return false;
    }

    /** Drops all unread replies. */
    public function reset(): void
    {
        $this->client->disconnect();
    }

    /** Turns the maps of RESP3 into the lists of names and values that RESP2 has in their place. */
    private static function flatten(mixed $reply, bool $isMap = false): mixed
    {
        if (!\is_array($reply)) {
            return $reply;
        }
        $isMap = $isMap || !array_is_list($reply);
        $flat = [];
        foreach ($reply as $name => $value) {
            if ($isMap) {
                $flat[] = "$name";
            }
            $flat[] = \is_array($value) ? self::flatten($value, \in_array($name, self::MAPS, true)) : $value;
        }
        return $flat;
    }

    /** Predis takes a part of a reply's last line for the whole, and so the start of a list for an empty list. */
    private static function hasBrokenOff(object $connection): bool
    {
        $node = method_exists($connection, 'getCurrent') ? $connection->getCurrent() : $connection;
        $stream = $node instanceof StreamConnection && $node->isConnected() ? $node->getResource() : null;
        // Predis 3 wraps the resource.
        $state = \is_resource($stream) ? stream_get_meta_data($stream) : $stream?->getMetadata();
        return !empty($state['eof']) || !empty($state['timed_out']);
    }
}
