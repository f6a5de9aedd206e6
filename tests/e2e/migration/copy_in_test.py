"""`cloakroom-cli copy-in` follows a Redis Cluster, or one Redis, into a running cluster."""

import contextlib
import os
import pathlib
import pty
import random
import signal
import subprocess
import tempfile
import unittest

import peers
import servers
from certificates import TlsCase
from clusters import ShardsCase, nodes_of
from holdings import call_all
from migration import follow_test
from redis_cluster import MODEL, RedisCluster, call, everything, field, slot_of
from holdings import store_groups, value_of
from on_disk import kill, wait_for
from slow import slow

LEDGER_DB = 15
TAGS = [f"tag{number}" for number in range(40)]


class Copy:
    """A running `cloakroom-cli copy-in` process."""

    def __init__(self, case, port, *arguments, before=(), **streams):
        self.case = case
        self.path = case.enterContext(tempfile.NamedTemporaryFile()).name
        with open(self.path, "ab") as output:
            self.process = case.enterContext(subprocess.Popen(
                [servers.BUILD / "cloakroom-cli", "-p", str(port), *before, "copy-in",
                 *map(str, arguments)],
                **{"stdin": subprocess.PIPE, "stdout": output, "stderr": output, **streams}))
        case.addCleanup(self.process.kill)

    def text(self):
        return pathlib.Path(self.path).read_text()

    def until(self, condition):
        def holds():
            ended = self.process.poll() is not None
            held = condition()
            self.case.assertTrue(held or not ended, self.text())
            return held
        try:
            wait_for(holds, 90)
        except AssertionError as error:
            raise AssertionError(self.text()) from error
        return self

    def says(self, text, times=1):
        return self.until(lambda: self.text().count(text) >= times)

    def ends(self, code, pattern):
        self.until(lambda: self.process.poll() is not None)
        self.case.assertEqual(self.process.returncode, code, self.text())
        self.case.assertRegex(self.text(), pattern)

    def finish(self):
        self.process.send_signal(signal.SIGUSR1)
        self.ends(0, "Finished")


def url_of(server):
    return f"redis://127.0.0.1:{server.port}"


def random_commands(draw, tag):
    """Returns a random command, transaction or script for the slot of `tag`. All TTLs are long."""
    def key(kind):
        return f"{{{tag}}}{kind}{draw.randrange(3)}"
    number = draw.randrange(20)
    choices = [
        ("SET", key("s"), number), ("SET", key("s"), number, "EX", 5000), ("INCR", key("s")),
        ("APPEND", key("s"), 1), ("MSET", key("s"), 1, key("s"), 2), ("PFADD", key("p"), number),
        ("HSET", key("h"), number, 1), ("HINCRBY", key("h"), number, 1), ("HDEL", key("h"), number),
        ("SADD", key("t"), number, "a"), ("SPOP", key("t")), ("SMOVE", key("t"), key("t"), "a"),
        ("RPUSH", key("l"), number, 1), ("LMOVE", key("l"), key("l"), "LEFT", "RIGHT"),
        ("SORT", key("l"), "STORE", key("l")), ("ZINCRBY", key("z"), "0.5", number),
        ("ZUNIONSTORE", key("z"), 2, key("z"), key("t")), ("BITOP", "NOT", key("b"), key("s")),
        ("XADD", key("e"), "MAXLEN", number, "*", "f", number),
        ("RENAME", key("h"), key("h")), ("COPY", key("z"), key("z"), "REPLACE"),
        ("EVAL", "redis.call('INCR', KEYS[1]) redis.call('DEL', KEYS[2])", 2, key("n"), key("l")),
        *(each for kind in "shtlze" for each in [
            draw.choice([("DEL", key(kind)), ("EXPIRE", key(kind), 4000), ("PERSIST", key(kind)),
                         ("PEXPIRE", key(kind), 0)])])]
    if draw.random() < 0.1:
        return [("MULTI",), *draw.sample(choices, 3), ("EXEC",)]
    return [draw.choice(choices)]


