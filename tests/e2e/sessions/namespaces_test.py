#!/usr/bin/env python3
"""Several applications on one server: what each may see, and which rules it begins with."""

import shutil
import unittest

import servers
from sessions.login_test import as_map
from on_disk import InFolder
from replicas import QUIET, ReplicaCase, info
from resp import Connection, ReplyError

MIB = 1 << 20


def max_bytes(client: Connection, namespace: str = "default") -> int:
    return as_map(client.call("SESSION.POLICY", namespace))[b"max-bytes"]


class Apart(unittest.TestCase):
    """An application that is shown another one's token answers as for any unknown one."""

    def test_token_is_valid_only_in_its_own_namespace(self) -> None:
        with servers.cloakroom(*QUIET) as server:
            client = server.connect()
            made = as_map(client.call("SESSION.CREATE", "shop", "ana", "FIELDS", 1, "n", "1"))
            token = made[b"token"]
            self.assertIsNone(client.call("SESSION.GET", token, "NS", "blog"))
            for words in (("SET", token, "FIELDS", 1, "n", "2"), ("INCR", token, "n", 1),
                          ("TOUCH", token), ("ROTATE", token)):
                with self.assertRaisesRegex(ReplyError, "^NOSESSION no such session$"):
                    client.call("SESSION." + words[0], *words[1:], "NS", "blog")
            self.assertEqual(client.call("SESSION.DESTROY", token, "NS", "blog"), 0)
            self.assertEqual(client.call("SESSION.INCR", token, "n", 1, "NS", "shop"), 2)
            self.assertEqual(client.call("SESSION.DESTROY", token, "NS", "shop"), 1)
            client.close()


class NewDirectory(InFolder):
    """In a new state a session may have 1 MiB. A restart keeps that limit."""

    def start_new(self, *arguments: str) -> Connection:
        client = self.start(*arguments)
        self.assertEqual(max_bytes(client), MIB)
        client.call("SESSION.ANON", "shop", "FIELDS", 1, "a", "x" * (MIB - 1))
        with self.assertRaisesRegex(ReplyError, f"^TOOBIG {MIB} .*max-bytes"):
            client.call("SESSION.ANON", "shop", "FIELDS", 1, "a", "x" * MIB)
        return client

    def test_default_session_size_limit_is_restored_from_the_log(self) -> None:
        self.start_new("--save", "")
        self.assertEqual(max_bytes(self.restart()), MIB)

    def test_default_session_size_limit_is_restored_from_a_snapshot(self) -> None:
        self.start_new("--appendonly", "no").call("SAVE")
        self.assertEqual(max_bytes(self.restart()), MIB)

    def test_default_session_size_limit_survives_a_restart_before_the_first_write(self) -> None:
        client = self.start()
        self.assertEqual(max_bytes(client), MIB)
        self.assertEqual(info(client)["master_repl_offset"], "0")
        self.assertEqual(max_bytes(self.restart()), MIB)

    def test_default_session_size_limit_applies_after_an_rdb_import(self) -> None:
        with servers.redis() as redis:
            theirs = redis.connect()
            theirs.call("SET", "a", "1")
            theirs.call("SAVE")
            theirs.close()
            shutil.copy(f"{redis.folder}/dump.rdb", self.folder)
        self.assertEqual(self.start_new().call("GET", "a"), b"1")
        self.assertEqual(max_bytes(self.restart()), MIB)


class Replicas(ReplicaCase):
    """A replica takes over the limits of its primary."""

    def test_replication_copies_session_policies_and_namespaces(self) -> None:
        server, primary = self.start()
        primary.call("SESSION.POLICY", "default", "SET", "max-bytes", 5000)
        primary.call("SESSION.CREATE", "shop", "ana")
        _, replica = self.start()
        self.assertEqual(max_bytes(replica), MIB)
        self.follow(replica, server.port)
        self.wait_level(primary, replica)
        self.assertEqual(max_bytes(replica), 5000)
        primary.call("SESSION.ANON", "blog")
        self.wait_level(primary, replica)
        self.assertEqual(replica.call("SESSION.NAMESPACES"), [b"blog", b"default", b"shop"])
        self.assertIn(b"\r\nblog:live=1,anonymous=1,created=1,", replica.call("INFO"))

    def test_default_session_size_limit_applies_on_the_replica_of_an_empty_primary(self) -> None:
        server, primary = self.start()
        _, replica = self.start("--replicaof", f"127.0.0.1 {server.port}")
        self.wait_level(primary, replica)
        self.assertEqual(max_bytes(replica), MIB)
        replica.call("REPLICAOF", "NO", "ONE")
        self.assertEqual(max_bytes(replica), MIB)

    def test_default_session_size_limit_applies_on_a_replica_promoted_before_it_syncs(self) -> None:
        _, replica = self.start("--replicaof", f"127.0.0.1 {servers.free_port()}")
        replica.call("REPLICAOF", "NO", "ONE")
        self.assertEqual(max_bytes(replica), MIB)


if __name__ == "__main__":
    unittest.main()
