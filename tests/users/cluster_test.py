"""Tests standalone and cluster-aware clients while nodes fail, join and leave."""

import subprocess
import tempfile

import servers
from cluster_load import KEYS, Load, Visitors, Writer
from clusters import Node, ShardsCase, is_level, is_whole, nodes_of, primary_of, shard_of
from on_disk import wait_for
from users import HERE


class ClusterUsers(ShardsCase):
    needs_failover = True
    programs: dict[str, list[str]]

    @classmethod
    def setUpClass(cls) -> None:
        hiredis = cls.enterClassContext(tempfile.TemporaryDirectory()) + "/cluster_writer"
        subprocess.run(["cc", "-Wall", "-o", hiredis, f"{HERE}/cluster_writer.c", "-lhiredis"],
                       check=True)
        cls.programs = {"hiredis": [hiredis],
                        "ioredis": ["node", f"{HERE}/cluster_writer.js"],
                        "phpredis": ["php", f"{HERE}/cluster_writer.php"],
                        "redis-py": ["/usr/bin/python3", "-B", f"{HERE}/cluster_writer.py"]}

    def start_writers(self, nodes: list[Node], plain: Node) -> list[Writer]:
        writers = []
        for name, program in self.programs.items():
            for mode, ports in (("plain", [plain.port]),
                                ("aware", [node.client_port for node in nodes])):
                writers.append(Writer(name, program, mode, ports))
                writers[-1].start()
                self.addCleanup(writers[-1].end)
        return writers

    def start_visitors(self, node: Node) -> Visitors:
        port = servers.free_port()
        command = ["node", f"{HERE}/session_site.js", str(port), str(node.port)]
        folder = tempfile.mkdtemp(prefix="cloakroom-users-")
        site = self.enterContext(servers.Server(command, port, folder, True))
        self.addCleanup(lambda: print(site.log(), end=""))
        visitors = Visitors(port)
        visitors.start()
        self.addCleanup(visitors.end)
        return visitors

    @staticmethod
    def await_answers(loads: list[Load]) -> None:
        """Waits until every client has had enough replies to have used all its keys."""
        before = [load.answers for load in loads]
        try:
            wait_for(lambda: all(load.answers > at + 2 * KEYS
                                 for load, at in zip(loads, before, strict=True)), 60)
        except AssertionError:
            print(*loads, sep="\n")
            raise

    def assert_kept(self, node: Node, written: dict[str, int]) -> None:
        for (key, number), stored in zip(written.items(), node.call("MGET", *written)):
            self.assertGreaterEqual(int(stored or 0), number, f"a write to {key} was lost")

    def test_clients_continue_after_the_primary_dies(self) -> None:
        nodes = self.form()
        primary = primary_of(nodes)
        stays = next(node for node in nodes if node is not primary)
        writers = self.start_writers(nodes, stays)
        for _ in range(3):
            self.await_answers(writers)
            victim = primary_of(nodes)
            if victim is stays:  # killing this node would cut off the standalone clients
                other = next(node for node in nodes if node is not stays)
                self.assertEqual(other.call("CLUSTER", "FAILOVER"), b"OK")
                victim = other
            victim.kill()
            self.await_answers(writers)
            victim.start()
            wait_for(lambda: is_whole(stays, 3))
        for writer in writers:
            writer.end()
            print(writer)
            if writer.is_plain:
                self.assert_kept(stays, writer.newest)

    def test_clients_continue_while_shards_join_leave_and_fail(self) -> None:
        """No client gets an error until a whole shard fails, and no user is logged out."""
        nodes = self.grow(6, 1)
        leaving = nodes_of(nodes, shard_of(nodes[0]))
        stays = next(node for node in nodes if node not in leaving)
        writers = self.start_writers(nodes, stays)
        visitors = self.start_visitors(stays)
        loads = [*writers, visitors]
        self.await_answers(loads)

        more = [Node() for _ in range(2)]
        for node in more:
            self.addCleanup(self.end, node)
        self.add(stays, more)
        wait_for(lambda: is_level(stays, 4))
        self.await_answers(loads)
        for node in leaving:
            self.assertEqual(stays.call("CLUSTER", "FORGET", node.call("CLUSTER", "MYID")), b"OK")
        wait_for(lambda: is_level(stays, 3))
        for writer in writers:
            self.assert_kept(stays, dict(writer.newest))
        self.await_answers(loads)
        print("", *loads, sep="\n")
        self.assertEqual({load.name: load.errors for load in loads if load.errors}, {})

        nodes = [node for node in nodes + more if node not in leaving]
        dying = nodes_of(nodes, next(shard for shard in map(shard_of, nodes)
                                     if shard != shard_of(stays)))
        for node in dying:
            node.kill()
        wait_for(lambda: any("CLUSTERDOWN" in error for error in list(visitors.errors)))
        promised = [dict(writer.newest) for writer in writers if writer.is_plain]
        for node in dying:
            node.start()
        wait_for(lambda: is_level(stays, 3))
        for written in promised:
            self.assert_kept(stays, written)
        self.await_answers(loads)
        for load in loads:
            load.end()
        print("", *loads, sep="\n")
        for user in visitors.cookies:
            visitors.visit(user)
        visitors.site.close()
        self.assertEqual(visitors.faults, [])