class FromClusterTest(ShardsCase):
    needs_failover = True

    def begin(self, program):
        self.source = self.enterContext(RedisCluster(program))
        self.draw = random.Random(1)
        self.write(1500)

    def write(self, count=20):
        for _ in range(count):
            self.source.send(*random_commands(self.draw, self.draw.choice(TAGS)))

    def assert_arrives(self, copy, node, own):
        wanted = self.source.everything() | own
        self.assertGreater(len(wanted), 100)
        client = self.connect(node)
        with contextlib.suppress(AssertionError):
            copy.until(lambda: not self.differences(client, wanted))
        self.assertEqual(self.differences(client, wanted), {}, copy.text())

    @staticmethod
    def differences(client, wanted):
        """Deadlines shift by some milliseconds when slots of the target move."""
        try:
            found = everything(client)
        except (TypeError, ValueError):  # a key has changed while it was read
            return {"unsteady": True}
        return {key: (wanted.get(key), found.get(key)) for key in wanted.keys() | found.keys()
                if not peers.near(list(wanted.get(key, ())), list(found.get(key, ())), 30_000)}

    def follow_through_everything(self, program):
        nodes = self.grow(4, 1)
        self.begin(program)
        source = self.source
        replica, = source.add_replicas(source.primaries[:1])
        client = self.connect(nodes[3])
        call_all(client, [("SET", f"{{{tag}}}of the target", 1) for tag in TAGS])
        own = everything(client)
        token = client.call("SESSION.CREATE", "web", "ana")[1]
        copy = Copy(self, nodes[0].port, url_of(replica))
        copy.until(lambda: self.write() or "In step with 3 shards" in copy.text())
        self.assert_arrives(copy, nodes[3], own)

        with self.subTest("slots of the source move"):
            for tag in TAGS[:3]:
                source.move(tag, lambda tag=tag: source.send(random_commands(self.draw, tag)[-1]))
            self.assert_arrives(copy, nodes[3], own)

        with self.subTest("one shard is flushed"):
            call(source.primaries[1], "FLUSHALL")
            self.write(100)
            self.assert_arrives(copy, nodes[3], own)

        with self.subTest("links are cut, and one stream is lost"):
            copy.process.send_signal(signal.SIGSTOP)
            for node in source.primaries:
                call(node, "CLIENT", "KILL", "TYPE", "replica")
            call(source.primaries[2], "CONFIG", "SET", "repl-backlog-size", 1)
            tag = next(tag for tag in TAGS if source.owner_of(tag) is source.primaries[2])
            self.write(300)
            for _ in range(10):
                source.send(("SET", f"{{{tag}}}large", "x" * 100_000))
            copy.process.send_signal(signal.SIGCONT)
            self.assert_arrives(copy, nodes[3], own)
            self.assertEqual(field(source.primaries[2], "sync_full"), "2")

        with self.subTest("a primary of the source dies with writes that its replica lacks"):
            call(replica, "CONFIG", "SET", "masterauth", "wrong")
            call(replica, "CLIENT", "KILL", "TYPE", "master")
            self.write(200)
            self.assert_arrives(copy, nodes[3], own)
            kill(source.primaries[0])
            call(replica, "CLUSTER", "FAILOVER", "TAKEOVER")
            call(replica, "CONFIG", "SET", "masterauth", "")
            source.primaries[0] = replica
            source.await_all()
            self.write(100)
            self.assert_arrives(copy, nodes[3], own)

        with self.subTest("slots of the target move"):
            client.call("CLUSTER", "REWEIGH", 0, "0.5")
            copy.until(lambda: self.write() or (nodes[3].status()["shards"][0]["slots"] < 6000))
            self.assert_arrives(copy, nodes[3], own)

        with self.subTest("a primary of the target dies"):
            shard = next(each["shard"] for each in nodes[0].status()["nodes"]
                         if each["port"] == nodes[0].port)
            primary, heir = nodes_of(nodes, shard)
            other = next(node for node in nodes if node not in (primary, heir))
            # Simulates writes lost in the failover.
            client.call("DEL", *list(source.everything())[:50])
            self.assertEqual(client.call("WAIT", 1, 20_000), 1)
            self.write(50)
            primary.kill()
            self.write(100)
            copy.says("failed over")
            self.assert_arrives(copy, other, own)

        self.write(100)
        copy.finish()
        client = self.connect(other)
        self.assertEqual(self.differences(client, source.everything() | own), {})
        self.assertIn(f"all {len(source.everything())} keys", copy.text())
        self.assertIsNotNone(client.call("SESSION.GET", token))
        self.assertEqual(everything(client, LEDGER_DB), {})

    @slow
    def test_copy_in_follows_a_redis_cluster_through_migrations_and_failures(self):
        self.follow_through_everything(MODEL)

    def test_copy_in_follows_clusters_of_newer_redis_and_valkey(self):
        if not peers.programs():
            self.skipTest("needs Redis 8 or Valkey 9 in CLOAKROOM_PEERS")
        for program in peers.programs():
            with self.subTest(program=program):
                self.follow_through_everything(program)
                self.follow_newer_commands()
            self.doCleanups()

    def follow_newer_commands(self):
        target = self.enterContext(servers.cloakroom())
        source = self.source
        source.send(("HSETEX", "early", "PXAT", peers.FAR_MS, "FIELDS", 1, "code", 1))
        copy = Copy(self, target.port, url_of(source.primaries[1])).says("In step")
        source.send(("HSET", "late", "code", 1), ("HPEXPIREAT", "late", peers.FAR_MS, "FIELDS", 1,
                                                  "code"))
        slot, old = slot_of(TAGS[5]), source.owner_of(TAGS[5])
        new = next(node for node in source.primaries if node is not old)
        if source.program.name == "valkey-server":
            call(old, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE",
                 call(new, "CLUSTER", "MYID"))
        elif call(new, "COMMAND", "INFO", "cluster|migration")[0]:
            call(new, "CLUSTER", "MIGRATION", "IMPORT", slot, slot)
        else:
            source.move(TAGS[5], self.write)
        copy.until(lambda: self.write() or source.owner_of(TAGS[5]) is new)
        wait_for(lambda: call(old, "CLUSTER", "COUNTKEYSINSLOT", slot) == 0)
        self.write(200)
        copy.finish()
        with contextlib.closing(target.connect()) as client:
            self.assertEqual(self.differences(client, source.everything()), {})
            for key in ("early", "late"):
                self.assertEqual(client.call("HPEXPIRETIME", key, "FIELDS", 1, "code"),
                                 [peers.FAR_MS])


