#!/usr/bin/env python3
"""A namespace belongs to the database of its first session, so that two sites share no logins."""

import os
import subprocess
import tempfile
import unittest

import servers
from clusters import Node, ShardsCase, is_level
from on_disk import InFolder, wait_for
from resp import Connection, ReplyError
from sessions.login_test import as_map

NO_PERSISTENCE = ("--appendonly", "no", "--save", "")
USERS = [f"user{number}" for number in range(12)]  # enough to reach every shard


def admitted(client: Connection, namespace: str = "shop") -> set[int]:
    """Returns the databases among 1 and 0 that can log users in, which must hold for all users."""
    found = set()
    for database in (1, 0):
        client.call("SELECT", database)
        replies = [client.raw("SESSION.CREATE", namespace, user) for user in USERS]
        if all(reply.startswith(b"*") for reply in replies):
            found.add(database)
        else:
            assert all(reply.startswith(b"-WRONGDB") for reply in replies), replies
    return found


def log_in(client: Connection, database: int, namespace: str = "shop") -> bytes:
    client.call("SELECT", database)
    token = client.call("SESSION.CREATE", namespace, "ana")[1]
    client.call("SELECT", 0)
    return token


def warnings(client: Connection) -> str:
    return client.call("INFO", "warnings").decode()


