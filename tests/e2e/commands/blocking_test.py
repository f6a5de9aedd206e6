#!/usr/bin/env python3
"""Clients that wait for an element. Each case also runs against redis-server, which shows that it
expects the right thing, and through another node in cluster_blocking_test.py."""

import resource
import time
import typing
import unittest

import servers
from on_disk import wait_for
from replicas import info
from resp import Connection, ReplyError, encode
from slow import slow

CROWD = 10_000
# Each command that can wait, with `{}` for its timeout.
WAITS = ("BLPOP k {}", "BRPOP k {}", "BLMOVE k to LEFT LEFT {}", "BRPOPLPUSH k to {}",
         "BLMPOP {} 1 k LEFT", "BZPOPMIN k {}", "BZPOPMAX k {}", "BZMPOP {} 1 k MIN")


def allow_crowd() -> tuple[str, str]:
    """Lets this process and its servers open enough sockets. Returns the option for a server."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    return "--maxclients", str(CROWD + 100)


def send(client: Connection, lines: str) -> int:
    """Sends commands, which `|` separates, in one write. Returns their number."""
    commands = [line.split() for line in lines.split("|")]
    client.send_bytes(b"".join(map(encode, commands)))
    return len(commands)


def texts(reply: typing.Any) -> typing.Any:
    """A reply with text in the place of bytes, and its first word in the place of an error."""
    if isinstance(reply, list):
        return [texts(each) for each in reply]
    if isinstance(reply, ReplyError):
        return str(reply).split()[0]
    return reply.decode() if isinstance(reply, bytes) else reply


class BlockingTest(unittest.TestCase):
    front: servers.Server  # to which the clients that wait connect
    executor: servers.Server  # which has the keys

    @classmethod
    def setUpClass(cls) -> None:
        cls.front = cls.executor = cls.enterClassContext(servers.cloakroom(*allow_crowd()))

    def setUp(self) -> None:
        self.client = self.connect(self.executor)
        self.await_waiting(0)
        self.client.call("FLUSHALL")

    def connect(self, server: servers.Server) -> Connection:
        client = server.connect(timeout=20)
        self.addCleanup(client.close)
        return client

    def do(self, lines: str) -> typing.Any:
        """Returns the reply to the last command."""
        return [texts(self.client.read()) for _ in range(send(self.client, lines))][-1]

    def waiting(self) -> int:
        return int(info(self.client, "clients")["blocked_clients"])

    def await_waiting(self, count: int) -> None:
        wait_for(lambda: self.waiting() == count)

    def waiter(self, lines: str, client: Connection | None = None) -> Connection:
        """A client that has sent these commands, and waits in one of them."""
        client, before = client or self.connect(self.front), self.waiting()
        send(client, lines)
        self.await_waiting(before + 1)
        return client

    def assert_replies(self, clients: list[Connection], *replies: typing.Any) -> None:
        self.assertEqual([texts(client.read()) for client in clients], list(replies))

    def test_blocked_clients_are_served_in_arrival_order_after_a_push(self) -> None:
        waiters = [self.waiter(line) for line in (
            "BLPOP other k k 0", "BLMPOP 0 2 k other RIGHT COUNT 2", "BRPOPLPUSH k to 0",
            "BRPOP k 0", "BLPOP k 0")]
        self.assertEqual(self.do("LPUSH k a b c d"), 4)
        self.assert_replies(waiters[:3], ["k", "d"], ["k", ["a", "b"]], "c")
        self.assertEqual(self.do("RPUSH other x|EXISTS k other to"), 2)
        self.waiter("BLPOP k 0", waiters[0])
        self.do("RPUSH k e|RPUSH k f|RPUSH k g")
        self.assert_replies([*waiters[3:], waiters[0]], ["k", "e"], ["k", "f"], ["k", "g"])

    def test_blocked_clients_wake_only_for_their_key_type_and_database(self) -> None:
        elsewhere, modern = self.connect(self.front), self.connect(self.front)
        elsewhere.call("SELECT", 1)
        modern.call("HELLO", 3)
        waiters = [self.waiter("BZPOPMIN k 0", elsewhere), self.waiter("BLPOP k 0"),
                   self.waiter("BZPOPMAX k 0"), self.waiter("BZMPOP 0 1 k MIN COUNT 5", modern)]
        self.do("SET k text|FLUSHALL|ZADD k 1.5 a 2 b inf c")
        self.assert_replies(waiters[2:], ["k", "c", "inf"], ["k", [["a", 1.5], ["b", 2.0]]])
        self.do("RPUSH k d|SELECT 1|ZADD k 1 e")
        self.assert_replies(waiters[:2], ["k", "e", "1"], ["k", "d"])

    def test_blocking_commands_return_nil_only_after_their_timeout(self) -> None:
        patient = self.waiter("BLPOP k 1000")
        for protocol, nothing in ((2, b"*-1\r\n"), (3, b"_\r\n")):
            client = self.connect(self.front)
            client.call("HELLO", protocol)
            for line in WAITS:
                began = time.monotonic()
                self.assertEqual(client.raw(*line.format(0.02).split()), nothing, line)
                self.assertGreater(time.monotonic() - began, 0.018)
        self.assertEqual(self.do("RPUSH k a b|LLEN k"), 1)
        self.assert_replies([patient], ["k", "a"])

    def test_blpop_timeout_does_not_affect_the_next_blocking_command(self) -> None:
        waiter = self.connect(self.front)
        send(waiter, "BLPOP k 0.2|BLPOP later 0")
        wait_for(self.waiting)
        self.do("RPUSH k a|BLPOP clock 0.3|RPUSH later b")
        waiter.read()
        self.assert_replies([waiter], ["later", "b"])

    @slow
    def test_idle_timeout_skips_blocked_clients(self) -> None:
        waiter, idle = self.waiter("BLPOP k 0"), self.connect(self.front)
        admin = self.connect(self.front)
        admin.call("HELLO", 3)
        admin.call("SUBSCRIBE", "nothing")  # a subscriber has no timeout
        admin.call("CONFIG", "SET", "timeout", 1)
        self.assertTrue(idle.at_end())
        admin.call("CONFIG", "SET", "timeout", 0)
        self.connect(self.executor).call("RPUSH", "k", "a")
        self.assert_replies([waiter], ["k", "a"])

    def test_blocked_client_keeps_waiting_while_writes_are_refused(self) -> None:
        waiter = self.waiter("BLMOVE k to LEFT LEFT 0")
        for option in ("maxmemory", "min-replicas-to-write"):
            self.do(f"CONFIG SET {option} 9|CLIENT PAUSE 10000 WRITE|CLIENT UNPAUSE")
            self.assertIn(self.do("SET a b"), ("OOM", "NOREPLICAS"))
            self.do(f"CONFIG SET {option} 0")
        self.do("RPUSH k a")
        self.assert_replies([waiter], "a")

    def test_blocking_commands_return_immediately_in_transactions_and_scripts(self) -> None:
        self.client = self.connect(self.front)
        lines = "|".join(line.format(0) for line in WAITS)
        self.assertEqual(self.do(f"MULTI|{lines}|EXEC"), [None] * len(WAITS))
        for line in ("BLMPOP 0 1 k LEFT", "BZMPOP 0 1 k MIN"):
            self.assertIsNone(self.do(f"EVAL return(redis.call(unpack(ARGV))) 0 {line}"))

    def test_blocked_clients_are_not_served_in_the_middle_of_a_transaction_or_script(self) -> None:
        waiter = self.waiter("BLPOP k 0")
        self.assertEqual(self.do("MULTI|RPUSH k a|LPOP k|RPUSH k b|DEL k|EXEC"), [1, "a", 1, 1])
        self.assertEqual(self.do("EVAL redis.call('RPUSH','k','c')return(redis.call('LPOP','k'))"
                                 " 1 k"), "c")
        self.do("MULTI|RPUSH k d|PEXPIREAT k 1|EXEC|MULTI|RPUSH k e|LPUSH k f|EXEC")
        self.assert_replies([waiter], ["k", "f"])

    def test_blocked_client_wakes_whichever_command_creates_its_key(self) -> None:
        for lines in ("RENAME l k", "RENAMENX l k", "COPY l k", "SORT l STORE k", "RPOPLPUSH l k",
                      "SET k text|COPY l k REPLACE", "EVAL redis.call('LPUSH','k',1) 1 k",
                      "EVAL redis.call('RESTORE','k',0,redis.call('DUMP','l')) 2 k l",
                      "SELECT 1|RPUSH k 1|MOVE k 0", "SELECT 1|RPUSH k 1|SWAPDB 0 1",
                      "COPY l k DB 1|SWAPDB 1 0", "ZUNIONSTORE k 1 z", "ZINTERSTORE k 1 z",
                      "ZDIFFSTORE k 1 z", "ZRANGESTORE k z 0 0", "ZINCRBY k 2 1"):
            with self.subTest(lines):
                self.do("SELECT 0|FLUSHALL|RPUSH l 1|ZADD z 2 1")
                is_list = not lines.startswith("Z")
                waiter = self.waiter("BLPOP k 0" if is_list else "BZPOPMIN k 0")
                self.do(lines)
                self.assert_replies([waiter], ["k", "1"] if is_list else ["k", "1", "2"])
                self.assertEqual(self.do("SELECT 0|EXISTS k"), 0)

    def test_chained_blmoves_complete_before_the_next_command(self) -> None:
        waiters = [self.waiter(f"BLMOVE {number} {(number + 1) % 20} LEFT RIGHT 0")
                   for number in reversed(range(20))]
        watcher = self.connect(self.front)
        watcher.call("WATCH", 7)
        self.assertEqual(self.do("RPUSH 0 a|KEYS *"), ["0"])
        self.assert_replies(waiters, *["a"] * 20)
        send(watcher, "MULTI|EXEC")
        self.assert_replies([watcher] * 2, "OK", None)

    def test_blmove_to_a_key_of_the_wrong_type_leaves_the_element_for_the_next_client(self) -> None:
        waiters = [self.waiter("BLMOVE k to LEFT LEFT 0"), self.waiter("BLPOP k 0")]
        self.do("SET to text|RPUSH k a")
        self.assert_replies(waiters, "WRONGTYPE", ["k", "a"])

    def test_blpop_delays_the_commands_pipelined_after_it(self) -> None:
        waiter = self.waiter("INCR n|BLPOP k 0|INCR n|BLPOP k 0|INCR n")
        self.assert_replies([waiter], 1)
        send(waiter, "PING")
        self.assertEqual(self.do("GET n"), "1")
        self.do("RPUSH k a")
        self.assert_replies([waiter] * 2, ["k", "a"], 2)
        self.await_waiting(1)
        self.assertEqual(self.do("GET n"), "2")
        self.do("RPUSH k b")
        self.assert_replies([waiter] * 3, ["k", "b"], 3, "PONG")

    def test_blocked_client_consumes_no_element_after_it_disconnects(self) -> None:
        for behind in ("", "|PING", "|ECHO " + "x" * 50_000):
            self.waiter("BLPOP k 0" + behind).close()
            self.await_waiting(0)
        killed = self.connect(self.front)
        number = killed.call("CLIENT", "ID")
        self.waiter("BLMOVE k to LEFT LEFT 0", killed)
        self.assertEqual(self.connect(self.front).call("CLIENT", "KILL", "ID", number), 1)
        self.await_waiting(0)
        self.assertEqual(self.do("RPUSH k a|LLEN k"), 1)

    def test_client_unblock_wakes_a_blocked_client(self) -> None:
        waiter, admin = self.connect(self.front), self.connect(self.front)
        number = waiter.call("CLIENT", "ID")
        for how, reply in (((), None), (("TIMEOUT",), None), (("ERROR",), "UNBLOCKED")):
            self.assertEqual(admin.call("CLIENT", "UNBLOCK", number, *how), 0)
            self.waiter("BLPOP k 0|PING", waiter)
            self.assertRegex(self.do("CLIENT LIST"), " flags=[A-Za-z]*b")
            self.assertEqual(admin.call("CLIENT", "UNBLOCK", number, *how), 1)
            self.assert_replies([waiter] * 2, reply, "PONG")
        self.assertEqual(self.do("RPUSH k a|LLEN k"), 1)
        self.assertNotRegex(self.do("CLIENT LIST"), " flags=[A-Za-z]*b")

    def test_replicaof_unblocks_clients_with_an_error(self) -> None:
        waiter = self.waiter("BLPOP k 0")
        self.addCleanup(self.do, "REPLICAOF NO ONE")
        self.do(f"REPLICAOF 127.0.0.1 {servers.free_port()}")
        self.assert_replies([waiter], "UNBLOCKED")

    @slow
    def test_blpop_gives_one_element_to_each_of_thousands_of_clients(self) -> None:
        if resource.getrlimit(resource.RLIMIT_NOFILE)[0] < CROWD + 200:
            self.skipTest("too few open files are allowed")
        waiters = []
        for number in range(CROWD):
            waiters.append(self.connect(self.front))
            waiters[-1].send("BLPOP", f"own:{number}", "k", 1000 * (number % 2))
            if number % 400 == 0:  # more could overflow the backlog of the listener
                self.await_waiting(number + 1)
        self.await_waiting(CROWD)
        self.assertEqual(self.connect(self.front).call("RPUSH", "k", *range(CROWD + 1)), CROWD + 1)
        self.assertEqual(sorted(int(waiter.read()[1]) for waiter in waiters), list(range(CROWD)))
        self.assertEqual((self.do("LLEN k"), self.waiting()), (1, 0))


class RedisTest(BlockingTest):
    test_blpop_gives_one_element_to_each_of_thousands_of_clients = None  # needs no comparison

    @classmethod
    def setUpClass(cls) -> None:
        servers.need_model()
        cls.front = cls.executor = cls.enterClassContext(servers.redis("--hz", 100))


if __name__ == "__main__":
    unittest.main()
