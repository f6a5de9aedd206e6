"""`copy-in` reports success only after a check, and `copy-in --check` runs that check alone."""

import contextlib
import itertools
import pathlib
import signal
import threading
import typing
import unittest

import dumps
import peers
import servers
from migration.altered_source import Alter, AlteredSource, without_lines
from migration.copy_in_test import Copy, url_of
from on_disk import wait_for
from redis_cluster import RedisCluster, call, everything, field
from resp import Connection, ReplyError, send_all
from slow import slow

COPY_RIGHTS = ("~*", "+psync", "+replconf", "+ping", "+time", "+info", "+cluster|nodes", "+asking",
               "+select", "+scan", "+dump", "+pttl", "+pexpiretime")
EACH_TYPE = ("SET string 1", "HSET hash a 1 b 2", "SADD set a b", "RPUSH list a b",
             "ZADD zset 0.1 a -0 b inf c 1e30 d", "XADD stream 1-1 f v", "PFADD counter a",
             "SET distant 1 EX 900000000000")


def omitting(end: bytes, then: Alter = lambda words, reply: reply) -> Alter:
    """Removes the keys that end with `end` from the replies to SCAN."""
    return lambda words, reply: [reply[0], [key for key in reply[1] if not key.endswith(end)]
                                 ] if words[0] == b"SCAN" else then(words, reply)


def refusing(*names: bytes) -> Alter:
    return lambda words, reply: ReplyError("ERR not available") if words[0] in names else reply


