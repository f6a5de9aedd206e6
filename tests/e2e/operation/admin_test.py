#!/usr/bin/env python3
"""What the admin port of a real server answers: /metrics, /healthz and /readyz."""

import http.client
import re
import socket
import subprocess
import unittest

import servers
from clusters import ClusterCase, Node
from on_disk import wait_for
from replicas import QUIET, ReplicaCase
from resp import Connection
from slow import slow

# A line of Prometheus's text format: a name, labels, a value.
LABEL = r'[a-z_]+="(?:[^"\\\n]|\\["\\n])*"'
SAMPLE = re.compile(rf"(cloakroom_[a-z_]+(?:{{{LABEL}(?:,{LABEL})*}})?) (\S+)")


class AdminCase(ReplicaCase):
    def serve(self, *arguments: object) -> tuple[servers.Server, Connection, int]:
        """A server with an admin-port: the server, a client, the port."""
        port = servers.free_port()
        return *self.start("--admin-port", port, *arguments), port

    def get(self, port: int, path: str) -> tuple[int, str]:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def metrics(self, port: int) -> dict[str, float]:
        status, text = self.get(port, "/metrics")
        self.assertEqual(status, 200)
        values = {}
        for line in text.splitlines():
            if not line.startswith("# "):
                found = SAMPLE.fullmatch(line)
                self.assertIsNotNone(found, line)
                self.assertNotIn(found[1], values)
                values[found[1]] = float(found[2])
        return values

    def wait_metric(self, port: int, name: str, value: float) -> None:
        wait_for(lambda: self.metrics(port).get(name) == value)


class Metrics(AdminCase):
    def test_metrics_show_sessions_keys_and_limits(self) -> None:
        _, client, port = self.serve("--maxmemory", "1gb")
        client.call("SESSION.CREATE", "web", "ana")
        client.call("SESSION.CREATE", b'"\xff\\', "ana")
        client.call("SET", "k", "v", "EX", 1000)
        self.wait_metric(port, 'cloakroom_commands_total{command="set"}', 1)
        values = self.metrics(port)
        for name, value in {'cloakroom_sessions{namespace="web"}': 1,
                            r'cloakroom_sessions{namespace="\"%FF\\"}': 1,
                            'cloakroom_keys{db="0"}': 1, 'cloakroom_expiring_keys{db="0"}': 1,
                            "cloakroom_memory_limit_bytes": 1 << 30, "cloakroom_ready": 1,
                            "cloakroom_connected_clients": 1, "cloakroom_log_ok": 1}.items():
            self.assertEqual(values.get(name), value, name)
        self.assertGreater(values["cloakroom_memory_used_bytes"], 0)
        self.assertGreater(values["cloakroom_loop_turn_duration_seconds_count"], 0)

    def test_metrics_report_replication_state_on_primary_and_replica(self) -> None:
        server, primary, port = self.serve()
        other, replica, replica_port = self.serve("--replicaof", f"127.0.0.1 {server.port}")
        primary.call("SET", "k", "v")
        self.wait_level(primary, replica)
        self.wait_metric(port, "cloakroom_connected_replicas", 1)
        name = f'cloakroom_replica_behind_records{{replica="127.0.0.1:{other.port}"}}'
        self.wait_metric(port, name, 0)
        self.wait_metric(replica_port, "cloakroom_primary_link_up", 1)
        values = self.metrics(replica_port)
        self.assertEqual(values["cloakroom_is_replica"], 1)
        self.assertLess(values["cloakroom_replica_lag_seconds"], 60)


