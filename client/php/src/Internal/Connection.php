<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/** @internal A common interface to phpredis and Predis. It bypasses their key prefixes and serializers. */
final class Connection
{
    private const TOKEN_BYTES_MIN = 22;
    /** The commands that older servers lack, and that follow others which would have revealed a plain Redis. */
    private const NEWER = ['SESSION.READ', 'SESSION.UPDATE', 'SESSION.REMEMBER', 'SESSION.RESUME', 'SESSION.FORGET'];

    /**
     * @var \WeakMap<object, bool> For each client, whether its last reply was a nil that was accepted without checking
     *     that replies and commands are still in sync.
     */
    private static \WeakMap $afterNil;

    /**
     * @param \Closure(): (\Redis|\Predis\Client) $client
     * @param (\Closure(): mixed)|null $discard is called when the connection has failed
     */
    public function __construct(private readonly \Closure $client, private readonly ?\Closure $discard = null)
    {
        self::$afterNil ??= new \WeakMap();
    }

    /** Wraps a client or a client factory. A factory is called at the first command, and again after a failure. */
    public static function to(\Redis|\Predis\Client|\Closure $redis): self
    {
        if (!$redis instanceof \Closure) {
            return new self(static fn () => $redis);
        }
        $made = (object) ['client' => null];
        $connect = static fn (): \Redis|\Predis\Client => $made->client ??= $redis();
        return new self($connect, static fn () => $made->client = null);
    }

    /**
     * Sends a command. Returns null for nil, and throws for every error.
     *
     * The application shares the connection, and may have left a reply unread. So unless `$expected` recognizes the
     * reply, an ECHO checks that replies and commands are in step.
     *
     * @param list<string|int> $args
     * @param (\Closure(mixed): ?bool)|null $expected validates the reply. If it returns null, the reply is accepted
     *     unless the connection may be out of sync.
     * @param (\Closure(): int)|null $age computes the AUTHAGE value just before each attempt
     * @param array<string, list<int>> $optional options with their arguments. If an older server does not know one, the
     *     command is sent again without it.
     */
    public function call(array $args, ?\Closure $expected = null, ?\Closure $age = null, array $optional = []): mixed
    {
        $all = $args;
        foreach ($optional as $name => $arguments) {
            \array_push($all, $name, ...$arguments);
        }
        try {
            $redis = ($this->client)();
            $client = $redis instanceof \Redis ? new PhpRedis($redis) : new Predis($redis);
            $reply = $client->send($all, $age);
            $isUnknown = $reply instanceof StoreException && isset($optional[$reply->unknownOption()]);
            // If the last nil reply really belonged to an application command, replies are off by one, and this reply
            // may contain another request's session.
            $suspect = $reply === null ? $client->isSuspect() : self::$afterNil[$redis] ?? false;
            $accepted = $isUnknown || ($expected && ($expected($reply) ?? !$suspect));
            self::$afterNil[$redis] = $accepted && $reply === null;
            if (!$accepted && !self::isInSync($client)) {
                throw new StoreException('The connection had an unread reply');
            }
        } catch (\Throwable $e) {
            ($client ?? null)?->reset();
            $this->discard?->__invoke();
            throw $e instanceof StoreException ? $e : new StoreException($e->getMessage(), $e);
        }
        if ($isUnknown) {
            return $this->call($args, $expected, $age, array_diff_key($optional, [$reply->unknownOption() => 0]));
        }
        return $reply instanceof StoreException ? throw self::withoutIds($reply, $args) : $reply;
    }

    /**
     * Sends an idempotent command, and sends it again if its outcome is unknown.
     *
     * @param list<string|int> $args
     * @param (\Closure(mixed): ?bool)|null $expected as for call()
     * @param array<string, list<int>> $optional as for call()
     */
    public function callWithRetry(
        array $args,
        ?\Closure $expected = null,
        ?\Closure $age = null,
        array $optional = [],
    ): mixed {
        try {
            return $this->call($args, $expected, $age, $optional);
        } catch (StoreException $e) {
            $e->is('', 'UNCERTAIN') || throw $e;
        }
        // With NOREUSE, SESSION.ROTATE would fail if its first attempt has taken effect.
        unset($optional['NOREUSE']);
        return $this->call($args, $expected, $age, $optional);
    }

    /**
     * Converts a flat list to a map.
     *
     * @param list<mixed> $flat name, value, name, value, ...
     * @return array<mixed>
     */
    public static function map(array $flat): array
    {
        for ($map = [], $at = 1, $count = \count($flat); $at < $count; $at += 2) {
            $map[$flat[$at - 1]] = $flat[$at];
        }
        return $map;
    }

    /**
     * Builds an option such as `FIELDS n f v ...`, or nothing if there are no pairs.
     *
     * @param array<string> $pairs
     * @return list<string|int>
     */
    public static function pairs(string $option, array $pairs): array
    {
        $args = $pairs ? [$option, \count($pairs)] : [];
        foreach ($pairs as $name => $value) {
            array_push($args, $name, $value);
        }
        return $args;
    }

    /**
     * Removes session ids from an error. Unlike Cloakroom, Redis quotes the arguments of an unknown session command.
     *
     * @param list<string|int> $args
     */
    private static function withoutIds(StoreException $error, array $args): StoreException
    {
        $reply = $error->getMessage();
        $secrets = array_filter($args, static fn ($word): bool => \strlen("$word") >= self::TOKEN_BYTES_MIN);
        $message = str_replace($secrets, '(redacted)', explode(', with args', $reply)[0]);
        if (preg_match('/^ERR unknown command .SESSION\./i', $reply)) {
            $message = str_contains($reply, 'with: (redacted)') || \in_array($args[0], self::NEWER, true)
                ? "$message: this store needs a newer Cloakroom server"
                : "ERR this is not a Cloakroom server: it has no $args[0]. "
                    . 'Connect the session store to cloakroom-server instead of Redis or Valkey';
        }
        return $message === $reply ? $error : new StoreException($message);
    }

    /** Checks with ECHO that replies match their commands. A permission error that names ECHO also proves it. */
    private static function isInSync(PhpRedis|Predis $client): bool
    {
        $reply = $client->send(['ECHO', $nonce = bin2hex(random_bytes(8))]);
        return $reply instanceof StoreException ? stripos($reply->getMessage(), "'echo'") !== false : $reply === $nonce;
    }
}
