"""What clients get while the disk stalls."""

import contextlib
import fcntl
import json
import pathlib
import resource
import select
import time
import unittest
import urllib.request

import servers
from clusters import Node, ShardsCase, is_level, is_whole, primary_of
from logouts import prepare_logouts
from on_disk import InFolder, info, wait_for
from resp import ReplyError
from slow import slow

PRELOAD = ("env", f"LD_PRELOAD={servers.BUILD / 'stalled_disk.so'}")


@contextlib.contextmanager
def stalled(server, calls):
    """Stalls "writes", "syncs", "names" or "lines". Yields what lists the waiting threads."""
    gate = pathlib.Path(server.folder, calls)
    with gate.open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield lambda: [int(each) for each in gate.read_text().split()]


def has_reply(client):
    return bool(select.select([client.socket], [], [], 0)[0])


@contextlib.contextmanager
def main_thread_in_write(server, key):
    """Stalls a SET in the main thread, which writes only if the write before it was quick."""
    with contextlib.closing(server.connect()) as writer:
        for _ in range(1000):
            writer.call("SET", key, "old")
            with stalled(server, "writes") as waiting:
                writer.send("SET", key, "new")
                wait_for(waiting)
                if is_main := server.process.pid in waiting():
                    yield
                assert not has_reply(writer), "the kernel does not have the record"
            assert writer.read() == b"OK"
            if is_main:
                return
    raise AssertionError("the main thread never writes")


