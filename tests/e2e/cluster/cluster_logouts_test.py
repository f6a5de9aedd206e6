"""Commands whose effects span shards: pipelines keep their order, and no reply omits a shard."""

import concurrent.futures
import itertools
import typing
import unittest

from clusters import Node, ShardsCase, nodes_of, shard_of, shared_shards
from holdings import named
from on_disk import wait_for
from resp import Connection, ReplyError, decode, encode
from slow import slow

RELAY = "return redis.call(unpack(ARGV))"
NUMBERS = itertools.count()
NAMESPACES = (f"ns{number}" for number in itertools.count())


class LogoutsCase(ShardsCase):
    def use(self, nodes: list[Node]) -> None:
        """Connects to a cluster of two shards. Their primaries come first in `self.nodes`."""
        shards = [nodes_of(nodes, shard) for shard in sorted({shard_of(node) for node in nodes})]
        self.nodes = [node for rank in zip(*shards) for node in rank]
        self.nodes[0].manage("rebalance", "--stop")
        self.ranges = self.nodes[0].call("CLUSTER", "SLOTS")
        self.client = self.connect(self.nodes[0])

    def send(self, line: str) -> Connection:
        """Sends a command on a new connection, and leaves its reply unread."""
        client = self.connect(self.nodes[0])
        client.send(*line.split())
        return client

    def id_at(self, node: int) -> str:
        """An unused id whose slot that node serves."""
        while True:
            name = f"application-made-id-{next(NUMBERS):06}"
            slot = self.client.call("CLUSTER", "KEYSLOT", name)
            if any(first <= slot <= last and primary[1] == self.nodes[node].client_port
                   for first, last, primary, *_ in self.ranges):
                return name

    def pipeline(self, *lines: str) -> list[typing.Any]:
        self.client.send_bytes(b"".join(encode(line.split()) for line in lines))
        return [decode(self.client.read_raw()) for _ in lines]


