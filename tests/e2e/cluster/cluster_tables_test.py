"""Ids, users and friendships over several shards, and shards that hold friendships alone."""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import random
import subprocess
import tempfile
import threading
import typing
import unittest

import servers
from clusters import Node, ShardsCase, is_whole, nodes_of, shard_of
from holdings import call_all, named
from on_disk import info, tool, wait_for
from resp import Connection, ReplyError
from slow import slow
from table_rows import Tables, figures, holder, pages
from three_shards import ThreeShardsCase


class Members(threading.Thread):
    """A client of one node, whose users sign up, log in, make friends and leave. It ends at the
    first error or wrong answer."""

    def __init__(self, node: Node, ns: str) -> None:
        super().__init__(daemon=True)
        self.node = node
        self.ns = ns
        self.done = 0
        self.fault: Exception | None = None
        self.ends = threading.Event()

    def run(self) -> None:
        users = [0]
        try:
            with contextlib.closing(self.node.connect()) as client:
                while not self.ends.is_set():
                    self.use(client, users)
                    self.done += 1
        except Exception as error:  # the test raises it
            self.fault = error

    def use(self, client: Connection, users: list[int]) -> None:
        def expect(wanted: object, command: str, *words: str | int) -> None:
            reply = client.call(command, self.ns, *words)
            assert reply == wanted, (command, words, reply)

        user, other = client.call("ID.NEXT", self.ns), random.choice(users)
        assert user > users[-1], (user, users[-1])
        expect(b"OK", "USER.CREATE", user, "FIELDS", 2, "email", f"old {user}", "username", user)
        expect(2, "USER.SET", user, "FIELDS", 1, "email", f"new {user}")
        expect(None, "USER.FIND", "email", f"old {user}")
        found = named(client.call("USER.FIND", self.ns, "email", f"new {user}"))
        client.call("SESSION.CREATE", self.ns, found[b"id"], "AUTHAT", found[b"at"])
        expect(b"sent", "FRIEND.ADD", user, other, "ASK")
        expect([b"received"], "FRIEND.CHECK", other, user)
        expect(b"friends", "FRIEND.ADD", other, user, "ASK")
        expect([b"friends"], "FRIEND.CHECK", user, other)
        if self.done % 3:
            users.append(user)
            return
        expect(1, "USER.DELETE", user)
        expect(0, "FRIEND.CLEAR", user)
        expect([b"none"], "FRIEND.CHECK", other, user)

    def go_on(self) -> None:
        """Waits for some more rounds."""
        wanted = self.done + 3
        wait_for(lambda: self.done >= wanted or self.fault)


class TablesCase(ShardsCase):
    needs_failover = True
    nodes: list[Node]

    @contextlib.contextmanager
    def load(self, name: str) -> typing.Iterator[None]:
        """Has a client work at each node meanwhile. None may get an error."""
        sites = [Members(node, f"{name}-{at}") for at, node in enumerate(self.nodes)]
        for site in sites:
            site.start()
        try:
            sites[-1].go_on()
            yield
            for site in sites:
                site.go_on()
        finally:
            for site in sites:
                site.ends.set()
                site.join()
        self.assertEqual([site.fault for site in sites if site.fault], [])

    def total(self, name: str) -> int:
        primaries = [nodes_of(self.nodes, shard["id"])[0]
                     for shard in self.nodes[0].status()["shards"]]
        return sum(int(node.info(f"table_{name}")) for node in primaries)

    def dedicate(self, shard: int, table: str) -> str:
        printed = self.nodes[0].manage("dedicate", shard, table)
        version = self.nodes[0].status()["version"]
        wait_for(lambda: all(node.status()["version"] >= version for node in self.nodes))
        return printed

    def check_logins_without(self, shard: int, tables: Tables) -> None:
        """Kills all nodes of a dedicated shard."""
        dead = nodes_of(self.nodes, shard)
        for node in dead:
            node.kill()
        alive = [self.connect(node) for node in self.nodes if node not in dead]

        def logs_in() -> bool:
            for client in alive:
                user = client.call("ID.NEXT", "late")
                client.call("USER.CREATE", "late", user, "FIELDS", 1, "email", user)
                found = named(client.call("USER.FIND", "late", "email", user))
                token = client.call("SESSION.CREATE", "late", user, "AUTHAT", found[b"at"])[1]
                self.assertIsNotNone(client.call("SESSION.GET", token))
                client.call("SESSION.PUT", "late", f"token-of-another-framework-{user}", user)
                self.assertEqual(client.call("USER.DELETE", "late", user), 1)
            silences = [each["silent_ms"] for each in self.nodes[0].status()["nodes"]
                        if each["shard"] == shard]
            return min(silences) > 3000  # every lease has ended since

        wait_for(logs_in)
        tables.check_users(alive[-1])


