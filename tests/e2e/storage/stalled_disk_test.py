"""What clients get while the disk stalls."""

import contextlib
import fcntl
import pathlib
import select
import unittest
import urllib.request

import servers
from clusters import Node, ShardsCase, is_level
from on_disk import InFolder, info, wait_for

PRELOAD = ("env", f"LD_PRELOAD={servers.BUILD / 'stalled_disk.so'}")


@contextlib.contextmanager
def stalled(server, calls):
    """Stalls the "writes" or the "syncs". Yields what tells the ids of the threads that wait."""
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

    def test_a_stalled_sync_holds_up_nobody_and_a_crash_loses_nothing(self):
        with stalled(self.server, "syncs") as waiting:
            self.client.call("SET", "count", 0)
            wait_for(waiting)
            for count in range(1, 501):
                self.assertEqual(self.client.call("INCR", "count"), count)
                self.assertEqual(self.client.call("GET", "count"), b"%d" % count)
            self.assertEqual(self.restart().call("GET", "count"), b"500")

    def test_a_stalled_write_holds_up_only_replies_that_wait_for_the_log(self):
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

    def test_a_stop_during_a_stalled_write_keeps_the_record(self):
        with main_thread_in_write(self.server, "key"):
            self.page("/healthz")
            self.server.process.terminate()
            wait_for(lambda: "Received SIGTERM" in self.server.log())
        self.assertEqual(self.server.process.wait(60), 0)
        self.assertEqual(self.restart().call("GET", "key"), b"new")


class ClusterTest(ShardsCase):
    def test_reads_of_other_shards_pass_a_node_whose_write_stalls(self):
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


if __name__ == "__main__":
    unittest.main()