class ClusterChanges(LogoutsCase):
    def start(self, replicas: int = 0) -> None:
        self.use(self.grow(2 * (1 + replicas), replicas))

    @slow
    def test_session_list_pagination_misses_no_session_when_slots_move(self) -> None:
        nodes = self.grow(2, 0)
        client = self.connect(nodes[0])
        for number in range(12):
            client.call("SESSION.PUT", "web", f"application-made-id-{number:06}", "ana")
        cursor, sessions = client.call("SESSION.LIST", "web", "ana", "COUNT", 2)
        nodes[0].manage("drain", shard_of(nodes[1]))
        while cursor != b"0":
            cursor, page = client.call("SESSION.LIST", "web", "ana", "COUNT", 2, "CURSOR", cursor)
            sessions += page
        self.assertEqual(len({named(session)[b"handle"] for session in sessions}), 12)

    @slow
    def test_commands_that_wait_for_a_stalled_cross_shard_rotation_time_out(self) -> None:
        self.start()
        user, old, new = self.id_at(0), self.id_at(0), self.id_at(1)
        self.client.call("SESSION.PUT", "web", old, user)
        self.nodes[1].call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.send(f"SESSION.ROTATE {old} TO {new}")
        wait_for(lambda: self.client.raw("SESSION.GET", old).startswith(b"-TRYAGAIN"))
        for client in [self.send("SESSION.STATS web"), self.send(f"SESSION.DESTROY {old}")]:
            self.assertRegex(client.read_raw(), b"^-PARTIAL")
        self.assertIn("TRYAGAIN", str(self.pipeline("MULTI", f"SESSION.DESTROY {old}", "EXEC")))
        self.nodes[1].call("CLIENT", "UNPAUSE")
        self.assertEqual(self.pipeline(f"SESSION.DESTROY {old}", f"SESSION.GET {old}",
                                       f"SESSION.GET {new}"), [0, None, None])

    @slow
    def test_write_after_an_interrupted_cross_shard_rotation_survives_a_restart(self) -> None:
        self.needs_failover = True
        self.start()
        user, old, new = self.id_at(1), self.id_at(0), self.id_at(1)
        self.client.call("SESSION.PUT", "web", old, user)
        self.nodes[1].call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.send(f"SESSION.ROTATE {old} TO {new}")
        wait_for(lambda: self.client.raw("SESSION.GET", old).startswith(b"-TRYAGAIN"))
        self.nodes[0].call("CLIENT", "PAUSE", 600_000, "WRITE")
        self.nodes[1].call("CLIENT", "UNPAUSE")
        wait_for(lambda: self.nodes[1].call("SESSION.GET", new))
        self.nodes[1].call("SESSION.INCR", new, "cart", 4)
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.start()
        client = self.connect(self.nodes[0])
        wait_for(lambda: not client.raw("SESSION.GET", old).startswith(b"-"))
        self.assertEqual(client.call("SESSION.INCR", new, "cart", 1), 5)

    @slow
    def test_cross_shard_login_waits_for_the_replicas_of_the_target_shard(self) -> None:
        self.start(replicas=1)
        self.client.call("SESSION.POLICY", "web", "SET", "ack", "replicas 1", "ack-timeout-ms", 0)
        logins = [("SESSION.ROTATE", self.id_at(0), how, self.id_at(1)) for how in ("USER", "TO")]
        for login in logins:
            self.client.call("SESSION.PUT", "web", login[1], "")
        self.client.call("SESSION.POLICY", "web", "SET", "ack-timeout-ms", 50)
        self.nodes[3].kill()
        for login in 2 * logins:
            self.assertRegex(self.client.raw(*login), b"^-NOREPLICAS")
        self.nodes[3].start()
        wait_for(lambda: all(self.client.raw(*login).startswith(b"*") for login in logins))

    @slow
    def test_session_revoke_completes_if_the_scattered_flag_is_cleared_meanwhile(self) -> None:
        self.start()
        user = self.id_at(0)
        self.client.call("SESSION.PUT", "web", self.id_at(0), user)
        self.nodes[1].call("CLIENT", "PAUSE", 600_000, "WRITE")
        revoking = self.send(f"SESSION.REVOKE web {user} ALL")
        wait_for(lambda: named(self.client.call("SESSION.STATS", "web"))[b"scattered"] == 0)
        self.nodes[1].call("CLIENT", "UNPAUSE")
        self.assertEqual(revoking.read(), 1)

    @slow
    def test_rotated_id_can_log_out_after_slot_migration_and_is_not_treated_as_stolen(self) -> None:
        self.start()
        self.pipeline("SESSION.POLICY web SET on-reuse revoke grace-ms 600000")
        pairs = [(self.id_at(0), self.id_at(0)) for _ in range(40)]
        for old, new in pairs:
            self.pipeline(f"SESSION.PUT web {old} ana", f"SESSION.ROTATE {old} TO {new}")
        self.client.call("CLUSTER", "SET", "MOVES", "YES")
        self.nodes[0].manage("reweigh", shard_of(self.nodes[0]), 0.3)
        self.assertIn(None, [self.client.call("SESSION.GET", old) for old, _ in pairs])
        self.assertNotIn(None, [self.client.call("SESSION.GET", new) for _, new in pairs])
        replies = self.pipeline(*(f"SESSION.SET {old} LOGOUT" for old, _ in pairs),
                                "SESSION.LIST web ana")
        self.assertEqual(replies[-1][1], [])

    @slow
    def test_session_revoke_except_accepts_a_rotated_id_after_slot_migration(self) -> None:
        self.start()
        pairs = [(self.id_at(0), self.id_at(0)) for _ in range(40)]
        for old, new in pairs:
            self.pipeline(f"SESSION.PUT web {old} {new}", f"SESSION.CREATE web {new}",
                          f"SESSION.ROTATE {old} TO {new} GRACE 600000")
        self.client.call("CLUSTER", "SET", "MOVES", "YES")
        self.nodes[0].manage("reweigh", shard_of(self.nodes[0]), 0.3)
        self.assertIn(None, [self.client.call("SESSION.GET", old) for old, _ in pairs])
        for count, (old, new) in itertools.product((1, 0), pairs):
            self.assertEqual(self.pipeline(f"SESSION.REVOKE web {new} ALL EXCEPT {old}"), [count])
            self.assertTrue(self.client.call("SESSION.GET", new))

    @slow
    def test_token_reuse_is_detected_long_after_the_session_moved_to_another_shard(self) -> None:
        self.start()
        old, new = self.id_at(0), self.id_at(1)
        self.pipeline("SESSION.POLICY web SET on-reuse revoke tombstone 1")
        # Only a stall of a second between the two commands needs another attempt.
        while not isinstance(self.pipeline(f"SESSION.PUT web {old} ana IDLE 1",
                                           f"SESSION.ROTATE {old} TO {new} IDLE 600")[1], list):
            old, new = self.id_at(0), self.id_at(1)
        self.client.call("BLPOP", "nothing", "2.1")  # the old id's idle and tombstone times pass
        self.assertTrue(self.client.call("SESSION.GET", new))
        self.assertEqual(self.pipeline(f"SESSION.GET {old}", f"SESSION.GET {new}"), [None, None])


