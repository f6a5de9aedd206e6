"""The reported Redis version, and the features of Redis 7.2 and 7.4 that the 7.0 model lacks."""

import random
import struct
import time
import typing
import unittest

import peers
from on_disk import wait_for
from replicas import ReplicaCase, info
from resp import Connection

CALL = "return redis.call(unpack(ARGV))"
# Commands that reply with the score of "a", the only member of "z". Some of them remove it.
WITH_SCORE = (
    "ZSCORE z a", "ZMSCORE z a", "ZINCRBY z 0 a", "ZADD z INCR 0 a", "ZRANK z a WITHSCORE",
    "ZRANGE z 0 -1 WITHSCORES", "ZREVRANGEBYSCORE z +inf -inf WITHSCORES", "ZSCAN z 0",
    "ZRANDMEMBER z 1 WITHSCORES", "ZRANDMEMBER z -1 WITHSCORES", "ZUNION 1 z WITHSCORES",
    "ZINTER 1 z WITHSCORES", "ZDIFF 1 z WITHSCORES", "ZPOPMIN z", "ZPOPMAX z 1", "BZPOPMIN z 0",
    "ZMPOP 1 z MIN", "BZMPOP 0 1 z MAX")


def pairs(reply: list[typing.Any]) -> dict[bytes, typing.Any]:
    return dict(zip(reply[::2], reply[1::2]))


def denials(client: Connection) -> list[dict[bytes, typing.Any]]:
    return [pairs(entry) for entry in client.call("ACL", "LOG")]


