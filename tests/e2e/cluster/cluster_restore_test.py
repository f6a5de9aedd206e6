"""`cloakroom-cli backup restore` into servers and clusters."""

import pathlib
import random
import struct
import subprocess
import tempfile
import unittest

import servers
from clusters import Node, ShardsCase, is_level, nodes_of
from holdings import DAY_S, Holdings, call_all, value_of
from on_disk import kill, wait_for
from resp import Connection, ReplyError
from slow import slow
from table_rows import Tables

BEGIN, LOAD, OPEN = 1, 4, 8


def step(client: Connection, verb: int, number: int, body: bytes = b"", run: int = 7) -> None:
    """Sends a request of store/restore/README.md, with a body below 128 bytes."""
    def is_accepted() -> bool:
        try:
            client.call("BACKUP.RESTORE", 0,
                        struct.pack("<BBQBqB", 1, verb, run, number, 0, len(body)) + body)
        except ReplyError as error:
            if str(error).startswith("TRYAGAIN"):  # the log is still reserving space
                return False
            raise
        return True

    wait_for(is_accepted)


class RestoreTest(ShardsCase):
    def setUp(self) -> None:
        self.backups = self.enterContext(tempfile.TemporaryDirectory(prefix="cloakroom-restore-"))

    def serve(self, *arguments: str, **options: str) -> tuple[servers.Server, Connection]:
        server = self.enterContext(servers.cloakroom(*arguments, **options))
        client = server.connect()
        self.addCleanup(client.close)
        return server, client

    @staticmethod
    def command(node: Node | servers.Server, *words: str) -> list[str]:
        return [str(servers.BUILD / "cloakroom-cli"), "-p", str(node.port), *words]

    def run_tool(self, command: list[str], code: int = 0) -> str:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=300, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def create(self, node: Node | servers.Server) -> None:
        self.run_tool(self.command(node, "backup", "create", self.backups))

    def restore(self, node: Node | servers.Server, *words: str, code: int = 0) -> str:
        return self.run_tool(self.command(node, "backup", "restore", self.backups, *words), code)

    def assert_loading(self, client: Connection) -> None:
        for words in (["PING"], ["GET", "a"], ["SET", "b", "1"], ["DBSIZE"], ["FLUSHALL"],
                      ["SESSION.ANON", "web"], ["ID.NEXT", "web"], ["BACKUP", "partial.img"]):
            with self.assertRaisesRegex(ReplyError, "^LOADING", msg=words):
                client.call(*words)

    def test_backup_restore_keeps_all_data_from_a_server_to_a_cluster_and_back(self) -> None:
        source, client = self.serve()
        holdings, tables = Holdings(client, "shop", 5), Tables(client, "web")
        items = [b"%05d" % number * 200 for number in range(600)]
        pairs = [word for pair in enumerate(items) for word in pair]
        call_all(client, [("SET", "string", b"".join(items)), ("RPUSH", "list", *items),
                          ("SADD", "set", *items), ("HSET", "hash", *pairs),
                          ("ZADD", "zset", *pairs), ("EXPIRE", "list", DAY_S),
                          ("SESSION.POLICY", "put", "SET", "history", DAY_S),
                          ("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+get")])
        ids = [f"an-id-of-the-application-{number}" for number in range(12)]
        call_all(client, [("SESSION.PUT", "put", each, "ana") for each in ids])
        client.call("SESSION.DESTROY", *ids[:4])
        self.create(source)

        nodes = self.grow(3, 0)
        nodes[0].call("CLUSTER", "DEDICATE", 2, "FRIENDS")
        self.assertIn("Sessions that ended after the backup",
                      self.restore(nodes[1], "--with-sessions"))
        self.assertEqual(len(nodes[2].call("SESSION.LIST", "put", "ana")[1]), 8)
        self.create(nodes[0])
        back, back_client = self.serve()
        self.assertIn("CONFIG REWRITE", self.restore(back, "--with-sessions", "--id-margin", "5"))
        for target, margin in ((self.connect(nodes[0]), 1_000_000), (back_client, 1_000_005)):
            self.assertEqual(target.call("ID.NEXT", "web"), tables.last + margin + 1)
            holdings.check_keys(target)
            holdings.check_sessions(target)
            tables.check(target)
            for kind in (b"string", b"list", b"set", b"hash", b"zset"):
                self.assertEqual(value_of(target, kind, kind), value_of(client, kind, kind))
            self.assertEqual(target.call("PEXPIRETIME", "list"), client.call("PEXPIRETIME", "list"))
            self.assertEqual(len(target.call("SESSION.ENDED", "put", "ana")), 4)
            holdings.check(target)
            target.call("AUTH", "shop", "secret")

    @slow
    def test_restore_applies_settings_and_accounts_even_if_they_lock_out_the_cli(self) -> None:
        [source], nodes = self.grow(1, 0), self.grow(2, 0)
        token = source.call("SESSION.CREATE", "web", "ana")[1]
        call_all(self.connect(source), [
            ("CLUSTER", "SET", "MULTI", "SPLIT"), ("CLUSTER", "SET", "SHARDS", 1),
            ("ACL", "SETUSER", "root", "on", ">secret", "~*", "+@all"), ("AUTH", "root", "secret"),
            ("ACL", "SETUSER", "default", "off", "-@all")])
        self.run_tool(self.command(source, "--user", "root", "-a", "secret", "backup", "create",
                                   self.backups))
        self.restore(nodes[0], "--no-sessions")
        client = self.connect(nodes[0])
        wait_for(lambda: client.send_bytes(b"AUTH root secret\r\n") or client.read() == b"OK")
        self.assertRaisesRegex(ReplyError, "^NOAUTH", nodes[0].call, "GET", "a")
        self.assertIsNone(client.call("SESSION.GET", token))
        call_all(client, [("MULTI",), ("SET", "a", 1), ("SET", "b", 1), ("EXEC",)])
        self.assertEqual(len(client.call("CLUSTER", "SHARDS")), 2)

    def test_restore_overwrites_existing_passwords_only_on_request(self) -> None:
        def logs_in(node: Node | servers.Server, name: str, password: str) -> bool:
            command = self.command(node, "--user", name, "-a", password, "ACL", "WHOAMI")
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            return done.stdout.strip() == name

        source, client = self.serve()
        names = ("shop", "fired", "new", "default")
        for name in names:
            client.call("ACL", "SETUSER", name, "on", ">leaked", "~*", "+@all")
        self.run_tool(self.command(source, "-a", "leaked", "backup", "create", self.backups))
        [node], (server, _), (other, _) = self.grow(1, 0), self.serve(), self.serve()
        for target, options, working in (
                (server, [], {"shop fresh", "default fresh", "new leaked"}),
                (node, [], {"shop fresh", "default fresh", "new leaked"}),
                (other, ["--restore-passwords"], {f"{name} leaked" for name in names})):
            for rules in ("shop on >fresh", "fired off >leaked ~* +@all", "default >fresh"):
                self.run_tool(self.command(target, "ACL", "SETUSER", *rules.split()))
            said = self.run_tool(self.command(target, "-a", "fresh", "backup", "restore",
                                              self.backups, *options))
            self.assertIn("Account new: added", said)
            self.assertRegex(said, f"shop: {'.*replaced' if options else 'kept'}.*permissions")
            self.assertEqual({f"{name} {password}"
                              for name in names for password in ("leaked", "fresh")
                              if logs_in(target, name, password)}, working)

    def test_restore_keeps_user_blocks_and_reports_conflicting_data(self) -> None:
        server, client = self.serve()
        ana, eve = (client.call("SESSION.CREATE", "web", user)[1] for user in ("ana", "eve"))
        call_all(client, [("SET", "key", 1), ("ID.NEXT", "orders"), ("FRIEND.ADD", "web", 1, 2),
                          ("USER.CREATE", "web", 1, "FIELDS", 1, "email", "a@example.org"),
                          ("SESSION.BLOCK", "web", 7)])
        self.create(server)
        call_all(client, [("ID.NEXT", "orders", "ABOVE", 10 ** 9), *(
            ("SESSION.BLOCK", "web", user, "FOR", 3600) for user in ("eve", *range(2, 1500)))])
        self.assertRegex(self.restore(server, code=1),
                         "(?s)drop friends web.*database 0: FLUSHALL.*sessions.*drop users web")
        client.call("FLUSHALL")
        for table in ("users", "friends"):
            self.run_tool(self.command(server, "table", "drop", table, "web", "--yes"))
        self.assertRegex(self.restore(server, "--with-sessions"),
                         "1499 blocks.* 1 session .*\nFor 1 user, .*longer")
        self.assertEqual([client.call("SESSION.GET", each) is None for each in (ana, eve)],
                         [False, True])
        self.assertIn(b"BLOCKED", client.raw("SESSION.CREATE", "web", "eve"))
        self.assertGreater(client.call("ID.NEXT", "orders"), 10 ** 9)

    def test_rejected_restore_changes_nothing(self) -> None:
        source, client = self.serve()
        call_all(client, [("SELECT", 3), ("SET", "key", 1), ("BACKUP", "one.img")])
        self.create(source)
        self.assertIn("not empty", self.restore(source, code=1))
        small, client = self.serve("--databases", "2")
        self.assertIn("database 3", self.restore(small, code=1))
        self.assertEqual(client.call("DBSIZE"), 0)
        target, client = self.serve()
        client.call("ACL", "SETUSER", "default", "-@admin", "+@write")
        self.assertIn("@admin", self.restore(target, code=1))
        [image] = pathlib.Path(self.backups).glob("*/*.img")
        image.write_bytes(image.read_bytes()[:-1] + b"x")
        target, client = self.serve("--requirepass", "secret")
        restore = self.command(target, "-a", "secret", "backup", "restore")
        for path in (self.backups, str(image)):
            self.assertIn(image.name, self.run_tool([*restore, path], 1))
        self.run_tool([*restore, f"{source.folder}/backups/one.img"])

    @slow
    def test_interrupted_restore_resumes_after_a_failover_only_with_the_same_options(self) -> None:
        self.needs_failover = True
        source, client = self.serve()
        call_all(client, [("SET", number, number) for number in range(100)])
        self.create(source)
        nodes = self.grow(4, 1)
        full, heir = nodes_of(nodes, 1)
        full.call("CONFIG", "SET", "maxmemory", 1, "maxmemory-policy", "allkeys-lru")
        with subprocess.Popen(self.command(heir, "backup", "restore", self.backups),
                              stderr=subprocess.DEVNULL) as tool:
            wait_for(lambda: b"errorstat_OOM" in full.call("INFO", "errorstats"))
            tool.kill()
        full.kill()
        wait_for(lambda: nodes_of([heir], 1) == [heir] and heir.info("role") == "master")
        self.assert_loading(self.connect(heir))
        self.assertIn("during the restore", str(heir.status()["warnings"]))
        self.assertIn("unfinished restore", self.restore(heir, "--with-sessions", code=1))
        self.restore(heir)
        self.assertEqual(heir.call("DBSIZE"), 100)

    def test_restore_steps_are_idempotent_and_can_be_aborted_after_a_restart(self) -> None:
        server, client = self.serve("--appendonly", "yes", folder=self.backups)
        put = b"\x01\x00\x01k\x00\x01v"
        self.assertRaisesRegex(ReplyError, "has ended", step, client, LOAD, 1, put)
        step(client, BEGIN, 0, b"a backup")
        step(client, LOAD, 1, put)
        step(client, LOAD, 1, b"a repeated step is not read")
        self.assertRaisesRegex(ReplyError, "malformed", step, client, LOAD, 2, put[:-1])
        self.assertRaisesRegex(ReplyError, "lost a part", step, client, LOAD, 3, put)
        self.assertRaisesRegex(ReplyError, "another run", step, client, LOAD, 2, put, run=8)
        self.assertRaisesRegex(ReplyError, "incomplete", step, client, OPEN, 2)
        kill(server)
        server, client = self.serve("--appendonly", "yes", folder=self.backups)
        self.assert_loading(client)
        abort = self.command(server, "backup", "restore", "--abort")
        self.run_tool(abort)
        self.assertEqual(client.call("DBSIZE"), 0)
        self.assertIn("no unfinished restore", self.run_tool(abort, 1))

    @slow
    def test_restore_never_holds_the_whole_backup_in_one_process(self) -> None:
        source, client = self.serve("--appendonly", "no", "--save", "")
        count, draw = 2400, random.Random(1).randbytes  # 60 MB for each of four shards
        for number in range(count):
            client.call("SET", number, draw(100_000))
        self.create(source)
        nodes = [Node() for _ in range(4)]
        for node in nodes:
            self.addCleanup(self.end, node)
            node.under = ("prlimit", "--data=200000000")
        nodes[0].start("--cluster-replicas", "0")
        self.create_cluster(nodes[0])
        self.add(nodes[0], nodes[1:])
        wait_for(lambda: is_level(nodes[0], 4))
        self.run_tool(["prlimit", "--data=60000000",
                       *self.command(nodes[0], "backup", "restore", self.backups)])
        self.assertEqual(nodes[0].call("DBSIZE"), count)


if __name__ == "__main__":
    unittest.main()
