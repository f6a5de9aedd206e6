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

    def test_a_token_counts_where_it_was_made(self) -> None:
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

    def test_the_limit_survives_in_a_log_without_images(self) -> None:
        self.start_new("--save", "")
        self.assertEqual(max_bytes(self.restart()), MIB)

    def test_the_limit_survives_in_an_image_without_a_log(self) -> None:
        self.start_new("--appendonly", "no").call("SAVE")
        self.assertEqual(max_bytes(self.restart()), MIB)

    def test_the_limit_survives_a_restart_before_the_first_write(self) -> None:
        client = self.start()
        self.assertEqual(max_bytes(client), MIB)
        self.assertEqual(info(client)["master_repl_offset"], "0")
        self.assertEqual(max_bytes(self.restart()), MIB)

    def test_an_imported_state_has_the_limit_too(self) -> None:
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

    def test_a_replica_takes_over_policies_and_namespaces(self) -> None:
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

    def test_the_replica_of_an_empty_primary_has_its_limit(self) -> None:
        server, primary = self.start()
        _, replica = self.start("--replicaof", f"127.0.0.1 {server.port}")
        self.wait_level(primary, replica)
        self.assertEqual(max_bytes(replica), MIB)
        replica.call("REPLICAOF", "NO", "ONE")
        self.assertEqual(max_bytes(replica), MIB)

    def test_a_replica_promoted_before_its_first_sync_has_the_limit_of_a_new_state(self) -> None:
        _, replica = self.start("--replicaof", f"127.0.0.1 {servers.free_port()}")
        replica.call("REPLICAOF", "NO", "ONE")
        self.assertEqual(max_bytes(replica), MIB)


if __name__ == "__main__":
    unittest.main()
