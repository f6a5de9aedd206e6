"""A new cluster from the directories and backups of one that was lost while slots moved."""

import contextlib
import os
import pathlib
import subprocess
import tempfile
import time
import typing
import unittest

import servers
from clusters import Node, ShardsCase, are_whole, is_level, nodes_of, primary_of
from holdings import Holdings, call_all
from on_disk import tool, wait_for
from slow import slow

KEYS = [f"key:{number}" for number in range(600)]


def contents(folders: list[str]) -> dict[pathlib.Path, tuple[int, int]]:
    return {path: (path.stat().st_size, path.stat().st_mtime_ns)
            for folder in folders for path in pathlib.Path(folder).rglob("*")}


def moment() -> str:
    """A time after all writes so far, and before all later ones."""
    now = time.time()
    wait_for(lambda: time.time() > now + 0.1)
    return str(int(now * 1000) + 50)


class ClusterRecoveryTest(ShardsCase):
    needs_failover = True

    def begin(self, *arguments: str) -> Node:
        node = Node()
        self.addCleanup(self.end, node)
        node.start("--cluster-replicas", "0", *arguments)
        wait_for(lambda: node.info("loading") == "0")
        return node

    def add_shard(self, first: Node) -> Node:
        second = Node()
        self.addCleanup(self.end, second)
        self.add(first, [second])
        wait_for(lambda: is_level(first, 2) and is_level(second, 2))
        return second

    def refusal(self, *paths: str) -> str:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-recovery-"))
        code, printed = tool(folder, "--recover-from", *paths)
        self.assertEqual(code, 1, printed)
        self.assertEqual(os.listdir(folder), ["cloakroom.lock"])
        return printed

    def test_cluster_lost_during_slot_migration_can_be_recovered(self) -> None:
        nodes = self.grow(2, 0)
        giver, taker = (nodes_of(nodes, shard)[0] for shard in (0, 1))
        client = self.connect(giver)
        holdings = Holdings(client, "shop", 5)
        client.call("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@read")
        quota = client.call("SESSION.POLICY", "web", "SET", "max-sessions", 5000)
        call_all(client, [("SET", key, "old" * 100) for key in KEYS])
        # These stay as they are, so that the move has a minute of work left at the kill.
        call_all(client, [("SET", f"ballast:{number}", "x" * 300) for number in range(500)])
        tokens = [made[1] for made in
                  call_all(client, [("SESSION.CREATE", "web", key) for key in KEYS])]
        giver.call("CONFIG", "SET", "migration-bandwidth", "20kb")
        before = int(taker.info("aof_current_size"))
        client.call("CLUSTER", "REWEIGH", 0, 0)
        wait_for(lambda: int(taker.info("aof_current_size")) > before + 8000)  # keys have come
        giver.call("CONFIG", "SET", "migration-bandwidth", "1kb")  # the move must outlast the kill
        client.call("SESSION.DESTROY", *tokens)
        call_all(client, [("SET", key, "new") for key in KEYS[::2]] + [("DEL", *KEYS[1::2])])
        taker.call("BACKUP", "taker.img")
        backup = os.path.join(taker.folder, "backups", "taker.img")
        self.assertIn("is the data directory of a running server",
                      self.refusal(giver.folder, backup))
        for node in nodes:
            node.kill()
        folders = [taker.folder, giver.folder]
        files = contents(folders)

        self.assertRegex(self.refusal(giver.folder), r"missing: shard 1, \d+ slots \(\d+")
        for paths in (folders, [giver.folder, backup]):
            with self.subTest(paths):
                first = self.begin("--restore-revoked", "no", "--recover-from", *paths)
                wait_for(lambda: is_level(first, 1))
                client = self.connect(self.add_shard(first))
                self.assertEqual(client.call("MGET", *KEYS), [b"new", None] * (len(KEYS) // 2))
                self.assertFalse(any(call_all(client, [("SESSION.GET", each) for each in tokens])))
                self.assertEqual(client.call("SESSION.POLICY", "web"), quota)
                holdings.check(client)
                self.assertEqual(client.call("AUTH", "shop", "secret"), b"OK")
        self.assertEqual(contents(folders), files)

        with self.subTest("another cluster"):
            first.kill()
            self.assertIn("from different clusters", self.refusal(first.folder, backup))

        with self.subTest("a cluster that is founded with shard 1 grows"):
            first = self.begin("--restore", backup)
            first.call("CLUSTER", "CREATE")
            values = first.call("MGET", *KEYS)
            self.assertEqual(set(values), {b"new", None})
            self.assertEqual(self.add_shard(first).call("MGET", *KEYS), values)

    def sign_up(self, node: Node, count: int) -> None:
        client = self.connect(node)
        for _ in range(count):
            user = client.call("ID.NEXT", "web")
            client.call("USER.CREATE", "web", user, "FIELDS", 1, "email", f"{user}@example.org")

    def check_users(self, node: Node) -> None:
        """The cluster asks for a check until it has run."""
        wait_for(lambda: "table check users web" in (text := str(node.status()["warnings"]))
                 and "yet to report" not in text)
        subprocess.run([*node.cli()[:-1], "table", "check", "users", "web"], check=True,
                       capture_output=True)
        self.assertNotIn("table check", str(node.status()["warnings"]))

    @slow
    def test_cluster_recovery_advances_id_sequences_and_keeps_settings(self) -> None:
        nodes = self.grow(2, 0)
        nodes[0].manage("set", "--multi", "split")
        nodes[0].call("CONFIG", "SET", "notify-keyspace-events", "xE")
        self.sign_up(nodes[0], 10)
        nodes[0].call("SESSION.CREATE", "web", 700)
        nodes[0].manage("backup", "cut.img")
        for node in nodes:
            node.call("BACKUP", "own.img")
        for node in nodes:
            node.kill()
        for name in ("", "backups/cut.img", "backups/own.img"):
            with self.subTest(name):
                first = self.begin("--id-margin", "50", "--recover-from",
                                   *(os.path.join(node.folder, name) for node in nodes))
                wait_for(lambda: is_level(first, 1))
                self.assertEqual(first.call("ID.NEXT", "web"), 751)
                wait_for(lambda: first.call("CONFIG", "GET", "notify-keyspace-events")[1] == b"xE")
                if "own" in name:
                    self.check_users(first)
                self.assertNotIn("table check", str(first.status()["warnings"]))
        replies = call_all(self.connect(self.add_shard(first)),
                           [("MULTI",), ("INCR", "a"), ("INCR", "b"), ("EXEC",)])
        self.assertEqual(replies[-1], [1, 1])

    def test_single_shard_recovery_advances_id_sequences(self) -> None:
        first, second = self.form(2)
        self.sign_up(first, 3)
        first.kill()
        wait_for(lambda: subprocess.run(second.cli("recover"),
                                        capture_output=True).returncode == 0)
        self.assertEqual(second.call("ID.NEXT", "web"), 1_000_004)
        self.assertNotIn("table check", str(second.status()["warnings"]))

    @slow
    def test_recover_until_rolls_back_in_place_unless_slots_have_moved(self) -> None:
        nodes = self.grow(4, 1)
        self.sign_up(nodes[0], 10)
        before_move = moment()
        nodes[0].manage("reweigh", 1, 2)
        after_move = moment()
        self.sign_up(nodes[0], 10)
        for node in nodes:
            node.kill()
        logs = [os.path.join(node.folder, "appendonlydir") for node in nodes]
        files = contents(logs)
        for node in nodes:
            with self.assertRaisesRegex(RuntimeError, "slots have moved"):
                node.start("--recover-until", before_move)
        self.assertEqual(contents(logs), files)
        for node in nodes:
            node.start("--recover-until", after_move)
        wait_for(lambda: all(node.info("loading") == "0" for node in nodes))
        self.assertGreater(nodes[0].call("ID.NEXT", "web"), 1_000_010)
        self.assertEqual([bool(nodes[0].call("USER.GET", "web", user)) for user in range(1, 21)],
                         [True] * 10 + [False] * 10)
        self.check_users(nodes[0])

    @slow
    def test_id_sequence_recovery_waits_until_every_shard_has_rolled_back(self) -> None:
        nodes = self.grow(3, 0)
        self.sign_up(nodes[0], 10)
        before = moment()
        self.sign_up(nodes[0], 10)
        for node in nodes:
            node.kill()
        for node in nodes[:2]:
            node.start("--recover-until", before)
        wait_for(lambda: nodes[0].info("loading") == "0")
        wait_for(lambda: "table check users web" in str(nodes[0].status()["warnings"]))
        self.assertIn("yet to report", str(nodes[0].status()["warnings"]))
        nodes[2].start("--recover-until", before)
        self.check_users(nodes[0])
        self.assertGreater(nodes[0].call("ID.NEXT", "web"), 1_000_010)

    def live(self, node: Node, tokens: typing.Iterable[bytes]) -> set[bytes]:
        return {token for token in tokens if node.insist("SESSION.GET", token)}

    def recovered_sessions(self, tokens: typing.Iterable[bytes], *arguments: str) -> set[bytes]:
        with servers.cloakroom(*arguments) as server:
            wait_for(lambda: "Ready to accept" in server.log())
            with contextlib.closing(server.connect()) as client:
                return {token for token in tokens if client.call("SESSION.GET", token)}

    def test_only_inputs_that_may_lack_logouts_lose_their_sessions(self) -> None:
        first, second = self.grow(2, 0)
        tokens = {first.call("SESSION.CREATE", "web", user)[1] for user in range(16)}
        before = moment()
        first.call("SET", "later", 1)
        for node in (first, second):
            node.call("BACKUP", "own.img")
        for node in (first, second):
            node.kill()
        folders, backup = (first.folder, second.folder), f"{second.folder}/backups/own.img"
        of_second = self.recovered_sessions(tokens, "--restore", backup, "--restore-revoked", "no")
        self.assertTrue(set() < of_second < tokens)
        for paths, options, wanted in (
                (folders, (), tokens),
                (folders, ("--restore-revoked", "yes"), set()),
                (folders, ("--recover-until", before), set()),
                (folders, ("--recover-until", "2200-01-01 00:00:00"), tokens),
                ((first.folder, backup), (), tokens - of_second),
                ((first.folder, backup), ("--restore-revoked", "no"), tokens),
                ((f"{first.folder}/backups/own.img", backup), (), set())):
            with self.subTest(paths=paths, options=options):
                self.assertEqual(
                    self.recovered_sessions(tokens, *options, "--recover-from", *paths), wanted)

    def test_rollback_in_place_leaves_out_the_sessions_of_all_shards(self) -> None:
        nodes = self.grow(2, 0)
        tokens = {nodes[0].call("SESSION.CREATE", "web", user)[1] for user in range(16)}
        before = moment()
        nodes[0].call("SESSION.DESTROY", *tokens)
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start("--recover-until", before)
        wait_for(lambda: all(is_level(node, 2) for node in nodes))
        self.assertEqual(self.live(nodes[0], tokens), set())
        files = [f"{node.folder}/with-sessions.img" for node in nodes]
        self.assertEqual(
            self.recovered_sessions(tokens, "--restore-revoked", "no", "--recover-from", *files),
            tokens)

    def test_node_without_a_log_takes_the_sessions_of_its_shard_after_a_crash(self) -> None:
        no_log = ("--appendonly", "no")
        nodes = self.form(3, *no_log)
        kept, ended = (nodes[0].call("SESSION.CREATE", "web", user)[1] for user in ("ana", "ben"))
        for node in nodes:
            wait_for(lambda: "live=2," in node.call("INFO", "sessions").decode())
            node.call("SAVE")
        nodes[0].call("SESSION.DESTROY", ended)
        crashed = primary_of(nodes)
        crashed.kill()
        crashed.start(*no_log)
        wait_for(lambda: "Sessions were left out" in crashed.server.log() and are_whole(nodes))
        wait_for(lambda: "live=1," in crashed.call("INFO", "sessions").decode())
        self.assertEqual(self.live(crashed, (kept, ended)), {kept})

        for node in nodes:
            # A node that has just resynced may still be saving its first snapshot.
            wait_for(lambda node=node: self.connect(node).raw("SAVE") == b"+OK\r\n")
        for node in nodes:
            node.kill()
        self.assertEqual(self.recovered_sessions([kept], "--recover-from", crashed.folder), set())
        for node in nodes:
            node.start(*no_log)
        wait_for(lambda: are_whole(nodes))
        self.assertEqual(self.live(crashed, (kept, ended)), set())

    @slow
    def test_rollback_is_not_undone_by_a_node_that_joined_later(self) -> None:
        first, second = self.form(2)
        self.sign_up(first, 1)
        before = moment()
        self.sign_up(first, 1)
        late = Node()
        self.addCleanup(self.end, late)
        self.add(first, [late])
        wait_for(lambda: sum(each["in_step"] for each in first.status()["nodes"]) == 3)
        for node in (first, second, late):
            node.kill()
        with self.assertRaisesRegex(RuntimeError, "without --recover-until"):
            late.start("--recover-until", before)
        late.start()
        for node in (first, second):
            node.start("--recover-until", before)
        for node in (first, second, late):
            wait_for(lambda: not os.path.exists(f"{node.folder}/rollback"))
        self.assertEqual([bool(first.call("USER.GET", "web", user)) for user in (1, 2)],
                         [True, False])


if __name__ == "__main__":
    unittest.main()