class OneServerTest(InFolder):
    def setUp(self):
        super().setUp()
        self.admin_port = servers.free_port()
        self.server = servers.cloakroom("--admin-port", self.admin_port, folder=self.folder,
                                        under=PRELOAD)
        self.client = self.enterContext(contextlib.closing(self.server.connect()))
        wait_for(lambda: info(self.client, "loading") == "0")

    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port}{path}", timeout=30) as got:
            return got.read().decode()

    def main_thread_seconds(self):
        return next(float(line.split()[1]) for line in self.page("/metrics").splitlines()
                    if line.startswith("cloakroom_main_thread_cpu_seconds_total"))

    def test_stalled_fsync_blocks_no_client_and_a_process_crash_loses_nothing(self):
        with stalled(self.server, "syncs") as waiting:
            self.client.call("SET", "count", 0)
            wait_for(waiting)
            for count in range(1, 501):
                self.assertEqual(self.client.call("INCR", "count"), count)
                self.assertEqual(self.client.call("GET", "count"), b"%d" % count)
            self.assertEqual(self.restart().call("GET", "count"), b"500")

    def test_every_logout_waits_for_fsync_and_delays_no_other_client(self):
        self.client.call("SESSION.POLICY", "strict", "SET", "on-reuse", "revoke", "max", 1)
        reused = self.client.call("SESSION.CREATE", "strict", "thief")[1]
        self.client.call("SESSION.ROTATE", reused)
        self.client.call("SESSION.CREATE", "strict", "evicted")
        logouts = [*prepare_logouts(self.client), ["SESSION.GET", reused],
                   ["SESSION.CREATE", "strict", "evicted"], ["SESSION.DESTROY", reused],
                   ["SESSION.SAVE", "strict", "id", "RESTART"], ["FLUSHALL"]]
        self.client.call("SESSION.SAVE", "strict", "id")
        for words in logouts:
            with contextlib.closing(self.server.connect()) as leaving:
                token = self.client.call("SESSION.CREATE", "other", "staying")[1]
                with stalled(self.server, "syncs") as waiting:
                    leaving.send(*words)
                    wait_for(waiting)
                    for _ in range(3):
                        self.client.call("SESSION.GET", token)
                    token = self.client.call("SESSION.CREATE", "other", "staying")[1]
                    self.client.call("SESSION.ROTATE", token)
                    self.client.call("SESSION.SAVE", "other", token, "LOGOUT")  # a new visitor
                    self.client.call("SESSION.DESTROY", f"~login:{token}", "NS", "other")
                    self.assertFalse(has_reply(leaving), words)
                leaving.read()

    def test_logouts_under_a_lower_ack_policy_do_not_wait_for_fsync(self):
        for ack in "os", "memory":
            self.client.call("SESSION.POLICY", "web", "SET", "ack", ack, "max", 1)
            tokens = [self.client.call("SESSION.CREATE", "web", user)[1] for user in "abc"]
            with stalled(self.server, "syncs"):
                self.assertEqual(self.client.call("SESSION.DESTROY", tokens[0]), 1)
                self.assertEqual(self.client.call("SESSION.DESTROY", tokens[0]), 0)
                self.client.call("SESSION.SET", tokens[1], "LOGOUT")
                self.client.call("SESSION.CREATE", "web", "c")  # evicts

    def test_logouts_share_an_fsync(self):
        tokens = [self.client.call("SESSION.CREATE", "web", user)[1] for user in range(50)]
        clients = [self.enterContext(contextlib.closing(self.server.connect())) for _ in tokens]
        with stalled(self.server, "syncs") as waiting:
            for client, token in zip(clients, tokens):
                client.send("SESSION.DESTROY", token)
            wait_for(lambda: waiting() and self.client.call("SESSION.STATS", "web")[1] == 0)
            self.assertLessEqual(len(waiting()), 2, "the log's fsync, and the probe's")
        self.assertEqual([client.read() for client in clients], [1] * 50)

    def test_stalled_log_write_delays_only_the_replies_that_depend_on_it(self):
        self.client.call("SESSION.POLICY", "web", "SET", "ack", "memory")
        for user in range(20):
            before = self.main_thread_seconds()
            with main_thread_in_write(self.server, "key"):
                token = self.client.call("SESSION.CREATE", "web", user)[1]
                self.client.send("EVAL", "return redis.call('GET', KEYS[1])", 1, "key")
                self.page("/healthz")
                self.assertGreaterEqual(self.main_thread_seconds(), before)
                self.assertFalse(has_reply(self.client), "a crash would undo what it has read")
            self.assertEqual(self.client.read(), b"new")
        self.assertIsNotNone(self.restart().call("SESSION.GET", token))

    def test_shutdown_during_a_stalled_log_write_keeps_the_record(self):
        with main_thread_in_write(self.server, "key"):
            self.page("/healthz")
            self.server.process.terminate()
            wait_for(lambda: "Received SIGTERM" in self.server.log())
        self.assertEqual(self.server.process.wait(60), 0)
        self.assertEqual(self.restart().call("GET", "key"), b"new")

    @slow
    def test_hung_disk_is_reported_even_when_idle_and_when_logging_also_hangs(self):
        with stalled(self.server, "syncs"), stalled(self.server, "lines") as waiting:
            wait_for(lambda: "cloakroom_disk_hung 1" in self.page("/metrics") and waiting())
            self.assertEqual(info(self.client, "disk_status"), "hung")
            for words in ("CONFIG", "REWRITE"), ("ACL", "SAVE"):
                self.assertRaisesRegex(ReplyError, "disk is hung", self.client.call, *words)
        wait_for(lambda: "The disk responds again" in self.server.log())
        self.assertIn("The disk is hung", self.server.log())
        self.assertEqual(self.page("/readyz"), "ok\n")

    @slow
    def test_file_size_limit_is_treated_as_a_full_disk(self):
        pid = self.server.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, limits[1]))
        self.assertRaises(ReplyError, self.client.call, "SAVE")
        wait_for(lambda: info(self.client, "disk_status") == "full")
        resource.prlimit(pid, resource.RLIMIT_FSIZE, limits)
        wait_for(lambda: info(self.client, "disk_status") == "ok")
        self.assertEqual(self.client.call("SET", "key", "value"), b"OK")

    def test_reads_go_on_when_the_reserved_space_turns_out_to_be_gone(self):
        pid = self.server.process.pid
        token = self.client.call("SESSION.CREATE", "web", "ana")[1]
        limits = resource.prlimit(pid, resource.RLIMIT_FSIZE)
        resource.prlimit(pid, resource.RLIMIT_FSIZE, (0, limits[1]))
        with self.assertRaises((EOFError, OSError, ReplyError), msg="the write is not confirmed"):
            self.client.call("SET", "key", "value")
        with contextlib.closing(self.server.connect()) as client:
            self.assertIsNotNone(client.call("SESSION.GET", token))
            self.assertRaisesRegex(ReplyError, "MISCONF", client.call, "SESSION.DESTROY", token)
            resource.prlimit(pid, resource.RLIMIT_FSIZE, limits)
            wait_for(lambda: info(client, "disk_status") == "ok")
            self.assertEqual(client.call("SESSION.DESTROY", token), 1)

    def test_server_runs_with_closed_standard_streams(self):
        with servers.cloakroom(under=("sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh")) as server:
            with contextlib.closing(server.connect()) as client:
                wait_for(lambda: info(client, "loading") == "0")
            self.assertEqual(server.stop(), 0)


