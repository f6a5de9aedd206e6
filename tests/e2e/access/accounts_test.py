"""Users of one server: the four accounts of the manual, and the files that keep users."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request

import servers
from holdings import named
from on_disk import wait_for
from resp import Connection, ReplyError
from slow import slow

FOREIGN_ID = "an-id-of-a-framework-0123456789"
PIN = b"47:11"  # cannot be a part of a time or a handle


def documented_accounts() -> list[list[str]]:
    places = (("admin", "accounts.md", r"\| `admin`.*\| `(.*)`"),
              ("shop", "production.md", r"SETUSER shop on >.*\) (.*)"),
              ("support", "console.md", r"SETUSER support on >\S+ (.*)"),
              ("dashboard", "accounts.md", r"\| `dashboard`.*\| `(.*)`"))
    return [["ACL", "SETUSER", name, "on", f">{name}-secret",
             *re.findall(rules, (servers.ROOT / "docs" / page).read_text())[0].split()]
            for name, page, rules in places]


class AccountsCase(unittest.TestCase):
    def connect(self, server: servers.Server, *login: str) -> Connection:
        client = server.connect()
        self.addCleanup(client.close)
        if login:
            client.call("AUTH", *login)
        return client

    def assert_refused(self, client: Connection, *words: str | int | bytes) -> None:
        self.assertRegex(client.raw(*words), b"^-(EXECABORT .*: )?NOPERM", words)


class FourAccountsTest(AccountsCase):
    def setUp(self) -> None:
        self.admin_port = servers.free_port()
        self.server = self.enterContext(servers.cloakroom("--admin-port", self.admin_port))
        first = self.connect(self.server)
        self.users = {}
        for words in documented_accounts():
            first.call(*words)
            self.users[words[2]] = self.connect(self.server, words[2], words[4][1:])
        self.assertEqual(list(self.users), ["admin", "shop", "support", "dashboard"])
        self.admin = self.users["admin"]
        self.admin.call("ACL", "SETUSER", "default", "off")
        self.token = self.admin.call("SESSION.CREATE", "bank", "ana", "FIELDS", 1, "pin", PIN)[1]

    def test_application_account_can_access_only_its_own_namespace(self) -> None:
        shop = self.users["shop"]
        own = shop.call("SESSION.CREATE", "shop", "ana", "FIELDS", 1, "cart", "milk")[1]
        self.assertIn(b"milk", shop.raw("SESSION.GET", own))
        self.assertEqual(shop.call("SESSION.NAMESPACES"), [b"shop"])
        for words in (("CREATE", "ana"), ("ANON",), ("PUT", FOREIGN_ID, "ana"), ("LIST", "ana"),
                      ("SCAN",), ("REVOKE", "ana", "ALL"), ("REVOKEALL",), ("POLICY",), ("STATS",)):
            self.assert_refused(shop, "SESSION." + words[0], "bank", *words[1:])
        self.assert_refused(shop, "SESSION.STATS")
        self.assert_refused(shop, "SESSION.REVOKEALL", "shop")
        self.assert_refused(shop, "USER.GET", "bank", 1)
        self.admin.call("SESSION.POLICY", "shop", "SET", "max-sessions", 100)
        self.assert_refused(shop, "SESSION.POLICY", "shop", "SET", "max-sessions", 0)
        shop.call("SESSION.POLICY", "shop", "SET", "idle", 600)

    def test_token_of_a_forbidden_namespace_is_treated_as_unknown(self) -> None:
        shop = self.users["shop"]
        self.admin.call("SESSION.PUT", "bank", FOREIGN_ID, "ben", "FIELDS", 1, "pin", PIN)
        before = [self.admin.call("SESSION.GET", each, "NOTOUCH")
                  for each in (self.token, FOREIGN_ID)]
        for name, *rest in (("GET",), ("SET", "FIELDS", 1, "pin", 0), ("INCR", "pin", 1),
                            ("TOUCH",), ("ROTATE",), ("ROTATE", "USER", "eve"), ("DESTROY",)):
            for ns in ((), ("NS", "bank"), ("NS", "default")):
                self.assertEqual(shop.raw("SESSION." + name, self.token, *rest, *ns),
                                 shop.raw("SESSION." + name, "x" * 35, *rest, *ns), name)
        self.assertRegex(shop.raw("SESSION.PUT", "shop", FOREIGN_ID, "ben"), b"^-USERMISMATCH")
        self.assertEqual(before, [self.admin.call("SESSION.GET", each, "NOTOUCH")
                                  for each in (self.token, FOREIGN_ID)])
        log = self.admin.raw("ACL", "LOG")
        self.assertIn(b"namespace", log)
        self.assertNotIn(self.token, log)

    def test_support_account_can_list_and_revoke_sessions_but_not_read_fields(self) -> None:
        support = self.users["support"]
        listed = support.raw("SESSION.LIST", "bank", "ana")
        self.assertIn(b"handle", listed)
        for secret in (PIN, self.token):
            self.assertNotIn(secret, listed)
        self.assert_refused(support, "SESSION.GET", self.token)
        self.assert_refused(support, "SESSION.CREATE", "bank", "ana")
        self.assertEqual(support.call("SESSION.REVOKE", "bank", "ana", "ALL"), 1)

    def test_dashboard_account_can_read_statistics_but_not_sessions(self) -> None:
        dashboard = self.users["dashboard"]
        self.assertIn(b"used_memory:", dashboard.call("INFO"))
        self.assertEqual(named(dashboard.call("SESSION.STATS"))[b"live"], 1)
        self.assert_refused(dashboard, "SESSION.LIST", "bank", "ana")
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port}/metrics") as page:
            self.assertIn(b'"bank"', page.read())

    def test_restricted_accounts_cannot_run_commands_outside_their_role(self) -> None:
        open_to_all = {"auth", "hello", "quit", "reset", "info"}
        names = [name.decode() for name in self.admin.call("COMMAND", "LIST")]
        of_shop = {name for category in ("id", "user", "friend", "connection", "transaction")
                   for name in self.admin.call("ACL", "CAT", category)}
        of_shop -= set(self.admin.call("ACL", "CAT", "dangerous"))
        of_shop |= {b"cluster|slots", b"cluster|shards", b"cluster|nodes", b"cluster|info"}
        of_shop.add(b"unsubscribe")  # SUBSCRIBE stays refused, except for its session channel
        for name in names:
            if name in open_to_all or name.startswith("session."):
                continue
            arity = self.admin.call("COMMAND", "INFO", name)[0][1]
            words = name.split("|")
            if any(other.startswith(name + "|") for other in names):
                continue
            for user in ("shop", "support", "dashboard"):
                if user == "support" and name in ("user.id", "user.count", "friend.list",
                                                  "cluster|status", "time"):
                    continue
                if user == "shop" and name.encode() in of_shop:
                    continue
                self.assert_refused(self.users[user], *words, *["1"] * (abs(arity) - len(words)))
        self.assertRegex(self.connect(self.server).raw("PING"), b"^-NOAUTH")

    def test_replication_needs_psync_permission_and_stops_when_the_account_is_deleted(self) -> None:
        self.admin.call("ACL", "SETUSER", "copy", "on", ">pw", "+psync", "+replconf", "+ping")
        replica = self.enterContext(servers.cloakroom(
            "--replicaof", "127.0.0.1", self.server.port, "--masteruser", "shop", "--masterauth",
            documented_accounts()[1][4][1:]))
        wait_for(lambda: "NOPERM" in replica.log())
        client = self.connect(replica)
        client.call("CONFIG", "SET", "masteruser", "copy", "masterauth", "pw")
        wait_for(lambda: b"master_link_status:up" in client.call("INFO", "replication"))
        self.admin.call("ACL", "DELUSER", "copy")
        wait_for(lambda: b"master_link_status:down" in client.call("INFO", "replication"))


class FilesTest(AccountsCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="cloakroom-test-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.file = self.folder / "users.acl"

    def start(self) -> servers.Server:
        return servers.cloakroom("--aclfile", self.file, folder=str(self.folder))

    def test_acl_save_keeps_accounts_across_a_restart(self) -> None:
        self.file.write_bytes(b"\xef\xbb\xbf# staff\r\n\r\nuser\tana on >plain ~a* +get\r\n")
        with self.start() as server:
            self.connect(server, "ana", "plain")
            admin = self.connect(server)
            admin.call("ACL", "SETUSER", "shop", "on", ">pw", "(+@session ns:shop)")
            admin.call("ACL", "SAVE")
            saved = admin.call("ACL", "LIST")
        self.assertNotIn("plain", self.file.read_text())
        with self.start() as server:
            self.assertEqual(self.connect(server).call("ACL", "LIST"), saved)

    def test_acl_load_of_an_invalid_file_changes_nothing(self) -> None:
        self.file.write_text("user ana on >pw +ping\nuser ben on >pw +ping\n")
        with self.start() as server:
            admin, ana = self.connect(server), self.connect(server, "ana", "pw")
            ben = self.connect(server, "ben", "pw")
            self.file.write_text("user ana on >pw +get\nuser cy on >hunter2 +gte\n")
            with self.assertRaisesRegex(ReplyError, r"users\.acl:2: .*'\+gte'"):
                admin.call("ACL", "LOAD")
            self.assertEqual(ana.call("PING"), b"PONG")
            self.file.write_text("user ana on >pw +get\n")
            admin.call("ACL", "LOAD")
            self.assertTrue(ana.at_end() and ben.at_end())
            self.assert_refused(self.connect(server, "ana", "pw"), "PING")

    @slow
    def test_invalid_acl_file_prevents_startup(self) -> None:
        for content, said in ((None, "users.acl"), (b"\nuser ana >hunter2 x\n", "users.acl:2"),
                              (b"user ana onn", "users.acl:1: Error in applying operation 'onn'"),
                              (b"user ana >my hunter2", "rule 2, the word after the password"),
                              (b"user ana >hunter2 allkyes", "'allkyes'"),
                              (b"user ana >hunter2 @all", "'@all'"),
                              (b"user ana on # hunter2", "a comment needs a line of its own"),
                              ("user ana >hunter2\u2009+get".encode(), "thin space"),
                              ("\xa0".encode(), "no-break space"),
                              ("user ana on\xa0+get".encode(), "no-break space"),
                              ("user ana >hunter2\xa0+get".encode("latin-1"), "no-break space"),
                              ("user ana on\n".encode("utf-16"), "UTF-16")):
            if content is not None:
                self.file.write_bytes(content)
            ended = subprocess.run(
                [servers.BUILD / "cloakroom-server", "--port", str(servers.free_port()),
                 "--aclfile", self.file],
                cwd=self.folder, capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(ended.returncode, 1)
            self.assertIn(said, ended.stdout + ended.stderr)
            self.assertNotIn("hunter2", ended.stdout + ended.stderr)

    def test_acl_files_are_interchangeable_with_redis(self) -> None:
        servers.need_model()
        self.file.write_text("user ana on >pw %R~a* &news +@read -keys +config|get (+set ~b*)\n")
        questions = [("GET", "a"), ("GET", "b"), ("SET", "b", 1), ("KEYS", "*"), ("LPOP", "a"),
                     ("CONFIG", "GET", "x"), ("CONFIG", "SET", "x", 1), ("PUBLISH", "news", 1)]
        answers = []
        for start in (self.start, lambda: servers.redis("--aclfile", self.file), self.start):
            with start() as server:
                client = self.connect(server)
                answers.append([client.raw("ACL", "DRYRUN", "ana", *each) == b"+OK\r\n"
                                for each in questions])
                client.call("ACL", "SAVE")
        self.assertEqual(answers, [[True, False, True, False, False, True, False, False]] * 3)


if __name__ == "__main__":
    unittest.main()
