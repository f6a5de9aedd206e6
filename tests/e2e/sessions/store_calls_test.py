"""What the session stores of frameworks need: chosen ids, logouts that keep the session, brief
reads, and the history. The same cases run on one server and over three shards."""

import itertools
import time
import typing
import unittest

import servers
from clusters import Node, ShardsCase, is_level, nodes_of, shard_of, shared_shards
from holdings import named
from on_disk import info, wait_for
from resp import Connection, ReplyError
from slow import slow

NUMBERS = itertools.count()
ROUNDS = range(8)  # ids fall into any slot, so some of as many are in another shard


def new_id() -> str:
    return f"an-id-of-a-framework-{next(NUMBERS):06}"


def now_ms() -> int:
    return int(time.time() * 1000)


class SessionsCase(unittest.TestCase):
    client: Connection

    def call(self, name: typing.Any, *words: typing.Any) -> typing.Any:
        return self.client.call(f"SESSION.{name}", *words)

    def refused(self, error: str, *words: typing.Any) -> None:
        with self.assertRaisesRegex(ReplyError, f"^{error}"):
            self.call(*words)

    def put(self, ns: str, user: str, *options: typing.Any) -> str:
        token = new_id()
        self.call("PUT", ns, token, user, *options)
        return token

    def reasons(self, ns: str, user: str) -> list[bytes]:
        return [named(record)[b"reason"] for record in self.call("ENDED", ns, user)]


