"""What a node says about itself when it is not a sound member of a cluster."""

import os
import pathlib
import tempfile
import unittest

import servers
from clusters import ClusterCase, Node, is_whole
from on_disk import wait_for


class StatusTest(ClusterCase):
    def node(self, *arguments: str) -> Node:
        node = Node()
        self.addCleanup(self.end, node)
        node.start(*arguments)
        return node

    def file(self, text: str) -> str:
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "file")
        path.write_text(text, "ascii")
        os.chmod(path, 0o600)
        return str(path)

    def status_with(self, node: Node, words: str) -> str:
        wait_for(lambda: words in node.manage("status"))
        return node.manage("status")

    def test_cluster_status_names_an_unreachable_join_address(self) -> None:
        address = f"127.0.0.1:{servers.free_port()}"
        status = self.status_with(self.node("--cluster-join", address), f"{address} cannot be")
        self.assertIn("waiting to join", status)
        self.assertNotIn("removed", status)

    def test_cluster_status_reports_a_wrong_cluster_secret(self) -> None:
        first, = self.form(1, "--cluster-secret-file", self.file("a" * 48))
        other = self.node("--cluster-join", f"127.0.0.1:{first.link_port}",
                          "--cluster-secret-file", self.file("b" * 48))
        self.assertNotIn("cluster create", self.status_with(other, "same cluster-secret-file"))

    def test_cluster_status_lists_accounts_that_differ_from_the_acl_file(self) -> None:
        first, = self.form(1)
        first.call("ACL", "SETUSER", "ana", "on", ">x", "+get")
        users = self.file("user ben on >y +set\n")
        other = self.node("--cluster-join", f"127.0.0.1:{first.link_port}", "--aclfile", users)
        self.status_with(other, f"{users} differs from the cluster in the accounts ana")

    def test_cluster_create_keeps_the_data_of_a_node_started_with_cluster_join(self) -> None:
        node = Node()
        self.addCleanup(self.end, node)
        with servers.cloakroom(folder=node.folder) as alone:
            client = alone.connect()
            client.call("SET", "k", "v")
            client.close()
        node.start("--cluster-join", f"127.0.0.1:{servers.free_port()}")
        wait_for(lambda: node.info("loading") == "0")
        node.manage("create")
        wait_for(lambda: is_whole(node, 1))
        self.assertEqual(node.call("GET", "k"), b"v")


if __name__ == "__main__":
    unittest.main()
