<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

use Cloakroom\StoreException;

/**
 * @internal A common interface to phpredis and Predis. It bypasses their key prefixes and serializers.
 *
 * call() repeats the commands for which that is always safe, and callWithRetry() any that it is given. Outage sets the
 * bounds. The Redis client's own retries are off where that is possible. Predis's replication layer may still repeat a
 * SESSION.ROTATE unchanged, which Renewal::rotate() notices.
 */
final class Connection
{
    public const INCOMPLETE = 'The reply is incomplete';

    /** The commands that take effect once, however often they are sent. isRepeatable() has the exceptions. */
    private const REPEATABLE = [
        'SESSION.GET' => true, 'SESSION.LOAD' => true, 'SESSION.TOUCH' => true, 'SESSION.SET' => true,
        'SESSION.PUT' => true, 'SESSION.LIST' => true, 'SESSION.READ' => true, 'SESSION.CHECK' => true,
        'SESSION.WHY' => true, 'SESSION.ENDED' => true, 'GET' => true, 'EXISTS' => true, 'TTL' => true,
    ];

    /** Whether the account has turned out to lack SESSION.EXPLAIN. */
    public bool $isExplainForbidden = false;

    /**
     * @var \WeakMap<object, bool> For each client, whether its last reply was a nil that was accepted without checking
     *     that replies and commands are still in sync.
     */
    private static \WeakMap $afterNil;

    private ?Outage $outage = null;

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
     */
    public function call(array $args, ?\Closure $expected = null, ?\Closure $age = null): mixed
    {
        return $this->send($args, $expected, $age, self::isRepeatable($args));
    }

    /**
     * Sends an idempotent command whose outcome the caller must learn. Its first lost reply is always followed by
     * another attempt, even after a long timeout.
     *
     * @param list<string|int> $args
     * @param (\Closure(mixed): ?bool)|null $expected as for call()
     * @param list<string> $firstOptions options that are left out once a reply has been lost. With NOREUSE, a repeated
     *     SESSION.ROTATE would fail if the first one has taken effect.
     */
    public function callWithRetry(
        array $args,
        ?\Closure $expected = null,
        ?\Closure $age = null,
        array $firstOptions = [],
    ): mixed {
        return $this->send($args, $expected, $age, repeats: true, insists: true, firstOptions: $firstOptions);
    }

    /**
     * Converts a flat list to a map.
     *
     * @param list<mixed> $flat name, value, name, value, ...
     * @return array<mixed>
     */
    public static function map(array $flat): array
    {
        $map = [];
        $count = \count($flat);
        for ($at = 1; $at < $count; $at += 2) {
            $map[$flat[$at - 1]] = $flat[$at];
        }
        return $map;
    }

    /** Whether a reply is a complete map with this entry, by which a command recognizes it as its own. */
    public static function hasEntry(mixed $reply, string $name, #[\SensitiveParameter] string|int $value): bool
    {
        $at = self::isComplete($reply) ? array_search($name, $reply, true) : false;
        return $at !== false && ($reply[$at + 1] ?? null) === $value;
    }

    /** Whether a reply is a whole list of pairs. phpredis has false or null for elements that it has not received. */
    public static function isComplete(mixed $reply): bool
    {
        return \is_array($reply) && \count($reply) % 2 === 0
            && !\in_array(false, $reply, true) && !\in_array(null, $reply, true);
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
     * A repeated SESSION.SET would conflict with its own first attempt if it checks the version or logs out.
     *
     * @param list<string|int> $args
     */
    private static function isRepeatable(array $args): bool
    {
        return isset(self::REPEATABLE[$args[0]])
            && ($args[0] !== 'SESSION.SET' || !\in_array('IFVER', $args, true) && !\in_array('LOGOUT', $args, true));
    }

    /**
     * @param list<string|int> $args
     * @param list<string> $firstOptions
     */
    private function send(
        array $args,
        ?\Closure $expected,
        ?\Closure $age,
        bool $repeats,
        bool $insists = false,
        array $firstOptions = [],
    ): mixed {
        $failures = [];
        $loss = null;
        while (true) {
            $sentAt = hrtime(true);
            $client = null;
            $words = $firstOptions && !$loss ? [...$args, ...$firstOptions] : $args;
            try {
                $redis = ($this->client)();
                $client = $redis instanceof \Redis ? new PhpRedis($redis, $repeats) : new Predis($redis);
                $reply = $client->send($words, $age);
                self::requireOwnReply($redis, $client, $reply, $expected);
                if (!$reply instanceof StoreException) {
                    $this->outage = null;
                    return $reply;
                }
                $error = Diagnosis::ofReply($reply, $words)->withStatus();
                $failure = Failure::of($error, hasTimedOut: false);
            } catch (\Throwable $e) {
                $error = $e instanceof StoreException ? $e : new StoreException($e->getMessage(), $e);
                $failure = Failure::of($error, (bool) $client?->hasTimedOut($sentAt));
                $error = $failure === Failure::Lost ? Diagnosis::ofLoss($error) : $error;
                $client?->reset();
                $this->discard?->__invoke();
                if (!$this->discard && $client?->isBeyondRepair()) {
                    $failure = Failure::Permanent;
                }
            }
            $failures[] = $failure;
            $isFirstLoss = !$loss && $error->isLostReply();
            $loss = $isFirstLoss ? $error : $loss;
            $isInTime = $repeats && ($this->outage ??= new Outage())->awaitNextAttempt($failures, $sentAt);
            if (!$isInTime && !($insists && $isFirstLoss)) {
                // The caller must learn that an earlier attempt may have run.
                throw $failure === Failure::Unavailable ? $loss ?? $error : $error;
            }
        }
    }

    /**
     * Throws unless `$reply` answers the command that was just sent, by the rule "requests are isolated".
     *
     * Suppose that a command of the application has timed out, and its reply arrives later. Every command then gets the
     * reply to the one before it, which may be another browser's session. A nil reply does not show whose it is. So
     * once one has been accepted, the next reply must be recognized or checked.
     *
     * @param (\Closure(mixed): ?bool)|null $expected as for call()
     */
    private static function requireOwnReply(
        object $redis,
        PhpRedis|Predis $client,
        mixed $reply,
        ?\Closure $expected,
    ): void {
        $isAccepted = $expected === null ? false : $expected($reply);
        if ($isAccepted === null) {
            $isSuspect = $reply === null ? $client->isSuspect() : self::$afterNil[$redis] ?? false;
            $isAccepted = !$isSuspect;
        }
        self::$afterNil[$redis] = $isAccepted && $reply === null;
        if ($isAccepted) {
            return;
        }
        $isInSync = self::isInSync($client);
        if (!$isInSync) {
            throw new StoreException('The connection had an unread reply');
        }
    }

    /** Checks with ECHO that replies match their commands. A permission error that names ECHO also proves it. */
    private static function isInSync(PhpRedis|Predis $client): bool
    {
        $nonce = bin2hex(random_bytes(8));
        $reply = $client->send(['ECHO', $nonce]);
        return $reply instanceof StoreException ? stripos($reply->getMessage(), "'echo'") !== false : $reply === $nonce;
    }
}