class FromOneRedisTest(unittest.TestCase):
    def setUp(self):
        self.redis = self.enterContext(servers.redis("--repl-diskless-sync-delay", 0))
        self.target = self.enterContext(servers.cloakroom())
        self.source = self.enterContext(contextlib.closing(self.redis.connect()))
        self.client = self.enterContext(contextlib.closing(self.target.connect()))

    def copy(self, *arguments, **streams):
        return Copy(self, self.target.port, url_of(self.redis), *arguments, **streams)

    def test_copy_in_copies_all_databases_and_finishes_after_the_last_write(self):
        draw = random.Random(2)
        copy = self.copy().says("In step with 1 shard")

        def write():
            commands = [follow_test.random_command(draw) for _ in range(200)]
            peers.send_all(self.source, [each for each in commands if each[0] != "SWAPDB"])
            return "still gets writes" in copy.text()
        write()
        copy.process.stdin.write(b"finish\n")
        copy.process.stdin.flush()
        copy.until(write)
        self.source.call("SWAPDB", *follow_test.DATABASES[:2])
        for db in follow_test.DATABASES:  # keys that are about to expire cannot be compared
            self.source.call("SELECT", db)
            for key in self.source.call("KEYS", "*"):
                self.source.call("EXPIRE", key, 3600, "XX")
        self.source.call("CLIENT", "PAUSE", 600_000, "WRITE")
        copy.ends(0, "Finished")
        for db in range(16):
            self.assertEqual(everything(self.client, db), everything(self.source, db))
        self.source.call("CLIENT", "UNPAUSE")

    @slow
    def test_copy_in_rerun_removes_keys_deleted_from_the_source(self):
        self.source.call("MSET", "stays", 1, "goes", 1, "goes later", 1)
        self.client.call("SET", "of the target", 1)
        copy = self.copy().says("In step")
        copy.process.send_signal(signal.SIGINT)
        copy.ends(1, "interrupted\nThe copy is not finished")
        self.source.call("DEL", "goes")
        self.copy().says("In step").process.kill()
        self.source.call("DEL", "goes later")
        self.copy("--finish").ends(0, "all 1 key ")
        self.assertCountEqual(self.client.call("KEYS", "*"), [b"stays", b"of the target"])

    @slow
    def test_copy_in_overwrites_existing_keys_only_with_replace(self):
        self.source.call("SET", "sess:0123456789", "of the source")
        self.client.call("SET", "sess:0123456789", "of the target")
        self.copy("--finish").ends(1, r"has a key sess:\.\.\. \(db 0\).*--replace")
        self.assertEqual(self.client.call("GET", "sess:0123456789"), b"of the target")
        self.copy("--finish", "--replace").ends(0, "Finished")
        self.assertEqual(self.client.call("GET", "sess:0123456789"), b"of the source")

    @slow
    def test_copy_in_reports_functions_and_skips_them_on_request(self):
        self.source.call("SET", "kept", 1)
        copy = self.copy().says("In step")
        self.source.call("FUNCTION", "LOAD",
                         "#!lua name=lib\nredis.register_function('f', function() end)")
        copy.ends(1, r"FUNCTION.*import-other-types skip")
        self.copy().ends(1, "1 function libraries")
        self.copy("--import-other-types", "skip").says("In step").finish()
        self.assertEqual(self.client.call("KEYS", "*"), [b"kept"])

    @slow
    def test_copy_in_follows_consumer_groups(self):
        store_groups(self.source, "jobs", 12)
        copy = self.copy().says("In step")
        for change in ("XREADGROUP GROUP g cy STREAMS jobs >", "XACK jobs g 6",
                       "XGROUP DELCONSUMER jobs g ana", "XGROUP CREATE jobs new $"):
            self.source.call(*change.split())
            expected = value_of(self.source, b"stream", b"jobs")
            wait_for(lambda: value_of(self.client, b"stream", b"jobs") == expected)
        copy.finish()

    @slow
    def test_copy_in_explains_each_failure(self):
        Copy(self, self.redis.port, url_of(self.target)).ends(1, "is not a Cloakroom")
        Copy(self, self.target.port, url_of(self.target)).ends(1, "must be a Redis")
        Copy(self, self.target.port, "http://a").ends(2, "must be of the form redis://")
        Copy(self, self.target.port, url_of(self.redis) + "/3").ends(2, "all databases")
        self.source.call("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@all", "-psync")
        for password, reason in ("secret", "refuses PSYNC"), ("wrong", "WRONGPASS"):
            Copy(self, self.target.port,
                 f"redis://reader:{password}@127.0.0.1:{self.redis.port}").ends(1, reason)
        self.source.call("SET", "large", os.urandom(3_000_000))
        self.client.call("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", "2mb")
        self.copy().ends(1, "OOM")
        self.client.call("CONFIG", "SET", "maxmemory", 0)
        copy = self.copy("--retry-timeout", 1).says("In step")
        kill(self.redis)
        copy.ends(1, f"gave up after 1 s: .*{self.redis.port}")
        self.assertEqual(self.client.call("STRLEN", "large"), 3_000_000)

    @slow
    def test_copy_in_warns_only_if_the_target_evicts_keys(self):
        for policy in ("noeviction", "sessions-anonymous-first", "allkeys-lru"):
            self.client.call("FLUSHALL")
            self.client.call("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", "1gb")
            copy = self.copy().says("In step")
            copy.finish()
            self.assertEqual("evicts keys" in copy.text(), policy == "allkeys-lru", copy.text())

    @slow
    def test_copy_in_shows_a_progress_bar_on_a_terminal(self):
        ours, its = pty.openpty()
        for end in ours, its:
            self.addCleanup(os.close, end)
        self.copy("--finish", stderr=its).ends(0, "Finished")
        self.assertIn(b"[" + b"#" * 30 + b"] 100 %  in sync", os.read(ours, 65536))


class WithTlsTest(TlsCase):
    def test_copy_in_works_with_tls_and_a_restricted_account(self):
        redis = self.start("--repl-diskless-sync-delay", 0, program="redis-server")
        call(redis, "SET", "sess:1", "ana")
        call(redis, "ACL", "SETUSER", "mover", "on", ">p@ss", "~*", "+psync", "+replconf", "+ping",
             "+time", "+info", "+cluster|nodes", "+asking", "+select", "+scan", "+dump", "+pttl",
             "+pexpiretime")
        target = self.start()
        url = f"rediss://mover:p%40ss@127.0.0.1:{redis.port}"
        identity = ("--source-cert", self.ca.client.cert, "--source-key", self.ca.client.key)
        Copy(self, target.port, url, "--source-cacert", self.stranger.cert, *identity,
             before=self.ca.cli_options()).ends(1, "certificate")
        Copy(self, target.port, url, "--finish", "--source-cacert", self.ca.cert, *identity,
             before=self.ca.cli_options()).ends(0, "Finished")
        self.assertEqual(call(target, "GET", "sess:1"), b"ana")


if __name__ == "__main__":
    unittest.main()
