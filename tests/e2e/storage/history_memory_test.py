#!/usr/bin/env python3
"""Sessions and their history stay within maxmemory, and fit again wherever they are loaded."""

import contextlib
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

import servers
from clusters import ShardsCase, shard_of
from holdings import named
from on_disk import InFolder, wait_for
from resp import ReplyError, send_all
from slow import slow

LIMIT = 12 << 20
AGENT = "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0"


def info(client):
    lines = client.call("INFO", "default", "warnings").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


def share(client):
    """The part of maxmemory that is in use."""
    fields = info(client)
    return (int(fields["used_memory"]) - int(fields["mem_not_counted_for_evict"])) / LIMIT


def log_in(client, first, count=1000):
    return send_all(client, [("SESSION.CREATE", "shop", f"user{n}", "META", 1, "agent", AGENT,
                              "FIELDS", 4, "cart", n, "lang", "pt", "role", "member", "tz", -3)
                             for n in range(first, first + count)])


def fill(client, part):
    count = 0
    while share(client) < part:
        log_in(client, count)
        count += 1000
    return count


def overflow_with_logouts(client, primaries):
    count = 0
    while any(info(each)["evicted_history_records"] == "0" for each in primaries):
        send_all(client, [("SESSION.DESTROY", reply[1]) for reply in log_in(client, count)])
        count += 1000


def is_cut(client, user="user0", ns="shop"):
    return named(client.call("SESSION.ENDED", ns, user, "WITHCUT"))[b"cut"] == 1


def warns(client):
    return "memory_history" in info(client).values()


class OneShard(InFolder):
    OPTIONS = "--maxmemory", LIMIT, "--pack-after", 0

    def setUp(self):
        super().setUp()
        self.client = self.start(*self.OPTIONS)
        self.client.call("SESSION.POLICY", "shop", "SET", "history", "90d", "tombstone", 0)

    def another(self, *options):
        server = self.enterContext(servers.cloakroom(*self.OPTIONS, *options))
        client = server.connect()
        self.addCleanup(client.close)
        return server, client

    def replica(self, *options):
        _, client = self.another("--replicaof", "127.0.0.1", self.server.port, *options)
        wait_for(lambda: info(client)["master_link_status"] == "up")
        return client

    def copies(self):
        """The data after a resync, a restore, and restarts from the log and from a snapshot."""
        yield self.replica()
        target, client = self.another()
        with tempfile.TemporaryDirectory() as folder:
            for server, *verb in ((self.server, "create"), (target, "restore", "--with-sessions")):
                subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(server.port), "backup",
                                *verb, folder], check=True, stdout=subprocess.DEVNULL, timeout=120)
        yield client
        yield (client := self.restart(*self.OPTIONS))
        client.call("SAVE")
        yield self.restart(*self.OPTIONS)

    def test_sessions_need_the_same_memory_after_being_reloaded(self):
        fill(self.client, 0.99)
        before = int(info(self.client)["mem_sessions"])
        for client in self.copies():
            self.assertAlmostEqual(int(info(client)["mem_sessions"]) / before, 1, delta=0.02)

    @slow
    def test_session_time_indexes_need_no_more_memory_after_being_reloaded(self):
        self.client.call("SESSION.POLICY", "shop", "SET", "max-sessions", 10**6)
        while share(self.client) < 0.95:
            send_all(self.client, 500 * [("SESSION.ANON", "shop"), ("SESSION.CREATE", "shop", "a")])
        before = share(self.client)
        for client in self.copies():
            wait_for(lambda: share(client) < before + 0.03)

    def test_history_of_revoked_sessions_stays_within_maxmemory(self):
        fill(self.client, 0.85)
        self.assertFalse(is_cut(self.client))
        self.client.call("SESSION.REVOKEALL", "shop")
        wait_for(lambda: warns(self.client))
        replies = log_in(self.client, 0)
        self.assertFalse([reply for reply in replies if isinstance(reply, ReplyError)])
        for client in self.copies():
            wait_for(lambda: int(info(client)["used_memory_history"]) > LIMIT / 3
                     and share(client) < 1.01)
            self.assertTrue(is_cut(client))
            self.assertFalse(is_cut(client, ns="blog"))
            self.assertIsNotNone(client.call("SESSION.GET", replies[-1][1]))

    def test_debug_digest_does_not_evict_session_history(self):
        overflow_with_logouts(self.client, [self.client])
        before = int(info(self.client)["used_memory_history"])
        with contextlib.closing(self.server.connect()) as other, ThreadPoolExecutor() as pool:
            digests = pool.submit(send_all, other, 5 * [("DEBUG", "DIGEST")])
            while not digests.done():
                info(self.client)  # measures the memory
            self.assertEqual(len(set(digests.result())), 1)
        self.assertGreater(int(info(self.client)["used_memory_history"]), 0.9 * before)

    @slow
    def test_replica_with_less_memory_keeps_live_sessions_and_revocation_history(self):
        replica = self.replica("--maxmemory", LIMIT * 3 // 4)
        live, revoked = (self.client.call("SESSION.CREATE", "shop", user)[1]
                         for user in ("ana", "bob"))
        self.client.call("SESSION.REVOKE", "shop", "bob", "ALL")
        overflow_with_logouts(self.client, [self.client])
        wait_for(lambda: self.client.call("DEBUG", "DIGEST") == replica.call("DEBUG", "DIGEST")
                 and share(replica) < 0.76)
        for client in (self.client, replica):
            self.assertIsNotNone(client.call("SESSION.GET", live))
            self.assertEqual(named(client.call("SESSION.WHY", revoked))[b"reason"], b"revoked")
            self.assertFalse(warns(client))
            self.assertNotIn(b"the limit", client.call("MEMORY", "DOCTOR"))
            self.assertGreater(named(client.call("MEMORY", "STATS"))[b"sessions.history"], 0)


class Shards(ShardsCase):
    @slow
    def test_shard_evicts_session_history_to_make_room_for_incoming_slots(self):
        nodes = self.grow(2, 0)
        clients = [self.connect(node) for node in nodes]
        clients[0].call("SESSION.POLICY", "shop", "SET", "history", "90d", "tombstone", 0)
        for client in clients:
            client.call("CONFIG", "SET", "maxmemory", LIMIT)
        overflow_with_logouts(clients[0], clients)
        tokens = [reply[1] for reply in log_in(clients[0], 0)]
        nodes[0].manage("drain", shard_of(nodes[1]))
        wait_for(lambda: nodes[0].status()["slots_to_move"] == 0 and share(clients[0]) < 1.01)
        for token in tokens:
            self.assertIsNotNone(clients[0].call("SESSION.GET", token))
        self.assertTrue(is_cut(clients[0]))


if __name__ == "__main__":
    unittest.main()
