"""The manual's promotion and way back, with the set-up of the production guide."""

import contextlib
import os
import subprocess
import threading
import unittest
from unittest import mock

import servers
from certificates import Authority, TlsCase
from clusters import Node
from holdings import named
from on_disk import wait_for
from resp import Connection, ReplyError, send_all
from slow import slow
from standbys import STANDBY, StandbyCase, address, listed, promote, refusal


class ProductionNode(Node):
    """A node with the password, TLS, secret and memory options of docs/production.md."""

    def __init__(self, ca: Authority) -> None:
        super().__init__()
        self.ca = ca
        self.tls = ca.context(None)

    def start(self, *arguments: str) -> None:
        super().start(
            "--port", "0", "--tls-port", str(self.port), *self.ca.server_options(),
            "--tls-auth-clients", "no", "--requirepass", os.environ["REDISCLI_AUTH"],
            "--cluster-secret-file", str(self.ca.folder / "secret"), "--maxmemory", "16mb",
            "--maxmemory-policy", "noeviction", "--maxmemory-evict-anonymous", "yes",
            "--maxmemory-keys", "25%", *arguments)

    def connect(self) -> Connection:
        client = Connection(self.port, self.host, timeout=20, tls=self.tls)
        client.call("AUTH", os.environ["REDISCLI_AUTH"])
        return client

    def cli(self, *words: str | int | float | None) -> list[str]:
        program, *rest = super().cli(*words)
        return [program, "--tls", "--cacert", self.ca.cert, *rest]


@slow
class ProductionTest(StandbyCase, TlsCase):
    def new_node(self) -> Node:
        return ProductionNode(self.ca)

    def flood(self, node: Node, until: threading.Event) -> None:
        """Creates anonymous sessions. The memory is full, so some requests may be refused."""
        with contextlib.closing(node.connect()) as client:
            while not until.wait(0.02):
                send_all(client, [("SESSION.ANON", "shop", "FIELDS", 1, "cart", os.urandom(2000))
                                  for _ in range(50)])

    def promote(self, old: list[Node], standbys: list[Node]) -> None:
        """Follows the manual's steps, up to the one that adds nodes."""
        for node in old:
            node.server.stop()
        self.assertIn("has all writes", promote(standbys[0], "--old-region-stopped"))

    def check_logins(self, node: Node, ended: list[bytes], live: list[bytes]) -> None:
        """Checks the sessions, the account and the policy, and adds a login to `live`."""
        with contextlib.closing(node.connect()) as shop:
            shop.call("AUTH", "shop", "secret")
            found = [token for token in ended + live if shop.call("SESSION.GET", token)]
            self.assertEqual(found, live)
            self.assertRaisesRegex(ReplyError, "^NOPERM", shop.call, "SESSION.CREATE", "web", "ana")
            live.append(shop.call("SESSION.CREATE", "shop", f"late{len(live)}")[1])
        self.assertEqual(int(named(node.call("SESSION.POLICY", "shop"))[b"anon-unread"]), 3600)

    def test_logins_survive_a_flood_a_promotion_and_the_way_back(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, REDISCLI_AUTH="admin"))
        (self.ca.folder / "secret").touch(0o600)
        (self.ca.folder / "secret").write_text(subprocess.check_output(
            [servers.BUILD / "cloakroom-cli", "cluster", "secret"], text=True))
        first = self.node(None)
        nodes = [first, self.node(first), self.node(first)]
        first.manage("apply", *map(address, nodes))
        first.call("ACL", "SETUSER", "shop", "on", ">secret", "+@session", "+@connection",
                   "-@dangerous", "ns:shop")
        first.call("SESSION.POLICY", "shop", "SET", "history", "90d", "anon-unread", 3600)
        live = self.log_in(first, 100, "shop")

        # The standbys join, and follow a failover and a migration, while the memory is full.
        ends = threading.Event()
        flood = threading.Thread(target=self.flood, args=(first, ends))
        flood.start()
        try:
            wait_for(lambda: int(first.info("evicted_keys")) > 0)
            standbys = [self.node(first, *STANDBY, far=True) for _ in range(2)]
            wait_for(lambda: any(each["newest"] for each in listed(first, "standby")))
            wait_for(lambda: refusal(first, "failover") == "it succeeded")  # a replica may lag
            nodes.append(self.node(first))
            first.manage("apply", *map(address, nodes))
        finally:
            ends.set()
            flood.join()
        ended, live = live[:30], live[30:]
        for token in ended:
            first.call("SESSION.DESTROY", token)
        self.await_copies(nodes, standbys)
        self.assertEqual(len(first.status()["shards"]), 2)

        self.promote(nodes, standbys)
        self.check_logins(standbys[1], ended, live)
        far = standbys + [self.node(standbys[0], far=True) for _ in range(2)]
        far[0].manage("set", "--replicas", 1)

        # The way back reuses the old region's addresses.
        for node in nodes[:2]:
            self.start_empty(node, far[0], *STANDBY)
        self.await_copies(far, nodes[:2])
        self.promote(far, nodes[:2])
        for node in nodes[2:]:
            self.start_empty(node, first)
        first.manage("apply", *map(address, nodes))
        for node in standbys:
            self.start_empty(node, first)
        self.check_logins(nodes[3], ended, live)
        self.await_copies(nodes, standbys)


if __name__ == "__main__":
    unittest.main()
