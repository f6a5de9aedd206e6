"""Streams move from and to redis-server, and the servers of CLOAKROOM_PEERS. The random writes of
follow_test.py also include streams."""

import pathlib
import random
import tempfile
import unittest

import dumps
import peers
from holdings import store_groups, store_streams, value_of
from migration.follow_test import replication
from migration.peers_test import PeersCase
from on_disk import tool, wait_for
from replicas import dump
from resp import Connection, send_all

# DUMP of Redis 6.2, 7.0, 7.4, 8.6 and 8.8 after adding 1-1, 2-0, 3-5 and 4-0, and deleting the
# first and the last. All layouts begin with NODES. Each has its type, RDB version and own ending.
NODES = ("0110000000000000000100000000000000014047470000001d0002010201010181610200010301000100010"
         "101040102010101dfff028178020401000102010401020181620202018163020301080103010301dfff0204"
         "010401ff020400")
LAYOUTS = [(15, 9, "00"), (19, 10, "020004000400"), (21, 12, "020004000400"),
           (26, 13, "02000400040040644064000000"), (27, 14, "02000400040040644064000000")]
# Servers before Redis 8.6 reject some or all of these commands.
NEWER_WRITES = ("XADD new KEEPREF 1 f v", "XADD new DELREF MAXLEN 5 2 f v", "XADD new 3 f v",
                "XADD new IDMP producer 1 * f v", "XADD new IDMPAUTO producer * f v",
                "XADD new IDMP producer 1 * f v", "XADD new MAXLEN ~ 0 IDMPAUTO producer * f v",
                "XCFGSET new IDMP-DURATION 50", "XDELEX new DELREF IDS 1 2",
                "XTRIM new MINID 2 ACKED")


def work_in_groups(rng: random.Random, count: int, newer: bool = False) -> list[list[str]]:
    """Random commands for the stream "s" of store_groups. `newer` adds those of Redis 8."""
    lines = ["XADD s * f v"] * 3 + [
        "XREADGROUP GROUP {g} {c} COUNT 3 STREAMS s >", "XACK s {g} {id} {id2}", "XDEL s {id}",
        "XREADGROUP GROUP {g} {c} COUNT 1 NOACK STREAMS s >", "XCLAIM s {g} {c} 0 {id} FORCE",
        "XAUTOCLAIM s {g} {c} 0 {id} COUNT 2"] * 2 + [
        "XGROUP CREATE s {g} {id}", "XGROUP SETID s {g} {id}", "XGROUP DESTROY s h",
        "XGROUP DELCONSUMER s {g} cy", "XTRIM s MINID {low}"] + newer * [
        "XACKDEL s {g} {refs} IDS 2 {id} {id2}", "XDELEX s ACKED IDS 2 {id} {id2}",
        "XNACK s {g} {release} IDS 2 {id} {id2} FORCE", "XTRIM s MINID {low} {refs}",
        "XADD s {refs} MAXLEN {length} * f v"]
    # Some servers replicate a new consumer only with its first entry.
    known = [f"XGROUP CREATECONSUMER s {group} {consumer}".split()
             for group in "gh" for consumer in ("ana", "bob", "cy")]
    return [rng.choice(lines).format(
        g=rng.choice("ggh"), c=rng.choice(("ana", "bob", "cy")), id=rng.randint(1, 300),
        id2=rng.randint(1, 300), low=number // 10, length=3000 - number // 20,
        refs=rng.choice(("KEEPREF", "DELREF", "ACKED")),
        release=rng.choice(("SILENT", "FAIL", "FATAL"))).split() for number in range(count)] + known