class Ready(AdminCase):
    def ask_with_cli(self, port: int) -> tuple[int, str]:
        """Runs the command of container health checks. Returns its exit code and output."""
        done = subprocess.run([servers.BUILD / "cloakroom-cli", "-p", str(port), "ready"],
                              capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stdout

    def test_readyz_succeeds_on_a_replica_only_while_it_can_serve_reads(self) -> None:
        server, primary, primary_port = self.serve()
        _, replica, port = self.serve("--replicaof", f"127.0.0.1 {server.port}",
                                      "--replica-serve-stale-data", "no")
        primary.call("SET", "k", "v")
        self.wait_level(primary, replica)
        self.assertEqual(self.get(port, "/readyz"), (200, "ok\n"))
        self.assertEqual(self.ask_with_cli(port), (0, "ok\n"))
        self.assertEqual(self.get(primary_port, "/readyz/primary"), (200, "ok\n"))
        self.assertEqual(self.get(port, "/readyz/primary"), (404, "not a primary\n"))
        server.stop()
        wait_for(lambda: self.get(port, "/readyz")[0] == 503)
        self.assertEqual(self.get(port, "/readyz/primary")[0], 503)
        self.assertIn("no link to its primary", self.get(port, "/readyz")[1])
        self.assertEqual(self.ask_with_cli(port), (1, self.get(port, "/readyz")[1]))
        self.assertEqual(self.get(port, "/healthz"), (200, "ok\n"))
        replica.call("CONFIG", "SET", "replica-serve-stale-data", "yes")
        wait_for(lambda: self.get(port, "/readyz")[0] == 200)

    def test_readyz_fails_while_a_slow_script_runs(self) -> None:
        _, client, port = self.serve("--busy-reply-threshold", 20)
        client.send("EVAL", "while true do end", 0)
        wait_for(lambda: self.get(port, "/readyz")[0] == 503)
        self.assertEqual(self.get(port, "/healthz")[0], 200)
        self.wait_metric(port, "cloakroom_ready", 0)
        self.assertNotIn('cloakroom_keys{db="0"}', self.metrics(port))
        killer = Connection(client.socket.getpeername()[1])
        killer.call("SCRIPT", "KILL")
        killer.close()
        wait_for(lambda: self.get(port, "/readyz")[0] == 200)


class Http(AdminCase):
    def test_admin_port_serves_several_requests_on_one_connection(self) -> None:
        port = self.serve()[2]
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        connection.connect()
        self.addCleanup(connection.close)
        used = connection.sock
        for method, path, status in (("GET", "/metrics", 200), ("HEAD", "/metrics", 200),
                                     ("GET", "/nothing", 404), ("DELETE", "/healthz", 405),
                                     ("GET", "/healthz", 200)):
            connection.request(method, path)
            response = connection.getresponse()
            body = response.read()
            self.assertEqual(response.status, status, path)
            self.assertEqual(body == b"", method == "HEAD", path)
            self.assertLess(len(body) if status != 200 else 0, 100)
        self.assertIs(connection.sock, used)

    def test_admin_port_rejects_requests_that_are_not_http(self) -> None:
        port = self.serve()[2]
        with socket.create_connection(("127.0.0.1", port), 60) as peer:
            peer.sendall(b"*1\r\n$4\r\nPING\r\n")
            self.assertTrue(peer.recv(1000).startswith(b"HTTP/1.1 400 Bad Request\r\n"))

    def test_startup_fails_if_the_admin_port_is_in_use(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as other:
            taken = other.getsockname()[1]
            with self.assertRaisesRegex(RuntimeError, f"listen on admin-port 127.0.0.1:{taken}: "):
                servers.cloakroom(*QUIET, "--admin-port", taken).stop()


class InACluster(AdminCase):
    @slow
    def test_readyz_succeeds_once_the_cluster_exists_and_fails_without_a_quorum(self) -> None:
        first, replica, witness = nodes = [Node() for _ in range(3)]
        ports = {node: servers.free_port() for node in nodes}
        with servers.cloakroom(folder=first.folder) as server:
            client = server.connect()
            self.addCleanup(client.close)
            client.call("SET", "older", "than the cluster")
        for node in nodes:
            self.addCleanup(ClusterCase.end, node)
            node.start("--admin-port", ports[node],
                       "--cluster-join", f"127.0.0.1:{first.link_port}",
                       "--cluster-witness", "yes" if node is witness else "no")
        self.assertRegex(str(self.get(ports[first], "/readyz")), "503.*has data of its own")
        self.assertRegex(str(self.get(ports[replica], "/readyz")), "503.*waiting to join")

        first.call("CLUSTER", "CREATE")
        for node in nodes:
            self.wait_metric(ports[node], "cloakroom_ready", 1)
            self.assertEqual(node.insist("GET", "older"), b"than the cluster")
        self.wait_metric(ports[witness], 'cloakroom_cluster_copies_in_step{shard="0"}', 2)
        self.assertNotIn("cloakroom_primary_link_up", self.metrics(ports[witness]))

        self.wait_metric(ports[witness], "cloakroom_cluster_voters", 3)
        first.kill()
        replica.kill()
        wait_for(lambda: "no quorum" in self.get(ports[witness], "/readyz")[1])
        self.wait_metric(ports[witness], "cloakroom_cluster_has_quorum", 0)


if __name__ == "__main__":
    unittest.main()