class RedisVersionTest(ReplicaCase):
    def test_redis_version_option_selects_the_number_and_the_client_fields(self) -> None:
        for options, version, number in (((), b"7.4.7", 0x070407),
                                         (("--redis-version", "7.0"), b"7.0.15", 0x07000F)):
            _, client = self.start(*options)
            self.assertEqual(info(client, "server")["redis_version"], version.decode())
            self.assertEqual(pairs(client.call("HELLO"))[b"version"], version)
            self.assertEqual(
                client.call("EVAL", "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", 0),
                [version, number])
            client.raw("AUTH", "nobody", "wrong")
            [denial] = denials(client)
            self.assertEqual(len(denial), 7 if options else 10)
            for line in (client.call("CLIENT", "INFO"), client.call("CLIENT", "LIST"),
                         denial[b"client-info"]):
                self.assertIn(b" multi=-1 qbuf=" if options else b" multi=-1 watch=0 qbuf=", line)

    def test_doubles_have_the_text_of_the_reported_version(self) -> None:
        for options, text in ((), b"0.1"), (("--redis-version", "7.0"), b"0.10000000000000001"):
            _, client = self.start(*options)
            for protocol in (2, 3):
                client.call("HELLO", protocol)
                for command in (*map(str.split, WITH_SCORE), ("EVAL", "return {double=0.1}", 0),
                                *(("EVAL", CALL, 0, *line.split()) for line in WITH_SCORE)):
                    client.call("ZADD", "z", "0.1", "a")
                    self.assertRegex(client.raw(*command), b"[\n,]%b\r\n" % text, command)

    def test_lua_number_keeps_its_text_as_an_argument(self) -> None:
        _, client = self.start()
        client.call("EVAL", "redis.call('RPUSH', KEYS[1], 0.1, 1e17)", 1, "list")
        self.assertEqual(client.call("LRANGE", "list", 0, -1), [b"0.10000000000000001", b"1e+17"])

    @unittest.skipUnless(peers.programs(), "needs Redis 8 or Valkey 9 in CLOAKROOM_PEERS")
    def test_doubles_read_as_in_newer_servers(self) -> None:
        draw = random.Random(1)
        scores = [*struct.unpack("5000d", draw.randbytes(40_000)), 2.0**62, -2.0**62, 2.0**63,
                  *(draw.getrandbits(draw.randint(1, 70)) / 10**draw.randint(0, 25)
                    for _ in range(5000))]
        words = [word for pair in enumerate(scores) if pair[1] == pair[1] for word in pair[::-1]]
        _, client = self.start()
        for program in peers.programs():
            theirs = self.enterContext(peers.start(program)).connect()
            self.addCleanup(theirs.close)
            for each in (client, theirs):
                each.call("ZADD", "z", *map(repr, words))
            self.assertEqual(*(each.call("ZRANGE", "z", 0, -1, "WITHSCORES")
                               for each in (client, theirs)))

    def test_lua_os_library_has_only_a_read_only_clock(self) -> None:
        _, client = self.start()
        self.assertEqual(client.call("EVAL", """
            local began, names = os.clock(), {}
            repeat until os.clock() > began
            for name in pairs(os) do names[#names + 1] = name end
            return names""", 0), [b"clock"])
        self.assertIn(b"a nil value", client.raw("EVAL", "return os.getenv('HOME')", 0))
        self.assertIn(b"readonly table", client.raw("EVAL", "os.clock = nil", 0))

    def test_blocking_commands_return_immediately_in_scripts(self) -> None:
        _, client = self.start()
        for command, reply in (("BLPOP l 0", [b"l", b"a"]), ("BRPOP l 0", [b"l", b"a"]),
                               ("BLMOVE l m LEFT LEFT 0", b"a"), ("BRPOPLPUSH l m 0", b"a"),
                               ("BZPOPMIN z 0", [b"z", b"a", b"1"]),
                               ("BZPOPMAX z 0", [b"z", b"a", b"1"])):
            client.call("FLUSHALL")
            self.assertIsNone(client.call("EVAL", CALL, 0, *command.split()))
            client.call("RPUSH", "l", "a")
            client.call("ZADD", "z", 1, "a")
            self.assertEqual(client.call("EVAL", CALL, 0, *command.split()), reply)

    def test_wait_in_a_script_counts_only_replicas_that_have_the_writes(self) -> None:
        (server, client), (_, replica) = self.start(), self.start()
        self.follow(replica, server.port)
        client.call("SET", "a", 1)
        self.assertEqual(client.call("WAIT", 1, 0), 1)
        self.assertEqual(client.call("EVAL", CALL, 0, "WAIT", 2, 0), 1)
        writes = "redis.call('INCR', 'a') " + CALL
        self.assertEqual(client.call("EVAL", writes, 0, "WAIT", 1, 0), 0)
        self.assertEqual(client.call("EVAL", writes, 0, "WAITAOF", 1, 1, 0), [0, 0])

    def test_read_only_transaction_runs_while_memory_is_full(self) -> None:
        _, client = self.start()
        for command in ("SET a 1", "CONFIG SET maxmemory 1", "MULTI", "GET a"):
            client.call(*command.split())
        self.assertEqual(client.call("EXEC"), [b"1"])

    def test_acl_log_entry_keeps_its_id_and_creation_time_when_repeated(self) -> None:
        _, client = self.start()
        client.raw("AUTH", "ana", "wrong")
        created = denials(client)[0][b"timestamp-created"]
        self.assertAlmostEqual(created / 1000, time.time(), delta=60)
        client.raw("AUTH", "ben", "wrong")
        client.call("BLPOP", "empty", "0.002")  # lets the clock advance
        client.raw("AUTH", "ana", "wrong")
        ana, ben = denials(client)
        self.assertEqual((ana[b"entry-id"], ben[b"entry-id"]), (0, 1))
        self.assertEqual(ana[b"timestamp-created"], created)
        self.assertGreater(ana[b"timestamp-last-updated"], created)

    def test_info_counts_watching_subscribed_and_blocked_clients(self) -> None:
        server, client = self.start("--bind", "127.0.0.1")
        self.assertEqual(info(client, "server")["listener0"],
                         f"name=tcp,bind=127.0.0.1,port={server.port}")
        others = [server.connect() for _ in range(4)]
        for other, command in zip(others, ("WATCH a b", "WATCH b c", "SUBSCRIBE x y",
                                           "BLPOP d e f g 0")):
            self.addCleanup(other.close)
            other.send(*command.split())

        def counts() -> list[int]:
            fields = info(client, "clients")
            return [int(fields[name]) for name in (
                "pubsub_clients", "watching_clients", "total_watched_keys", "total_blocking_keys")]
        wait_for(lambda: counts() == [1, 2, 3, 4])
        self.assertEqual(client.call("CLIENT", "LIST").count(b" watch=2 "), 2)
        for other in others:
            other.close()
        wait_for(lambda: counts() == [0, 0, 0, 0])

    def test_info_counts_evicted_scripts_and_event_loop_work(self) -> None:
        _, client = self.start()
        for number in range(503):
            client.call("EVAL", f"return {number}", 0)
        wait_for(lambda: all(int(info(client, "stats")[name]) > 0 for name in (
            "eventloop_duration_cmd_sum", "instantaneous_eventloop_cycles_per_sec",
            "instantaneous_eventloop_duration_usec")))
        self.assertEqual(info(client, "stats")["evicted_scripts"], "3")
        client.call("CONFIG", "RESETSTAT")
        self.assertEqual(info(client, "stats")["evicted_scripts"], "0")

    def test_loglevel_nothing_drops_warnings(self) -> None:
        server, client = self.start()
        for level in ("nothing", "warning"):
            client.call("CONFIG", "SET", "loglevel", level)
            client.call("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, f"at level {level}")
        wait_for(lambda: "at level warning" in server.log())
        self.assertNotIn("at level nothing", server.log())


if __name__ == "__main__":
    unittest.main()