class TwoShards(LogoutsCase):
    entry = 0  # the node that the client connects to

    def setUp(self) -> None:
        self.use(shared_shards(2))
        self.client = self.connect(self.nodes[self.entry])

    def test_pipelined_logouts_complete_after_the_client_disconnects(self):
        ns = next(NAMESPACES)
        ids = [self.id_at(number % 2) for number in range(20)]
        self.pipeline(*(f"SESSION.PUT {ns} {each} {each}" for each in ids))
        leaving = self.connect(self.nodes[0])
        leaving.send_bytes(b"".join(encode(["SESSION.DESTROY", each]) for each in ids))
        leaving.close()
        wait_for(lambda: not any(self.pipeline(*(f"SESSION.GET {each}" for each in ids))))

    def test_session_revoke_except_keeps_a_session_that_moves_to_another_shard(self):
        ns = next(NAMESPACES)
        self.client.call("SESSION.POLICY", ns, "SET", "on-reuse", "revoke")
        old, new = self.id_at(0), self.id_at(1)
        for way in range(10):
            self.client.call("SESSION.PUT", ns, old, "ana")
            renewing = self.send(f"SESSION.ROTATE {old} TO {new}")
            if way == 0:
                renewing.read()
            self.assertEqual(self.client.call("SESSION.REVOKE", ns, "ana", "ALL", "EXCEPT", old), 0)
            if way != 0:
                renewing.read()
            self.assertEqual(self.client.call("SESSION.DESTROY", new), 1)
            old, new = self.id_at(0), self.id_at(1)

    def test_session_scan_paginates_a_slot_with_thousands_of_sessions(self):
        ns = next(NAMESPACES)
        self.client.call("SESSION.PUT", ns, self.id_at(0), "{shop}0")
        self.client.call("SESSION.PUT", ns, self.id_at(1), "{shop}1")
        for first in range(2, 12_002, 1000):
            self.pipeline(*(f"SESSION.CREATE {ns} {{shop}}{n}" for n in range(first, first + 1000)))
        cursor, users = None, []
        while cursor != b"0":
            cursor, page = self.client.call("SESSION.SCAN", ns, "CURSOR", cursor or 0)
            users += [session[1] for session in page]
        self.assertEqual((len(users), len(set(users))), (12_002, 12_002))

    def test_refused_login_evicts_nothing(self):
        ns = next(NAMESPACES)
        user, device, visitor, taken = (self.id_at(node) for node in (0, 0, 0, 1))
        self.client.call("SESSION.POLICY", ns, "SET", "max", 1)
        for token, owner in ((device, user), (visitor, ""), (taken, "")):
            self.client.call("SESSION.PUT", ns, token, owner)
        for limit, to, error in ((1, self.id_at(1), b"^-OOM"), (0, taken, b"^-EXISTS")):
            self.nodes[1].call("CONFIG", "SET", "maxmemory", limit)
            self.assertRegex(self.client.raw("SESSION.ROTATE", visitor, "TO", to, "USER", user),
                             error)
            self.assertTrue(self.client.call("SESSION.GET", device))

    def test_login_over_the_session_quota_evicts_nothing(self):
        ns = next(NAMESPACES)
        device, visitor, other = (self.id_at(node) for node in (0, 0, 1))
        for token, owner in ((device, "ana"), (visitor, ""), (other, "ben")):
            self.client.call("SESSION.PUT", ns, token, owner)
        self.client.call("SESSION.POLICY", ns, "SET", "max", 1, "max-sessions", 2)
        login = ("SESSION.ROTATE", visitor, "TO", self.id_at(1), "USER")
        self.assertRegex(self.client.raw(*login, "ana"), b"^-QUOTA max-sessions")
        self.assertTrue(self.client.call("SESSION.GET", device))
        self.assertEqual(len(named(self.client.call(*login, "ben"))[b"evicted"]), 1)

    def test_login_over_the_memory_quota_evicts_nothing(self):
        ns = next(NAMESPACES)
        device, visitor = self.id_at(0), self.id_at(0)
        self.client.call("SESSION.POLICY", ns, "SET", "max", 1, "max-memory", 20_000)
        for token, owner in ((device, "ana"), (visitor, "")):
            self.client.call("SESSION.PUT", ns, token, owner)
        login = ("SESSION.ROTATE", visitor, "TO", self.id_at(1), "USER", "ana", "FIELDS", 1, "f")
        self.assertRegex(self.client.raw(*login, "x" * 15_000), b"^-QUOTA max-memory")
        self.assertEqual(len(named(self.client.call(*login, "x"))[b"evicted"]), 1)

    def test_session_put_on_another_shard_rejects_a_login_time_before_a_revocation(self):
        ns = next(NAMESPACES)
        user, stray = self.id_at(0), self.id_at(1)
        token = self.client.call("SESSION.CREATE", ns, user, "AUTHAT", 1_600_000_000_000)[1]
        self.client.call("SESSION.REVOKE", ns, user, "ALL", "EXCEPT", token)
        self.client.call("SESSION.ROTATE", token, "TO", stray)
        put = ("SESSION.PUT", ns, stray, user, "AUTHAT")
        self.assertRegex(self.client.raw(*put, 1_700_000_000_000), b"^-REVOKED")
        self.client.call(*put, (int(self.client.call("TIME")[0]) + 2) * 1000)

    def test_pipelined_session_put_cannot_recreate_an_evicted_session(self):
        ns = next(NAMESPACES)
        user, stray = self.id_at(1), self.id_at(0)
        self.client.call("SESSION.PUT", ns, stray, user)
        self.client.send_bytes(encode(["SESSION.CREATE", ns, user, "MAX", "1", "EVICT"])
                               + encode(["SESSION.PUT", ns, stray, ""]))
        self.client.read()
        self.assertRegex(self.client.read_raw(), b"^-NOSESSION")

    def test_logout_with_an_id_from_before_reauthentication_counts_as_token_reuse(self):
        ns = next(NAMESPACES)
        self.client.call("SESSION.POLICY", ns, "SET", "on-reuse", "revoke")
        for last in (0, 1):
            old, between, new = self.id_at(0), self.id_at(1), self.id_at(last)
            self.client.call("SESSION.PUT", ns, old, "ana")
            self.client.call("SESSION.ROTATE", old, "TO", between)
            self.client.call("SESSION.ROTATE", between, "TO", new, "REAUTH")
            self.client.call("SESSION.DESTROY", old)
            wait_for(lambda: self.client.call("SESSION.GET", new) is None)

    def test_session_excluded_from_a_revocation_can_still_rotate_across_shards(self):
        ns = next(NAMESPACES)
        user, away, back = self.id_at(0), self.id_at(1), self.id_at(0)
        token = self.client.call("SESSION.CREATE", ns, user)[1]
        self.client.call("BLPOP", ns, "0.1")  # a transit shifts the login time by its duration
        self.client.call("SESSION.REVOKE", ns, user, "ALL", "EXCEPT", token)
        self.client.call("SESSION.ROTATE", token, "TO", away)
        self.client.call("SESSION.ROTATE", away, "TO", back)
        self.assertTrue(self.client.call("SESSION.GET", back))

    def test_pipeline_keeps_its_order_when_a_session_changes_shards(self):
        ns = next(NAMESPACES)
        user, old, new = self.id_at(0), self.id_at(1), self.id_at(0)
        replies = self.pipeline(f"SESSION.PUT {ns} {old} {user}", f"SESSION.ROTATE {old} TO {new}",
                                f"SESSION.INCR {new} cart 4", f"SESSION.DESTROY {old}",
                                f"SESSION.GET {new}")
        self.assertEqual(replies[2:], [4, 1, None])

    def test_pipelined_revoke_ends_a_session_just_created_on_another_shard(self):
        ns = next(NAMESPACES)
        user, stray = self.id_at(0), self.id_at(1)
        replies = self.pipeline(f"SESSION.PUT {ns} {stray} {user}",
                                f"SESSION.REVOKE {ns} {user} ALL", f"SESSION.GET {stray}")
        self.assertEqual(replies[1:], [1, None])

    def test_pipelined_watch_guards_its_transaction(self):
        ns = next(NAMESPACES)
        key, other = self.id_at(0), self.id_at(1)
        for between, outcome in ((f"GET {key}", [b"OK"]), (f"SET {key} 1", None)):
            replies = self.pipeline(f"GET {other}", f"WATCH {key}", between,
                                    "MULTI", f"SET {key} {ns}", "EXEC")
            self.assertEqual(replies[-1], outcome)

    def test_pipelined_session_get_sees_an_eviction_by_another_shard(self):
        ns = next(NAMESPACES)
        user, first, second = self.id_at(0), self.id_at(0), self.id_at(1)
        replies = self.pipeline(f"SESSION.POLICY {ns} SET max 1",
                                f"SESSION.PUT {ns} {first} {user}",
                                f"SESSION.PUT {ns} {second} {user}", f"SESSION.GET {first}")
        self.assertIsNone(replies[3])

    def test_pipelined_friend_check_sees_changes_made_through_the_other_user(self):
        ns = next(NAMESPACES)
        home, other = self.id_at(0), self.id_at(1)
        check = f"FRIEND.CHECK {ns} {other} {home}"
        self.assertEqual(self.pipeline(f"FRIEND.ADD {ns} {home} {other}", check,
                                       f"FRIEND.CLEAR {ns} {other}", check),
                         [b"friends", [b"friends"], 0, [b"none"]])

    def test_scripts_cannot_list_or_revoke_sessions_that_span_shards(self):
        ns = next(NAMESPACES)
        user = self.id_at(0)
        self.client.call("SESSION.CREATE", ns, user)
        self.client.call("SESSION.PUT", ns, self.id_at(1), user)
        for verb, *rest in (("LIST",), ("ENDED",), ("REVOKE", "ALL")):
            with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
                self.client.call("EVAL", RELAY, 1, user, f"SESSION.{verb}", ns, user, *rest)
        self.assertEqual(self.client.call("SESSION.REVOKE", ns, user, "ALL"), 2)

    def test_split_transaction_cannot_create_and_revoke_a_session_on_different_shards(self):
        ns = next(NAMESPACES)
        user, stray = self.id_at(0), self.id_at(1)
        self.client.call("CLUSTER", "SET", "MULTI", "SPLIT")
        self.addCleanup(self.client.call, "CLUSTER", "SET", "MULTI", "REFUSE")
        replies = self.pipeline("MULTI", f"SESSION.PUT {ns} {stray} {user}",
                                f"SESSION.REVOKE {ns} {user} ALL", "EXEC", f"SESSION.GET {stray}")
        self.assertIn("CROSSSLOT", str(replies[3]))
        self.assertIsNone(replies[4])

    def test_session_revoke_finds_a_session_that_exec_or_eval_created_on_another_shard(self):
        ns = next(NAMESPACES)
        user, first, second = self.id_at(0), self.id_at(1), self.id_at(1)
        self.assertEqual(self.pipeline("MULTI", f"SESSION.PUT {ns} {first} {user}", "EXEC",
                                       f"SESSION.REVOKE {ns} {user} ALL")[3], 1)
        sha = self.client.call("SCRIPT", "LOAD", RELAY).decode()
        self.assertEqual(self.pipeline(
            f"EVALSHA {sha} 1 {second} SESSION.PUT {ns}-lua {second} {user}",
            f"SESSION.REVOKE {ns}-lua {user} ALL")[1], 1)

    def test_session_put_in_a_transaction_cannot_bypass_the_session_limit(self):
        ns = next(NAMESPACES)
        user, stray = self.id_at(0), self.id_at(1)
        replies = self.pipeline(f"SESSION.POLICY {ns} SET max 1", f"SESSION.CREATE {ns} {user}",
                                "MULTI", f"SESSION.PUT {ns} {stray} {user}", "EXEC")
        self.assertIn("CROSSSLOT", str(replies[4]))

    def test_cross_shard_logout_by_old_id_works_in_transactions_but_not_in_scripts(self):
        ns = next(NAMESPACES)
        old, new = self.id_at(0), self.id_at(1)
        self.pipeline(f"SESSION.PUT {ns} {old} ana", f"SESSION.ROTATE {old} TO {new}")
        with self.assertRaisesRegex(ReplyError, "CROSSSLOT"):
            self.client.call("EVAL", RELAY, 1, old, "SESSION.DESTROY", old)
        replies = self.pipeline("MULTI", f"SESSION.DESTROY {old}", "PING", "EXEC",
                                f"SESSION.GET {new}")
        self.assertEqual(replies[3:], [[1, b"PONG"], None])

    def test_token_reuse_revokes_a_session_that_has_changed_shards_twice(self):
        ns = next(NAMESPACES)
        self.client.call("SESSION.POLICY", ns, "SET", "on-reuse", "revoke")
        for form in ("GET {}", "TOUCH {}", "ROTATE {}", "DESTROY {}", f"PUT {ns} {{}} ana"):
            old, between, new = self.id_at(0), self.id_at(1), self.id_at(0)
            self.client.call("SESSION.PUT", ns, old, "ana")
            self.client.call("SESSION.ROTATE", old, "TO", between, "REAUTH")
            self.client.call("SESSION.ROTATE", between, "TO", new)
            replies = self.pipeline("SESSION." + form.format(old), f"SESSION.GET {new}")
            self.assertNotIn("UNCERTAIN", str(replies[0]))
            self.assertIsNone(replies[1], form)

    def test_memory_estimate_of_a_transaction_does_not_move_a_session(self):
        ns = next(NAMESPACES)
        old, new = self.id_at(0), self.id_at(1)
        self.nodes[0].call("CONFIG", "SET", "maxmemory", "1000gb")
        self.addCleanup(self.nodes[0].call, "CONFIG", "SET", "maxmemory", 0)
        replies = self.pipeline(f"SESSION.PUT {ns} {old} ana", "MULTI",
                                f"SESSION.ROTATE {old} TO {new}", "EXEC", f"SESSION.INCR {old} n 1")
        self.assertIn("CROSSSLOT", str(replies[3]))
        self.assertEqual(replies[4], 1)

    def test_session_that_keeps_changing_shards_is_listed_once_and_can_be_revoked(self):
        ns = next(NAMESPACES)
        tags = [self.id_at(0), self.id_at(1)]

        def renew(old: str) -> None:
            device = self.connect(self.nodes[0])
            for hop in itertools.count():
                new = f"{{{tags[hop % 2]}}}{next(NUMBERS)}"
                reply = device.raw("SESSION.ROTATE", old, "TO", new)
                if not reply.startswith(b"-"):
                    old = new
                elif not reply.startswith(b"-TRYAGAIN"):
                    return

        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown, wait=False)
        for form, reply in (("SESSION.REVOKE {} ana HANDLE 1 {}", 1), ("SESSION.REVOKEALL {}", 1),
                            ("SESSION.REVOKE {} ana ALL", 1), ("FLUSHALL SYNC", b"OK")):
            first = self.id_at(1)
            self.client.call("SESSION.PUT", ns, first, "ana")
            handle = named(self.client.call("SESSION.GET", first))[b"handle"].decode()
            renewing = pool.submit(renew, first)
            for _ in range(30):
                self.assertEqual(len(self.client.call("SESSION.LIST", ns, "ana")[1]), 1)
            self.assertEqual(self.pipeline(form.format(ns, handle)), [reply])
            self.assertEqual(self.client.call("SESSION.LIST", ns, "ana")[1], [])
            renewing.result()


class TwoShardsViaSecondNode(TwoShards):
    entry = 1


if __name__ == "__main__":
    unittest.main()