class StreamMigrationTest(PeersCase):
    def each_redis(self, *options):
        for program in ("redis-server", *peers.programs()):
            yield self.connected(peers.start(program, "--sanitize-dump-payload", "yes", *options))

    def assert_replicated(self, source, copy):
        self.wait_for_offset(copy, int(replication(source)["master_repl_offset"]))
        self.assertEqual(dump(copy), dump(source))

    def test_restore_and_rdb_import_read_all_five_layouts(self):
        file = pathlib.Path(self.enterContext(tempfile.NamedTemporaryFile()).name)
        for kind, version, ending in LAYOUTS:
            body = bytes.fromhex(NODES + ending)
            file.write_bytes(b"REDIS%04d%c\x04file%b\xff" % (version, kind, body) + bytes(8))
            _, client = self.ours("--import-rdb", file)
            client.call("RESTORE", "payload", 0, dumps.payload(kind, body, version))
            has_counters = kind != 15
            for key in (b"file", b"payload"):
                self.assertEqual(value_of(client, b"stream", key), {
                    b"entries": [[b"2-0", [b"a", b"x"]], [b"3-5", [b"b", b"2", b"c", b"3"]]],
                    b"last-generated-id": b"4-0", b"entries-added": 4 if has_counters else 2,
                    b"max-deleted-entry-id": b"4-0" if has_counters else b"0-0",
                    b"groups": []}, kind)
            for size in range(len(body)):
                cut = dumps.payload(kind, body[:size], version)
                self.assertRegex(client.raw("RESTORE", "cut", 0, cut), b"^-ERR")

    def test_dump_and_restore_carry_streams_in_both_directions(self):
        for _, theirs in self.each_redis():
            _, ours = self.ours()
            for name, source, target in (("in", theirs, ours), ("out", ours, theirs)):
                for key in store_streams(source, name):
                    target.call("RESTORE", key, 0, source.call("DUMP", key))
            self.assertEqual(dump(ours), dump(theirs))

    def test_rdb_export_with_streams_is_loaded_by_redis(self):
        server, ours = self.ours("--appendonly", "yes")
        store_streams(ours, "exported")
        expected = dump(ours)
        server.stop()
        self.assertEqual(tool(server.folder, "--export-rdb", "dump.rdb")[0], 0)
        for _, theirs in self.each_redis("--dir", server.folder):
            wait_for(lambda: theirs.raw("PING") == b"+PONG\r\n")
            self.assertEqual(dump(theirs), expected)

    def test_consumers_with_thousands_of_pending_entries_are_saved_and_dumped(self):
        server, ours = self.ours()
        send_all(ours, [("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"),
                        *[("XADD", "s", "*", "f", "v")] * 9000,
                        *(("XREADGROUP", "GROUP", "g", name, "COUNT", count, "STREAMS", "s", ">")
                          for name, count in (("ana", 4096), ("bob", 3), ("ana", 1), ("cy", 4096))),
                        ("XGROUP", "CREATE", "s", "later", 0), ("SAVE",)])
        _, theirs = self.connected(peers.start("redis-server", "--dir", server.folder))
        wait_for(lambda: theirs.raw("PING") == b"+PONG\r\n")
        self.assertEqual(dump(theirs), dump(ours))
        theirs.call("RESTORE", "s", 0, ours.call("DUMP", "s"), "REPLACE")
        self.assertEqual(dump(theirs), dump(ours))

    def test_replication_from_redis_copies_streams_and_later_writes(self):
        for redis, theirs in self.each_redis():
            store_streams(theirs, "before")
            _, ours = self.follow(redis.port)
            self.assert_replicated(theirs, ours)
            store_streams(theirs, "after")
            send_all(theirs, [line.split() for line in NEWER_WRITES])
            self.assert_replicated(theirs, ours)

    def test_aof_import_reads_streams_that_were_rewritten_as_commands(self):
        for redis, theirs in self.each_redis("--appendonly", "yes", "--aof-use-rdb-preamble", "no"):
            for key in store_streams(theirs, "rewritten"):
                # Redis's own commands cannot restore a pending entry that the stream lacks.
                theirs.raw("XAUTOCLAIM", key, "g", "ana", 10**9, 0, "COUNT", 1000)
            writes = [line.split() for line in NEWER_WRITES]
            send_all(theirs, [*writes, ["BGREWRITEAOF"]])
            wait_for(lambda: b"aof_rewrite_in_progress:0" in theirs.call("INFO"))
            send_all(theirs, writes)
            expected = dump(theirs)
            redis.stop()
            self.assertEqual(dump(self.ours("--import-aof", f"{redis.folder}/appendonlydir")[1]),
                             expected)

    def test_copy_out_sends_streams_and_later_writes(self):
        for redis, theirs in self.each_redis():
            _, ours = self.ours()
            keys = store_streams(ours, "before")
            ours.call("COPYOUT", "START", f"redis://127.0.0.1:{redis.port}")
            ours.call("COPYOUT", "WAIT")
            for key in keys + store_streams(ours, "after"):
                ours.call("COPY", key, f"copy of {key}")
                ours.call("XADD", key, "MAXLEN", "~", 100, "*", "f", "v")
            ours.call("COPYOUT", "STOP")
            self.assertEqual(dump(theirs), dump(ours))

    def test_replication_from_redis_follows_the_work_of_consumer_groups(self) -> None:
        def held(client: Connection) -> tuple:
            """Leaves out what differs: Redis 7.0's counter, and the owner of released entries."""
            stream = value_of(client, b"stream", b"s")
            return stream[b"entries"], stream[b"max-deleted-entry-id"], [
                (name, last, set(consumers) - {b""}, pending)
                for name, last, _, consumers, pending in stream[b"groups"]]
        rng = random.Random(1)
        for redis, theirs in self.each_redis():
            store_groups(theirs, "s", 3000)
            send_all(theirs, work_in_groups(rng, 300, newer=True))
            _, ours = self.follow(redis.port)
            self.wait_for_offset(ours, 0)
            send_all(theirs, work_in_groups(rng, 1000, newer=True))
            self.wait_for_offset(ours, int(replication(theirs)["master_repl_offset"]))
            self.assertEqual(held(ours), held(theirs))

    def test_copy_out_follows_the_work_of_consumer_groups(self) -> None:
        rng = random.Random(1)
        for redis, theirs in self.each_redis():
            _, ours = self.ours()
            store_groups(ours, "s", 3000)
            ours.call("COPYOUT", "START", f"redis://127.0.0.1:{redis.port}")
            for _ in range(30):
                send_all(ours, work_in_groups(rng, 40))
            self.assertNotIn("ERR", str(ours.call("COPYOUT", "STATUS")))
            ours.call("COPYOUT", "STOP")
            self.assertEqual(dump(theirs), dump(ours))
            self.assertEqual(theirs.call("INFO", "errorstats").strip(), b"# Errorstats")

    def test_idle_times_survive_a_migration_in_both_directions(self) -> None:
        hour_ms = 3_600_000

        def make_idle(client: Connection, entry: int) -> None:
            client.call("XCLAIM", "s", "g", "ana", 0, entry, "IDLE", entry * hour_ms)

        def assert_idle(client: Connection) -> None:
            self.assertEqual([round(each[2] / hour_ms) for each in
                              client.call("XPENDING", "s", "g", 6, 8, 9)], [6, 7, 0])
        redis, theirs = next(self.each_redis())
        store_groups(theirs, "s", 12)
        make_idle(theirs, 6)
        _, ours = self.follow(redis.port)
        self.assert_replicated(theirs, ours)
        make_idle(theirs, 7)
        self.assert_replicated(theirs, ours)
        ours.call("REPLICAOF", "NO", "ONE")
        assert_idle(ours)
        theirs.call("RESTORE", "s", 0, ours.call("DUMP", "s"), "REPLACE")
        assert_idle(theirs)
        ours.call("COPYOUT", "START", f"redis://127.0.0.1:{redis.port}", "REPLACE")
        ours.call("COPYOUT", "STOP")
        assert_idle(theirs)


if __name__ == "__main__":
    unittest.main()