class Cases:
    """The cases that run both on one server and on three shards. Each has its own namespace."""

    def test_session_save_and_load_accept_short_ids(self) -> None:
        for short_id in ROUNDS:
            handle = self.call("SAVE", "wiki", short_id, "USER", "ana", "FIELDS", 1, "cart", 3)[1]
            self.call("SAVE", "wiki", short_id, "IFHANDLE", handle, "FIELDS", 1, "cart", "hat")
            loaded = repr(self.call("LOAD", "wiki", short_id))
            self.assertRegex(loaded, "b'ana'.*b'cart', b'hat'")
            self.assertEqual(self.call("DESTROY", short_id, "NS", "wiki"), 1)
            self.assertIsNone(self.call("SAVE", "wiki", short_id, "IFHANDLE", handle))

    def test_session_rotate_logs_in_and_updates_fields_atomically(self) -> None:
        self.call("POLICY", "login", "SET", "strict-login", "yes", "preset", "aal1")
        for i in range(16):
            old = self.put("login", "", "FIELDS", 2, "cart", 3, "next", "/")
            chosen = ("TO", new_id()) if i % 2 else ()
            words = ("ROTATE", old, *chosen, "USER", f"ana {i}", "IDLE", 86400, "ABS", 10**8,
                     "DEL", 1, "next", "META", 1, "ip", "::1", "FIELDS", 1, "role", "cook")
            self.refused("VERCONFLICT 1", *words, "IFVER", 5)
            self.refused("TOOBIG", *words[:-1], "x" * (1 << 20))
            made = named(self.call(*words, "IFVER", 1))
            self.assertEqual(self.call("GET", made[b"token"], "BRIEF"),
                             [f"ana {i}".encode(), 2, b"cart", b"3", b"role", b"cook"])
            session = named(self.call("GET", made[b"token"]))
            self.assertEqual(session[b"abs"] - session[b"auth_at"], 30 * 86400_000, "the preset")
            self.assertEqual(session[b"deadline"] - session[b"seen"], 86400_000)
            self.assertEqual(session[b"meta"], [b"ip", b"::1"])
            self.assertIsNone(self.call("GET", old))
            self.assertEqual(self.call("DESTROY", old), 0, "the id is from before the login")

    def test_repeated_rotation_keeps_a_single_session_with_the_same_handle(self) -> None:
        began = now_ms()
        token = self.put("renew", "ana")
        first = named(self.call("GET", token))
        for _ in range(20):
            old, token = token, new_id()
            for _ in "first", "repeated":
                made = named(self.call("ROTATE", old, "TO", token, "GRACE", 60_000))
                self.assertEqual(made[b"token"], token.encode())
                self.assertEqual((made[b"handle"], made[b"version"]), (first[b"handle"], 1))
                # Each move to another shard shifts the times by as long as it took.
                self.assertAlmostEqual(made[b"abs"], first[b"abs"], delta=2000 + now_ms() - began)
            self.refused("NOSESSION", "ROTATE", old, "TO", new_id())
            self.refused("NOSESSION", "ROTATE", old)
        self.assertEqual(len(self.call("LIST", "renew", "ana")[1]), 1)
        self.assertEqual(self.call("REVOKE", "renew", "ana", "ALL"), 1)
        self.refused("NOSESSION", "ROTATE", token, "TO", new_id())
        self.refused("NOSESSION", "ROTATE", old, "TO", token)

    def test_session_rotate_rejects_a_target_id_that_was_already_used(self) -> None:
        token = self.put("known", "ana")
        self.refused("ERR TO has 5 characters", "ROTATE", token, "TO", "short")
        for _ in ROUNDS:
            live, spent, ended = (self.put("known", "bob") for _ in range(3))
            self.call("ROTATE", spent)
            self.call("DESTROY", ended)
            for known in token, live, spent, ended:
                self.refused("EXISTS", "ROTATE", token, "TO", known)
            self.assertEqual(self.call("GET", live, "BRIEF"), [b"bob", 1])
        self.assertEqual(self.call("GET", token, "BRIEF"), [b"ana", 1])

    def test_logout_with_an_old_id_ends_the_rotated_session(self) -> None:
        for _ in ROUNDS:
            ids = [self.put("slow", "ana"), new_id(), new_id(), new_id()]
            for old, new in itertools.pairwise(ids):
                self.call("ROTATE", old, "TO", new)
            self.assertEqual(self.call("DESTROY", ids[0], "NS", "other"), 0)
            self.assertEqual(self.call("DESTROY", ids[0], "NS", "slow"), 1)
            self.assertIsNone(self.call("GET", ids[-1]))
            planted, renewed = self.put("slow", ""), new_id()
            self.call("ROTATE", planted, "TO", renewed)
            token = self.call("ROTATE", renewed, "USER", "bob")[1]
            self.assertEqual(self.call("DESTROY", planted), 0)
            self.assertIsNotNone(self.call("GET", token))

    def test_logout_keeps_the_session_fields_and_rejects_late_writes(self) -> None:
        old = self.call("CREATE", "out", "ana", "FIELDS", 1, "role", "cook")[1]
        token = self.call("ROTATE", old, "GRACE", 60_000)[1]
        self.assertEqual(self.call("SET", token, "LOGOUT", "DEL", 1, "role", "FIELDS", 1, "flash",
                                   "bye"), 2)
        self.assertIsNone(self.call("GET", old))
        self.assertEqual(self.call("LIST", "out", "ana")[1], [])
        for stale in (), ("IFVER", 1), ("IFVER", 3):
            self.refused("VERCONFLICT 2", "SET", token, "FIELDS", 1, "role", "cook", *stale)
            self.refused("VERCONFLICT 2", "PUT", "out", token, "ana", *stale)
            self.refused("VERCONFLICT 2", "ROTATE", token, "TO", new_id(), "USER", "ana", *stale)
        self.refused("USERMISMATCH", "PUT", "out", token, "ana", "IFVER", 2)
        for field in "ab":
            self.call("SET", token, "IFVER", 2, "FIELDS", 1, field, 1)
        self.assertEqual(self.call("GET", token, "BRIEF", "FIELDS", 2, "role", "flash"),
                         [b"", 4, b"flash", b"bye"])
        token = self.call("ROTATE", token, "USER", "bob", "IFVER", 2)[1]
        self.assertEqual(self.call("SET", token, "FIELDS", 1, "role", "guest"), 6)

    def test_absolute_timeout_is_measured_from_the_login(self) -> None:
        token = self.put("abs", "ana", "ABS", 100)
        self.assertEqual(self.call("SET", token, "IDLE", 500, "ABS", 1000), 1)
        session = named(self.call("GET", token))
        self.assertEqual(session[b"abs"] - session[b"created"], 1000_000)
        self.assertEqual(session[b"deadline"] - session[b"seen"], 500_000)

    def test_session_revokeall_rejects_logins_authenticated_before_it(self) -> None:
        checked_at = now_ms() - 1000
        self.assertEqual(self.call("REVOKEALL", "all"), 0)
        for i in ROUNDS:
            self.refused("REVOKED", "CREATE", "all", i, "AUTHAT", checked_at)
            self.refused("REVOKED", "PUT", "all", new_id(), i, "NX", "AUTHAT", checked_at)
            self.refused("REVOKED", "ROTATE", self.put("all", ""), "USER", i, "AUTHAT", checked_at)
        self.call("CREATE", "all", "ana", "AUTHAT", now_ms() + 1000)

    def test_session_history_records_why_each_session_ended(self) -> None:
        self.call("POLICY", "why", "SET", "history", "1h", "on-reuse", "revoke")

        def login(*options: typing.Any) -> bytes:
            return self.call("CREATE", "why", "ana", "META", 1, "ip", "::1", "FIELDS", 1, "secret",
                             1, *options)[1]

        self.call("DESTROY", destroyed := login())
        self.call("SET", left := login(), "LOGOUT")
        capped, revoked = login(), login("MAX", 1, "EVICT")
        self.assertIsNone(self.call("WHY", revoked))
        self.call("REVOKE", "why", "ana", "ALL")
        self.call("ROTATE", stolen := login())
        self.call("GET", stolen)
        idle, absolute = login("IDLE", 1), login("ABS", 1)
        wait_for(lambda: len(self.reasons("why", "ana")) == 7)
        self.assertEqual(self.reasons("why", "ana")[2:],
                         [b"reuse", b"revoked", b"cap", b"logout", b"logout"])
        for token, reason in ((destroyed, b"logout"), (left, b"logout"), (capped, b"cap"),
                              (revoked, b"revoked"), (stolen, b"reuse"), (idle, b"idle"),
                              (absolute, b"absolute")):
            record = named(self.call("WHY", token, "NS", "why"))
            self.assertEqual(list(record), b"ns user handle reason by created seen ended meta name"
                             .split())
            self.assertEqual((record[b"reason"], record[b"by"], record[b"meta"]),
                             (reason, b"default" if token == revoked else b"", [b"ip", b"::1"]))
        self.assertIsNone(self.call("WHY", destroyed, "NS", "other"))
        self.call("POLICY", "why", "SET", "history", 0)
        self.assertEqual(self.reasons("why", "ana"), [])

    def test_session_history_is_limited_per_user_and_deleted_with_the_user(self) -> None:
        self.call("POLICY", "short", "SET", "history", "1h")
        tokens = [self.put("short", "7") for _ in range(150)]
        self.call("DESTROY", *tokens[:30])
        self.assertEqual(self.reasons("short", "7"), [b"logout"] * 20)
        self.client.call("USER.DELETE", "short", "7")
        self.assertEqual(self.reasons("short", "7"), [])
        self.assertEqual({self.call("WHY", token) for token in tokens}, {None})