def back_up_and_restore(case: unittest.TestCase, source_port: int, target_port: int) -> None:
    folder = case.enterContext(tempfile.TemporaryDirectory())
    for port, verb in (source_port, "create"), (target_port, "restore"):
        done = subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(port), "backup", verb,
                               folder], capture_output=True, text=True, check=False)
        case.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class OneServer(InFolder):
    def test_another_database_can_neither_create_sessions_nor_use_tokens(self) -> None:
        client = self.start()
        token, ended, key = log_in(client, 1), log_in(client, 1), os.urandom(16).hex()
        client.call("SELECT", 1)
        secret = as_map(client.call("SESSION.REMEMBER", token, 600))[b"secret"]
        client.call("SESSION.POLICY", "shop", "SET", "history", "1d")
        client.call("SESSION.DESTROY", ended)
        client.call("SELECT", 0)
        by_token = [("GET", token), ("SET", token, "FIELDS", 1, "a", "b"), ("INCR", token, "n", 1),
                    ("TOUCH", token), ("ROTATE", token), ("DESTROY", token), ("BIND", token),
                    ("REMEMBER", token, 60), ("WHY", ended), ("EXPLAIN", ended, "renewal")]
        by_name = [("CREATE", "shop", "ben"), ("ANON", "shop"), ("PUT", "shop", key, "ben"),
                   ("SAVE", "shop", key), ("LOAD", "shop", key), ("RESUME", "shop", secret),
                   ("FORGET", "shop", secret), ("PROVE", "shop", "id"), ("GET", key, "NS", "shop"),
                   ("SECRET", "shop", key)]
        refusal = ("^WRONGDB .*'shop' belongs to database 1.* another namespace.*"
                   "SESSION.DATABASE shop 0.*SESSION.DATABASE shop ANY")
        for name, *words in by_token + [(*each, "NS", "shop") for each in by_token] + by_name:
            with self.subTest(name), self.assertRaisesRegex(ReplyError, refusal):
                client.call("SESSION." + name, *words)
        with self.assertRaisesRegex(ReplyError, "WRONGDB"):
            client.call("EVAL", "return redis.call('SESSION.GET', ARGV[1])", 0, token)
        self.assertIn("WRONGDB", warnings(client))
        client.call("SELECT", 1)
        self.assertEqual(as_map(client.call("SESSION.GET", token))[b"version"], 1)

    def test_any_database_can_list_revoke_and_block(self) -> None:
        client = self.start()
        kept, _ = log_in(client, 1), log_in(client, 1)
        self.assertEqual(len(client.call("SESSION.LIST", "shop", "ana", "CURRENT", kept)[1]), 2)
        self.assertEqual(client.call("SESSION.REVOKE", "shop", "ana", "ALL", "EXCEPT", kept), 1)
        self.assertEqual(client.call("SESSION.BLOCK", "shop", "ana"), 1)

    def test_only_a_stored_session_binds(self) -> None:
        key = os.urandom(16).hex()
        commands = [("SESSION.POLICY", "shop", "SET", "max", 50), ("SESSION.REVOKEALL", "shop"),
                    ("SESSION.REVOKE", "shop", "eva", "ALL"), ("SESSION.BLOCK", "shop", "eva"),
                    ("USER.DELETE", "shop", "eva"), ("SESSION.PUT", "shop", key, "eva", "XX"),
                    ("SESSION.LOAD", "shop", key), ("SESSION.REVOKE", "default", "eva", "ALL")]
        for words in commands:
            with self.subTest(words[0]), servers.cloakroom() as server:
                client = server.connect()
                client.call(*words)
                self.assertEqual(client.call("SESSION.DATABASE", words[1]), b"first")
                self.assertEqual(admitted(client, words[1]), {1})
                client.close()

    def test_binding_leaves_the_policy_inherited(self) -> None:
        client = self.start()
        log_in(client, 1)
        client.call("SESSION.POLICY", "default", "SET", "max", 7)
        self.assertEqual(as_map(client.call("SESSION.POLICY", "shop"))[b"max"], 7)

    def test_binding_survives_restarts_and_flushall(self) -> None:
        client = self.start()
        log_in(client, 0)
        self.assertEqual(admitted(self.restart()), {0})
        self.restart().call("FLUSHALL")
        self.restart().call("SAVE")
        self.assertEqual(admitted(self.restart()), {0})

    def test_administrator_can_move_and_lift_the_binding(self) -> None:
        client = self.start()
        token = log_in(client, 1)
        self.assertEqual(client.call("SESSION.DATABASE", "shop", 0), b"0")
        self.assertIsNotNone(client.call("SESSION.GET", token))
        self.assertEqual(admitted(client), {0})
        self.assertEqual(client.call("SESSION.DATABASE", "shop", "any"), b"any")
        client = self.restart()
        self.assertEqual(admitted(client), {0, 1})
        self.assertNotIn("sessions_database", warnings(client))
        for wrong in (16, -1, "first"):
            with self.assertRaisesRegex(ReplyError, "ANY, or one index from 0 to 15"):
                client.call("SESSION.DATABASE", "shop", wrong)

    def test_limited_account_neither_changes_a_binding_nor_learns_of_another(self) -> None:
        client = self.start()
        token = log_in(client, 1)
        client.call("ACL", "SETUSER", "blog", "on", "nopass", "+@session", "ns:blog")
        client.call("AUTH", "blog", "x")
        self.assertIsNone(client.call("SESSION.GET", token))
        self.assertIsNone(client.call("SESSION.GET", token, "NS", "shop"))
        self.assertEqual(client.call("SESSION.DESTROY", token), 0)
        with self.assertRaisesRegex(ReplyError, "^NOPERM"):
            client.call("SESSION.DATABASE", "blog", "ANY")

    def test_restore_without_sessions_keeps_the_binding(self) -> None:
        log_in(self.start(), 0)
        with servers.cloakroom() as target:
            back_up_and_restore(self, self.server.port, target.port)
            client = target.connect()
            self.assertEqual(admitted(client), {0})
            client.close()

    def test_server_without_persistence_only_warns(self) -> None:
        client = self.start(*NO_PERSISTENCE)
        log_in(client, 0)
        log_in(client, 1, "staging")
        self.assertNotIn("sessions_database", warnings(client))
        log_in(client, 1)
        self.assertRegex(warnings(client), "'shop' is used from the databases 0 and 1")
        client.call("CONFIG", "SET", "appendonly", "yes")
        self.assertEqual(admitted(client), {0, 1})
        client.call("SESSION.DATABASE", "shop", "ANY")
        self.assertNotIn("sessions_database", warnings(client))


class SeveralShards(ShardsCase):
    def test_all_shards_have_the_binding_also_after_growth_and_a_restore(self) -> None:
        nodes = self.grow(2, 0)
        client = self.connect(nodes[0])
        log_in(client, 0)
        self.assertEqual(admitted(self.connect(nodes[1])), {0})
        client.call("EVAL", "return redis.call('SESSION.CREATE', 'blog', KEYS[1])", 1, "ana")
        self.assertEqual(admitted(client, "blog"), {0})
        client.call("SESSION.DATABASE", "blog", 1)
        self.assertEqual(admitted(client, "blog"), {1})

        nodes.append(Node())
        self.addCleanup(self.end, nodes[2])
        self.add(nodes[0], nodes[2:])
        wait_for(lambda: all(is_level(node, 3) for node in nodes))
        target = self.grow(2, 0)
        back_up_and_restore(self, nodes[0].port, target[0].port)
        for each in client, self.connect(target[1]):
            self.assertEqual((admitted(each), admitted(each, "blog")), ({0}, {1}))


if __name__ == "__main__":
    unittest.main()