@slow
class ThreeShardsTest(ThreeShardsCase, TablesCase):
    def prepare_cluster(self) -> None:
        type(self).tables = Tables(self.connect(self.nodes[0]), "web", 60)
        # INFO counts all namespaces, so check it before the tests add rows.
        for node in self.nodes:
            self.assertTrue(0 < int(node.info("table_users")) < 60)
        self.assertEqual((self.total("users"), self.total("friend_lists")), (60, 180))

    def ids_at(self, node: Node) -> list[int]:
        """Ids whose slot the node has."""
        ranges = [(first, last) for first, last, primary in node.call("CLUSTER", "SLOTS")
                  if primary[1] == node.client_port]
        slots = call_all(self.clients[0], [("CLUSTER", "KEYSLOT", i) for i in range(100)])
        return [i for i, slot in enumerate(slots) if any(a <= slot <= b for a, b in ranges)]

    def at_once(self, requests: list[tuple]) -> list[typing.Any]:
        """The replies to requests that are sent to all nodes in turn, each on a connection."""
        clients = [self.nodes[at % 3].connect() for at in range(len(requests))]
        for client, words in zip(clients, requests):
            client.send(*words)
        replies = [client.read() for client in clients]
        for client in clients:
            client.close()
        return replies

    def test_tables_are_readable_through_any_node(self) -> None:
        for client in self.clients:
            self.tables.check(client)
            found = pages(client, "USER.SCAN", "web", "MATCH", "email", "?7@EX*",
                          "MATCH", "name", "cursor")
            self.assertEqual({int(user[1]) for user in found}, {17, 27, 37, 47, 57})

    def test_race_for_a_unique_value_has_one_winner(self) -> None:
        client = self.client
        wait_for(lambda: self.total("outbox_entries") == 0)
        before = self.total("unique_index_entries")
        for turn in range(10):
            users = [f"{turn}-{i}" for i in range(9)]
            replies = self.at_once([("USER.CREATE", "race", user, "FIELDS", 2, "username", turn,
                                     "email", user) for user in users])
            winner = holder(client, "race", "username", str(turn)).decode()
            self.assertEqual(list(map(str, replies)), [
                "b'OK'" if user == winner else f"TAKEN username {winner}" for user in users])
        # What the losers had claimed is free again.
        wait_for(lambda: self.total("unique_index_entries") == before + 20)

    def test_concurrent_friend_changes_stay_symmetric(self) -> None:
        client = self.client
        for a, b in itertools.combinations(range(6), 2):
            asked = self.at_once([("FRIEND.ADD", "race", *pair, "ASK")
                                  for pair in ((a, b), (b, a))])
            self.assertEqual(set(asked), {b"sent", b"friends"})
            self.at_once([(command, "race", *pair) for pair in ((a, b), (b, a))
                          for command in ("FRIEND.ADD", "FRIEND.REMOVE")])
            self.assertEqual(client.call("FRIEND.CHECK", "race", a, b),
                             client.call("FRIEND.CHECK", "race", b, a))

    def test_friend_clear_covers_all_shards(self) -> None:
        """The user is the home of some pairs, and not of others."""
        client = self.client
        call_all(client, [("FRIEND.ADD", "star", 550, i) for i in range(1101) if i != 550])
        self.assertEqual(len(pages(client, "FRIEND.LIST", "star", 550)), 1100)
        self.assertEqual([each.call("FRIEND.CLEAR", "star", 550) for each in self.clients],
                         [100, 0, 0])
        self.assertEqual(pages(client, "FRIEND.SCAN", "star"), [])
        wait_for(lambda: self.total("outbox_entries") == 0)

    def test_tables_work_for_cluster_aware_clients(self) -> None:
        client = Connection(self.nodes[0].client_port)
        self.addCleanup(client.close)
        self.tables.check(client, writes=False)
        for a, b in zip(self.ids_at(self.nodes[1])[:3], self.ids_at(self.nodes[2])):
            call_all(client, [(f"FRIEND.{name}", "port", a, b) for name in ("ADD", "REPAIR")])
            call_all(client, [(f"FRIEND.{name}", "port", a) for name in ("LIST", "COUNT", "CLEAR")])
            self.assertIsNone(client.call("FRIEND.REMOVE", "port", a, b))
            self.assertRegex(client.raw("USER.GET", "web", a), b"^-MOVED")

    def test_user_delete_ends_sessions_on_all_shards(self) -> None:
        client = self.client
        for at, asked in enumerate(self.clients):
            tokens = [f"token-of-another-framework-{at}-{i}" for i in range(12)]
            client.call("USER.CREATE", "put", at, "FIELDS", 1, "email", "a@b")
            call_all(client, [("SESSION.PUT", "put", token, at) for token in tokens])
            self.assertEqual([asked.call("USER.DELETE", "put", at) for _ in range(2)], [1, 0])
            self.assertEqual(call_all(client, [("SESSION.GET", token) for token in tokens]),
                             [None] * 12)

    def test_friend_add_reports_only_a_shard_that_is_far_over_its_limit(self) -> None:
        client = self.client
        here, there = self.ids_at(self.nodes[0])[0], self.ids_at(self.nodes[2])[-1]
        full = self.nodes[2]
        # The margins are shares of the limit, and must exceed what background work allocates.
        ballast = [f"{{{there}}}ballast{i}" for i in range(200)]
        self.addCleanup(client.call, "DEL", *ballast)
        for key in ballast:
            full.call("SET", key, b"x" * 100_000)
        counted = int(full.info("used_memory")) - int(full.info("mem_not_counted_for_evict"))
        full.call("CONFIG", "SET", "maxmemory", counted - counted // 32)
        client.call("FRIEND.ADD", "just-full", here, there)
        full.call("CONFIG", "SET", "maxmemory", 1)
        with self.assertRaisesRegex(ReplyError, "^PARTIAL Another shard is out of memory"):
            client.call("FRIEND.ADD", "full", here, there)
        self.nodes[2].call("CONFIG", "SET", "maxmemory", 0)
        self.assertIsNone(client.call("FRIEND.ADD", "full", here, there))
        self.assertEqual(client.call("FRIEND.REMOVE", "full", there, here), b"friends")

    def test_deletes_work_when_memory_is_full(self) -> None:
        client = self.client
        tokens = {user: f"token-of-a-user-to-drop-{user}" for user in range(1, 41)}
        for user, token in tokens.items():
            client.call("USER.CREATE", "drop", user, "FIELDS", 2, "email", user, "username", user)
            client.call("SESSION.PUT", "drop", token, user)
            client.call("FRIEND.ADD", "drop", user, user + 1)
        for node in self.nodes:
            node.call("CONFIG", "SET", "maxmemory", 1)
        for user in range(1, 11):
            self.assertEqual(client.call("USER.SET", "drop", user, "DEL", 1, "email"), 2)
            self.assertEqual(client.call("SESSION.REVOKE", "drop", user, "ALL"), 1)
            self.assertEqual(client.call("FRIEND.REMOVE", "drop", user, user + 1), b"friends")
        for table, wanted in (("users", "40 users"), ("friends", "all friendships")):
            words = [*self.nodes[0].cli()[:-1], "table", "drop", table, "drop", "--yes"]
            self.assertEqual(subprocess.check_output(words, text=True), f"deleted {wanted}\n")
        self.assertFalse(any(client.call("SESSION.GET", token) for token in tokens.values()))
        for node in self.nodes:
            node.call("CONFIG", "SET", "maxmemory", 0)

    def test_table_writes_recover_after_a_shard_outage(self) -> None:
        client = self.client
        here, there = self.ids_at(self.nodes[0])[:20], self.ids_at(self.nodes[2])[-1]
        self.nodes[2].kill()
        requests = [("FRIEND.ADD", "away", here[0], there),
                    *(("USER.CREATE", "away", user, "FIELDS", 1, "email", user) for user in here)]
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            added, *created = [pool.submit(self.nodes[0].call, *words) for words in requests]
        self.assertRegex(str(added.exception()), "^PARTIAL .* will reach that shard automatically")
        outcomes = collections.Counter(str(each.exception()).split()[0] for each in created)
        self.assertEqual(set(outcomes), {"None", "TRYAGAIN"}, outcomes)
        self.assertEqual(client.call("FRIEND.CHECK", "away", here[0], there), [b"friends"])
        self.assertGreater(figures(client)["outbox_entries"], 0)
        self.nodes[0].kill()  # its outbox is in its log
        for node in (self.nodes[0], self.nodes[2]):
            node.start()
        wait_for(lambda: all(is_whole(node, 3) and node.info("loading") == "0"
                             for node in self.nodes) and self.total("outbox_entries") == 0)
        client = self.connect(self.nodes[0])
        self.assertEqual(client.call("FRIEND.CHECK", "away", there, here[0]), [b"friends"])
        for user, each in zip(here, created):
            self.assertEqual(client.call("USER.GET", "away", user) is None, bool(each.exception()))
        call_all(client, requests)

    def test_user_records_and_friendships_can_have_separate_shards(self) -> None:
        client = self.client
        node = self.nodes[2]
        shard = shard_of(node)
        self.assertNotIn("holds", node.manage("status"))
        with self.load("to"):
            self.assertEqual(self.dedicate(shard, "friends"),
                             f"shard {shard} has 0 slots and 16384 friend slots\n")
        self.assertRegex(node.manage("status"), r" 0 +1 +16384 +friends \(dedicated\)\n")
        self.assertEqual((node.info("table_users"), node.info("table_unique_index_entries")),
                         ("0", "0"))
        self.assertEqual(int(node.info("table_friend_lists")), self.total("friend_lists"))
        self.assertNotIn(node.client_port, [each[2][1] for each in node.call("CLUSTER", "SLOTS")])
        self.tables.check(self.clients[2])
        client.call("FRIEND.ADD", "only-friends", 1, 2)
        wait_for(lambda: all(b"only-friends" in each.call("SESSION.NAMESPACES")
                             for each in self.clients))
        self.check_merged_backup_contains_all_tables()
        with self.load("back"):
            self.dedicate(shard, "none")
        for each in node.status()["shards"]:
            self.assertIsNone(each["dedicated"])
            for name in ("slots", "friend_slots"):
                self.assertAlmostEqual(each[name], 16384 / 3, delta=2)
        self.tables.check(client)
        self.dedicate(shard, "friends")
        self.check_logins_without(shard, self.tables)

    def check_merged_backup_contains_all_tables(self) -> None:
        self.nodes[0].manage("backup", "a.img")
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-backup-"))
        parts = [word for node in self.nodes
                 for word in ("--merge-backup", os.path.join(node.folder, "backups", "a.img"))]
        self.assertRegex(tool(folder, *parts[:-2], "--into", "some.img")[1],
                         r"missing: shard \d+, the friendships of 16384 slots")
        code, printed = tool(folder, *parts, "--into", "all.img")
        self.assertEqual((code, "missing" in printed), (0, False), printed)
        with servers.cloakroom("--restore", os.path.join(folder, "all.img")) as server:
            with contextlib.closing(server.connect()) as client:
                wait_for(lambda: info(client, "loading") == "0")
                self.tables.check(client)
                for name in ("users", "friend_lists"):
                    self.assertEqual(figures(client)[name], self.total(name))


class ReplicasTest(TablesCase):
    def test_tables_survive_failovers_and_the_move_to_a_dedicated_shard(self) -> None:
        self.nodes = self.grow(4, 1)
        tables = Tables(self.connect(self.nodes[0]), "web")
        own = shard_of(self.nodes[0])
        other, = {shard_of(node) for node in self.nodes} - {own}
        with self.load("failover"):
            for shard in (own, other):
                nodes_of(self.nodes, shard)[1].call("CLUSTER", "FAILOVER")
                wait_for(lambda: is_whole(self.nodes[0], 4))
            self.dedicate(other, "friends")
        for node in self.nodes:
            tables.check(self.connect(node))
        for words, code, said in (((own, "friends"), 1, "no other shard can take"),
                                  ((own, "users"), 2, "friends"),
                                  (("nowhere", "none"), 2, "no shard or member")):
            done = subprocess.run(self.nodes[0].cli("dedicate", *words), capture_output=True,
                                  text=True, timeout=60, check=False)
            self.assertEqual((done.returncode, said in done.stderr), (code, True), done.stderr)
        self.check_logins_without(other, tables)


if __name__ == "__main__":
    unittest.main()
