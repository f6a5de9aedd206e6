"""Users are the same in all nodes of a cluster, and hold for commands that a node passes on."""

import contextlib
import hashlib
import pathlib
import re
import unittest

from clusters import Node, ShardsCase, nodes_of, shard_of
from on_disk import wait_for
from resp import Connection
from slow import slow


def await_announced(node: Node, password: str, user: Node | None = None) -> None:
    """Waits until the node's stored topology has the password, and lists `user` under it."""
    pattern = hashlib.sha256(password.encode()).hexdigest().encode()
    if user is not None:
        with contextlib.closing(user.connect()) as client:
            client.call("AUTH", password)
            pattern += b"[0-9a-f ]*" + client.call("CLUSTER", "MYID")[:16]
    wait_for(lambda: any(re.search(pattern, file.read_bytes())
                         for file in pathlib.Path(node.folder).glob("topology.?")))


class ClusterAccountsTest(ShardsCase):
    def log_in(self, node: Node, user: str) -> Connection:
        client = self.connect(node)
        wait_for(lambda: client.raw("AUTH", user, "pw") == b"+OK\r\n")
        return client

    @slow
    def test_acl_rules_are_enforced_on_all_shards(self) -> None:
        nodes = self.grow(4, 1)
        replica = nodes_of(nodes, shard_of(nodes[0]))[1]
        replica.call("ACL", "SETUSER", "shop", "on", ">pw", "+@session", "ns:shop", "+eval", "+set",
                     "+mget", "+multi", "+exec", "~shop:*")
        admin = self.connect(nodes[0])
        foreign = [admin.call("SESSION.CREATE", "bank", f"user {i}")[1] for i in range(8)]
        for node in nodes:
            shop = self.log_in(node, "shop")
            for i, token in enumerate(foreign):
                visitor = shop.call("SESSION.ANON", "shop")[1]
                own = shop.call("SESSION.ROTATE", visitor, "USER", f"user {i}")[1]
                self.assertIsNotNone(shop.call("SESSION.GET", own))
                self.assertIsNone(shop.call("SESSION.GET", token))
                self.assertRegex(shop.raw("SESSION.ROTATE", token, "USER", "eve"), b"^-NOSESSION")
                self.assertEqual(shop.call("SET", f"shop:{i}", 1), b"OK")
                self.assertIn(b"can't run", shop.raw(
                    "EVAL", "return redis.call('del', KEYS[1])", 1, f"shop:{i}"))
                shop.call("MULTI")
                shop.call("SESSION.GET", token)
                self.assertEqual(shop.call("EXEC"), [None])
            self.assertEqual(shop.call("SESSION.DESTROY", *foreign), 0)
            self.assertEqual(shop.call("SESSION.NAMESPACES"), [b"shop"])
            self.assertEqual(shop.call("MGET", *(f"shop:{i}" for i in range(8))), [b"1"] * 8)
            self.assertRegex(shop.raw("MGET", "shop:1", "bank:1"), b"^-NOPERM")
            self.assertEqual(shop.call("AUTH", "default", "any"), b"OK")
            self.assertTrue(all(shop.call("SESSION.GET", token) for token in foreign))
        clients = [self.log_in(node, "shop") for node in nodes]
        self.assertEqual(admin.call("ACL", "DELUSER", "shop"), 1)
        self.assertTrue(all(client.at_end() for client in clients))

    @slow
    def test_concurrent_acl_changes_on_different_nodes_are_all_applied(self) -> None:
        nodes = self.form(3)
        clients = [self.connect(node) for node in nodes]
        for client, rule in zip(clients, ("+get", "+set", "+del")):
            client.send("ACL", "SETUSER", "ana", rule)
        self.assertEqual([client.read() for client in clients], [b"OK"] * 3)
        for node in nodes:
            wait_for(lambda: node.call("ACL", "LIST")[0].count(b"+") == 3)

        self.assertIn(b"the limit in a cluster",
                      clients[0].raw("ACL", "SETUSER", "ana", "~" + "x" * 600_000))
        clients[0].call("MULTI")
        clients[0].call("ACL", "SETUSER", "ana", "on")
        self.assertIn(b"inside a transaction", clients[0].raw("EXEC"))

        # A node whose default user has no password does not open the others.
        names = [f"user{i}" for i in range(200)]
        users = pathlib.Path(nodes[2].folder) / "users.acl"
        users.write_text("user default on nopass ~* &* +@all -flushall\n"
                         + "".join(f"user {name} on >pw\n" for name in names))
        clients[0].call("CONFIG", "SET", "requirepass", "secret")
        nodes[2].kill()
        nodes[2].start("--aclfile", str(users))
        wait_for(lambda: len(clients[0].call("ACL", "USERS")) == 202)
        self.assertRegex(self.connect(nodes[0]).raw("PING"), b"^-NOAUTH")
        self.assertEqual(clients[0].call("ACL", "DELUSER", *names), 200)
        wait_for(lambda: clients[1].call("ACL", "USERS") == [b"ana", b"default"])

    def test_cluster_accounts_survive_node_restarts(self) -> None:
        self.needs_failover = True
        nodes = self.form(3)
        nodes[1].kill()
        nodes[2].call("ACL", "SETUSER", "admin", "on", ">pw", "~*", "&*", "+@all")
        admin = self.log_in(nodes[0], "admin")
        admin.call("ACL", "SETUSER", "gone", "on", ">pw")
        admin.call("ACL", "DELUSER", "gone")
        admin.call("ACL", "SETUSER", "default", "off")

        # Of the users of its file, the node brings only those that the cluster has never had.
        users = pathlib.Path(nodes[1].folder) / "users.acl"
        users.write_text("user gone on >pw\nuser new on >pw +ping\nuser admin on >other\n")
        nodes[1].start("--aclfile", str(users))
        self.log_in(nodes[0], "new")
        listed = admin.call("ACL", "LIST")
        self.assertEqual([line.split()[1] for line in listed], [b"admin", b"default", b"new"])
        late = self.log_in(nodes[1], "admin")
        wait_for(lambda: late.call("ACL", "LIST") == listed)
        self.assertEqual(late.call("SET", "a", 1), b"OK")
        self.assertIn(b"users.acl differs from the cluster in the accounts admin, default, gone. ",
                      late.call("CLUSTER", "STATUS"))
        late.call("ACL", "SAVE")
        self.assertNotIn(b"users.acl", late.call("CLUSTER", "STATUS"))

        # A node that reaches no other one is not open to all.
        for node in nodes:
            node.kill()
        nodes[0].start()
        self.assertRegex(self.connect(nodes[0]).raw("PING"), b"^-NOAUTH")
        self.assertEqual(self.log_in(nodes[0], "admin").call("ACL", "LIST"), listed)

    @slow
    def test_requirepass_changes_a_shared_account_only_if_it_differs_from_its_record(self) -> None:
        node, = self.form(1)
        node.call("ACL", "SETUSER", "default", "-flushall")

        def restart(password: str, accepted: str) -> Connection:
            node.server.stop()
            node.start("--requirepass", password)
            client = self.connect(node)
            wait_for(lambda: client.raw("AUTH", accepted) == b"+OK\r\n")
            wait_for(lambda: client.raw("ACL", "SETUSER", "shop") == b"+OK\r\n")
            self.assertEqual(client.call("ACL", "LIST")[0].count(b"#"), 1)
            return client

        restart("leaked", "leaked")
        client = restart("rotated", "rotated")
        self.assertRegex(client.raw("FLUSHALL"), b"^-NOPERM")
        client.call("ACL", "SETUSER", "default", "resetpass", ">by-command")
        for unchanged_or_removed in ("rotated", ""):
            client = restart(unchanged_or_removed, "by-command")
            self.assertNotIn(b"password_ignored", client.call("INFO", "warnings"))

        pathlib.Path(node.folder, "cluster.password").unlink()  # as after an upgrade
        for _ in range(2):
            client = restart("leaked", "by-command")
            wait_for(lambda: b"password_ignored" in client.call("INFO", "warnings"))
        client.call("ACL", "SETUSER", "default", ">leaked")
        wait_for(lambda: b"password_ignored" not in client.call("INFO", "warnings"))

    def accepts(self, node: Node, password: str) -> bool:
        return self.connect(node).raw("AUTH", password) == b"+OK\r\n"

    def test_restart_keeps_a_password_from_config_set_until_requirepass_changes(self) -> None:
        node, = self.form(1)
        node.call("CONFIG", "SET", "requirepass", "by-command")
        for configured, accepted in (("", "by-command"), ("new", "new")):
            node.kill()
            node.start("--requirepass", configured)
            self.assertEqual([each for each in ("by-command", "new") if self.accepts(node, each)],
                             [accepted])
        client = self.connect(node)
        client.call("AUTH", "new")
        client.call("CONFIG", "SET", "requirepass", "newer")
        for configured in ("new", ""):
            node.kill()
            node.start("--requirepass", configured)
            self.assertEqual([each for each in ("new", "newer") if self.accepts(node, each)],
                             ["newer"])

    def test_files_that_lag_behind_a_command_do_not_undo_it(self) -> None:
        node, = self.form(1)
        users = pathlib.Path(node.folder, "users.acl")
        users.write_text("user shop on >pw\n")

        def restart(password: str, accepted: str) -> Connection:
            node.server.stop()
            node.start("--requirepass", password, "--aclfile", str(users))
            client = self.connect(node)
            wait_for(lambda: client.raw("AUTH", accepted) == b"+OK\r\n")
            return client

        client = restart("first", "first")
        await_announced(node, "first")
        for password in ("second", "third"):
            client.call("ACL", "SETUSER", "default", "resetpass", f">{password}")
        client = restart("second", "third")
        wait_for(lambda: b"password_ignored" in client.call("INFO", "warnings"))
        client.call("ACL", "LOAD")
        self.assertEqual([self.accepts(node, each) for each in ("second", "third")], [False, True])

        client.call("ACL", "SAVE")  # the file now has a password too
        restart("fourth", "fourth")
        self.assertFalse(self.accepts(node, "third"))

    @slow
    def test_new_node_keeps_a_password_that_the_members_have_not_retired(self) -> None:
        first, second = self.form(2)
        for node, password in ((first, "usual"), (second, "usual"), (second, "special")):
            client = self.connect(node)
            client.raw("AUTH", "usual")
            client.call("CONFIG", "SET", "requirepass", password)
            await_announced(first, password, node)
        for password, warns in (("usual", False), ("unknown", True)):
            node = Node()
            self.addCleanup(self.end, node)
            node.start("--requirepass", password, "--cluster-join",
                       f"{first.host}:{first.link_port}")
            await_announced(node, password, node)
            client = self.connect(node)
            client.call("AUTH", password)
            self.assertEqual(b"password_ignored" in client.call("INFO", "warnings"), warns)

    @slow
    def test_forgotten_node_warns_of_a_password_that_the_others_have_retired(self) -> None:
        nodes = self.form(3)
        clients = [self.connect(node) for node in nodes]
        for node, client in zip(nodes, clients, strict=True):
            client.call("CONFIG", "SET", "requirepass", "leaked")
            await_announced(node, "leaked", node)
        forgotten, *others = clients
        for node, client in zip(nodes[1:], others, strict=True):
            client.call("CONFIG", "SET", "requirepass", "fresh")
            await_announced(node, "fresh", node)
        wait_for(lambda: b"password_ignored" in forgotten.call("INFO", "warnings"))
        self.assertNotIn(b"password_ignored", others[0].call("INFO", "warnings"))
        forgotten.call("CONFIG", "SET", "requirepass", "fresh")
        wait_for(lambda: b"password_ignored" not in forgotten.call("INFO", "warnings"))

    @slow
    def test_empty_node_cannot_bring_back_a_retired_password(self) -> None:
        for command in ("", "CONFIG SET requirepass new", "ACL SETUSER default resetpass >new"):
            with self.subTest(command or "a restart"):
                node, = self.form(1)
                for password in ("leaked",) if command else ("leaked", "new"):
                    node.server.stop()
                    node.start("--requirepass", password)
                    await_announced(node, password)
                if command:
                    admin = self.connect(node)
                    admin.call("AUTH", "leaked")
                    admin.call(*command.split())
                    await_announced(node, "new")

                empty = Node()
                self.addCleanup(self.end, empty)
                empty.start("--requirepass", "leaked")
                thief, operator = self.connect(empty), self.connect(empty)
                for client in (thief, operator):
                    client.call("AUTH", "leaked")
                operator.call("CLUSTER", "MEET", node.host, node.port, node.link_port)
                self.assertTrue(thief.at_end())
                for _ in range(2):
                    self.assertFalse(self.accepts(empty, "leaked"))
                    client = self.connect(empty)
                    client.call("AUTH", "new")
                    wait_for(lambda: b"password_ignored" in client.call("INFO", "warnings"))
                    empty.server.stop()
                    empty.start("--requirepass", "leaked")


if __name__ == "__main__":
    unittest.main()
