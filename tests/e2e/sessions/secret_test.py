#!/usr/bin/env python3
"""SESSION.SECRET gives all workers the same secret for an id, and gives it only to an account that
could log that id in."""

import unittest

import servers
from clusters import ShardsCase
from on_disk import InFolder
from resp import ReplyError

ID = "first-id-of-22-characters"


class SecretTest(InFolder):
    def test_secret_depends_on_the_namespace_the_id_and_the_server(self) -> None:
        client = self.start()
        questions = ("web", ID), ("web", ID + "2"), ("blog", ID), ("webf", ID[1:])
        secrets = [client.call("SESSION.SECRET", *question) for question in questions]
        with servers.cloakroom() as other:
            stranger = other.connect()
            secrets.append(stranger.call("SESSION.SECRET", "web", ID))
            stranger.close()
        self.assertEqual(len(set(secrets)), 5)
        self.assertEqual(client.call("SESSION.NAMESPACES"), [b"default"])

    def test_secret_outlasts_the_session_and_a_restart(self) -> None:
        client = self.start()
        client.call("SESSION.PUT", "web", ID, "")
        secret = client.call("SESSION.SECRET", "web", ID)
        client.call("SESSION.DESTROY", ID)
        self.assertEqual(self.restart().call("SESSION.SECRET", "web", ID), secret)

    def test_account_must_be_able_to_write_the_namespace(self) -> None:
        admin = self.start()
        client = self.server.connect()
        self.addCleanup(client.close)
        admin.call("ACL", "SETUSER", "app", "on", "nopass", "+@session", "-@dangerous", "ns:web")
        client.call("AUTH", "app", "x")
        secret = admin.call("SESSION.SECRET", "web", ID)
        self.assertEqual(client.call("SESSION.SECRET", "web", ID), secret)
        for rules in ("+@read ~*", "+@all -@write ns:web", "+@session ns:blog",
                      "+@read ns:web (+@session ns:blog)"):
            admin.call("ACL", "SETUSER", "app", "reset", "on", "nopass", *rules.split())
            with self.subTest(rules), self.assertRaisesRegex(ReplyError, "^NOPERM"):
                client.call("SESSION.SECRET", "web", ID)

    def test_slowlog_hides_the_id(self) -> None:
        client = self.start("--slowlog-log-slower-than", "0")
        client.call("SESSION.SECRET", "web", ID)
        self.assertEqual(client.call("SLOWLOG", "GET", 1)[0][3][1:], [b"web", b"(redacted)"])


class SecretInShardsTest(ShardsCase):
    def test_all_nodes_give_the_secret_of_the_ids_primary(self) -> None:
        clients = [self.connect(node) for node in self.grow(4, 1)]
        for n in range(8):
            secrets = {client.call("SESSION.SECRET", "web", f"{ID}{n}") for client in clients}
            self.assertEqual(len(secrets), 1)


if __name__ == "__main__":
    unittest.main()