@contextlib.contextmanager
def writes_to(server: servers.Server) -> typing.Iterator[None]:
    """Keeps creating, changing, deleting and expiring keys."""
    stop = threading.Event()

    def write() -> None:
        with contextlib.closing(server.connect()) as client:
            for number in itertools.count():
                send_all(client, [
                    ("SET", f"new:{number % 300}", number), ("INCR", "hot"),
                    ("DEL", f"new:{(number + 150) % 300}"), ("HSET", "hash", number % 50, number),
                    ("SET", f"brief:{number}", 1, "PX", 30),
                    ("EXPIRE", f"sess:{number % 200}", 3600 + number % 1000),
                    ("SET", "lock", 1) if number % 2 else ("DEL", "lock")])
                if stop.wait(0.002):
                    return
    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class CheckTest(unittest.TestCase):
    def setUp(self) -> None:
        self.begin(pathlib.Path("redis-server"))

    def begin(self, program: pathlib.Path) -> None:
        self.redis = self.enterContext(peers.start(program))
        self.target = self.enterContext(servers.cloakroom())
        self.old, self.new = map(self.connect, (self.redis, self.target))
        for db in (5, 0):
            send_all(self.old, [("SELECT", db), *map(str.split, EACH_TYPE),
                                *(("SET", f"sess:{n}", "ana", "EX", 3600) for n in range(200))])

    def connect(self, server: servers.Server) -> Connection:
        return self.enterContext(contextlib.closing(server.connect()))

    def copy(self, *options: object) -> Copy:
        return Copy(self, self.target.port, url_of(self.redis), *options)

    def scan_through(self, alter: Alter) -> Copy:
        proxy = self.enterContext(AlteredSource(self.redis.port, alter))
        return Copy(self, self.target.port, url_of(proxy), "--scan", "--replace")

    def test_check_alone_counts_each_kind_of_gap_after_an_import(self) -> None:
        self.old.call("SAVE")
        self.target = self.enterContext(servers.cloakroom(
            "--import-rdb", pathlib.Path(self.redis.folder, "dump.rdb")))
        self.copy("--check").ends(0, "^Verified: compared 416 keys with TTLs, and 416 values")
        new = self.connect(self.target)
        send_all(new, list(map(str.split, (
            "DEL sess:1 sess:2", "PERSIST sess:3", "EXPIRE sess:4 3000", "EXPIRE counter 99",
            "SET own 1", "SET string 2", "HSET hash a 2 b 1", "SREM set a", "SADD set c",
            "LMOVE list list LEFT RIGHT", "ZADD zset 0.2 a", "XDEL stream 1-1",
            "XADD stream 1-2 f v", "SELECT 5", "DEL set list", "RPUSH set a b"))))
        before = everything(new, 5)
        self.copy("--check").ends(
            1, "gap of 13 keys: 3 missing in the target, 7 with another value, 3 with another TTL")
        self.assertEqual(everything(new, 5), before)

    def test_check_compares_consumer_groups(self) -> None:
        for key in "abcd":
            send_all(self.old, [line.format(key).split() for line in (
                "XADD {} 1-1 f v", "XGROUP CREATE {} g 0", "XREADGROUP GROUP g ana STREAMS {} >")])
        self.copy("--scan").ends(0, "Verified")
        send_all(self.new, list(map(str.split, (
            "XGROUP DESTROY a g", "XACK b g 1-1", "XGROUP SETID c g 0",
            "XGROUP CREATECONSUMER d g idle"))))
        self.copy("--check").ends(1, "gap of 3 keys: 3 with another value")

    @slow
    def test_stream_that_vanishes_during_the_check_is_no_obstacle(self) -> None:
        def alter(words: list[bytes], reply: typing.Any) -> typing.Any:
            if words[0] != b"XINFO":
                return reply
            for db in (5, 0):
                send_all(self.old, [("SELECT", db), ("DEL", "stream")])
            return ReplyError("ERR no such key")
        self.scan_through(alter).ends(0, "Verified")

    def test_live_copy_fails_if_the_target_has_lost_keys(self) -> None:
        copy = self.copy().says("In step")
        self.new.call("DEL", "sess:100", "sess:101")
        copy.process.send_signal(signal.SIGUSR1)
        copy.ends(1, r"gap of 2 keys: 2 missing.*se\.\.\. \(db 0\)\nThe copy is not finished")
        self.assertNotIn("Finished", copy.text())
        self.copy("--finish").ends(0, "Verified.*\nFinished: all 416 keys")

    @slow
    def test_check_finds_a_database_that_info_hides(self) -> None:
        self.scan_through(without_lines(b"db5")).ends(1, "gap of 208 keys: 208 missing")

    @slow
    def test_check_finds_shards_that_info_hides(self) -> None:
        cluster = self.enterContext(RedisCluster(shards=2))
        for number in range(100):
            cluster.send(("SET", number, 1))
        self.redis = cluster.nodes[0]
        hidden = call(cluster.nodes[1], "DBSIZE")
        self.scan_through(lambda words, reply: reply.replace(
            b"cluster_enabled:1", b"cluster_enabled:0") if words[0] == b"INFO" else reply
        ).ends(1, f"{hidden} missing")

    @slow
    def test_check_finds_keys_that_scan_never_lists(self) -> None:
        self.old.call("ACL", "SETUSER", "default", "-@all", "+@read", "+info", "+select")
        self.scan_through(omitting(b"sess:7", refusing(b"RANDOMKEY"))).ends(
            1, "2 that the source counts, but SCAN does not list")

    @slow
    def test_omitted_keys_are_found_when_counts_prove_nothing(self) -> None:
        send_all(self.old, [("SELECT", 5), ("FLUSHDB",), ("SELECT", 0),
                            *(("SET", f"quiet:{n}7", 1, "EX", 3600) for n in range(5))])
        gap = r"gap of \d+ keys.*SCAN does not list"
        self.scan_through(omitting(b"7", refusing(b"INFO", b"DBSIZE"))).ends(1, gap)
        self.scan_through(omitting(b"7", refusing(b"INFO", b"DBSIZE", b"RANDOMKEY"))).ends(
            0, "not verified")
        with writes_to(self.redis):
            self.scan_through(omitting(b"7")).ends(1, gap)
        self.old.call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.addCleanup(self.old.call, "CLIENT", "UNPAUSE")
        self.scan_through(omitting(b"7")).ends(1, gap)

    @slow
    def test_paused_source_that_lists_no_keys_is_a_gap(self) -> None:
        send_all(self.old, [("FLUSHALL",), ("SET", "sess:1", "ana", "EX", 3600)])
        wait_for(lambda: b"avg_ttl=0" not in self.old.call("INFO", "keyspace"))
        self.old.call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.addCleanup(self.old.call, "CLIENT", "UNPAUSE")
        self.scan_through(omitting(b"")).ends(1, "gap of 1 key")

    @slow
    def test_paused_source_with_only_expired_keys_is_not_asked_for_a_random_one(self) -> None:
        send_all(self.old, [("MULTI",), ("SELECT", 2), ("SET", "brief", 1, "PX", 1),
                            ("CLIENT", "PAUSE", 600_000, "WRITE"), ("EXEC",)])
        self.addCleanup(self.old.call, "CLIENT", "UNPAUSE")
        self.copy("--scan").ends(0, "Verified: compared 416 keys")
        self.assertNotIn(b"randomkey", self.old.call("INFO", "commandstats"))

    @slow
    def test_check_compares_the_length_of_a_large_hash(self) -> None:
        self.old.call("HSET", "large", *range(24_000))
        self.copy("--scan").ends(0, "Verified")
        self.new.call("HDEL", "large", 0)
        self.copy("--check").ends(1, "1 with another value")

    @slow
    def test_check_does_not_trust_dump(self) -> None:
        wrong = dumps.payload(0, dumps.string(b"2"))
        self.scan_through(lambda words, reply: wrong if words == [b"DUMP", b"string"] else reply
                          ).ends(1, "2 with another value")

    @slow
    def test_writes_and_expiry_are_no_gap(self) -> None:
        for program in (pathlib.Path("redis-server"), *peers.programs()):
            self.begin(program)
            with self.subTest(program=program), writes_to(self.redis):
                self.copy("--scan").ends(0, "(?s)has had writes.*Verified")
                self.new.call("REPLICAOF", "127.0.0.1", self.redis.port)
                wait_for(lambda: field(self.target, "master_link_status") == "up")
                self.copy("--check").ends(0, "Verified")

    @slow
    def test_writes_do_not_hide_a_gap(self) -> None:
        with writes_to(self.redis):
            self.scan_through(without_lines(b"db5")).ends(0, "Verified")
        self.assertEqual(everything(self.new, 5).keys(), everything(self.old, 5).keys())

    @slow
    def test_expired_keys_of_a_paused_source_are_no_gap(self) -> None:
        send_all(self.old, [("MULTI",), *(("SET", n, 1, "PX", 1) for n in range(300)),
                            ("CLIENT", "PAUSE", 600_000, "WRITE"), ("EXEC",)])
        self.addCleanup(self.old.call, "CLIENT", "UNPAUSE")
        self.copy("--scan").ends(0, "Verified: compared 416 keys")
        self.assertEqual(self.old.call("DBSIZE"), 508)

    @slow
    def test_account_without_the_rights_of_the_check_still_copies(self) -> None:
        self.old.call("ACL", "SETUSER", "mover", "on", ">secret", *COPY_RIGHTS)
        url = f"redis://mover:secret@127.0.0.1:{self.redis.port}"
        Copy(self, self.target.port, url, "--finish").ends(0, "not verified: .*NOPERM.*\nFinished")
        Copy(self, self.target.port, url, "--check").ends(1, "not verified")
        self.new.call("DEL", "hash")
        Copy(self, self.target.port, url, "--check").ends(1, "1 missing")
        self.copy("--scan", "--replace", "--no-check").ends(0, "not verified.*\nFinished")


if __name__ == "__main__":
    unittest.main()
