"""maxmemory-keys: a queue or cache on the session server cannot crowd out sessions."""

import random
import tempfile
import unittest

import servers
from holdings import call_all
from on_disk import wait_for
from replicas import ReplicaCase, info
from resp import Connection, ReplyError
from slow import slow

MIB = 1 << 20
GUIDE = ("--maxmemory", "16mb", "--maxmemory-keys", "25%", "--maxmemory-evict-anonymous", "yes")
REFUSAL = b"^-OOM command not allowed when used memory > 'maxmemory'.*'maxmemory-keys'"


def figure(client: Connection, name: str) -> int:
    return int(info(client, "memory")[name])


class KeyLimit(ReplicaCase):
    def setUp(self) -> None:
        self.draw = random.Random(1)

    def fill_queue(self, client: Connection) -> int:
        """Adds jobs until the server refuses one, and returns how many there are."""
        with self.assertRaisesRegex(ReplyError, "maxmemory-keys"):
            for _ in range(200):
                call_all(client, [("LPUSH", "queue", self.draw.randbytes(2000))] * 100)
        return int(client.call("LLEN", "queue"))

    def test_backlog_of_jobs_stops_no_login_and_drops_no_revocation(self) -> None:
        _, client = self.start(*GUIDE)
        self.assertEqual(info(client, "memory")["maxmemory_policy"], "noeviction")
        client.call("SESSION.POLICY", "shop", "SET", "history", "90d")
        client.call("SESSION.CREATE", "shop", "robbed")
        client.call("SESSION.REVOKE", "shop", "robbed", "ALL")
        jobs = self.fill_queue(client)
        self.assertAlmostEqual(figure(client, "used_memory_keys"), 4 * MIB, delta=MIB / 16)
        self.assertRegex(client.raw("SET", "cache", bytes(100_000)), REFUSAL)

        call_all(client, [("SESSION.ANON", "shop", "FIELDS", 1, "cart", self.draw.randbytes(5000))
                          for _ in range(3000)])
        self.assertGreater(figure(client, "used_memory"), 15 * MIB)
        call_all(client, [("SESSION.CREATE", "shop", user) for user in range(200)])
        client.call("USER.CREATE", "shop", "ana", "FIELDS", 1, "email", "ana@example.org")
        self.assertEqual(len(client.call("SESSION.ENDED", "shop", "robbed")), 1)

        self.assertEqual(client.call("LLEN", "queue"), jobs)
        call_all(client, [("BLMOVE", "queue", "active", "RIGHT", "LEFT", 1),
                          ("LPOP", "active")] * jobs)
        self.assertEqual(client.call("LPUSH", "queue", bytes(100_000)), 1)

    def worker_of(self, server: servers.Server, admin: Connection) -> Connection:
        admin.call("ACL", "SETUSER", "worker", "on", "nopass", "~*", "&*", "+@all", "queue-worker")
        worker = server.connect()
        self.addCleanup(worker.close)
        worker.call("AUTH", "worker", "any")
        return worker

    def test_workers_account_has_bounded_room_above_the_limit(self) -> None:
        store = "return redis.call('SET', KEYS[1], ARGV[1])"
        larger = (*GUIDE, "--maxmemory", "24mb", "--maxmemory-keys", "4mb")
        for options, bound in (larger, 12 * MIB), (("--maxmemory-keys", "4mb"), 8 * MIB):
            server, client = self.start(*options)
            worker = self.worker_of(server, client)
            self.fill_queue(client)
            result = bytes(100_000)
            call_all(worker, [("SET", "a", result), ("EVAL", store, 1, "b", result), ("MULTI",),
                              ("SET", "c", result), ("EVAL", store, 1, "d", result), ("EXEC",)])
            self.assertEqual(worker.call("EXISTS", *"abcd"), 4)
            self.assertRegex(client.raw("LPUSH", "queue", "job"), REFUSAL)
            self.assertRegex(client.raw("EVAL", store, 1, "e", 1), REFUSAL)
            self.assertRegex(worker.raw("SET", "e", bytes(bound - 4 * MIB)), REFUSAL)

            # More than the scripts of other accounts may add.
            for number in range((bound - 5 * MIB) // 20_000):
                worker.call("EVAL", store, 1, f"result:{number}", bytes(20_000))
            self.fill_queue(worker)
            self.assertAlmostEqual(figure(client, "used_memory_keys"), bound, delta=MIB / 16)
            replies = [worker.raw("EVAL", store, 1, number, result) for number in range(2)]
            self.assertRegex(replies[1], REFUSAL)
            call_all(client, [("SESSION.CREATE", "shop", user, "FIELDS", 1, "cart",
                               self.draw.randbytes(5000)) for user in range(1000)])

    def test_workers_rule_is_listed_and_can_be_removed(self) -> None:
        server, client = self.start(*GUIDE)
        worker = self.worker_of(server, client)
        self.assertIn(b"queue-worker", client.call("ACL", "GETUSER", "worker")[1])
        listed = client.call("ACL", "LIST")[1].split()[2:]
        client.call("SET", "job", bytes(1000))
        client.call("CONFIG", "SET", "maxmemory-keys", 100)
        client.call("ACL", "SETUSER", "worker", "no-queue-worker")
        self.assertRegex(worker.raw("SET", "result", 1), REFUSAL)
        client.call("ACL", "SETUSER", "worker", "reset", *listed)
        worker.call("SET", "result", 1)

    def test_workers_writes_evict_before_they_exceed_the_limit(self) -> None:
        server, client = self.start(*GUIDE, "--maxmemory-policy", "allkeys-lru")
        call_all(self.worker_of(server, client),
                 [("SET", number, self.draw.randbytes(2000)) for number in range(3000)])
        self.assertLess(figure(client, "used_memory_keys"), 4.1 * MIB)

    def test_replacing_a_large_value_counts_only_its_growth(self) -> None:
        _, client = self.start()
        for key, count in ("double", 200_000), ("list", 100_000):
            client.call("RPUSH", key, *range(count))
        double, same = client.call("DUMP", "double"), client.call("DUMP", "list")
        client.call("DEL", "double")
        client.call("CONFIG", "SET", "maxmemory-keys", figure(client, "used_memory_keys") * 5 // 4)
        client.call("RESTORE", "list", 0, same, "REPLACE")
        self.assertRegex(client.raw("RESTORE", "list", 0, double, "REPLACE"), REFUSAL)
        self.assertRegex(client.raw("RESTORE", "other", 0, same), REFUSAL)

    def test_share_follows_maxmemory_and_bad_values_are_refused(self) -> None:
        _, client = self.start()
        self.assertEqual(client.call("CONFIG", "GET", "maxmemory-keys")[1], b"0")
        for option, value, limit in (("maxmemory-keys", "3mb", 3 * MIB),
                                     ("maxmemory", 200_000_000, 3 * MIB),
                                     ("maxmemory-keys", "10%", 20_000_000),
                                     ("maxmemory", 100_000_000, 10_000_000),
                                     ("maxmemory-keys", 0, 0)):
            client.call("CONFIG", "SET", option, value)
            self.assertEqual(figure(client, "maxmemory_keys"), limit, (option, value))
        for value in ("101%", "-1", "auto", "1.5%", ""):
            self.assertRegex(client.raw("CONFIG", "SET", "maxmemory-keys", value),
                             b"^-ERR.*maxmemory-keys")

    def test_replication_and_loading_ignore_the_limit(self) -> None:
        primary, client = self.start()
        folder = self.enterContext(tempfile.TemporaryDirectory())
        options = ("--maxmemory-keys", "100kb", "--maxmemory-policy", "allkeys-lru")
        replica, copy = self.start(*options, folder=folder)
        for part in ("snapshot", "log"):
            call_all(client, [("SET", f"{part}:{i}", self.draw.randbytes(2000))
                              for i in range(200)])
            self.follow(copy, primary.port)
            self.wait_level(client, copy)
        self.assertEqual(copy.call("DBSIZE"), 400)
        replica.stop()
        _, copy = self.start("--maxmemory-keys", "100kb", folder=folder)
        self.assertEqual(copy.call("DEBUG", "DIGEST"), client.call("DEBUG", "DIGEST"))
        self.assertRegex(copy.raw("SET", "a", "b"), REFUSAL)

    @slow
    def test_replication_from_redis_ignores_the_limit(self) -> None:
        servers.need_model()
        redis = self.enterContext(servers.redis("--repl-diskless-sync-delay", "0"))
        source = redis.connect()
        self.addCleanup(source.close)
        _, client = self.start("--maxmemory-keys", "100kb", "--maxmemory-policy", "allkeys-lru")
        for part in (1, 2):
            call_all(source, [("SET", f"{part}:{i}", self.draw.randbytes(2000))
                              for i in range(200)])
            self.follow(client, redis.port)
            wait_for(lambda: client.raw("DBSIZE") == b":%d\r\n" % (200 * part))


if __name__ == "__main__":
    unittest.main()
