"""What happens while slots move. All tests share a cluster of two shards with a replica each."""

import collections
import contextlib
import itertools
import os
import pty
import random
import re
import shutil
import subprocess
import threading
import time
import unittest
from collections.abc import Iterator

from clusters import Node, is_level, nodes_of
from holdings import Holdings, call_all, named, value_of
from moving_slots import BALLAST, BALLAST_BYTES, MB, PACE, STANDSTILL, MovesCase
from on_disk import wait_for
from replicas import info
from resp import Connection, ReplyError
from slow import slow

PROGRESS = r"\[[#.]+\] +\d+ % .* MB/s: \d+ s"


class MovesTest(MovesCase):
    @slow
    def test_slot_migration_respects_the_bandwidth_limit_and_reports_progress(self) -> None:
        """The limit allows a burst of one second."""
        self.limit(STANDSTILL)
        self.weigh(self.target, self.source)
        wait_for(self.is_moving)
        began = time.monotonic()
        self.limit(BALLAST_BYTES // 3)
        seen = []

        def has_ended() -> bool:
            seen.append(self.nodes[0].status())
            return seen[-1]["slots_to_move"] == 0
        wait_for(has_ended)
        self.assertGreater(time.monotonic() - began, 1.9)
        for name in ("move_bytes_left", "move_bytes_per_second", "move_seconds_left"):
            self.assertTrue(any(status[name] for status in seen), name)
        self.await_slots(self.target, 16384)
        self.assert_ballast()

    def test_slot_migration_can_be_stopped_and_resumed(self) -> None:
        node = self.nodes[0]
        self.limit(STANDSTILL)
        self.weigh(self.target, self.source)
        wait_for(self.is_moving)
        self.assertIn("16384 slots", node.manage("status"))
        node.manage("rebalance", "--stop")
        wait_for(lambda: not self.is_moving())
        self.limit(0)
        self.assertIn("has stopped them", node.manage("status"))
        self.assert_ballast()
        self.assertEqual(self.slots()[self.source], 16384)
        self.assertEqual(node.manage("rebalance"), "each shard has its share of the slots\n")
        self.assertEqual(self.slots()[self.target], 16384)
        self.assert_ballast()

    @slow
    def test_cancelled_slot_migration_does_not_bring_back_deleted_keys(self) -> None:
        self.begin_move()
        self.client.call("CLUSTER", "SET", "MOVES", "NO")
        wait_for(lambda: not self.is_moving())
        self.assertEqual(self.client.call("DEL", *BALLAST), len(BALLAST))
        self.client.call("CLUSTER", "SET", "MOVES", "YES")
        self.end_move()
        self.assertEqual(self.client.call("DBSIZE"), 0)

    def shown_by(self, *words: str | int) -> str:
        """What `cloakroom-cli cluster` prints to a terminal. Its progress bar lifts the limit."""
        screen, terminal = pty.openpty()
        shown = b""
        with subprocess.Popen(self.nodes[0].cli(*words), stdout=terminal, stderr=terminal) as cli:
            os.close(terminal)
            with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):
                while data := file.read(4096):  # Linux reports the end as an error
                    shown += data
                    if re.search(PROGRESS.encode(), shown):
                        self.limit(0)
        self.assertEqual(cli.returncode, 0, shown)
        return shown.decode()

    def test_cluster_reweigh_and_drain_move_slots_and_show_progress(self) -> None:
        self.assertEqual(self.nodes[0].manage("reweigh", self.target, 3),
                         f"shard {self.target} has 12288 slots\n")
        self.limit(BALLAST_BYTES // 80)
        shown = self.shown_by("drain", self.source)
        self.assertRegex(shown, PROGRESS)
        self.assertIn(f"shard {self.source} has 0 slots", shown)
        self.assert_ballast()

    @slow
    def test_slots_are_distributed_in_proportion_to_maxmemory(self) -> None:
        """The smallest node of a shard counts."""
        for shard, limits in ((self.source, ("1gb", "2gb")), (self.target, ("4gb", "3gb"))):
            for node, limit in zip(nodes_of(self.nodes, shard), limits):
                self.addCleanup(node.call, "CONFIG", "SET", "maxmemory", 0)
                node.call("CONFIG", "SET", "maxmemory", limit)
        self.client.call("CLUSTER", "REWEIGH", self.target, 1)
        self.await_slots(self.target, 12288)
        self.assert_ballast()

    def test_slot_migration_preserves_all_key_and_session_state(self) -> None:
        before = Holdings(self.client, "before")
        self.begin_move()
        meanwhile = Holdings(self.client, "meanwhile")
        self.end_move()
        before.check(self.client)
        meanwhile.check(self.client)

    @slow
    def test_slot_migration_keeps_concurrent_changes_to_large_values(self) -> None:
        client, draw = self.client, random.Random(1)
        client.call("DEL", *BALLAST)
        text = bytearray(draw.randbytes(2 * MB))
        fields = {b"%d" % i: b"%040d" % i for i in range(20_000)}
        members = {b"%040d" % i for i in range(20_000)}
        client.call("SET", "string", bytes(text), "EX", 86400)
        client.call("HSET", "hash", *(word for pair in fields.items() for word in pair))
        client.call("SADD", "set", *members)
        client.call("SADD", "deleted", *members)
        items = sorted(members)[:5000]
        client.call("RPUSH", "list", *items)
        self.begin_move(0.1)
        client.call("DEL", "deleted")
        self.limit(PACE)
        for step in range(1000):
            at, one, other = draw.randrange(MB), draw.randrange(30_000), draw.randrange(30_000)
            text[at:at + 4] = b"%04d" % step
            text += b"+"
            fields[b"%d" % one] = b"%d" % step
            fields.pop(b"%d" % other, None)
            members.add(b"%040d" % one)
            members.discard(b"%040d" % other)
            call_all(client, [("SETRANGE", "string", at, b"%04d" % step), ("APPEND", "string", "+"),
                              ("HSET", "hash", one, step), ("HDEL", "hash", other),
                              ("SADD", "set", b"%040d" % one), ("SREM", "set", b"%040d" % other)])
            if step % 50 == 0:  # these give other elements another index
                call_all(client, [("LINSERT", "list", "BEFORE", items[step], step),
                                  ("LREM", "list", 1, items.pop(-step - 2))])
                items.insert(step, b"%d" % step)
        self.end_move()
        self.assertTrue(client.call("GET", "string") == text)
        self.assertTrue(named(client.call("HGETALL", "hash")) == fields)
        self.assertTrue(set(client.call("SMEMBERS", "set")) == members)
        self.assertTrue(client.call("LRANGE", "list", 0, -1) == items)
        self.assertGreater(client.call("TTL", "string"), 80000)
        self.assertEqual(client.call("DBSIZE"), 4)

    @slow
    def test_slot_migration_finishes_while_large_lists_and_sorted_sets_keep_changing(self) -> None:
        """A move that sent a whole value again after each change would not end at this pace."""
        client, draw = self.client, random.Random(1)
        client.call("DEL", *BALLAST)
        queue = collections.deque(b"%040d" % i for i in range(30_000))
        scores = {member: float(i) for i, member in enumerate(queue)}
        client.call("RPUSH", "queue", *queue)
        client.call("ZADD", "zset", *(word for i, each in enumerate(queue) for word in (i, each)))
        numbers = itertools.count(len(queue))
        self.limit(2 * MB)
        self.weigh(self.target, self.source)

        def has_ended() -> bool:
            for number in itertools.islice(numbers, 5):
                new, at = b"%040d" % number, draw.randrange(len(queue))
                old = b"%040d" % draw.randrange(number)
                replies = call_all(client, [
                    ("LSET", "queue", at, old), ("RPUSH", "queue", new), ("LPOP", "queue"),
                    ("ZADD", "zset", at, new), ("ZREM", "zset", old)])
                queue[at] = old
                queue.append(new)
                self.assertEqual(replies[2], queue.popleft())
                scores[new] = at
                scores.pop(old, None)
            return self.slots()[self.source] == 0
        wait_for(has_ended)
        self.end_move()
        self.assertTrue(client.call("LRANGE", "queue", 0, -1) == list(queue))
        self.assertTrue(dict(value_of(client, b"zset", b"zset")) == scores)

    @staticmethod
    def commits(client: Connection, key: str, value: int) -> bool:
        client.call("MULTI")
        client.call("SET", key, value)
        return client.call("EXEC") is not None

    @slow
    def test_watch_detects_changes_before_during_and_after_slot_migration(self) -> None:
        watchers = {(when, node.port): self.connect(node)
                    for when in ("before", "during", "after") for node in self.nodes}

        def change(moment: str) -> None:
            for when, port in watchers:
                if when == moment:
                    self.client.call("SET", f"{when}:{port}", 1)
        for (when, port), watcher in watchers.items():
            watcher.call("WATCH", f"{when}:{port}")
        change("before")
        self.begin_move()
        change("during")
        self.end_move()
        change("after")
        for (when, port), watcher in watchers.items():
            self.assertFalse(self.commits(watcher, f"{when}:{port}", 2), when)
            self.assertEqual(watcher.call("GET", f"{when}:{port}"), b"1")

    @contextlib.contextmanager
    def counting(self, counted: list[int | Exception]) -> Iterator[None]:
        """A client of each node increments `counter` with WATCH, and notes what it has stored."""
        ends = threading.Event()

        def count(client: Connection) -> None:
            try:
                while not ends.is_set():
                    client.call("WATCH", "counter")
                    value = int(client.call("GET", "counter") or 0) + 1
                    if self.commits(client, "counter", value):
                        counted.append(value)
            except Exception as error:
                counted.append(error)
        threads = [threading.Thread(target=count, args=[self.connect(node)]) for node in self.nodes]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            ends.set()
            for thread in threads:
                thread.join()

    @slow
    def test_transactions_lose_no_increment_during_slot_migration(self) -> None:
        counted: list[int | Exception] = []
        with self.counting(counted):
            for full, empty in [(self.target, self.source), (self.source, self.target)] * 2:
                self.weigh(full, empty)
                self.await_slots(full, 16384)
        self.assertEqual([each for each in counted if isinstance(each, Exception)], [])
        stored = int(self.client.call("GET", "counter") or 0)
        self.assertEqual(sorted(counted), list(range(1, stored + 1)))

    def log_in(self, ns: str) -> list[bytes]:
        requests = [("SESSION.CREATE", ns, f"user {i}") for i in range(200)]
        return [reply[1] for reply in call_all(self.client, requests)]

    def count_live(self, tokens: list[bytes]) -> int:
        return sum(map(bool, call_all(self.client, [("SESSION.GET", token) for token in tokens])))

    @slow
    def test_flushall_during_slot_migration_clears_source_and_target(self) -> None:
        self.give_target_slots()
        tokens = self.log_in("web")
        self.begin_move()
        self.client.call("FLUSHALL")
        self.client.call("SET", "later", 1)
        self.end_move()
        self.assertEqual(self.client.call("KEYS", "*"), [b"later"])
        self.assertEqual(self.count_live(tokens), 0)

    @slow
    def test_session_revokeall_during_slot_migration_covers_source_and_target(self) -> None:
        self.give_target_slots()
        revoked, others = self.log_in("web"), self.log_in("blog")
        self.begin_move()
        self.client.call("SESSION.REVOKEALL", "web")
        later = self.log_in("web")
        self.end_move()
        self.assertEqual([self.count_live(each) for each in (revoked, others, later)],
                         [0, len(others), len(later)])

    @slow
    def test_slot_migration_finishes_under_continuous_revocations(self) -> None:
        """With tokens from elsewhere, each revocation reaches the target too."""
        self.give_target_slots()
        for user in range(20):
            self.client.call("SESSION.PUT", "put", f"token-of-a-framework-{user:08}", user)
        self.limit(BALLAST_BYTES // 2)
        self.weigh(self.target, self.source)

        def has_ended() -> bool:
            self.client.call("SESSION.REVOKE", "put", next(users), "ALL")
            return self.slots()[self.source] == 0
        users = itertools.count()
        wait_for(has_ended)
        self.end_move()
        self.assert_ballast()

    @slow
    def test_sessions_are_counted_once_during_slot_migration(self) -> None:
        self.give_target_slots()
        revoked, others = self.log_in("web"), self.log_in("blog")
        self.begin_move()
        self.assertEqual(self.client.call("SESSION.REVOKEALL", "web"), len(revoked))
        self.end_move()
        self.assertEqual(named(self.client.call("SESSION.STATS", "blog"))[b"live"], len(others))

    @slow
    def test_session_stats_stay_exact_while_thousands_of_sessions_migrate(self) -> None:
        self.give_target_slots()
        count = 30_000
        call_all(self.client, [("SESSION.CREATE", "web", user) for user in range(count)])
        self.begin_move()
        self.limit(0)

        def has_ended() -> bool:
            ended = self.slots()[self.source] == 0
            self.assertEqual(named(self.client.call("SESSION.STATS", "web"))[b"live"], count)
            return ended
        wait_for(has_ended)
        self.assertEqual(self.client.call("SESSION.REVOKEALL", "web"), count)
        self.end_move()

    @slow
    def test_scan_and_session_scan_miss_nothing_during_slot_migration(self) -> None:
        """One scan begins before the move, and one during it. Both end after it."""
        handles = {reply[3] for reply in call_all(
            self.client, [("SESSION.CREATE", "web", f"user {i}") for i in range(1000)])}
        keys = {key.encode() for key in BALLAST}

        def scan(*words: str) -> Iterator[list]:
            cursor = None
            while cursor != b"0":
                cursor, found = self.client.call(*words, cursor or 0, "COUNT", 50)
                yield [each if words == ("SCAN",) else named(each)[b"handle"] for each in found]
        scans = []
        for stage in (self.begin_move, self.end_move):
            scans += [(scan("SCAN"), set(keys)),
                      (scan("SESSION.SCAN", "web", "CURSOR"), set(handles))]
            for steps, missing in scans * 3:
                missing.difference_update(next(steps, []))
            self.assertEqual(self.client.call("DBSIZE"), len(keys))
            self.assertEqual(sorted(self.client.call("KEYS", "*")), sorted(keys))
            stage()
        for steps, missing in scans:
            self.assertEqual(len(missing.difference(*steps)), 0)

    @slow
    def test_snapshots_and_full_syncs_work_during_slot_migration(self) -> None:
        """Both replicas lose their disks. In the end each node of the target serves the data: one
        has it from a full sync, and the other from an image."""
        self.begin_move()
        for shard in (self.source, self.target):
            primary, replica = nodes_of(self.nodes, shard)
            primary.call("BGSAVE")
            wait_for(lambda: primary.info("rdb_bgsave_in_progress") == "0")
            self.assertEqual(primary.info("rdb_last_bgsave_status"), "ok")
            old_id = replica.call("CLUSTER", "MYID")
            replica.kill()
            shutil.rmtree(replica.folder)
            os.mkdir(replica.folder)
            self.add(primary, [replica])
            wait_for(lambda: len(primary.status()["nodes"]) == 5)
            primary.call("CLUSTER", "FORGET", old_id)
            wait_for(lambda: all(self.is_ready(node) for node in self.nodes))
        self.end_move()
        for _ in range(2):
            primary, replica = nodes_of(self.nodes, self.target)
            replica.call("CLUSTER", "FAILOVER")
            self.assert_ballast()
            self.restart([primary])

    @slow
    def test_slot_migration_to_a_full_shard_warns_and_evicts_nothing(self) -> None:
        self.give_target_slots()
        for node in nodes_of(self.nodes, self.target):
            self.addCleanup(node.call, "CONFIG", "SET", "maxmemory", 0, "maxmemory-policy",
                            "noeviction")
        self.client.call("CLUSTER", "SET", "MOVES", "NO")
        for node in nodes_of(self.nodes, self.target):
            memory = dict(re.findall(rb"(\w+):(\d+)", node.call("INFO", "memory")))
            counted = int(memory[b"used_memory"]) - int(memory[b"mem_not_counted_for_evict"])
            node.call("CONFIG", "SET", "maxmemory", counted + 2 * MB,
                      "maxmemory-policy", "allkeys-lru", "pack-after", 0)  # packed, all would fit
        self.weigh(self.target, self.source)
        wait_for(lambda: f"Shard {self.target} has no memory" in str(self.nodes[0].status()))
        self.doCleanups()
        self.end_move()
        self.assert_ballast()

    @slow
    def test_stalled_slot_migration_refuses_no_login_and_drops_no_revocation(self) -> None:
        """Each write adds to the list of what the source has yet to send."""
        source, client = self.primary(self.source), self.connect(self.primary(self.source))
        client.call("SESSION.POLICY", "stalled", "SET", "history", "90d")
        client.call("SESSION.CREATE", "stalled", "robbed")
        client.call("SESSION.REVOKE", "stalled", "robbed", "ALL")
        self.begin_move()
        self.addCleanup(source.call, "CONFIG", "SET", "maxmemory", 0)
        memory = info(client, "memory")
        counted = int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])
        source.call("CONFIG", "SET", "maxmemory", counted + 2 * MB)
        for batch in range(150):
            names = [f"job:{batch}:{i}:".ljust(2000, "x") for i in range(100)]
            call_all(client, [("SET", name, 1) for name in names] + [("DEL", *names)])
            client.call("SESSION.CREATE", "stalled", batch)
        self.assertEqual(len(client.call("SESSION.ENDED", "stalled", "robbed")), 1)
        self.end_move()
        self.assert_ballast()

    @slow
    def test_slot_migration_ignores_the_limit_for_keys(self) -> None:
        for node in nodes_of(self.nodes, self.target):
            self.addCleanup(node.call, "CONFIG", "SET", "maxmemory-keys", 0)
            node.call("CONFIG", "SET", "maxmemory-keys", MB)
        self.weigh(self.target, self.source)
        self.end_move()
        self.assert_ballast()

    @slow
    def test_shard_removal_is_rejected_if_the_data_would_not_fit(self) -> None:
        self.give_target_slots()
        primary, replica = nodes_of(self.nodes, self.source)
        leaving = replica.call("CLUSTER", "MYID")
        primary.call("CLUSTER", "SET", "MOVES", "NO")
        with self.assertRaisesRegex(ReplyError, "but slot migration is stopped"):
            primary.call("CLUSTER", "FORGET", leaving)
        for node in self.nodes:
            self.addCleanup(node.call, "CONFIG", "SET", "maxmemory", 0)
        # Nodes that have yet to sweep the slots that they gave away use more.
        limit = min(int(node.info("used_memory")) for node in self.nodes) + MB
        for node in self.nodes:  # one at a time, because concurrent changes share a version
            version = primary.status()["version"]
            node.call("CONFIG", "SET", "maxmemory", limit)
            wait_for(lambda: primary.status()["version"] > version)
        primary.call("CLUSTER", "SET", "MOVES", "YES")
        for words in (("FORGET", leaving), ("REWEIGH", self.source, 0), ("SET", "SHARDS", 1)):
            with self.assertRaisesRegex(ReplyError, "does not fit"):
                primary.call("CLUSTER", *words)
        self.assertTrue(is_level(primary, 2))

    @slow
    def test_slot_migration_moves_a_session_larger_than_one_message(self) -> None:
        self.client.call("SESSION.POLICY", "large", "SET", "max-bytes", 8 * MB)
        value = random.Random(1).randbytes(5 * MB)
        token = self.client.call("SESSION.CREATE", "large", "ana", "FIELDS", 1, "f", value)[1]
        before = self.client.call("SESSION.GET", token, "NOTOUCH")
        self.weigh(self.target, self.source)
        self.end_move()
        after = self.client.call("SESSION.GET", token, "NOTOUCH")
        self.assertTrue(named(after)[b"fields"] == [b"f", value])
        self.assertAlmostEqual(named(after)[b"abs"], named(before)[b"abs"], delta=1000)

    def restart(self, nodes: list[Node]) -> None:
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start()
        wait_for(lambda: all(self.is_ready(node) for node in self.nodes))

    def survive_crash(self, shard: int, count: int) -> None:
        """Kills `count` nodes of the shard during a move, its primary first."""
        holdings = Holdings(self.client, f"crash {shard} {count}", 5)
        held = self.client.call("DBSIZE") - len(BALLAST)
        self.begin_move()
        gone = [f"gone:{i}" for i in range(100)]
        self.client.call("MSET", *(word for key in gone for word in (key, key)))
        self.client.call("DEL", *gone)
        self.assertEqual(self.client.call("WAIT", 1, 0), 1)
        self.restart(nodes_of(self.nodes, shard)[:count])
        self.end_move()
        self.assert_ballast(others=held)
        holdings.check(self.connect(self.nodes[0]))

    @slow
    def test_slot_migration_survives_a_crash_of_the_source_primary(self) -> None:
        self.survive_crash(self.source, 1)

    @slow
    def test_slot_migration_survives_a_crash_of_the_target_primary(self) -> None:
        self.survive_crash(self.target, 1)

    @slow
    def test_slot_migration_survives_a_crash_of_all_source_nodes(self) -> None:
        self.survive_crash(self.source, 2)

    @slow
    def test_slot_migration_survives_a_crash_of_all_target_nodes(self) -> None:
        self.survive_crash(self.target, 2)


if __name__ == "__main__":
    unittest.main()