def settle(*primaries):
    """Lets new primaries finish their first snapshot, and sync a log segment. A stalled sync would
    otherwise hold up the next segment, and with it all writes."""
    for node in primaries:
        wait_for(lambda: node.info("rdb_bgsave_in_progress") == "0")
    for user in range(16):  # some of them in each shard
        primaries[0].insist("SESSION.REVOKE", "settling", user, "ALL")


class ClusterTest(ShardsCase):
    def form_preloaded(self):
        nodes = [Node() for _ in range(3)]
        for node in nodes:
            node.under = PRELOAD
            self.addCleanup(self.end, node)
        self.join(nodes)
        return nodes

    @slow
    def test_slow_fsync_during_promotion_causes_no_second_failover(self):
        self.needs_failover = True
        nodes = self.form_preloaded()
        old = primary_of(nodes)
        new = next(node for node in nodes if node is not old)
        wait_for(lambda: new.info("rdb_bgsave_in_progress") == "0")
        with stalled(new.server, "names") as waiting:
            self.connect(new).send("CLUSTER", "FAILOVER")
            wait_for(waiting)
            epoch = old.status()["shards"][0]["epoch"]
            time.sleep(1)  # the length of the sync: twice the failover timeout
        old.insist("SET", "key", "value")
        self.assertEqual(old.status()["shards"][0]["epoch"], epoch)

    @slow
    def test_primary_with_a_hung_disk_fails_over_to_a_replica(self):
        self.needs_failover = True
        nodes = self.form_preloaded()
        hung = primary_of(nodes)
        other = next(node for node in nodes if node is not hung)
        with stalled(hung.server, "writes"), stalled(hung.server, "lines"):
            other.insist("SET", "key", "new")
            self.assertEqual(hung.insist("GET", "key"), b"new")
            warning = f"{hung.port} cannot write to its disk: the disk is hung"
            wait_for(lambda: all(warning in str(node.status()["warnings"]) for node in nodes))
        wait_for(lambda: is_whole(other, 3) and "hung" not in str(other.status()))

    def test_logouts_of_one_connection_to_a_replica_share_an_fsync(self):
        nodes = self.form_preloaded()
        primary = primary_of(nodes)
        client = self.connect(next(node for node in nodes if node is not primary))
        tokens = [primary.insist("SESSION.CREATE", "web", user)[1] for user in range(8)]
        settle(primary)
        with stalled(primary.server, "syncs"):
            for token in tokens:
                client.send("SESSION.DESTROY", token)
            wait_for(lambda: primary.call("SESSION.GET", tokens[-1]) is None)
            self.assertFalse(has_reply(client))
        self.assertEqual([client.read() for _ in tokens], [1] * 8)

    def test_logouts_of_one_connection_share_an_fsync_in_each_shard(self):
        nodes = [Node(), Node()]
        for node in nodes:
            node.under = PRELOAD
            self.addCleanup(self.end, node)
        nodes[0].start("--cluster-replicas", "0")
        self.create_cluster(nodes[0])
        self.add(nodes[0], nodes[1:])
        wait_for(lambda: all(is_level(node, 2) for node in nodes))
        client, other = self.connect(nodes[0]), self.connect(nodes[0])
        tokens = [nodes[0].insist("SESSION.CREATE", "web", user)[1] for user in range(30)]
        settle(*nodes)
        with stalled(nodes[0].server, "syncs"), stalled(nodes[1].server, "syncs"):
            for user, token in enumerate(tokens):
                client.send(*(["SESSION.DESTROY", token], ["SESSION.SET", token, "LOGOUT"],
                              ["SESSION.REVOKE", "web", user, "ALL"])[user % 3])
                client.send("SESSION.LIST", "web", user)
            wait_for(lambda: other.call("SESSION.GET", tokens[-1]) is None)
            self.assertFalse(has_reply(client))
        for _ in tokens:
            self.assertGreaterEqual(client.read(), 1)
            self.assertEqual(client.read(), [b"0", []])

    def test_eviction_by_a_login_from_another_shard_waits_for_fsync(self):
        first, = self.grow(1, 0)
        home = Node()
        home.under = PRELOAD
        self.addCleanup(self.end, home)
        self.add(first, [home])
        wait_for(lambda: is_level(first, 2) and is_level(home, 2))
        first.insist("SESSION.POLICY", "web", "SET", "max", 1)

        def is_at_home(name):
            return json.loads(first.call("CLUSTER", "LOCATE", name))["shard"] == 1

        user = next(filter(is_at_home, map(str, range(64))))
        device = first.insist("SESSION.CREATE", "web", user)[1]
        visitors = (first.insist("SESSION.ANON", "web")[1] for _ in range(64))
        visitor = next(token for token in visitors if not is_at_home(token))
        client = self.connect(first)
        settle(first, home)
        with stalled(home.server, "syncs"):
            client.send("SESSION.ROTATE", visitor, "USER", user)
            wait_for(lambda: first.call("SESSION.GET", device) is None)
            for _ in range(200):
                first.call("SESSION.GET", device)
            self.assertFalse(has_reply(client))
        self.assertIn(b"evicted", client.read())

    def test_node_with_a_stalled_disk_still_forwards_reads_to_other_shards(self):
        first, = self.grow(1, 0)
        node = Node()
        node.under = PRELOAD
        self.addCleanup(self.end, node)
        self.add(first, [node])
        wait_for(lambda: is_level(first, 2) and is_level(node, 2))
        keys = {}
        for key in range(64):
            before = node.info("db0")
            node.insist("SET", key, "value")
            keys["there" if node.info("db0") == before else "here"] = key
        with main_thread_in_write(node.server, keys["here"]):
            self.assertEqual(node.call("GET", keys["there"]), b"value")


class ShutdownTest(ShardsCase):
    def test_a_new_topology_during_the_last_fsync_does_not_crash_a_stopping_primary(self):
        first, stopping = self.grow(1, 0)[0], Node()
        self.addCleanup(self.end, stopping)
        stopping.under = PRELOAD
        self.add(first, [stopping])
        wait_for(lambda: is_level(first, 2) and is_level(stopping, 2))
        with stalled(stopping.server, "syncs") as waiting:
            for number in range(20):
                first.insist("SET", f"key{number}", "value")
            wait_for(waiting)
            stopping.server.process.terminate()
            wait_for(lambda: "Stopping: sending the last replies" in stopping.server.log())
            for number in range(20):  # each changes the topology, which a primary logs
                first.insist("ACL", "SETUSER", f"user{number}")
        self.assertEqual(stopping.server.process.wait(60), 0)


if __name__ == "__main__":
    unittest.main()