class OneServer(SessionsCase, Cases):
    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.enterClassContext(servers.cloakroom())

    def setUp(self) -> None:
        self.client = self.server.connect()
        self.addCleanup(self.client.close)
        wait_for(lambda: info(self.client, "loading") == "0")


class FreshServer(SessionsCase):
    def start(self, *arguments: typing.Any, **options: typing.Any) -> servers.Server:
        server = servers.cloakroom(*arguments, **options)
        self.addCleanup(server.stop)
        self.client = server.connect()
        self.addCleanup(self.client.close)
        wait_for(lambda: info(self.client, "loading") == "0")
        return server

    def test_slowlog_hides_session_ids_chosen_by_the_client(self) -> None:
        self.start("--slowlog-log-slower-than", 0)
        self.call("ROTATE", self.put("web", ""), "TO", chosen := new_id(), "FIELDS", 1, "pin", 4711)
        self.call("WHY", chosen)
        shown = [word for entry in self.client.call("SLOWLOG", "GET") for word in entry[3]]
        self.assertIn(b"TO", shown)
        self.assertFalse({chosen.encode(), b"4711"} & set(shown))

    def test_session_help_lists_every_session_command(self) -> None:
        self.start()
        self.assertEqual({line.split()[0].lower() for line in self.call("HELP")[1::2]},
                         set(self.client.call("COMMAND", "LIST", "FILTERBY", "PATTERN",
                                              "session.*")))

    def test_session_history_is_visible_only_in_permitted_namespaces(self) -> None:
        self.start()
        self.call("POLICY", "default", "SET", "history", 60)
        own, other = self.put("shop", "ana"), self.put("blog", "ana")
        self.call("DESTROY", other)
        self.client.call("ACL", "SETUSER", "support", "on", "nopass", "+@session", "ns:shop")
        self.client.call("AUTH", "support", "any")
        self.call("REVOKEALL", "shop")
        self.assertEqual(named(self.call("WHY", own))[b"by"], b"support")
        self.assertIsNone(self.call("WHY", other))
        self.refused("NOPERM", "ENDED", "blog", "ana")

    def test_session_history_is_evicted_first_when_memory_is_low(self) -> None:
        self.start()
        self.call("POLICY", "web", "SET", "history", "1h")
        for i in range(400):
            self.call("DESTROY", self.put("web", str(i), "META", 1, "agent", "x" * 20_000))
        used = int(self.client.call("INFO", "memory").split(b"used_memory:")[1].split()[0])
        self.client.call("CONFIG", "SET", "maxmemory", used)
        for i in range(200):
            self.client.call("SET", i, "x" * 20_000)
        self.assertEqual((self.reasons("web", "0"), self.reasons("web", "399")), ([], [b"logout"]))

    def test_session_history_is_replicated_and_survives_a_restart(self) -> None:
        node = Node()
        self.addCleanup(ShardsCase.end, node)
        node.server = self.start(folder=node.folder)
        primary = self.client
        self.call("POLICY", "web", "SET", "history", "1h")
        old, left, renewed = self.put("web", "ana"), self.put("web", "ana"), new_id()
        self.call("ROTATE", old, "TO", renewed)
        self.call("SET", left, "LOGOUT")
        primary.call("SAVE")
        self.put("web", "ana", "IDLE", 1)
        self.start("--replicaof", "127.0.0.1", node.server.port)
        wait_for(lambda: primary.call("WAIT", 1, 100) == 1)
        wait_for(lambda: self.reasons("web", "ana") == [b"idle", b"logout"])
        node.server.stop()
        self.start(folder=node.folder)
        self.assertEqual(self.reasons("web", "ana"), [b"idle", b"logout"])
        self.refused("VERCONFLICT", "SET", left, "FIELDS", 1, "a", 1)
        self.assertEqual(self.call("DESTROY", old), 1)


class ThreeShards(SessionsCase, ShardsCase, Cases):
    def setUp(self) -> None:
        self.node = shared_shards(3)[0]
        self.client = self.connect(self.node)

    def is_scattered(self, ns: str) -> bool:
        return named(self.call("STATS", ns))[b"scattered"] == 1

    def test_scattered_flag_is_set_only_while_user_sessions_span_shards(self) -> None:
        self.call("POLICY", "far", "SET", "history", "1h")
        self.call("CREATE", "far", "ana")
        self.assertFalse(self.is_scattered("far"))
        tokens = [self.put("far", "ana") for _ in ROUNDS]
        wait_for(lambda: self.is_scattered("far"))
        self.assertIn("scattered: far ", self.node.manage("status"))
        self.call("DESTROY", *tokens)
        wait_for(lambda: "far" not in self.node.status()["scattered"])
        self.assertEqual(self.reasons("far", "ana"), [b"logout"] * len(tokens))
        self.put("far", "ana")
        self.assertEqual(len(self.call("LIST", "far", "ana")[1]), 2)


class SlotMigration(SessionsCase, ShardsCase):
    @slow
    def test_slot_migration_keeps_history_revocations_and_rotated_ids(self) -> None:
        nodes = self.grow(2, 1)
        self.client = self.connect(nodes[0])
        self.call("POLICY", "web", "SET", "history", "1h")
        checked_at = now_ms() - 1000
        self.call("REVOKEALL", "web")
        users = [(str(i), self.put("web", str(i)), new_id(), self.put("web", str(i)))
                 for i in range(30)]
        for _, old, renewed, left in users:
            self.call("ROTATE", old, "TO", renewed)
            self.call("SET", left, "LOGOUT")
        added = [Node(), Node()]
        for node in added:
            self.addCleanup(self.end, node)
        self.add(nodes[0], added)
        wait_for(lambda: is_level(nodes[0], 2))

        # A cluster-aware client may send any of the commands to any node, also to a replica.
        for node in nodes_of(nodes + added, shard_of(added[0])):
            self.client = Connection(node.client_port, node.host, timeout=20)
            self.addCleanup(self.client.close)
            self.assertIsNotNone(self.call("GET", self.call("ANON", "web")[1]))
        for user, old, renewed, left in users:
            self.assertEqual(named(self.call("WHY", left))[b"user"], user.encode())
            self.assertEqual(self.reasons("web", user), [b"logout"])
            self.refused("VERCONFLICT", "SET", left, "FIELDS", 1, "a", 1)
            self.refused("REVOKED", "CREATE", "web", user, "AUTHAT", checked_at)
            self.assertEqual(self.call("DESTROY", old), 1)
            self.assertIsNone(self.call("GET", renewed))


if __name__ == "__main__":
    unittest.main()
